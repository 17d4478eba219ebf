import type { Bytes } from "../../contract/operations.ts";
import { lastingMemory } from "./lasting-memory.ts";
import { offsetOf, type Slab } from "./slab.ts";
import type { VersionTable } from "./versions.ts";

/** Converts a part of the store's memory. It must neither change the bytes nor keep them. */
export type ValueReader<T> = (bytes: Uint8Array, start: number, end: number) => T;

/**
 * Maps a key to its newest version, so that a read of one key need not descend the tree, where nearly every step is a
 * cache miss. An entry also has the addresses of the key and the value, so a read waits for memory only twice: for the
 * entry, and then for everything else at once. An entry is always current, but a key whose bucket is full has
 * none, so colliding keys cannot slow anything down.
 *
 * The table doubles by splitting one segment of buckets after the other (linear hashing), so it never pauses for long
 * and leaves no garbage.
 */
export class KeyHints {
  readonly #slab: Slab;
  readonly #versions: VersionTable;
  readonly #segments = [newSegment(0)];
  /** The number of segments before the current doubling. The first ones are already split. */
  #base = 1;
  #count = 0;

  constructor(slab: Slab, versions: VersionTable) {
    this.#slab = slab;
    this.#versions = versions;
  }

  /**
   * Returns the newest version of a key, or 0 if it has no entry. Only the tree can prove that a key is absent.
   *
   * @param needsValue - whether the caller is about to read the value
   */
  headOf(key: Bytes, needsValue = true): number {
    const hash = hashOfKey(key, 0, key.length);
    const words = this.#segmentOf(hash);
    const at = candidateOf(words, hash, key.length);
    if (at < 0) return 0;
    const head = words[at + HEAD] as number;
    this.#versions.prefetch(head);
    return this.#isOf(words, at, key, needsValue) ? head : 0;
  }

  /** Reads the newest value of a key. Returns undefined if the key has no entry, is deleted or is stored compressed. */
  readHead<T>(key: Bytes, read: ValueReader<T>): T | undefined {
    const hash = hashOfKey(key, 0, key.length);
    const words = this.#segmentOf(hash);
    const at = candidateOf(words, hash, key.length);
    if (at < 0 || words[at + VALUE_LENGTH] === UNREADABLE || !this.#isOf(words, at, key, true)) return undefined;
    const address = words[at + VALUE_ADDRESS] as number;
    const start = offsetOf(address);
    return read(this.#slab.bytesAt(address), start, start + (words[at + VALUE_LENGTH] as number));
  }

  /** Compares the key of an entry, while its value is already on the way from memory. */
  #isOf(words: Uint32Array, at: number, key: Bytes, needsValue: boolean): boolean {
    const address = words[at + KEY_ADDRESS] as number;
    const length = words[at + VALUE_LENGTH] as number;
    if (needsValue && length !== 0 && length !== UNREADABLE)
      this.#slab.prefetch(address, words[at + VALUE_ADDRESS] as number, length);
    return this.#slab.compare(address, key.length, key) === 0;
  }

  /** Replaces `before` with `head` as the newest version of the key at an address. A head of 0 removes its entry. */
  set(address: number, length: number, before: number, head: number): void {
    if (length > KEY_BYTES_MAX) return;
    const splits = this.#segments.length - this.#base;
    if (this.#count >= this.#base * SEGMENT_KEYS + splits * KEYS_PER_SPLIT) this.#split();
    const hash = hashOfKey(this.#slab.bytesAt(address), offsetOf(address), offsetOf(address) + length);
    const words = this.#segmentOf(hash);
    let at = before === 0 ? -1 : search(words, hash, KEY_ADDRESS, address);
    if (at < 0) at = search(words, hash, HEAD, 0);
    if (at < 0) return;
    this.#count += Number(head !== 0) - Number(words[at + HEAD] !== 0);
    if (head === 0) {
      words.fill(0, at, at + ENTRY_WORDS);
      return;
    }
    words[at + TAG] = tagOf(hash, length);
    words[at + KEY_ADDRESS] = address;
    words[at + HEAD] = head;
    const versions = this.#versions;
    const isPlain = !versions.isTombstone(head) && !versions.isCompressed(head);
    words[at + VALUE_ADDRESS] = versions.valueAddress(head);
    words[at + VALUE_LENGTH] = isPlain ? versions.valueLength(head) : UNREADABLE;
  }

  #segmentOf(hash: number): Uint32Array {
    const index = (hash >>> LENGTH_BITS) & (2 * this.#base - 1);
    return this.#segments[index < this.#segments.length ? index : index - this.#base] as Uint32Array;
  }

  /** One more bit of the hash selects the entries that move, each to the same position in a new segment. */
  #split(): void {
    const old = this.#segments[this.#segments.length - this.#base] as Uint32Array;
    const added = newSegment(this.#segments.length);
    const bit = this.#base << LENGTH_BITS;
    for (let entry = 0; entry < SEGMENT_WORDS; entry += ENTRY_WORDS) {
      if (((old[entry + TAG] as number) & bit) === 0) continue;
      for (let at = entry; at < entry + ENTRY_WORDS; at += 1) {
        added[at] = old[at] as number;
        old[at] = 0;
      }
    }
    if (this.#segments.push(added) === 2 * this.#base) this.#base *= 2;
  }
}

/** Returns the position of the first entry that may belong to a key with this hash and length, or -1. */
function candidateOf(words: Uint32Array, hash: number, length: number): number {
  return length === 0 || length > KEY_BYTES_MAX ? -1 : search(words, hash, TAG, tagOf(hash, length));
}

/**
 * Returns the position of an entry in the bucket of a hash whose field has this value, or -1. Each hash starts at its
 * own entry, so most searches read one cache line.
 */
function search(words: Uint32Array, hash: number, field: number, value: number): number {
  const bucket = (hash & (BUCKETS - 1)) * BUCKET_ENTRIES;
  const first = hash >>> (HASH_BITS - BUCKET_ENTRY_BITS);
  for (let step = 0; step < BUCKET_ENTRIES; step += 1) {
    const at = (bucket + ((first + step) & (BUCKET_ENTRIES - 1))) * ENTRY_WORDS;
    if (words[at + field] === value) return at;
  }
  return -1;
}

/** The key's length replaces the low bits of the hash, which the bucket implies. A key is never empty, so a tag is never 0. */
function tagOf(hash: number, length: number): number {
  return (hash & ~KEY_BYTES_MAX) | length;
}

/** Mixes four bytes at a time, and ends with the finalizer of MurmurHash3, because a hint needs well-mixed bits. */
export function hashOfKey(bytes: Uint8Array, from: number, end: number): number {
  let hash = 0x811c_9dc5;
  let i = from;
  for (; i + 4 <= end; i += 4) {
    const low = (bytes[i] as number) | ((bytes[i + 1] as number) << 8);
    hash = Math.imul(hash ^ low ^ ((bytes[i + 2] as number) << 16) ^ ((bytes[i + 3] as number) << 24), 0x9e37_79b1);
    hash ^= hash >>> 15;
  }
  for (; i < end; i += 1) hash = Math.imul(hash ^ (bytes[i] as number), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  // Thirty-one bits stay a small integer in the engine.
  return (hash ^ (hash >>> 16)) >>> 1;
}

function newSegment(index: number): Uint32Array {
  return new Uint32Array(lastingMemory(SEGMENT_WORDS * Uint32Array.BYTES_PER_ELEMENT, index));
}

const TAG = 0;
const KEY_ADDRESS = 1;
const HEAD = 2;
const VALUE_ADDRESS = 3;
const VALUE_LENGTH = 4;
const ENTRY_WORDS = 5;
/** The length of a tombstone or a compressed value. No value is this long. */
const UNREADABLE = 2 ** 31 - 1;
const HASH_BITS = 31;
const BUCKET_ENTRY_BITS = 4;
const BUCKET_ENTRIES = 1 << BUCKET_ENTRY_BITS;
/** The buckets of a segment. Segments of 320 KiB are few enough for their array objects to stay in the cache. */
const BUCKETS = 1024;
const LENGTH_BITS = 11;
/** The length of a longer key does not fit into a tag. */
const KEY_BYTES_MAX = (1 << LENGTH_BITS) - 1;
const SEGMENT_WORDS = BUCKETS * BUCKET_ENTRIES * ENTRY_WORDS;
/** The table doubles when it is five eighths full. About one key in two hundred then finds no free entry. */
const SEGMENT_KEYS = (BUCKETS * BUCKET_ENTRIES * 5) / 8;
/** Spreads the splits of one doubling over many writes. */
const KEYS_PER_SPLIT = 128;
