import type { ActiveAccount } from "../accounts/accounts.ts";
import type { Context } from "../context.ts";

/** Previews and typing use at most this part of an account's send rate, so that they delay no other conversation. */
const ACCOUNT_SHARE = 1 / 2;
/** The burst allowance within that share. Previews get more, because they are more useful than typing. */
const BURST_MS = { preview: 1000, typing: 500 };
/** Each preview formats the whole text, so it counts as one call for this many characters. */
const CHARACTERS_PER_CALL = 4096;
/** Telegram's duration, which is the shortest of any channel. */
const DEFAULT_TYPING_MS = 5000;
/** Typing is renewed this long before it ends. */
const RENEWAL_MS = 1000;

/** Rate-limits hints that a reply is being written: previews, and the typing indicators of streams and turns. */
export class Hints {
  readonly #context: Context;
  /** The time up to which each account's share of its send rate is used. */
  readonly #usedUntilMs = new WeakMap<ActiveAccount, number>();
  /** The conversations that show a hint, with the timers that end them. */
  readonly #showing = new Map<string, NodeJS.Timeout>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Calls `show` if the typing indicator is due and the account's rate allows it. Call this twice a second. */
  async keepTyping(name: string, address: string, show: () => Promise<void>): Promise<void> {
    const account = this.#context.accounts.find(name);
    if (account?.connector.typing === undefined || this.#showing.has(keyOf(account, address))) return;
    if (this.#context.queues.get(`send/${name}`).isThrottled || !this.#take(account, 1, BURST_MS.typing)) return;
    this.noteShown(account, address);
    await show();
  }

  /** Returns whether the account's rate allows a preview of this text now, and counts it if so. */
  takePreview(account: ActiveAccount, text: string): boolean {
    return this.#take(account, Math.ceil(text.length / CHARACTERS_PER_CALL), BURST_MS.preview);
  }

  noteShown(account: ActiveAccount, address: string): void {
    const { typingMs = DEFAULT_TYPING_MS } = account.connector;
    const key = keyOf(account, address);
    clearTimeout(this.#showing.get(key));
    this.#showing.set(key, setTimeout(() => this.#showing.delete(key), Math.max(0, typingMs - RENEWAL_MS)).unref());
  }

  /** A channel ends the typing when a message arrives. */
  noteSent(account: ActiveAccount, address: string): void {
    if (this.#showing.size === 0) return;
    const key = keyOf(account, address);
    clearTimeout(this.#showing.get(key));
    this.#showing.delete(key);
  }

  #take(account: ActiveAccount, calls: number, burstMs: number): boolean {
    const nowMs = performance.now();
    const startMs = Math.max(nowMs, this.#usedUntilMs.get(account) ?? 0);
    if (startMs > nowMs + burstMs) return false;
    const perMinute = this.#context.engine.hubs.shareOf(60 * account.limits.perSecond * ACCOUNT_SHARE);
    this.#usedUntilMs.set(account, startMs + (calls * 60_000) / perMinute);
    return true;
  }
}

const keyOf = ({ name }: ActiveAccount, address: string): string => `${name}/${address}`;
