import { encodeMessage, type PeerMessage } from "../../codec/message.ts";
import { sumBytes } from "../../raft/log.ts";
import type { MemberId, Message, Outgoing } from "../../raft/types.ts";
import type { Transport } from "../../transport/transport.ts";
import { GROUP_ID } from "../constants.ts";
import type { Environment } from "../environment.ts";

/** The longest that a message is held back. */
const HOLD_MS = 4;
/** A larger message is sent at once, because merging it would save little. */
const HELD_BYTES_MAX = 256 << 10;
/** After a request from one of its clients, a member receives every message at once for this long. */
const PROMPT_MS = 1_000;

interface Held {
  readonly message: Message;
  /** Monotonic time at which its oldest part must be sent, ms. */
  readonly dueAt: number;
}

/**
 * Sends a replica's messages. One that no request is waiting for is held back briefly, and merged with the next one to
 * the same member, which saves that member a wake-up, a disk sync and a response (adr/0042). The order never changes.
 */
export class Outbox {
  readonly #transport: Pick<Transport, "send">;
  readonly #environment: Pick<Environment, "now" | "timer">;
  readonly #held = new Map<MemberId, Held | undefined>();
  readonly #promptUntil = new Map<MemberId, number>();
  #cancelTimer: (() => void) | undefined;

  constructor(transport: Pick<Transport, "send">, environment: Pick<Environment, "now" | "timer">) {
    this.#transport = transport;
    this.#environment = environment;
  }

  /** Takes a message of the Raft core. */
  post({ to, message, canWait }: Outgoing): void {
    const held = this.#held.get(to);
    const merged = held === undefined ? undefined : merge(held.message, message);
    if (merged !== undefined) this.#held.set(to, undefined);
    const next = merged ?? message;
    if (canWait !== true || entryBytesOf(next) > HELD_BYTES_MAX || this.#isPrompt(to)) {
      this.send(to, next);
      return;
    }
    this.#release(to);
    const dueAt = held !== undefined && merged !== undefined ? held.dueAt : this.#environment.now() + HOLD_MS;
    this.#held.set(to, { message: next, dueAt });
    this.#cancelTimer ??= this.#environment.timer(HOLD_MS, () => this.#releaseDue());
  }

  /** Sends a message at once, after the one that is held for the member. Returns false if it was dropped. */
  send(to: MemberId, message: PeerMessage): boolean {
    this.#release(to);
    return this.#transport.send(to, encodeMessage(GROUP_ID, message));
  }

  /** A member that forwards writes or reads has clients that wait for it to apply entries. */
  received(from: MemberId, { type }: PeerMessage): void {
    if (type === "forward" || type === "readIndexRequest")
      this.#promptUntil.set(from, this.#environment.now() + PROMPT_MS);
  }

  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    for (const to of this.#held.keys()) this.#release(to);
  }

  /** One timer serves all members, so it also sends messages that are nearly due instead of expiring again for them. */
  #releaseDue(): void {
    const now = this.#environment.now();
    let nextAt = Infinity;
    for (const [to, held] of this.#held) {
      if (held === undefined) continue;
      if (held.dueAt - now <= HOLD_MS / 2) this.#release(to);
      else nextAt = Math.min(nextAt, held.dueAt);
    }
    this.#cancelTimer =
      nextAt === Infinity ? undefined : this.#environment.timer(Math.floor(nextAt - now), () => this.#releaseDue());
  }

  #isPrompt(member: MemberId): boolean {
    const until = this.#promptUntil.get(member);
    return until !== undefined && this.#environment.now() < until;
  }

  #release(to: MemberId): void {
    const held = this.#held.get(to);
    if (held === undefined) return;
    this.#held.set(to, undefined);
    this.#transport.send(to, encodeMessage(GROUP_ID, held.message));
  }
}

/** Returns one message with the effect of both, if there is one. */
function merge(first: Message, second: Message): Message | undefined {
  if (first.term !== second.term) return undefined;
  if (first.type === "heartbeat" && second.type === "heartbeat") return second;
  if (first.type !== "appendRequest" || second.type !== "appendRequest") return undefined;
  if (first.previousIndex + first.entries.length !== second.previousIndex) return undefined;
  if (first.entries.length === 0) return second;
  return { ...first, commit: second.commit, entries: first.entries.concat(second.entries) };
}

function entryBytesOf(message: Message): number {
  return message.type === "appendRequest" ? sumBytes(message.entries) : 0;
}
