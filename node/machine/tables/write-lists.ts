import type { Bytes } from "../../contract/operations.ts";
import { REQUEST_DIGEST_BYTES } from "./write-records.ts";

/** A write in a client's session, and its outcome. */
export interface NumberedWrite {
  readonly sequence: number;
  /** Digest of the request. */
  readonly request: Bytes;
  /** The store's revision after the write. */
  readonly revision: number;
  /** Parts of the reply that cannot be reread, usually empty. See reply-summary.ts. */
  readonly summary: Bytes;
}

/** Accounted size of a write, excluding its `summary`. */
const WRITE_BYTES = 8 + REQUEST_DIGEST_BYTES + 8 + 4 + 8;

/** Column storage with one write per index. Index 0 means none. */
interface Columns {
  readonly sequences: Float64Array;
  readonly revisions: Float64Array;
  readonly requests: Uint8Array;
  readonly summary: (Bytes | undefined)[];
  /** The next write in the same list, or the next free index. */
  readonly next: Uint32Array;
}

/**
 * Linked lists of writes sorted by sequence number. Writes arrive almost in order and are dropped in order, so both
 * operations take about constant time.
 */
export class WriteLists {
  readonly #firsts: Uint32Array;
  readonly #lasts: Uint32Array;
  #columns: Columns;
  #free = 0;
  /** Number of indexes ever allocated, including 0. */
  #used = 1;
  #bytes = 0;

  constructor(lists: number, from?: WriteLists) {
    this.#firsts = new Uint32Array(lists);
    this.#lasts = new Uint32Array(lists);
    if (from === undefined) {
      // A departed client usually leaves one write.
      this.#columns = columnsOf(1 + lists);
      return;
    }
    this.#columns = columnsOf(from.#columns.next.length, from.#columns);
    this.#firsts.set(from.#firsts);
    this.#lasts.set(from.#lasts);
    this.#free = from.#free;
    this.#used = from.#used;
    this.#bytes = from.#bytes;
  }

  /** Accounted size, which depends only on the number of writes and their `summary`. */
  get bytes(): number {
    return this.#bytes;
  }

  find(list: number, sequence: number): NumberedWrite | undefined {
    const { sequences, next } = this.#columns;
    // A new write sorts after all others, so no scan is needed.
    if (sequence > (sequences[this.#lasts[list] as number] as number)) return undefined;
    let at = this.#firsts[list] as number;
    while (at !== 0 && (sequences[at] as number) < sequence) at = next[at] as number;
    return at !== 0 && sequences[at] === sequence ? this.#write(at) : undefined;
  }

  /** The list must not contain this sequence number yet. */
  add(list: number, { sequence, request, revision, summary }: NumberedWrite): void {
    const at = this.#take();
    const { sequences, revisions, requests, summary: allFacts, next } = this.#columns;
    sequences[at] = sequence;
    revisions[at] = revision;
    requests.set(request, at * REQUEST_DIGEST_BYTES);
    allFacts[at] = summary;
    let before = this.#lasts[list] as number;
    if ((sequences[before] as number) > sequence) {
      before = 0;
      for (let each = this.#firsts[list] as number; (sequences[each] as number) < sequence; each = next[each] as number)
        before = each;
    }
    const after = before === 0 ? (this.#firsts[list] as number) : (next[before] as number);
    next[at] = after;
    if (before === 0) this.#firsts[list] = at;
    else next[before] = at;
    if (after === 0) this.#lasts[list] = at;
    this.#bytes += WRITE_BYTES + summary.length;
  }

  /** Removes the writes with sequence numbers below `end`. */
  drop(list: number, end: number): void {
    const { sequences, summary, next } = this.#columns;
    let at = this.#firsts[list] as number;
    while (at !== 0 && (sequences[at] as number) < end) {
      const after = next[at] as number;
      this.#bytes -= WRITE_BYTES + (summary[at] as Bytes).length;
      summary[at] = undefined;
      next[at] = this.#free;
      this.#free = at;
      at = after;
    }
    this.#firsts[list] = at;
    if (at === 0) this.#lasts[list] = 0;
  }

  /** Returns a list's writes in sequence order. */
  all(list: number): NumberedWrite[] {
    const writes: NumberedWrite[] = [];
    for (let at = this.#firsts[list] as number; at !== 0; at = this.#columns.next[at] as number)
      writes.push(this.#write(at));
    return writes;
  }

  #write(at: number): NumberedWrite {
    const { sequences, revisions, requests, summary } = this.#columns;
    return {
      sequence: sequences[at] as number,
      request: requests.subarray(at * REQUEST_DIGEST_BYTES, (at + 1) * REQUEST_DIGEST_BYTES),
      revision: revisions[at] as number,
      summary: summary[at] as Bytes,
    };
  }

  #take(): number {
    const at = this.#free;
    if (at !== 0) {
      this.#free = this.#columns.next[at] as number;
      return at;
    }
    if (this.#used === this.#columns.next.length) this.#columns = columnsOf(2 * this.#used, this.#columns);
    this.#used += 1;
    return this.#used - 1;
  }
}

function columnsOf(positions: number, from?: Columns): Columns {
  const columns = {
    sequences: new Float64Array(positions),
    revisions: new Float64Array(positions),
    requests: new Uint8Array(positions * REQUEST_DIGEST_BYTES),
    summary: from?.summary.slice() ?? [],
    next: new Uint32Array(positions),
  };
  if (from === undefined) return columns;
  columns.sequences.set(from.sequences);
  columns.revisions.set(from.revisions);
  columns.requests.set(from.requests);
  columns.next.set(from.next);
  return columns;
}
