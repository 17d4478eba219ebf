import type { TextareaHTMLAttributes, VNode } from "preact";
import { useId, useState } from "preact/hooks";
import { Loading } from "../../../common/console/loading.tsx";
import { Dialog } from "../../../common/console/parts/dialog.tsx";
import { Field } from "../../../common/console/parts/form.tsx";
import { type Loaded, useLoad } from "../../../common/console/requests/load.ts";
import { useSave } from "../../../common/console/requests/save.ts";
import { ChangeDialog } from "../../../common/console/saving.tsx";
import { invalidArgument } from "../../../common/errors.ts";
import type { SavedReplies, SavedReply } from "../../delivery/schema.ts";
import { call } from "../api.ts";
import { DeleteDialog } from "../lists.tsx";
import { readable } from "../text.ts";

const PATH = "v1/saved-replies";
const SUGGESTIONS = 5;

const useReplies = (isNeeded = true): Loaded<SavedReplies | undefined> =>
  useLoad(async (signal) => (isNeeded ? call<SavedReplies>("GET", PATH, { signal }) : undefined), [isNeeded]);

/** Returns the replies that contain the words, beginning with those whose names match best. */
function matching(replies: readonly SavedReply[], words: string): SavedReply[] {
  const wanted = words.trim().toLowerCase();
  const rankOf = ({ name, text }: SavedReply): number =>
    [name.slice(0, wanted.length), name, text].findIndex((each) => each.toLowerCase().includes(wanted));
  return replies.filter((each) => rankOf(each) >= 0).sort((a, b) => rankOf(a) - rankOf(b));
}

const Summary = ({ name, text }: SavedReply): VNode => (
  <>
    <b class="line" dir="auto" children={readable(name)} />
    <span class="line muted" dir="auto" children={readable(text)} />
  </>
);

/**
 * Suggests saved replies while the caret is behind a word that begins with a slash.
 *
 * @param before - the text before the caret
 * @param insert - replaces this many characters before the caret with a text
 */
export function useSuggestions(
  before: string,
  insert: (text: string, replaced: number) => void,
): { list: VNode | false; aria: TextareaHTMLAttributes; handles: (key: string) => boolean } {
  const id = useId();
  const [{ at, after }, setChoice] = useState({ at: 0, after: "" });
  const word = /^\/[^/]*$/.exec(before.split(/\s/).at(-1) ?? "")?.[0];
  // Escape closes the list until the text changes.
  const chosen = after === before ? at : 0;
  const loaded = useReplies(word !== undefined);
  const wanted = word?.slice(1).toLowerCase() ?? "";
  // Within a sentence, a word such as "/month" is ordinary text unless a name begins with it.
  const found = matching(loaded.data?.items ?? [], wanted)
    .filter(({ name }) => word === before.trimStart() || name.toLowerCase().startsWith(wanted))
    .slice(0, SUGGESTIONS);
  // A path at the end of a sentence is ordinary text, but a mistyped name must not reach the customer.
  const isOpen =
    word !== undefined && chosen >= 0 && (found.length > 0 || word === before || !(loaded.data ?? loaded.error));
  const pick = (reply: SavedReply | undefined): void => reply && insert(reply.text, word?.length ?? 0);
  const handles = (key: string): boolean => {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[key];
    if (!isOpen) return false;
    if (key === "Escape") setChoice({ at: -1, after: before });
    else if (key === "Enter") pick(found[chosen]);
    else if (step === undefined || found.length === 0) return false;
    else setChoice({ at: (chosen + step) % found.length, after: before });
    return true;
  };
  const options = (): VNode =>
    found.length === 0 ? (
      <p class="muted" role="status" children="No saved reply matches. Press Escape to keep this text." />
    ) : (
      <div id={id} role="listbox" aria-label="Saved replies" onMouseDown={(event) => event.preventDefault()}>
        {found.map((each, index) => (
          <div id={`${id}-${index}`} role="option" aria-selected={index === chosen} onClick={() => pick(each)}>
            <Summary {...each} />
          </div>
        ))}
      </div>
    );
  const list = isOpen && (
    <div class="suggestions" children={<Loading loaded={loaded} what="the saved replies" children={options} />} />
  );
  const active = {
    "aria-autocomplete": "list",
    "aria-controls": id,
    "aria-activedescendant": `${id}-${chosen}`,
  } as const;
  return { list, aria: isOpen && found.length > 0 ? active : {}, handles };
}

/** Lists the team's saved replies, and adds, edits and deletes them. A new one starts with the text of `draft`. */
export function SavedRepliesDialog(props: {
  draft: string;
  onInsert: (text: string) => void;
  onClose: () => void;
}): VNode {
  const loaded = useReplies();
  const [words, setWords] = useState("");
  const [dialog, setDialog] = useState<VNode>();
  const onClose = (): void => {
    setDialog(undefined);
    loaded.reload();
  };
  const edit = (reply: SavedReply): void => setDialog(<EditDialog old={reply} onClose={onClose} />);
  const remove = ({ name, text }: SavedReply): void =>
    setDialog(<DeleteDialog what="saved reply" text={text} path={`${PATH}/-`} query={{ name }} onClose={onClose} />);
  const found = matching(loaded.data?.items ?? [], words);
  const rows = found.map((each) => (
    <li key={each.name} class="row">
      <button class="plain" onClick={() => props.onInsert(each.text)}>
        <span class="visually-hidden">Insert</span> <Summary {...each} />
      </button>
      <button aria-label={`Edit ${each.name}`} onClick={() => edit(each)} children="Edit" />
      <button aria-label={`Delete ${each.name}`} onClick={() => remove(each)} children="Delete" />
    </li>
  ));
  const list =
    rows.length > 0 ? (
      <ul class="saved-replies">{rows}</ul>
    ) : (
      <p>{words ? "No saved reply matches." : "Your team has not saved a reply yet."}</p>
    );
  return (
    <Dialog title="Saved replies" wide onClose={props.onClose}>
      <p class="muted">
        Your whole team shares these. Choose one to insert it, or type / and its name in the reply box.
      </p>
      <Field label="Filter" placeholder="Filter by name or text" bare value={words} onInput={setWords} />
      <Loading loaded={loaded} what="the saved replies" children={() => list} />
      <div class="row end">
        <button onClick={props.onClose} children="Close" />
        <button class="primary" onClick={() => edit({ name: "", text: props.draft })} children="New saved reply …" />
      </div>
      {dialog}
    </Dialog>
  );
}

function EditDialog({ old, onClose }: { old: SavedReply; onClose: () => void }): VNode {
  const [typed, setName] = useState(old.name);
  const [text, setText] = useState(old.text);
  const saving = useSave();
  const name = typed.trim();
  const save = async (): Promise<void> => {
    // A PUT would silently replace a colleague's reply. An equal text is from an attempt whose response was lost.
    const { items } = await call<SavedReplies>("GET", PATH);
    if (name !== old.name && items.some((each) => each.name === name && each.text !== text))
      throw invalidArgument(`The name "${name}" is already in use. Choose another one`);
    await call("PUT", `${PATH}/-`, { query: { name }, body: { text } });
    if (old.name !== "" && name !== old.name) await call("DELETE", `${PATH}/-`, { query: { name: old.name } });
  };
  const onSubmit = async (): Promise<unknown> => (await saving.run(save)).state === "saved" && onClose();
  const dialog = { title: old.name === "" ? "New saved reply" : "Edit the saved reply", saving, onSubmit, onClose };
  return (
    <ChangeDialog {...dialog} action="Save reply" disabled={name === "" || text.trim() === ""}>
      <Field label="Name" hint="A short word, such as returns." value={typed} onInput={setName} />
      <label class="field">
        <b>Text</b>
        <textarea class="prose" dir="auto" value={text} onInput={(event) => setText(event.currentTarget.value)} />
      </label>
      <small class="muted">{"{{name}} becomes the customer's name."}</small>
    </ChangeDialog>
  );
}
