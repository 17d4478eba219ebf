import type { Index, MemberId } from "./types.ts";
import { quorumOf } from "./quorum.ts";

/** Maximum number of reads queued at one member, so that a stuck round cannot exhaust memory. */
export const READS_WAITING_MAX = 100_000;

/** A pending request for a read index. */
export interface ReadRequest {
  /** The follower that forwarded the read, or `NONE` for a local one. */
  readonly from: MemberId;
  readonly context: number;
  /** Tick at which the request expires. */
  readonly deadline: number;
}

/**
 * The leader's side of ReadIndex (Raft thesis, section 6.4). A round captures the waiting requests and the current
 * commit index, and sends a heartbeat with the round's number. It is confirmed once a majority acknowledges that
 * number. A request never joins a running round, whose acknowledgements may predate it.
 */
export class ReadRounds {
  #waiting: ReadRequest[] = [];
  #requests: ReadRequest[] = [];
  #index: Index = 0;
  // 0 when no round is under way.
  #round = 0;
  #lastRound = 0;
  readonly #acks = new Set<MemberId>();

  /** Number of the round under way, or 0. */
  get round(): number {
    return this.#round;
  }

  /** @returns false if the queue is full */
  add(request: ReadRequest): boolean {
    if (this.#waiting.length >= READS_WAITING_MAX) return false;
    this.#waiting.push(request);
    return true;
  }

  canStart(): boolean {
    return this.#round === 0 && this.#waiting.length > 0;
  }

  /** Begins a round at the commit index `commit`. */
  start(commit: Index): void {
    this.#lastRound += 1;
    this.#round = this.#lastRound;
    this.#requests = this.#waiting;
    this.#waiting = [];
    this.#index = commit;
    this.#acks.clear();
  }

  /**
   * Reserves a number that no read round will use. A response with this number or a higher one was sent after this
   * call, so every earlier message to that peer has either arrived or been lost.
   */
  takeMark(): number {
    return (this.#lastRound += 1);
  }

  acknowledge(round: number, from: MemberId): void {
    if (round !== 0 && round === this.#round) this.#acks.add(from);
  }

  /** Returns whether a member has acknowledged the newest round, which may have ended. */
  hasAcknowledged(member: MemberId): boolean {
    return this.#acks.has(member);
  }

  /** Ends the round if a majority of `voters` has acknowledged it. */
  takeConfirmed(
    voters: readonly MemberId[],
  ): { readonly index: Index; readonly requests: readonly ReadRequest[] } | undefined {
    if (this.#round === 0) return undefined;
    let acks = 0;
    for (const voter of voters) if (this.#acks.has(voter)) acks += 1;
    if (acks < quorumOf(voters.length)) return undefined;
    const requests = this.#requests;
    this.#requests = [];
    this.#round = 0;
    return { index: this.#index, requests };
  }

  /** Removes and returns the expired requests. A round left without requests ends. */
  takeExpired(now: number): readonly ReadRequest[] {
    const isExpired = (request: ReadRequest): boolean => request.deadline <= now;
    // Requests are in order of arrival: the first ones are the oldest.
    const first = this.#requests[0] ?? this.#waiting[0];
    if (first === undefined || !isExpired(first)) return [];
    const expired = [...this.#requests.filter(isExpired), ...this.#waiting.filter(isExpired)];
    this.#requests = this.#requests.filter((request) => !isExpired(request));
    this.#waiting = this.#waiting.filter((request) => !isExpired(request));
    if (this.#requests.length === 0) this.#round = 0;
    return expired;
  }

  /** Removes and returns all requests when the leader steps down. */
  drain(): readonly ReadRequest[] {
    const all = [...this.#requests, ...this.#waiting];
    this.#requests = [];
    this.#waiting = [];
    this.#round = 0;
    return all;
  }
}

interface ForwardedBatch {
  readonly contexts: readonly number[];
  readonly deadline: number;
}

/**
 * The follower's side of ReadIndex: requests from one event loop iteration are forwarded as one batch. Batch numbers
 * start at a random value and are not reused, even across restarts, so a delayed response cannot satisfy a newer
 * request.
 */
export class ForwardedReads {
  #nextBatch: number;
  #waiting: number[] = [];
  readonly #batches = new Map<number, ForwardedBatch>();

  constructor(firstBatch: number) {
    this.#nextBatch = firstBatch;
  }

  add(context: number): boolean {
    if (this.#waiting.length >= READS_WAITING_MAX) return false;
    this.#waiting.push(context);
    return true;
  }

  hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Batches the waiting reads and returns the batch number. */
  send(deadline: number): number {
    const batch = this.#nextBatch;
    this.#nextBatch += 1;
    this.#batches.set(batch, { contexts: this.#waiting, deadline });
    this.#waiting = [];
    return batch;
  }

  /** Removes a batch and returns its contexts, or none if the response is stale or a duplicate. */
  take(batch: number): readonly number[] {
    const contexts = this.#batches.get(batch)?.contexts ?? [];
    this.#batches.delete(batch);
    return contexts;
  }

  takeExpired(now: number): readonly number[] {
    const expired: number[] = [];
    // A Map iterates in order of insertion: the oldest batch first.
    for (const [number, batch] of this.#batches) {
      if (batch.deadline > now) break;
      expired.push(...batch.contexts);
      this.#batches.delete(number);
    }
    return expired;
  }

  drain(): readonly number[] {
    const all = [...this.#batches.values()].flatMap((batch) => batch.contexts).concat(this.#waiting);
    this.#batches.clear();
    this.#waiting = [];
    return all;
  }
}
