import { batch, type Signal, signal } from "@preact/signals";
import type { ChatMessage } from "../client/browser.ts";
import { randomKey } from "../history/client/remote.ts";

export type Written = Pick<ChatMessage, "id" | "time" | "choice" | "replyTo"> & { text: string; files: File[] };

/** Returns a signal that outlasts a reload. `localStorage` is shared by all tabs. */
export type Stored = <Value>(area: "localStorage" | "sessionStorage", name: string, initial: Value) => Signal<Value>;

const UNSTORED = { person: "", conversation: "", position: 0, changed: 0, role: "user", status: "sending" } as const;

/** Stands for the draft among the ids of messages. */
const DRAFT = "";

const joined = (first: string, second: string): string => [first, second].filter(Boolean).join("\n");

/**
 * The drafts and messages of a tab that are not stored. Each piece has the number of the check at its start, which
 * tells who wrote it. The pieces of an earlier page load have the number 0.
 */
export class Unsent {
  readonly draft: Signal<string>;
  readonly files: Signal<File[]> = signal([]);
  readonly outbox: Signal<Written[]>;
  #draftCheck = 0;
  /** A draft that is kept out of the text box until its writer is confirmed. */
  readonly #hiddenDraft: Signal<string>;
  #hiddenFiles: File[] = [];
  /** The pieces whose writer is not identified yet, each with the first check that can do so. */
  readonly #anonymous: Signal<Record<string, number>>;
  /** The checks at which each message was started and submitted. */
  readonly #checks = new WeakMap<Written, { started: number; submitted: number }>();

  constructor(stored: Stored) {
    this.draft = stored("sessionStorage", "draft", "");
    this.#hiddenDraft = stored("sessionStorage", "hidden draft", "");
    this.outbox = stored<Written[]>("sessionStorage", "outbox", []);
    this.#anonymous = stored<Record<string, number>>("sessionStorage", "anonymous", {});
  }

  get hasAnonymous(): boolean {
    return Object.keys(this.#anonymous.value).length > 0;
  }

  /** Replaces the draft, and returns whether that has started a new one. */
  write(text: string, files: File[], check: number): boolean {
    const isNew = this.draft.value === "" && this.files.value.length === 0 && (text !== "" || files.length > 0);
    if (isNew) this.#draftCheck = check;
    this.#setDraft(text, files);
    return isNew;
  }

  /** Moves the draft to the outbox, or adds the text of a button, which belongs to the chat that is shown. */
  submit(check: number, button?: Pick<Written, "text" | "choice" | "replyTo">): void {
    const content = button ? { ...button, files: [] } : { text: this.draft.value.trim(), files: this.files.value };
    const id = randomKey().replace(/\W/g, "_");
    const written = { ...content, id, time: new Date().toISOString(), text: content.text.toWellFormed() };
    this.#checks.set(written, { started: button ? 0 : this.#draftCheck, submitted: check });
    this.outbox.value = [...this.outbox.value, written];
    if (button !== undefined) return;
    this.markAnonymous(this.#anonymous.value[DRAFT], id);
    this.#setDraft("", []);
  }

  takeBack(id: string): void {
    const { text = "", files = [] } = this.outbox.value.find((each) => each.id === id) ?? {};
    this.markAnonymous(this.#anonymous.value[id]);
    this.#prepend(
      text,
      files.filter((file) => file instanceof File),
    );
    this.remove((each) => each === id);
  }

  remove(isDone: (id: string) => boolean): void {
    if (this.outbox.value.some(({ id }) => isDone(id)))
      this.outbox.value = this.outbox.value.filter(({ id }) => !isDone(id));
  }

  hideDraft(): void {
    this.#hiddenDraft.value = joined(this.#hiddenDraft.value, this.draft.value);
    this.#hiddenFiles.push(...this.files.value);
    this.#setDraft("", []);
  }

  showDraft(): void {
    if (this.#hiddenDraft.value === "" && this.#hiddenFiles.length === 0) return;
    this.#prepend(this.#hiddenDraft.value, this.#hiddenFiles.splice(0));
    this.#hiddenDraft.value = "";
  }

  /** Drops the hidden draft's files. Unlike its text, they cannot follow what later pages of this tab do. */
  dropHiddenFiles(): void {
    this.#hiddenFiles = [];
  }

  /** Discards everything that was started before a check, and returns whether that included a message. */
  discardBefore(check: number): boolean {
    const { length } = this.outbox.value;
    this.outbox.value = this.outbox.value.filter((each) => this.#checksOf(each).started >= check);
    if (this.#draftCheck < check) this.#setDraft("", []);
    this.#hiddenDraft.value = "";
    this.dropHiddenFiles();
    return this.outbox.value.length < length;
  }

  /** Records that no check before this one identifies the writer of the draft, or of a message. */
  markAnonymous(check = 0, id: string = DRAFT): void {
    if (check > (this.#anonymous.value[id] ?? 0)) this.#anonymous.value = { ...this.#anonymous.value, [id]: check };
  }

  /** Records that a check has succeeded. */
  identify(check: number): void {
    if (!this.hasAnonymous) return;
    this.#anonymous.value = Object.fromEntries(Object.entries(this.#anonymous.value).filter(([, at]) => at > check));
  }

  /** Discards the pieces without a known writer, and returns whether that included a message. */
  discardAnonymous(): boolean {
    const { length } = this.outbox.value;
    this.remove((id) => id in this.#anonymous.value);
    if (DRAFT in this.#anonymous.value) {
      this.#setDraft("", []);
      this.#hiddenDraft.value = "";
      this.dropHiddenFiles();
    }
    this.identify(Infinity);
    return this.outbox.value.length < length;
  }

  /** Returns whether the present visitor has submitted a message that was started before a check. */
  isWaitingFor(check: number): boolean {
    return this.outbox.value.some((each) => {
      const { started, submitted } = this.#checksOf(each);
      return started < check && (submitted === check || each.id in this.#anonymous.value);
    });
  }

  /** Returns the messages that may be sent after a check has succeeded. */
  confirmedBy(check: number): Written[] {
    return this.outbox.value.filter((each) => this.#checksOf(each).submitted <= check);
  }

  /** Returns the messages that were started at a check or later, in the form in which a chat shows them. */
  since(check: number): ChatMessage[] {
    return this.outbox.value
      .filter((each) => this.#checksOf(each).started >= check)
      .map((each) => ({ ...UNSTORED, ...each, files: each.files.map(({ name }) => ({ name })) }));
  }

  #checksOf(written: Written): { started: number; submitted: number } {
    return this.#checks.get(written) ?? { started: 0, submitted: 0 };
  }

  /** Adds older content to the draft, which then counts as old too. */
  #prepend(text: string, files: File[]): void {
    this.#draftCheck = 0;
    this.#setDraft(joined(text, this.draft.value), [...files, ...this.files.value]);
  }

  #setDraft(text: string, files: File[]): void {
    batch(() => {
      this.draft.value = text;
      this.files.value = files;
    });
  }
}
