import type { VNode } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import { Form } from "../../../common/console/parts/form.tsx";
import { Icon } from "../../../common/console/parts/icon.tsx";
import { type Saving, useSave } from "../../../common/console/requests/save.ts";
import { SaveNote, Submit } from "../../../common/console/saving.tsx";
import { visible } from "../../../common/console/text/bytes.ts";
import type { FileInfo } from "../../history/model/schema.ts";
import { call, LONG_TIMEOUT_MS } from "../api.ts";
import { author } from "../author.ts";

/** The recipient of a reply. A conversation without a channel has no account. */
export interface Target {
  readonly person: string;
  readonly conversation: string;
  readonly account: string | undefined;
  readonly to: string | undefined;
}

type Send = (content: object, files: readonly File[]) => Promise<boolean>;

/** After a lost response, `send` repeats the message with the same id and uploads, so that it is sent only once. */
export function useSend({ person, conversation, account, to }: Target): { saving: Saving; sender: string; send: Send } {
  const [saving, sender] = [useSave(), author().sender || "Agent"];
  const uploads = useMemo(() => new WeakMap<File, FileInfo>(), []);
  const send: Send = async (content, chosen) => {
    const { state } = await saving.run(async (id) => {
      for (const file of chosen) {
        const upload = { query: { person, name: file.name, type: file.type }, body: file, timeoutMs: LONG_TIMEOUT_MS };
        if (!uploads.has(file)) uploads.set(file, await call("POST", "v1/people/-/files", upload));
      }
      const message = { id, sender, ...content, files: chosen[0] && chosen.map((file) => uploads.get(file)) };
      if (account !== undefined) return call("POST", "v1/messages", { body: { ...message, account, to } });
      const body = { ...message, conversation, role: "assistant" };
      return call("POST", "v1/people/-/messages", { query: { person }, body });
    });
    return state === "saved";
  };
  return { saving, sender, send };
}

export function Reply(props: {
  target: Target;
  audience: [label: string, hint: string];
  draft: [read: () => string, write: (text: string) => void];
  onTemplate: (() => void) | undefined;
}): VNode {
  const { target, onTemplate } = props;
  const [[label, hint], [readText, setText]] = [props.audience, props.draft];
  const text = readText();
  const [files, setFiles] = useState<File[]>([]);
  const picker = useRef<HTMLInputElement>(null);
  const { saving, sender, send } = useSend(target);
  const submit = async (): Promise<void> => {
    if (saving.isBusy || (text.trim() === "" && files.length === 0)) return;
    // The form is cleared at once, because the user may already be typing the next message.
    setText("");
    setFiles([]);
    if (await send({ text: text.trim() || undefined }, files)) return;
    setText(`${text}\n${readText()}`.trim());
    setFiles((next) => [...files, ...next]);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    // A phone's keyboard has no Shift+Enter, and an input method uses Enter to confirm a word.
    if (event.key !== "Enter" || event.shiftKey || event.isComposing || matchMedia("(pointer: coarse)").matches) return;
    event.preventDefault();
    void submit();
  };
  const attach = ({ currentTarget: input }: { currentTarget: HTMLInputElement }): void => {
    setFiles([...files, ...(input.files ?? [])]);
    input.value = "";
  };
  const onPaste = ({ clipboardData: pasted }: ClipboardEvent): void => {
    // Office programs add a picture of the copied text, which the customer must not get.
    if (pasted && !pasted.types.includes("text/plain")) setFiles([...files, ...pasted.files]);
  };
  return (
    <Form class="reply stack tight" onSubmit={submit}>
      <SaveNote saving={saving} done="sent" />
      <small id="audience" class="muted" children={hint} />
      <textarea
        value={text}
        placeholder={`${label}, as ${visible(sender)}`}
        aria-label={label}
        aria-describedby="audience"
        onKeyDown={onKeyDown}
        onPaste={onPaste}
        dir="auto"
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <div class="row wrap">
        {files.map((file) => (
          <button
            type="button"
            aria-label={`Remove ${file.name}`}
            onClick={() => setFiles(files.filter((each) => each !== file))}
          >
            <span class="line">{visible(file.name)}</span> <Icon name="close" />
          </button>
        ))}
      </div>
      <div class="row">
        <input ref={picker} type="file" multiple hidden onChange={attach} />
        <button type="button" onClick={() => picker.current?.click()} children="Attach …" />
        {onTemplate && <button type="button" onClick={onTemplate} children="Template …" />}
        <Submit saving={saving}>Send</Submit>
      </div>
    </Form>
  );
}
