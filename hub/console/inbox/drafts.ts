import { effect, signal } from "@preact/signals";
import { failureOf } from "../../../common/console/requests/api.ts";
import { store, stored } from "../../../common/console/storage.ts";
import type { PersonInfo } from "../../history/model/schema.ts";
import { call } from "../api.ts";

type Draft = Readonly<Record<"name" | "historyId" | "conversation" | "text", string>>;

/** The unsent texts of this tab. Like the token, they survive a reload and end with the tab. */
export const drafts = signal(JSON.parse(stored("sessionStorage", "drafts") ?? "[]") as readonly Draft[]);
effect(() => void store("sessionStorage", "drafts", drafts.value[0] && JSON.stringify(drafts.value)));

export type DraftText = readonly [read: () => string, write: (text: string) => void];

/** The draft of a note is kept under this name. No conversation has it, so no reply box of any version shows it. */
export const NOTE_DRAFT = "";

export function draftOf({ name, historyId = "" }: PersonInfo, conversation: string): DraftText {
  const isOwn = (draft: Draft): boolean => draft.historyId === historyId && draft.conversation === conversation;
  const write = (text: string): void => {
    const others = drafts.value.filter((each) => !isOwn(each));
    drafts.value = text === "" ? others : [...others, { name, historyId, conversation, text }];
  };
  return [() => drafts.value.find(isOwn)?.text ?? "", write];
}

/** Returns whether the draft of a note is newer than that of a reply. The newest draft is the last. */
export function isWritingNote({ historyId }: PersonInfo, conversation: string): boolean {
  const own = drafts.peek().filter((each) => each.historyId === historyId);
  return own.findLast((each) => [conversation, NOTE_DRAFT].includes(each.conversation))?.conversation === NOTE_DRAFT;
}

/** Removes the drafts for people who were erased, or whom the token may not read. */
export async function pruneDrafts(): Promise<void> {
  for (const { name, historyId } of drafts.peek()) {
    const isGone = await call<PersonInfo>("GET", "v1/people/-", { query: { person: name } }).then(
      (person) => person.historyId !== historyId,
      (error: unknown) => ["CONCORD_NOT_FOUND", "CONCORD_PERMISSION_DENIED"].includes(failureOf(error).code),
    );
    if (isGone) drafts.value = drafts.value.filter((each) => each.historyId !== historyId);
  }
}
