import { batch, computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { pause } from "../../common/timers.ts";
import { backoffMs, withJitter } from "../../common/timing.ts";
import { UnsentStore } from "../chat/unsent-store.ts";
import type { Chat, ChatMessage, ChatSnapshot, Hub, TokenFunction } from "../client/browser.ts";
import type { TextName } from "./texts.ts";
import { hasFiles, type Stored, Unsent, type Written } from "./unsent.ts";
import { type Check, FORGOTTEN, TIMEOUT_MS, Visitor } from "./visitor.ts";

/** Shorter interruptions, such as the one after each renewal of the token, are not shown. */
const OFFLINE_AFTER_MS = 2500;

/** The services that a page provides to its session. */
export interface Page {
  /** Tells this widget's storage from that of others on the site. */
  readonly name: string;
  readonly conversation: string;
  readonly isOpenAtFirst: boolean;
  readonly token: TokenFunction;
  readonly connect: (token: TokenFunction) => Promise<Hub>;
  readonly stored: Stored;
  /** Passes a new person, or an empty string for a sign-out, to `hear` in the other tabs. */
  readonly tell: (person: string) => void;
  readonly warn: (problem: string, cause: unknown) => void;
}

/** Returns whether the hub has rejected a message's content, so that sending it again would not help. */
export const isRejected = (message: ChatMessage | undefined): boolean =>
  message?.problem?.code !== "CONCORD_MEMBERS_TOO_OLD" &&
  [400, 403, 409, 413].includes(Number(message?.problem?.details["status"]));

const retryMs = (attempt: number): number => withJitter(backoffMs(attempt, 500, TIMEOUT_MS));

/** Those of tools and of the system are for the model. */
const isForVisitor = ({ role = "assistant", status, text, files, location }: ChatMessage): boolean =>
  ["user", "assistant"].includes(role) && (status !== "complete" || Boolean(text || (files ?? location)));

/**
 * The widget's state in one tab, without a DOM. It shows and sends only what belongs to the person of the last check,
 * reopens a closed chat, and keeps each outgoing message until the hub has stored it.
 *
 * Visitors share browsers, and a page may not report a sign-out, so only the token route knows who is there. What no
 * check has attributed to a visitor is discarded when they leave, unless the browser is offline.
 */
export class Session {
  readonly isOpen: Signal<boolean>;
  readonly unsent: Unsent;
  /** A sentence about the visitor's last action. */
  readonly notice: Signal<[TextName, number?] | undefined> = signal();
  readonly isOffline: Signal<boolean> = signal(false);
  /** Whether the token route has rejected the visitor. */
  readonly isSignedOut: Signal<boolean> = signal(false);
  readonly chat: Signal<Chat | undefined> = signal();
  /** Messages with a higher `changed` have arrived or changed since the chat was loaded. */
  readonly loadedAt: Signal<number> = signal(Infinity);
  readonly #page: Page;
  readonly #visitor: Visitor;
  /** The person to whom the tab's state belongs. It is empty before the first token. */
  readonly #person: Signal<string>;
  /** The time of the newest answer that was seen in this browser. It is empty unless the visitor has a chat. */
  readonly #seen: Signal<string>;
  readonly #snapshot = signal<ChatSnapshot | undefined>();
  /** The number of the last check that has succeeded. */
  readonly #checked = signal(0);
  /** Until this check has succeeded, another visitor may be looking, so all older content is hidden. */
  readonly #hiddenUntil = signal(1);
  /** The first check since the page load or the visitor's return. While they are elsewhere, anyone may sign in. */
  readonly #arrival = signal(Infinity);
  /** The number of unread answers at the last check. */
  readonly #checkedUnread = signal(0);
  /** The messages that have been passed to the current chat. */
  readonly #passed = new Set<string>();
  #connection: AbortController | undefined;
  /** The last check that the present draft has asked for, or 0. */
  #draftCheck = 0;
  #running: AbortController | undefined;
  #failures = 0;
  #retryTimer: ReturnType<typeof setTimeout> | undefined;
  #offlineTimer: ReturnType<typeof setTimeout> | undefined;

  readonly snapshot: ReadonlySignal<ChatSnapshot | undefined> = computed(() =>
    this.#checked.value < this.#hiddenUntil.value ? undefined : this.#snapshot.value,
  );

  /** Whether no check has succeeded since the visitor's arrival. What they write is then kept only while they stay. */
  readonly isAnonymous: ReadonlySignal<boolean> = computed(() => this.#checked.value < this.#arrival.value);

  readonly messages: ReadonlySignal<ChatMessage[]> = computed(() => {
    const known = this.snapshot.value?.messages ?? [];
    const waiting = this.unsent.since(this.#checked.value < this.#hiddenUntil.value ? this.#hiddenUntil.value : 0);
    return [...known, ...waiting.filter(({ id }) => !known.some((each) => each.id === id))].filter(isForVisitor);
  });

  readonly #unreadTimes = computed(() =>
    this.messages.value.flatMap(({ role, status, time }) =>
      role !== "user" && status !== "open" && time > this.#seen.value ? time : [],
    ),
  );

  /** The number of unread answers. A new one counts only after a check, because its person may have left. */
  readonly unread: ReadonlySignal<number> = computed(() =>
    Math.min(this.#unreadTimes.value.length, this.#checkedUnread.value),
  );

  constructor(page: Page) {
    this.#page = page;
    this.#visitor = new Visitor(page.token, (check) => batch(() => this.#onCheck(check)));
    this.isOpen = page.stored("sessionStorage", "open", page.isOpenAtFirst);
    this.#person = page.stored("sessionStorage", "person", "");
    this.#seen = page.stored("localStorage", "seen", "");
    this.unsent = new Unsent(page.stored, this.#person);
  }

  /** Runs when the page is shown. It connects if the chat is open, or has been used and may have unread answers. */
  start(): void {
    if (this.#running) return;
    this.#discardAnonymous();
    this.#arrival.value = this.#visitor.nextCheck;
    this.#hide();
    if (this.isOpen.value || this.#seen.value !== "") this.#check();
  }

  open(): void {
    if (this.isOpen.value) return;
    this.start();
    this.#hide();
    this.enter();
    this.#check();
    this.isOpen.value = true;
  }

  /** Runs when the visitor turns to the widget. The next check identifies them. */
  enter(): void {
    if (this.#arrival.value === Infinity) this.#arrival.value = this.#visitor.nextCheck;
  }

  /** Runs when the visitor turns to something else. Only a check that started since their arrival identifies them. */
  leave(): void {
    const arrival = this.#arrival.value;
    this.#arrival.value = Infinity;
    if (arrival === Infinity || !this.unsent.hasAnonymous) return;
    if (arrival === this.#visitor.nextCheck) this.#discardAnonymous();
    else this.#visitor.latest.catch((error: unknown) => error !== FORGOTTEN && this.#discardAnonymous());
  }

  /** Checks the visitor at a moment at which they may have changed. With `mustHide`, nothing is shown meanwhile. */
  recheck(mustHide = false): void {
    if (!this.#running) return;
    if (mustHide) this.#hide();
    this.#check();
  }

  /** Replaces the draft. A check at its start, or at the visitor's return to it, records who is writing. */
  write(text: string, files = this.unsent.files.value): void {
    this.notice.value = undefined;
    this.enter();
    if (this.isAnonymous.value) this.unsent.markAnonymous(this.#arrival.value);
    const isNew = this.unsent.write(text, files, this.#visitor.currentCheck);
    if (!isNew && this.#draftCheck >= this.#arrival.value) return;
    this.#draftCheck = this.#visitor.nextCheck;
    this.#check();
  }

  /** Sends the draft, or the text of a button, once a check has confirmed its writer. */
  send(button?: Pick<Written, "text" | "choice" | "replyTo">): void {
    // Nobody else can have signed in while the visitor has stayed in the widget.
    const isChecked = button === undefined && this.#draftCheck >= this.#arrival.value;
    const written = this.unsent.submit(isChecked ? this.#draftCheck : this.#visitor.nextCheck, button);
    this.unsent.publish(written, !this.isAnonymous.value);
    this.#draftCheck = 0;
    this.#seen.value ||= "0";
    if (isChecked) this.#sendIfConnected();
    else this.#check();
  }

  /** Moves a message that is not stored back into the text box. */
  takeBack(id: string): void {
    this.chat.value?.discard(id);
    this.unsent.takeBack(id);
  }

  markAsSeen(): void {
    const newest = this.#unreadTimes.value.toSorted().at(-1);
    if (newest !== undefined) [this.#seen.value, this.#checkedUnread.value] = [newest, 0];
  }

  /** Forgets the visitor in every tab. */
  signOut(): void {
    this.#reset();
    this.#page.tell("");
    UnsentStore.clear(this.#page.name).catch((error: unknown) =>
      this.#page.warn("The chat cannot clear its storage:", error),
    );
  }

  /** Takes what another tab has passed to `tell`. */
  hear(person: string): void {
    if (person === "") this.#reset();
    else if (person !== this.#person.value) this.recheck(true);
  }

  /** Ends all requests and hides everything, because the visitor is leaving. */
  stop(): void {
    this.#hide();
    this.#snapshot.value = undefined;
    this.#running?.abort();
    this.#running = undefined;
    this.#arrival.value = Infinity;
    this.#failures = 0;
    this.#visitor.forget();
    this.#disconnect();
    clearTimeout(this.#retryTimer);
    this.#setOnline(true);
  }

  #reset(): void {
    batch(() => {
      this.stop();
      this.#forgetBefore(Infinity);
      this.unsent.discardAnonymous();
      this.#person.value = this.#seen.value = "";
      this.isOpen.value = false;
    });
  }

  #discardAnonymous(): void {
    if (this.unsent.discardAnonymous()) this.notice.value = ["discarded"];
  }

  #hide(): void {
    batch(() => {
      this.#hiddenUntil.value = this.#visitor.nextCheck;
      this.unsent.hideDraft();
      this.#draftCheck = 0;
    });
  }

  #check(): void {
    if (this.#running === undefined)
      void this.unsent.share(this.#page.name, (this.#running = new AbortController()).signal, (id) =>
        this.#onShared(id),
      );
    if (this.chat.value === undefined) this.#setOnline(false);
    this.#visitor.check().catch((error: unknown) => {
      if (error === FORGOTTEN) return;
      this.isSignedOut.value = [401, 403].includes((Object(error) as { status?: number }).status ?? 0);
      this.#retry("The chat has no token, and will try again:", error);
    });
  }

  #onShared(discarded: string | undefined): void {
    if (discarded !== undefined) this.chat.value?.discard(discarded);
    this.unsent.remove((id) => id === discarded);
    if (this.#checked.value >= this.#hiddenUntil.value) this.unsent.showDraft();
    this.#sendIfConnected();
  }

  #retry(problem: string, cause: unknown): void {
    this.#page.warn(problem, cause);
    this.#setOnline(false);
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => this.#check(), retryMs(this.#failures++));
  }

  #onCheck(check: Check): void {
    const { number, person } = check;
    const before = this.#person.value;
    if (check.isMixed === true) this.#forgetBefore(number + 1);
    else if (person !== before && before !== "") this.#forgetBefore(number);
    this.unsent.identify(number);
    this.#person.value = person;
    if (person !== before) this.#page.tell(person);
    this.#checked.value = number;
    this.isSignedOut.value = false;
    if (number >= this.#hiddenUntil.value) this.unsent.showDraft();
    this.#checkedUnread.value = this.#unreadTimes.value.length;
    clearTimeout(this.#retryTimer);
    if (this.#connection === undefined) void this.#connect(check);
    else this.#sendIfConnected();
  }

  /** Drops the last person's chat, and what was written before a check that has found someone else. */
  #forgetBefore(check: number): void {
    // The next visitor is told only about a message that they have tried to send themselves.
    const wasSending = this.unsent.isWaitingFor(check);
    this.unsent.discardBefore(check);
    this.notice.value = wasSending ? ["discarded"] : undefined;
    this.#disconnect();
    this.#snapshot.value = undefined;
  }

  #disconnect(): void {
    this.#connection?.abort();
    this.#connection = this.chat.value = undefined;
    this.#passed.clear();
  }

  /** A connection gets only the tokens of its own person, so none of its retries can write to another history. */
  async #connect(first: Check): Promise<void> {
    const { signal } = (this.#connection = new AbortController());
    const unused = [first];
    const token: TokenFunction = async () => {
      signal.throwIfAborted();
      const { issued } = unused.pop() ?? (await this.#visitor.renew());
      signal.throwIfAborted();
      return issued;
    };
    const end = (cause: unknown): void => {
      if (signal.aborted) return;
      this.#disconnect();
      this.#retry("The chat is not connected, and will try again:", cause);
    };
    try {
      this.#setOnline(false);
      const hub = await this.#page.connect(token);
      if (signal.aborted) return void hub.close();
      signal.addEventListener("abort", () => void hub.close());
      const chat = hub.chat(this.#page.conversation, { typing: true });
      signal.addEventListener("abort", chat.close);
      chat.subscribe(() => {
        const state = chat.getSnapshot();
        if (!signal.aborted) this.#onSnapshot(chat, state);
        if (state.connection === "closed") end(state.error);
      });
    } catch (error) {
      end(error);
    }
  }

  #onSnapshot(chat: Chat, state: ChatSnapshot): void {
    if (state.connection !== "connected") this.#setOnline(false);
    if (state.connection !== "connected" && this.chat.value !== chat) return;
    const unreadBefore = this.#unreadTimes.value.length;
    const wasConnected = this.chat.value === chat && this.#snapshot.value?.connection === "connected";
    batch(() => {
      if (this.chat.value !== chat) this.loadedAt.value = Math.max(0, ...state.messages.map(({ changed }) => changed));
      this.chat.value = chat;
      this.#snapshot.value = state;
      this.unsent.remove((id) => state.messages.some((each) => each.id === id && each.position > 0));
      const hasChat = state.messages.some(isForVisitor) || this.unsent.outbox.value.length > 0;
      this.#seen.value = hasChat ? this.#seen.value || "0" : "";
    });
    if (!wasConnected) this.#sendIfConnected();
    if (this.#unreadTimes.value.length > unreadBefore && !this.isOpen.value) this.recheck();
  }

  #sendIfConnected(): void {
    const chat = this.chat.value;
    if (chat?.getSnapshot().connection !== "connected") return;
    this.#failures = 0;
    this.#setOnline(true);
    for (const written of this.unsent.dueAfter(this.#checked.value))
      if (!this.#passed.has(written.id)) void this.#deliver(chat, written);
  }

  async #deliver(chat: Chat, written: Written): Promise<void> {
    const { text, time: _, ...options } = written;
    const { id } = written;
    // Without IndexedDB, a reload keeps no files, so the visitor has to attach them again.
    if (!hasFiles(written)) {
      this.takeBack(id);
      this.notice.value = ["attach-again"];
      return;
    }
    this.#passed.add(id);
    this.unsent.publish(written, true);
    if ((await chat.send(text, options)).position > 0) this.unsent.remove((each) => each === id);
    for (let attempt = 0; this.chat.value === chat && this.unsent.outbox.value.includes(written); attempt += 1) {
      if (!(await pause(retryMs(attempt), this.#connection?.signal))) return;
      if (!isRejected(chat.getSnapshot().messages.find((each) => each.id === id))) await chat.retry(id);
    }
  }

  #setOnline(isOnline: boolean): void {
    if (!isOnline)
      return void (this.#offlineTimer ??= setTimeout(() => (this.isOffline.value = true), OFFLINE_AFTER_MS));
    clearTimeout(this.#offlineTimer);
    this.#offlineTimer = undefined;
    this.isOffline.value = false;
  }
}
