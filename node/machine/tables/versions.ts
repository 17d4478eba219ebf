import type { Bytes } from "../../contract/operations.ts";
import { plainLength } from "../compressed-value.ts";
import { countWhile } from "../count-while.ts";
import { EMPTY } from "../key-range.ts";
import { lastingMemory } from "./lasting-memory.ts";
import { offsetOf, type Slab } from "./slab.ts";

/** A version's metadata. A tombstone has only a mod revision. */
export interface VersionFields {
  /** Slot of the key. */
  readonly key: number;
  readonly modRevision: number;
  /** Zero-based index among the changes of its revision. */
  readonly sub: number;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly tombstone: boolean;
  /** See compressed-value.ts. */
  readonly compressed: boolean;
  /** Slot of the version before it, 0 for none. */
  readonly previous: number;
}

/**
 * All versions of all keys, one slot each (0 means none), with values in the slab. A key's versions form a linked list
 * from newest to oldest.
 *
 * A version's fields are adjacent in memory, because separate arrays would each add a cache miss.
 */
export class VersionTable {
  /** Total number of versions freed. */
  freed = 0;
  /** Keeps the compiler from removing the loads of `prefetch`. */
  prefetched = 0;
  readonly #slab: Slab;
  readonly #chunks: VersionChunk[] = [];
  readonly #free: number[] = [];
  /** By key slot: every 256th version of the key, oldest first. A read of an old revision starts from one of them. */
  readonly #waypoints = new Map<number, number[]>();
  #next = 1;
  #count = 0;
  #valueBytes = 0;
  #compressed = 0;
  #savedBytes = 0;

  constructor(slab: Slab) {
    this.#slab = slab;
  }

  get count(): number {
    return this.#count;
  }

  /** Bytes of all values and content types. */
  get valueBytes(): number {
    return this.#valueBytes;
  }

  /** Number of versions with a compressed value. */
  get compressed(): number {
    return this.#compressed;
  }

  /** Bytes saved by compression. */
  get savedBytes(): number {
    return this.#savedBytes;
  }

  /** `contentType`: ASCII of at most 255 characters; empty for none. */
  add(fields: VersionFields, value: Bytes, contentType: Bytes = EMPTY): number {
    return this.addStored(fields, this.#slab.store(value, contentType), value.length, contentType.length);
  }

  /** Adds a version whose value and content type are already in the slab, and takes over their block. */
  addStored(fields: VersionFields, address: number, valueLength: number, typeLength: number): number {
    const slot = this.#free.pop() ?? this.#next++;
    const index = slot >>> CHUNK_SHIFT;
    if (index === this.#chunks.length) this.#chunks.push(newChunk(index));
    const { numbers, leases, words } = this.#chunks[index] as VersionChunk;
    const at = (slot & CHUNK_MASK) * SLOT_NUMBERS;
    numbers[at + MOD_REVISION] = fields.modRevision;
    numbers[at + CREATE_REVISION] = fields.createRevision;
    numbers[at + VERSION] = fields.version;
    leases[at + LEASE] = fields.lease;
    words[2 * at + KEY] = fields.key;
    words[2 * at + PREVIOUS] = fields.previous;
    words[2 * at + ADDRESS] = address;
    words[2 * at + LENGTH] = valueLength;
    words[2 * at + SUB] = fields.sub;
    const step = fields.previous === 0 ? 0 : (this.#step(fields.previous) + 1) & BYTE_MASK;
    words[2 * at + FLAGS] =
      USED |
      (fields.tombstone ? TOMBSTONE : 0) |
      (fields.compressed ? COMPRESSED : 0) |
      (typeLength << TYPE_LENGTH_SHIFT) |
      (step << STEP_SHIFT);
    if (step === WAYPOINT_STEP) this.#addWaypoint(slot);
    this.#count += 1;
    this.#valueBytes += valueLength + typeLength;
    if (fields.compressed) this.#countCompressed(slot, 1);
    return slot;
  }

  free(slot: number): void {
    this.freed += 1;
    if (this.#step(slot) === WAYPOINT_STEP) this.#removeWaypoint(slot);
    const bytes = this.contentLength(slot);
    if (this.isCompressed(slot)) this.#countCompressed(slot, -1);
    this.#slab.free(this.valueAddress(slot), bytes);
    this.#valueBytes -= bytes;
    const { words } = this.#chunk(slot);
    const at = 2 * SLOT_NUMBERS * (slot & CHUNK_MASK);
    words.fill(0, at + KEY, at + 2 * SLOT_NUMBERS);
    this.#free.push(slot);
    this.#count -= 1;
  }

  /** Like `Slab.prefetch`. A slot usually spans two cache lines, so this loads both of its ends. */
  prefetch(slot: number): void {
    const { words } = this.#chunk(slot);
    const at = 2 * SLOT_NUMBERS * (slot & CHUNK_MASK);
    this.prefetched = ((words[at] as number) ^ (words[at + FLAGS] as number)) & BYTE_MASK;
  }

  isUsed(slot: number): boolean {
    return slot > 0 && slot < this.#next && (this.#word(slot, FLAGS) & USED) !== 0;
  }

  modRevision(slot: number): number {
    return this.#number(slot, MOD_REVISION);
  }

  createRevision(slot: number): number {
    return this.#number(slot, CREATE_REVISION);
  }

  version(slot: number): number {
    return this.#number(slot, VERSION);
  }

  lease(slot: number): bigint {
    // Avoid allocating a BigInt in the common case of no lease.
    if ((this.#word(slot, 2 * LEASE) | this.#word(slot, 2 * LEASE + 1)) === 0) return 0n;
    return this.#chunk(slot).leases[(slot & CHUNK_MASK) * SLOT_NUMBERS + LEASE] as bigint;
  }

  sub(slot: number): number {
    return this.#word(slot, SUB);
  }

  key(slot: number): number {
    return this.#word(slot, KEY);
  }

  isTombstone(slot: number): boolean {
    return (this.#word(slot, FLAGS) & TOMBSTONE) !== 0;
  }

  isCompressed(slot: number): boolean {
    return (this.#word(slot, FLAGS) & COMPRESSED) !== 0;
  }

  /** Whether the version had a TTL when it was replaced or deleted. Older pages do not say so (adr/0091). */
  pastTtl(slot: number): "had" | "none" | "unknown" {
    const flags = this.#word(slot, FLAGS);
    return flags & HAD_TTL ? "had" : flags & TTL_UNKNOWN ? "unknown" : "none";
  }

  setPastTtl(slot: number, ttl: "had" | "unknown"): void {
    const flags = this.#word(slot, FLAGS) | (ttl === "had" ? HAD_TTL : TTL_UNKNOWN);
    this.#chunk(slot).words[2 * SLOT_NUMBERS * (slot & CHUNK_MASK) + FLAGS] = flags;
  }

  previous(slot: number): number {
    return this.#word(slot, PREVIOUS);
  }

  setPrevious(slot: number, previous: number): void {
    this.#chunk(slot).words[2 * SLOT_NUMBERS * (slot & CHUNK_MASK) + PREVIOUS] = previous;
  }

  valueAddress(slot: number): number {
    return this.#word(slot, ADDRESS);
  }

  valueLength(slot: number): number {
    return this.#word(slot, LENGTH);
  }

  /** Uncompressed length of the value. */
  plainLength(slot: number): number {
    if (!this.isCompressed(slot)) return this.valueLength(slot);
    const address = this.valueAddress(slot);
    return plainLength(this.#slab.bytesAt(address), offsetOf(address));
  }

  /** Length of the content type, which is stored after the value; 0 for none. */
  typeLength(slot: number): number {
    return (this.#word(slot, FLAGS) >>> TYPE_LENGTH_SHIFT) & BYTE_MASK;
  }

  /** Bytes of the value and its content type. */
  contentLength(slot: number): number {
    return this.valueLength(slot) + this.typeLength(slot);
  }

  /** A copy of the content type; empty for none. */
  contentType(slot: number): Uint8Array {
    const length = this.typeLength(slot);
    if (length === 0) return EMPTY;
    const address = this.valueAddress(slot);
    const bytes = this.#slab.bytesAt(address);
    const start = offsetOf(address) + this.valueLength(slot);
    const type = new Uint8Array(length);
    for (let i = 0; i < length; i += 1) type[i] = bytes[start + i] as number;
    return type;
  }

  /** A copy of the value. */
  value(slot: number): Uint8Array {
    return this.#slab.read(this.valueAddress(slot), this.valueLength(slot));
  }

  compareValue(slot: number, value: Bytes): number {
    const length = this.valueLength(slot);
    return length === 0 ? -value.length : this.#slab.compare(this.valueAddress(slot), length, value);
  }

  compareValues(left: number, right: number): number {
    return this.#slab.compareBlocks(
      this.valueAddress(left),
      this.valueLength(left),
      this.valueAddress(right),
      this.valueLength(right),
    );
  }

  /** The newest version at or before `revision` of the key whose newest is `head`; 0 for none. May be a tombstone. */
  newestAt(head: number, revision: number): number {
    if (head === 0 || this.modRevision(head) <= revision) return head;
    let at = this.#waypointAfter(this.key(head), revision) ?? head;
    while (at !== 0 && this.modRevision(at) > revision) at = this.previous(at);
    return at;
  }

  /** `slot`, or the one before it when it is a change of `revision` and not among the first `changes`. */
  beforeChange(slot: number, revision: number, changes: number): number {
    if (slot === 0 || this.modRevision(slot) !== revision || this.sub(slot) < changes) return slot;
    return this.previous(slot);
  }

  #step(slot: number): number {
    return this.#word(slot, FLAGS) >>> STEP_SHIFT;
  }

  #addWaypoint(slot: number): void {
    this.#waypoints.getOrInsert(this.key(slot), []).push(slot);
  }

  #removeWaypoint(slot: number): void {
    const waypoints = this.#waypoints.get(this.key(slot)) as number[];
    waypoints.splice(waypoints.indexOf(slot), 1);
    if (waypoints.length === 0) this.#waypoints.delete(this.key(slot));
  }

  #waypointAfter(key: number, revision: number): number | undefined {
    const waypoints = this.#waypoints.get(key);
    return waypoints?.[countWhile(waypoints.length, (at) => this.modRevision(waypoints[at] as number) <= revision)];
  }

  #countCompressed(slot: number, sign: 1 | -1): void {
    this.#compressed += sign;
    this.#savedBytes += sign * (this.plainLength(slot) - this.valueLength(slot));
  }

  #chunk(slot: number): VersionChunk {
    return this.#chunks[slot >>> CHUNK_SHIFT] as VersionChunk;
  }

  #number(slot: number, field: number): number {
    return this.#chunk(slot).numbers[(slot & CHUNK_MASK) * SLOT_NUMBERS + field] as number;
  }

  #word(slot: number, field: number): number {
    return this.#chunk(slot).words[2 * SLOT_NUMBERS * (slot & CHUNK_MASK) + field] as number;
  }
}

/** Three typed views of the same memory. */
interface VersionChunk {
  readonly numbers: Float64Array;
  readonly leases: BigInt64Array;
  readonly words: Uint32Array;
}

/** Size of a slot in 8-byte numbers. A word is 4 bytes. */
const SLOT_NUMBERS = 7;
/** Offsets of the 8-byte fields. */
const MOD_REVISION = 0;
const CREATE_REVISION = 1;
const VERSION = 2;
const LEASE = 3;
/** Offsets, in words, of the 4-byte fields that follow. */
const KEY = 8;
const PREVIOUS = 9;
const ADDRESS = 10;
const LENGTH = 11;
const SUB = 12;
/** One byte each: the flags, the length of the content type, and the step, which counts a key's versions modulo 256. */
const FLAGS = 13;
const TYPE_LENGTH_SHIFT = 8;
const STEP_SHIFT = 16;
const BYTE_MASK = 0xff;
const WAYPOINT_STEP = 0xff;

const USED = 1;
const TOMBSTONE = 2;
const COMPRESSED = 4;
const HAD_TTL = 8;
const TTL_UNKNOWN = 16;
const CHUNK_SHIFT = 14;
const CHUNK_SLOTS = 1 << CHUNK_SHIFT;
const CHUNK_MASK = CHUNK_SLOTS - 1;

function newChunk(index: number): VersionChunk {
  const buffer = lastingMemory(CHUNK_SLOTS * SLOT_NUMBERS * Float64Array.BYTES_PER_ELEMENT, index);
  return {
    numbers: new Float64Array(buffer),
    leases: new BigInt64Array(buffer),
    words: new Uint32Array(buffer),
  };
}
