import type { Index } from "./types.ts";
import type { SnapshotTransfer } from "./snapshot.ts";

/** Limits of one peer's window. */
export interface WindowLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/**
 * The leader's view of one peer.
 *
 * - `probe`: the match point is unknown. One request is sent per append or heartbeat response.
 * - `replicate`: the match point is known. Requests are pipelined within the window.
 * - `snapshot`: the entry that comes next is compacted. Nothing is appended until a snapshot is installed.
 *
 * Invariant: match < next. In `replicate`, everything from match + 1 to next - 1 is in flight.
 */
export class Progress {
  /** The highest index known to be durable at the peer and equal to ours. It falls only after a rollback. */
  match: Index = 0;
  next: Index;
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** In `probe`: a request is in flight. */
  paused = false;
  /** In `replicate`: a request is due even if empty, to detect lost appends (etcd-io/raft#14633). */
  pingDue = false;
  /** The highest commit index sent. */
  sentCommit: Index = 0;
  /** The majority of the last commit or read round formed without this peer, so the next one probably will too. */
  isSpare = false;
  /** Tick of the last message from the peer in this term, or undefined. */
  heardAt: number | undefined;
  /** Ticks since the last message from the peer, or since the peer was added. */
  silentTicks = 0;
  /** The peer is a voter that has lost acknowledged entries. Its messages are ignored for the rest of the term. */
  isRolledBack = false;
  /** The peer has installed a snapshot, and still lacks entries that were committed meanwhile. */
  followsSnapshot = false;
  /** The peer takes too long to store committed entries. */
  isBehind = false;
  #awaited: Index = 0;
  #awaitedTicks = 0;
  /** Consecutive ticks for which the match index has been close to the commit index. */
  caughtUpTicks = 0;
  /** The peer has a log and no machine state. */
  needSnapshot = false;
  /** The transfer under way. Runs beside `replicate` when only the machine's state is missing. */
  sender: SnapshotTransfer | undefined;
  /** No new transfer before this tick. */
  transferNotBefore = 0;
  readonly window: Window;

  constructor(next: Index, limits: WindowLimits) {
    this.next = next;
    this.window = new Window(limits);
  }

  becomeProbe(next: Index = this.match + 1): void {
    this.state = "probe";
    this.next = Math.max(next, this.match + 1);
    this.paused = false;
    this.pingDue = false;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    this.window.clear();
  }

  becomeReplicate(): void {
    this.becomeProbe();
    this.state = "replicate";
  }

  becomeSnapshot(): void {
    this.becomeProbe(this.next);
    this.state = "snapshot";
  }

  /** Records an accepted append up to `index`. Returns whether the match index advanced. */
  maybeUpdate(index: Index): boolean {
    const moved = index > this.match;
    if (moved) this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.paused = false;
    return moved;
  }

  /**
   * Records a rejected append.
   * @param rejected the `previousIndex` of the rejected request
   * @param hint the last index at which the logs may match
   * @returns false if the rejection is stale
   */
  maybeDecrease(rejected: Index, hint: Index): boolean {
    if (this.state === "snapshot") return false;
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.becomeProbe();
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    this.paused = false;
    return true;
  }

  hear(now: number): void {
    this.heardAt = now;
    this.silentTicks = 0;
  }

  /** Times how long the peer takes to store one committed entry after another. Must be called once per tick. */
  measureLag(commit: Index, ticksMax: number): void {
    this.#awaitedTicks += 1;
    if (this.#awaitedTicks >= ticksMax) this.isBehind = true;
    if (this.match < this.#awaited) return;
    if (this.#awaitedTicks < ticksMax || this.match >= commit) this.isBehind = false;
    if (this.match >= commit) this.followsSnapshot = false;
    this.#awaited = commit;
    this.#awaitedTicks = 0;
  }

  /** Returns whether an empty append would advance the peer's commit index. */
  canBumpCommit(commit: Index): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }
}

/** In-flight append requests, as a ring buffer of (last index, bytes). */
export class Window {
  readonly #limits: WindowLimits;
  #lasts: Index[] = [];
  #sizes: number[] = [];
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(limits: WindowLimits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#count;
  }
  get bytes(): number {
    return this.#bytes;
  }

  full(): boolean {
    return this.#count >= this.#limits.messagesMax || this.#bytes >= this.#limits.bytesMax;
  }

  add(last: Index, bytes: number): void {
    const slot = (this.#start + this.#count) % this.#limits.messagesMax;
    this.#lasts[slot] = last;
    this.#sizes[slot] = bytes;
    this.#count += 1;
    this.#bytes += bytes;
  }

  /** Frees every request that ends at or before `index`. */
  freeTo(index: Index): void {
    while (this.#count > 0 && (this.#lasts[this.#start] ?? 0) <= index) {
      this.#bytes -= this.#sizes[this.#start] ?? 0;
      this.#start = (this.#start + 1) % this.#limits.messagesMax;
      this.#count -= 1;
    }
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }
}
