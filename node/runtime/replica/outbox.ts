import { encodeMessage, isRaftMessage, type PeerMessage } from "../../codec/message.ts";
import type { Member } from "../../machine/commands.ts";
import type { RaftCore } from "../../raft/core.ts";
import { sumBytes } from "../../raft/log.ts";
import type { MemberId, Message, Outgoing } from "../../raft/types.ts";
import type { Transport } from "../../transport/transport.ts";
import { GROUP_ID } from "../constants.ts";
import type { Environment } from "../environment.ts";

/** The longest that a message is held back, unless it is for one of many learners. */
const HOLD_MS = 4;
/** The interval between appends to each learner grows by this much per learner, so their total rate is constant. */
const PACE_MS_PER_LEARNER = 6;
const PACED_LEARNERS_MIN = 3;
/** A larger message is sent at once, because merging it would save little. */
const HELD_BYTES_MAX = 256 << 10;
/** A learner that lags by `promotionLagEntries` is not promoted, so it is never kept waiting for nearly that many. */
const PACED_ENTRIES_MAX = 300;
/** After a request from one of its clients, a member receives every message at once for this long. */
export const PROMPT_MS = 1_000;

type Append = Extract<Message, { type: "appendRequest" }>;

type Sender = Pick<Transport, "send">;

interface Encoded {
  readonly append: Append;
  readonly chunks: readonly Uint8Array[];
}

interface Held {
  readonly message: Message;
  readonly entryBytes: number;
  /** Monotonic time at which its oldest part must be sent, ms. */
  readonly dueAt: number;
}

/**
 * Sends a replica's messages. One that no request is waiting for is held back briefly, and merged with the next one to
 * the same member, which saves that member a wake-up, a disk sync and a response. The order never changes.
 */
export class Outbox {
  readonly #transport: Sender;
  readonly #core: Pick<RaftCore, "marksFor">;
  readonly #environment: Pick<Environment, "now" | "timer">;
  readonly #held = new Map<MemberId, Held | undefined>();
  readonly #promptUntil = new Map<MemberId, number>();
  /** The learners, if they are many, each with the monotonic time at which it was last sent an append. */
  #paced = new Map<MemberId, number>();
  #paceMs = 0;
  #lastEncoded: Encoded | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(transport: Sender, environment: Pick<Environment, "now" | "timer">, core: Pick<RaftCore, "marksFor">) {
    this.#core = core;
    this.#transport = transport;
    this.#environment = environment;
  }

  /** Takes a message of the Raft core. */
  post({ to, message, canWait }: Outgoing): void {
    const held = this.#held.get(to);
    if (message.type === "heartbeat" && message.round === 0 && this.#receivesPacedAppends(to)) return;
    const merged = held === undefined ? undefined : merge(held.message, message);
    if (merged !== undefined) this.#held.set(to, undefined);
    const next = merged ?? message;
    const continued = merged === undefined ? undefined : held;
    const entryBytes = (continued?.entryBytes ?? 0) + entryBytesOf(message);
    // Appends to a learner can wait: no commit depends on them, and a response to the learner flushes them.
    const isPaced = next.type === "appendRequest" && this.#paced.has(to);
    const isUrgent = isPaced ? next.entries.length > PACED_ENTRIES_MAX : canWait !== true || this.#isPrompt(to);
    if (isUrgent || entryBytes > HELD_BYTES_MAX) {
      this.send(to, next);
      return;
    }
    this.#release(to);
    this.#held.set(to, { message: next, entryBytes, dueAt: continued?.dueAt ?? this.#dueAt(to) });
    this.#cancelTimer ??= this.#environment.timer(HOLD_MS, () => this.#releaseDue());
  }

  /** Sends a message at once, after the one that is held for the member. Returns false if it was dropped. */
  send(to: MemberId, message: PeerMessage): boolean {
    this.#release(to);
    return this.#transmit(to, message);
  }

  /** A member that forwards writes or reads has clients that wait for it to apply entries. */
  received(from: MemberId, { type }: PeerMessage): void {
    if (type === "forward" || type === "readIndexRequest")
      this.#promptUntil.set(from, this.#environment.now() + PROMPT_MS);
  }

  /**
   * Sends all held messages, and forgets former members.
   *
   * @param electionTimeoutMs - a learner hears from its leader at least three times within it
   */
  setMembers(members: readonly Pick<Member, "id" | "learner">[], electionTimeoutMs: number): void {
    this.flush();
    const learners = members.filter(({ learner }) => learner);
    const areMany = learners.length >= PACED_LEARNERS_MIN;
    this.#paceMs = Math.min(learners.length * PACE_MS_PER_LEARNER, electionTimeoutMs / 3);
    this.#paced = new Map(areMany ? learners.map(({ id }) => [id, -Infinity]) : []);
    for (const id of this.#promptUntil.keys())
      if (!members.some((member) => member.id === id)) this.#promptUntil.delete(id);
  }

  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    for (const to of this.#held.keys()) this.#release(to);
    this.#held.clear();
  }

  /** Whether appends keep a learner in touch, so that it needs no heartbeat. */
  #receivesPacedAppends(to: MemberId): boolean {
    const sentAt = this.#paced.get(to);
    if (sentAt === undefined) return false;
    return this.#held.get(to)?.message.type === "appendRequest" || this.#environment.now() < sentAt + this.#paceMs / 2;
  }

  /** A learner that has been sent nothing lately waits no longer than a voter, so an occasional write is prompt. */
  #dueAt(to: MemberId): number {
    const pacedAt = (this.#paced.get(to) ?? -Infinity) + this.#paceMs;
    return Math.max(this.#environment.now() + HOLD_MS, pacedAt);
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
    // The timer must also be in time for a message that is held next.
    const delayMs = Math.min(Math.floor(nextAt - now), HOLD_MS);
    this.#cancelTimer = nextAt === Infinity ? undefined : this.#environment.timer(delayMs, () => this.#releaseDue());
  }

  #isPrompt(member: MemberId): boolean {
    const until = this.#promptUntil.get(member);
    return until !== undefined && this.#environment.now() < until;
  }

  #release(to: MemberId): void {
    const held = this.#held.get(to);
    if (held === undefined) return;
    this.#held.set(to, undefined);
    this.#transmit(to, held.message);
  }

  /** Members at the same position receive the same append one after the other, so it is encoded once. */
  #transmit(to: MemberId, message: PeerMessage): boolean {
    if (!isRaftMessage(message)) return this.#transport.send(to, encodeMessage(GROUP_ID, message));
    if (message.type !== "appendRequest") return this.#transport.send(to, this.#encode(message));
    if (this.#paced.has(to)) this.#paced.set(to, this.#environment.now());
    if (this.#lastEncoded === undefined || !isSame(this.#lastEncoded.append, message))
      this.#lastEncoded = { append: message, chunks: this.#encode(message) };
    return this.#transport.send(to, this.#lastEncoded.chunks);
  }

  #encode(message: Message): Uint8Array[] {
    return encodeMessage(GROUP_ID, message, this.#core.marksFor(message));
  }
}

/** A leader never changes its log within a term, so the range identifies the entries. */
function isSame(first: Append, second: Append): boolean {
  const isSameRange = first.previousIndex === second.previousIndex && first.entries.length === second.entries.length;
  return isSameRange && first.term === second.term && first.commit === second.commit;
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
