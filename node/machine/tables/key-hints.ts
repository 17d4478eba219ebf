import { lastingMemory } from "./lasting-memory.ts";

/**
 * Maps the hash of a key to its slot, so that a read of one key need not descend the tree, where nearly every step is a
 * cache miss. It is only a hint: a key whose bucket is full is left out, so colliding keys cannot slow anything down.
 *
 * A bucket is one cache line with pairs of a hash and a slot. The table doubles by splitting one segment of buckets after
 * the other (linear hashing), so it never pauses for long and leaves no garbage.
 */
export class KeyHints {
  readonly #segments = [newSegment()];
  /** The number of segments before the current doubling. The first ones are already split. */
  #base = 1;
  #count = 0;

  /** Returns a slot that was added with this hash, or 0. It may belong to another key. */
  find(hash: number): number {
    const words = this.#segmentOf(hash);
    for (let at = bucketOf(hash), end = at + BUCKET_WORDS; at < end; at += 2)
      if (words[at] === hash) return words[at + 1] as number;
    return 0;
  }

  add(hash: number, slot: number): void {
    const splits = this.#segments.length - this.#base;
    if (this.#count >= this.#base * SEGMENT_KEYS + splits * KEYS_PER_SPLIT) this.#split();
    const words = this.#segmentOf(hash);
    for (let at = bucketOf(hash), end = at + BUCKET_WORDS; at < end; at += 2) {
      if (words[at + 1] !== 0) continue;
      words[at] = hash;
      words[at + 1] = slot;
      this.#count += 1;
      return;
    }
  }

  remove(hash: number, slot: number): void {
    const words = this.#segmentOf(hash);
    for (let at = bucketOf(hash), end = at + BUCKET_WORDS; at < end; at += 2) {
      if (words[at + 1] !== slot) continue;
      words[at] = words[at + 1] = 0;
      this.#count -= 1;
      return;
    }
  }

  #segmentOf(hash: number): Uint32Array {
    const index = (hash >>> BUCKET_BITS) & (2 * this.#base - 1);
    return this.#segments[index < this.#segments.length ? index : index - this.#base] as Uint32Array;
  }

  /** One more bit of the hash selects the pairs that move, each to the same position in a new segment. */
  #split(): void {
    const old = this.#segments[this.#segments.length - this.#base] as Uint32Array;
    const added = newSegment();
    for (let at = 0; at < SEGMENT_WORDS; at += 2) {
      if ((((old[at] as number) >>> BUCKET_BITS) & this.#base) === 0) continue;
      added[at] = old[at] as number;
      added[at + 1] = old[at + 1] as number;
      old[at] = old[at + 1] = 0;
    }
    if (this.#segments.push(added) === 2 * this.#base) this.#base *= 2;
  }
}

/** FNV-1a, with the finalizer of MurmurHash3, because both the segment and the bucket need well-mixed bits. */
export function hashOfKey(bytes: Uint8Array, from: number, end: number): number {
  let hash = 0x811c_9dc5;
  for (let i = from; i < end; i += 1) hash = Math.imul(hash ^ (bytes[i] as number), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  // Thirty-one bits stay a small integer in the engine.
  return (hash ^ (hash >>> 16)) >>> 1;
}

function bucketOf(hash: number): number {
  return (hash & BUCKET_MASK) * BUCKET_WORDS;
}

function newSegment(): Uint32Array {
  return new Uint32Array(lastingMemory(SEGMENT_WORDS * Uint32Array.BYTES_PER_ELEMENT));
}

const BUCKET_WORDS = 16;
/** Segments of 256 KiB are few enough for their array objects to stay in the cache. */
const BUCKET_BITS = 12;
const BUCKET_MASK = (1 << BUCKET_BITS) - 1;
const SEGMENT_WORDS = BUCKET_WORDS << BUCKET_BITS;
/** The table doubles when it is half full. About one key in a hundred then finds no free pair in its bucket. */
const SEGMENT_KEYS = SEGMENT_WORDS / 4;
/** Spreads the splits of one doubling over many writes. */
const KEYS_PER_SPLIT = 256;
