/**
 * Maps the hash of a key to its slot, so that a read of one key need not descend the tree, where nearly every step is a
 * cache miss. It is only a hint: a key whose bucket is full is left out, so colliding keys cannot slow anything down.
 *
 * A bucket is one cache line with pairs of a hash and a slot. Each shard doubles on its own, which keeps the pauses short.
 */
export class KeyHints {
  readonly #shards: Uint32Array[] = new Array<Uint32Array>(SHARDS).fill(NO_BUCKETS);
  readonly #counts = new Uint32Array(SHARDS);

  /** Returns a slot that was added with this hash, or 0. It may belong to another key. */
  find(hash: number): number {
    const words = this.#shards[hash & SHARD_MASK] as Uint32Array;
    if (words === NO_BUCKETS) return 0;
    for (let at = bucketOf(words, hash), end = at + BUCKET_WORDS; at < end; at += 2)
      if (words[at] === hash) return words[at + 1] as number;
    return 0;
  }

  add(hash: number, slot: number): void {
    const shard = hash & SHARD_MASK;
    const count = this.#counts[shard] as number;
    if (count * WORDS_FOR_A_KEY >= (this.#shards[shard] as Uint32Array).length) this.#grow(shard);
    if (insert(this.#shards[shard] as Uint32Array, hash, slot)) this.#counts[shard] = count + 1;
  }

  remove(hash: number, slot: number): void {
    const shard = hash & SHARD_MASK;
    const words = this.#shards[shard] as Uint32Array;
    for (let at = bucketOf(words, hash), end = at + BUCKET_WORDS; at < end; at += 2) {
      if (words[at + 1] !== slot) continue;
      words[at] = words[at + 1] = 0;
      this.#counts[shard] = (this.#counts[shard] as number) - 1;
      return;
    }
  }

  #grow(shard: number): void {
    const old = this.#shards[shard] as Uint32Array;
    const words = new Uint32Array(Math.max(BUCKET_WORDS, 2 * old.length));
    for (let at = 0; at < old.length; at += 2)
      if (old[at + 1] !== 0) insert(words, old[at] as number, old[at + 1] as number);
    this.#shards[shard] = words;
  }
}

/** FNV-1a, with the finalizer of MurmurHash3, because both the shard and the bucket need well-mixed bits. */
export function hashOfKey(bytes: Uint8Array, from: number, end: number): number {
  let hash = 0x811c_9dc5;
  for (let i = from; i < end; i += 1) hash = Math.imul(hash ^ (bytes[i] as number), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  // Thirty-one bits stay a small integer in the engine.
  return (hash ^ (hash >>> 16)) >>> 1;
}

function bucketOf(words: Uint32Array, hash: number): number {
  return ((hash >>> SHARD_BITS) * BUCKET_WORDS) & (words.length - 1);
}

function insert(words: Uint32Array, hash: number, slot: number): boolean {
  for (let at = bucketOf(words, hash), end = at + BUCKET_WORDS; at < end; at += 2) {
    if (words[at + 1] !== 0) continue;
    words[at] = hash;
    words[at + 1] = slot;
    return true;
  }
  return false;
}

const SHARD_BITS = 8;
const SHARDS = 1 << SHARD_BITS;
const SHARD_MASK = SHARDS - 1;
const BUCKET_WORDS = 16;
/** A shard doubles when it is half full. About one key in a hundred then finds no free pair in its bucket. */
const WORDS_FOR_A_KEY = 4;
const NO_BUCKETS = new Uint32Array(0);
