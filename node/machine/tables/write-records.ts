import type { Bytes } from "../../contract/operations.ts";
import { InvariantError, invariant } from "../../../common/assert.ts";
import { DigestIndex, hashOf } from "./digest-index.ts";
import { EMPTY } from "../key-range.ts";

/** Lengths of an idempotency key's digest and of the truncated request digest. */
export const KEY_DIGEST_BYTES = 16;
export const REQUEST_DIGEST_BYTES = 8;
/** Number of records per segment. A segment is one checkpoint page and expires as a unit. */
export const SEGMENT_RECORDS = 1024;

/** A write with an idempotency key, and its outcome. */
export interface WriteRecord {
  readonly key: Bytes;
  readonly request: Bytes;
  /** The store's revision after the write. */
  readonly revision: number;
  /** Cluster time until which a retry is recognised, s. */
  readonly expiresAtSeconds: number;
  /** Parts of the reply that cannot be reread, usually empty. See reply-summary.ts. */
  readonly summary: Bytes;
}

/** Records in log order. A full segment is immutable. */
export class RecordSegment {
  readonly number: number;
  readonly #keys = new Uint8Array(SEGMENT_RECORDS * KEY_DIGEST_BYTES);
  readonly #requests = new Uint8Array(SEGMENT_RECORDS * REQUEST_DIGEST_BYTES);
  readonly #revisions = new Float64Array(SEGMENT_RECORDS);
  readonly #expiries = new Uint32Array(SEGMENT_RECORDS);
  readonly #summaryEnds = new Uint32Array(SEGMENT_RECORDS);
  #summary: Uint8Array = EMPTY;
  #count = 0;
  #lastExpiry = 0;
  /** Epoch of its last change. */
  stamp: number;

  constructor(number: number, stamp: number) {
    this.number = number;
    this.stamp = stamp;
  }

  get count(): number {
    return this.#count;
  }

  /** Latest expiry among the records, in seconds. */
  get lastExpiry(): number {
    return this.#lastExpiry;
  }

  get summaryBytes(): number {
    return this.#count === 0 ? 0 : (this.#summaryEnds[this.#count - 1] as number);
  }

  add(record: WriteRecord, stamp: number): void {
    invariant(this.#count < SEGMENT_RECORDS, "Cannot append to a full record segment");
    const at = this.#count;
    this.#keys.set(record.key, at * KEY_DIGEST_BYTES);
    this.#requests.set(record.request, at * REQUEST_DIGEST_BYTES);
    this.#revisions[at] = record.revision;
    this.#expiries[at] = record.expiresAtSeconds;
    this.#lastExpiry = Math.max(this.#lastExpiry, record.expiresAtSeconds);
    const begin = this.#summaryBegin(at);
    const end = begin + record.summary.length;
    if (end > this.#summary.length) {
      const larger = new Uint8Array(Math.max(end, 2 * this.#summary.length));
      larger.set(this.#summary.subarray(0, begin));
      this.#summary = larger;
    }
    this.#summary.set(record.summary, begin);
    this.#summaryEnds[at] = end;
    this.#count += 1;
    this.stamp = stamp;
  }

  /** Returns a record whose byte fields are views into the segment. */
  record(at: number): WriteRecord {
    invariant(at < this.#count, "Cannot read a record that was never written");
    return {
      key: this.#keys.subarray(at * KEY_DIGEST_BYTES, (at + 1) * KEY_DIGEST_BYTES),
      request: this.#requests.subarray(at * REQUEST_DIGEST_BYTES, (at + 1) * REQUEST_DIGEST_BYTES),
      revision: this.#revisions[at] as number,
      expiresAtSeconds: this.#expiries[at] as number,
      summary: this.#summary.subarray(this.#summaryBegin(at), this.#summaryEnds[at]),
    };
  }

  hasKey(at: number, key: Bytes): boolean {
    const offset = at * KEY_DIGEST_BYTES;
    for (let i = 0; i < KEY_DIGEST_BYTES; i += 1) if (this.#keys[offset + i] !== key[i]) return false;
    return true;
  }

  hashAt(at: number): number {
    return hashOf(this.#keys, at * KEY_DIGEST_BYTES);
  }

  #summaryBegin(at: number): number {
    return at === 0 ? 0 : (this.#summaryEnds[at - 1] as number);
  }
}

/** Accounted size of a record: its fields plus its index entry at a typical load factor. */
const RECORD_BYTES = KEY_DIGEST_BYTES + REQUEST_DIGEST_BYTES + 8 + 4 + 4 + 8;
/** Positions wrap around at this value, which far exceeds the number of records held at once. */
const POSITIONS = 0xffff_ffff;

/** A point-in-time snapshot of the records. */
export interface FrozenRecords {
  /** Includes the changes up to this epoch. */
  readonly epoch: number;
  /** Segments are append-only, so a record count is enough to freeze one. */
  readonly segments: readonly { readonly segment: RecordSegment; readonly count: number }[];
  /** Segments removed since the last checkpoint. */
  readonly removed: readonly number[];
}

/**
 * Outcomes of writes with an idempotency key, kept for as long as retries are recognised (adr/0010). Records are
 * added and dropped in log order. A segment is dropped once all its records have expired, never earlier.
 */
export class WriteRecords {
  #segments: RecordSegment[] = [];
  #nextSegment = 0;
  #count = 0;
  #summaryBytes = 0;
  #epoch = 1;
  #removed: { readonly segment: number; readonly epoch: number }[] = [];
  readonly #index = new DigestIndex({
    hasDigest: (position, key) => {
      const { segment, at } = this.#recordAt(position);
      return segment.hasKey(at, key);
    },
    hashAt: (position) => {
      const { segment, at } = this.#recordAt(position);
      return segment.hashAt(at);
    },
  });

  /** Records in memory, some of them expired. */
  get count(): number {
    return this.#count;
  }

  /** Accounted size. It depends only on the records' number and content, so it is the same on all members. */
  get bytes(): number {
    return this.#count * RECORD_BYTES + this.#summaryBytes;
  }

  /** Number of the next segment. It is checkpointed, because numbers are never reused. */
  get nextSegment(): number {
    return this.#nextSegment;
  }

  /** The record of a key that has not expired. */
  find(key: Bytes, nowSeconds: number): WriteRecord | undefined {
    const position = this.#index.find(key);
    if (position < 0) return undefined;
    const { segment, at } = this.#recordAt(position);
    const record = segment.record(at);
    return record.expiresAtSeconds > nowSeconds ? record : undefined;
  }

  /** The key must have no unexpired record. */
  add(record: WriteRecord): void {
    let segment = this.#segments.at(-1);
    if (segment === undefined || segment.count === SEGMENT_RECORDS) {
      segment = new RecordSegment(this.#nextSegment, this.#epoch);
      this.#nextSegment += 1;
      this.#segments.push(segment);
    }
    this.#point(record.key, positionOf(segment, segment.count));
    segment.add(record, this.#epoch);
    this.#summaryBytes += record.summary.length;
    this.#count += 1;
  }

  /** Frees at most one fully expired segment, which is enough to keep pace with writes. */
  expire(nowSeconds: number): void {
    const segment = this.#segments[0];
    if (segment === undefined || segment.lastExpiry > nowSeconds) return;
    for (let at = 0; at < segment.count; at += 1) this.#index.remove(segment.record(at).key, positionOf(segment, at));
    this.#segments.shift();
    this.#removed.push({ segment: segment.number, epoch: this.#epoch });
    this.#summaryBytes -= segment.summaryBytes;
    this.#count -= segment.count;
  }

  /** Takes a snapshot in time proportional to the number of segments. */
  freeze(): FrozenRecords {
    const frozen = {
      epoch: this.#epoch,
      segments: this.#segments.map((segment) => ({ segment, count: segment.count })),
      removed: this.#removed.map(({ segment }) => segment),
    };
    this.#epoch += 1;
    return frozen;
  }

  /** Forgets the segments removed up to this epoch, once the checkpoint no longer contains them. */
  forgetRemoved(epoch: number): void {
    this.#removed = this.#removed.filter((removed) => removed.epoch > epoch);
  }

  /** Loads a checkpoint's segments, given in order. */
  load(segments: readonly RecordSegment[], nextSegment: number): void {
    invariant(this.#segments.length === 0, "Records were loaded twice");
    this.#segments = [...segments];
    this.#nextSegment = nextSegment;
    for (const segment of segments) {
      this.#count += segment.count;
      this.#summaryBytes += segment.summaryBytes;
      for (let at = 0; at < segment.count; at += 1) this.#point(segment.record(at).key, positionOf(segment, at));
    }
  }

  /** Points the index at a key's newest record. */
  #point(key: Bytes, position: number): void {
    const former = this.#index.find(key);
    if (former >= 0) this.#index.remove(key, former);
    this.#index.add(key, position);
  }

  #recordAt(position: number): { readonly segment: RecordSegment; readonly at: number } {
    const first = (this.#segments[0]?.number ?? 0) * SEGMENT_RECORDS;
    const offset = (position - (first % POSITIONS) + POSITIONS) % POSITIONS;
    const segment = this.#segments[Math.floor(offset / SEGMENT_RECORDS)];
    if (segment === undefined) throw new InvariantError("The index refers to a removed record");
    return { segment, at: offset % SEGMENT_RECORDS };
  }
}

function positionOf(segment: RecordSegment, at: number): number {
  return (segment.number * SEGMENT_RECORDS + at) % POSITIONS;
}
