import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { Icon } from "./icon.tsx";
import { session } from "./page.ts";
import { say, setting } from "./settings.ts";

const { notice } = session;
const { draft, files: attached } = session.unsent;

const CHARACTERS_MAX = 4000;
const FILES_MAX = 10;
const FILE_MB_MAX = Number(setting("max-file-mb") ?? 20);

/** Safari ends an IME composition before it reports the confirming key, which then has the key code 229. */
// oxlint-disable-next-line typescript/no-deprecated -- Nothing else identifies that key.
export const isComposing = (event: KeyboardEvent): boolean => event.isComposing || event.keyCode === 229;

/** Takes the files of a picker, a paste or a drop. */
export function attach(event: Event, given: FileList | null | undefined): void {
  if (!given?.length || !(FILE_MB_MAX > 0)) return;
  event.preventDefault();
  const fitting = [...given].filter(({ size }) => size <= FILE_MB_MAX * 1e6);
  const all = [...attached.value, ...fitting];
  session.write(draft.value, all.slice(0, FILES_MAX));
  if (all.length > FILES_MAX) notice.value = ["too-many", FILES_MAX];
  if (fitting.length < given.length) notice.value = ["too-large", FILE_MB_MAX];
}

function submit(event: Event): void {
  event.preventDefault();
  const text = draft.value.trim();
  notice.value = text.length > CHARACTERS_MAX ? ["too-long", CHARACTERS_MAX] : undefined;
  if (notice.value === undefined && (text !== "" || attached.value.length > 0)) session.send();
}

export function Composer(): VNode {
  const picker = useRef<HTMLInputElement>(null);
  const pick = (event: Event & { currentTarget: HTMLInputElement }): void => {
    attach(event, event.currentTarget.files);
    event.currentTarget.value = "";
  };
  const chips = attached.value.map((file) => {
    const remove = (): unknown => (attached.value = attached.value.filter((each) => each !== file));
    return (
      <button type="button" class="chip" aria-label={say("remove", file.name)} onClick={remove}>
        <bdi>{file.name}</bdi> <Icon name="close" />
      </button>
    );
  });
  return (
    <form onSubmit={submit}>
      {chips.length > 0 && <div class="files">{chips}</div>}
      <input ref={picker} type="file" multiple hidden onChange={pick} />
      {FILE_MB_MAX > 0 && (
        <button type="button" class="round" aria-label={say("attach")} onClick={() => picker.current?.click()}>
          <Icon name="attach" />
        </button>
      )}
      <textarea
        value={draft.value}
        rows={draft.value.split("\n").length}
        dir={draft.value === "" ? undefined : "auto"}
        placeholder={say("message")}
        aria-label={say("message")}
        enterkeyhint="send"
        onInput={(event) => session.write(event.currentTarget.value)}
        onKeyDown={(event) => event.key === "Enter" && !event.shiftKey && !isComposing(event) && submit(event)}
        onPaste={(event) => event.clipboardData?.getData("text") || attach(event, event.clipboardData?.files)}
      />
      {/* The focus stays in the text box, so that a phone keeps its keyboard. */}
      <button class="round accent" aria-label={say("send")} onMouseDown={(event) => event.preventDefault()}>
        <Icon name="send" />
      </button>
    </form>
  );
}
