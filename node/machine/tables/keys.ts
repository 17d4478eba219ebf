import type { Bytes } from "../../contract/operations.ts";
import type { KeyHints } from "./key-hints.ts";
import { lastingMemory } from "./lasting-memory.ts";
import { offsetOf, type Slab } from "./slab.ts";

/**
 * The keys that exist or have history, identified by slot number (0 means none). The tree orders slots, and this table
 * holds each key's bytes and newest version in four adjacent words.
 */
export class KeyTable {
  readonly #slab: Slab;
  readonly #chunks: Uint32Array[] = [];
  readonly #free: number[] = [];
  readonly #hints: KeyHints | undefined;
  /** The slots up to this one may lack their hints. */
  #unhinted = 0;
  #next = 1;
  #count = 0;
  #bytes = 0;

  /** @param hints - only for a table whose keys are read one by one */
  constructor(slab: Slab, hints?: KeyHints) {
    this.#slab = slab;
    this.#hints = hints;
  }

  get count(): number {
    return this.#count;
  }

  /** Bytes of all keys. */
  get bytes(): number {
    return this.#bytes;
  }

  add(key: Bytes): number {
    return this.addStored(this.#slab.store(key), key.length);
  }

  /** Adds a key that is already in the slab, and takes over its block. */
  addStored(address: number, length: number): number {
    const slot = this.#free.pop() ?? this.#next++;
    const index = slot >>> CHUNK_SHIFT;
    if (index === this.#chunks.length) this.#chunks.push(new Uint32Array(lastingMemory(CHUNK_BYTES, index)));
    const words = this.#chunks[index] as Uint32Array;
    const at = (slot & CHUNK_MASK) * SLOT_WORDS;
    words[at + ADDRESS] = address;
    words[at + HEAD] = 0;
    words[at + LENGTH] = length;
    words[at + WEIGHT] = 0;
    this.#count += 1;
    this.#bytes += length;
    return slot;
  }

  /** Frees the key's bytes and slot. The caller must ensure that the slot is no longer referenced. */
  free(slot: number): void {
    const length = this.length(slot);
    if (this.head(slot) !== 0) this.setHead(slot, 0);
    this.#slab.free(this.address(slot), length);
    this.#bytes -= length;
    const at = (slot & CHUNK_MASK) * SLOT_WORDS;
    this.#chunk(slot).fill(0, at, at + SLOT_WORDS);
    this.#free.push(slot);
    this.#count -= 1;
  }

  /** A copy of the key. */
  read(slot: number): Uint8Array {
    return this.#slab.read(this.address(slot), this.length(slot));
  }

  length(slot: number): number {
    return this.#word(slot, LENGTH) & LENGTH_MASK;
  }

  address(slot: number): number {
    return this.#word(slot, ADDRESS);
  }

  compare(slot: number, key: Bytes): number {
    return this.#slab.compare(this.address(slot), this.length(slot), key);
  }

  compareSlots(left: number, right: number): number {
    return this.#slab.compareBlocks(this.address(left), this.length(left), this.address(right), this.length(right));
  }

  /** Compares the first `length` bytes of a key with those of `key`, which may have fewer. */
  compareStart(slot: number, key: Bytes, length: number): number {
    if (length === 0) return 0;
    const address = this.address(slot);
    const bytes = this.#slab.bytesAt(address);
    const offset = offsetOf(address);
    for (let i = 0; i < length; i += 1) {
      const difference = (bytes[offset + i] as number) - (key[i] ?? -1);
      if (difference !== 0) return difference;
    }
    return 0;
  }

  /** How many bytes two keys have in common at their beginning, at most `lengthMax`. */
  commonLength(left: number, right: number, lengthMax: number): number {
    const length = Math.min(this.length(left), this.length(right), lengthMax);
    const leftAddress = this.address(left);
    const rightAddress = this.address(right);
    const leftBytes = this.#slab.bytesAt(leftAddress);
    const rightBytes = this.#slab.bytesAt(rightAddress);
    const leftOffset = offsetOf(leftAddress);
    const rightOffset = offsetOf(rightAddress);
    let common = 0;
    while (common < length && leftBytes[leftOffset + common] === rightBytes[rightOffset + common]) common += 1;
    return common;
  }

  /** See `markOf`. */
  mark(slot: number, from: number): number {
    const address = this.address(slot);
    const offset = offsetOf(address);
    return markOf(this.#slab.bytesAt(address), offset + from, offset + this.length(slot));
  }

  /** Slot of the newest version, 0 for none. It may belong to a command that is not finished. */
  head(slot: number): number {
    return this.#word(slot, HEAD);
  }

  setHead(slot: number, version: number): void {
    this.#hints?.set(this.address(slot), this.length(slot), this.head(slot), version);
    this.#chunk(slot)[(slot & CHUNK_MASK) * SLOT_WORDS + HEAD] = version;
  }

  /** Like `setHead`, but leaves the key's hint to `addHints`, so that a member starts sooner. */
  setLoadedHead(slot: number, version: number): void {
    this.#chunk(slot)[(slot & CHUNK_MASK) * SLOT_WORDS + HEAD] = version;
    this.#unhinted = Math.max(this.#unhinted, slot);
  }

  get lacksHints(): boolean {
    return this.#unhinted > 0;
  }

  /** Adds the hints of up to `count` loaded keys. */
  addHints(count: number): void {
    for (const last = Math.max(0, this.#unhinted - count); this.#unhinted > last; this.#unhinted -= 1) {
      const head = this.head(this.#unhinted);
      if (head !== 0) this.setHead(this.#unhinted, head);
    }
  }

  /** Bytes that the key takes in a page, all its versions included. */
  weight(slot: number): number {
    return (this.#word(slot, LENGTH) >>> LENGTH_BITS) * WORD_RANGE + this.#word(slot, WEIGHT);
  }

  addWeight(slot: number, bytes: number): void {
    const weight = this.weight(slot) + bytes;
    const words = this.#chunk(slot);
    const at = (slot & CHUNK_MASK) * SLOT_WORDS;
    words[at + LENGTH] = this.length(slot) | (Math.floor(weight / WORD_RANGE) << LENGTH_BITS);
    words[at + WEIGHT] = weight;
  }

  #chunk(slot: number): Uint32Array {
    return this.#chunks[slot >>> CHUNK_SHIFT] as Uint32Array;
  }

  #word(slot: number, field: number): number {
    return this.#chunk(slot)[(slot & CHUNK_MASK) * SLOT_WORDS + field] as number;
  }
}

/**
 * Returns four bytes of a key, starting at `from` and zero-padded, as a number. For keys that are equal before that
 * offset, marks preserve order but may tie.
 */
export function markOf(bytes: Bytes, from: number, end: number): number {
  let mark = 0;
  for (let i = from; i < from + MARK_BYTES; i += 1) mark = (mark << 8) | (i < end ? (bytes[i] as number) : 0);
  // Flipping the sign bit yields a V8 small integer that sorts like the bytes.
  return mark ^ 0x8000_0000;
}

const MARK_BYTES = 4;

const SLOT_WORDS = 4;
const ADDRESS = 0;
const HEAD = 1;
/** The upper bits hold the high bits of the weight, because one key's history may exceed 4 GiB. */
const LENGTH = 2;
const WEIGHT = 3;
/** Enough for the largest key that is ever applied, see `LIMIT_CEILINGS`. */
const LENGTH_BITS = 25;
const LENGTH_MASK = 2 ** LENGTH_BITS - 1;
const WORD_RANGE = 2 ** 32;

const CHUNK_SHIFT = 14;
const CHUNK_SLOTS = 1 << CHUNK_SHIFT;
const CHUNK_BYTES = CHUNK_SLOTS * SLOT_WORDS * Uint32Array.BYTES_PER_ELEMENT;
const CHUNK_MASK = CHUNK_SLOTS - 1;
