/**
 * A seeded source of randomness for simulations and fuzzers: xoshiro128** (Blackman and Vigna, 2018), period 2^128 − 1.
 * Equal seeds give equal sequences on every machine.
 */
export class Prng {
  readonly #seed: string;
  readonly #state: Uint32Array;

  constructor(seed: number | string) {
    this.#seed = String(seed);
    this.#state = seedState(this.#seed);
  }

  /** Print this when a run fails: `new Prng(seed)` reproduces the sequence. */
  get seed(): string {
    return this.#seed;
  }

  /** Returns an integer in [0, 2^32). */
  next(): number {
    const s = this.#state as unknown as [number, number, number, number];
    const result = Math.imul(rotateLeft(Math.imul(s[1], 5), 7), 9) >>> 0;
    const t = s[1] << 9;
    s[2] ^= s[0];
    s[3] ^= s[1];
    s[1] ^= s[2];
    s[0] ^= s[3];
    s[2] ^= t;
    s[3] = rotateLeft(s[3], 11);
    return result;
  }

  /** Returns a number in [0, 1) with 53 random bits. */
  float(): number {
    return ((this.next() >>> 5) * 0x400_0000 + (this.next() >>> 6)) / 2 ** 53;
  }

  /** Returns a uniformly distributed integer in [0, bound). `bound` must be from 1 to 2^32. */
  below(bound: number): number {
    if (!Number.isInteger(bound) || bound < 1 || bound > 2 ** 32)
      throw new RangeError(`The bound must be an integer from 1 to 2^32, not ${bound}`);
    const limit = 2 ** 32 - (2 ** 32 % bound);
    for (;;) {
      const value = this.next();
      if (value < limit) return value % bound;
    }
  }

  /** Returns an integer in [low, high]. */
  between(low: number, high: number): number {
    return low + this.below(high - low + 1);
  }

  /** Returns true with this probability. */
  chance(probability: number): boolean {
    return this.float() < probability;
  }

  /** Returns one element of a non-empty list. */
  pick<T>(from: readonly T[]): T {
    return from[this.below(from.length)] as T;
  }

  /** Returns a shuffled copy. */
  shuffle<T>(list: readonly T[]): T[] {
    const shuffled = [...list];
    for (let end = shuffled.length - 1; end > 0; end -= 1) {
      const other = this.below(end + 1);
      const kept = shuffled[end] as T;
      shuffled[end] = shuffled[other] as T;
      shuffled[other] = kept;
    }
    return shuffled;
  }

  bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.next() >>> 24);
  }

  /**
   * Returns an independent generator that depends only on this one's seed and the label, not on earlier draws. A new
   * consumer of randomness therefore does not change the numbers that the others get.
   */
  fork(label: string): Prng {
    return new Prng(`${this.#seed}/${label}`);
  }
}

/** Fills the state from the hash of the text (FNV-1a, then the finaliser of MurmurHash3 over a Weyl sequence). */
function seedState(seed: string): Uint32Array {
  let hash = 0x811c9dc5;
  let second = 0x9747b28c;
  for (let at = 0; at < seed.length; at += 1) {
    hash = Math.imul(hash ^ seed.charCodeAt(at), 0x01000193);
    second = Math.imul(rotateLeft(second, 5) ^ seed.charCodeAt(at), 0x5bd1e995);
  }
  const state = new Uint32Array(4);
  for (let word = 0; word < 4; word += 1) {
    hash = (hash + 0x9e3779b9) | 0;
    state[word] = mix(hash ^ mix(second + word));
  }
  // xoshiro never leaves the all-zero state.
  if (state.every((word) => word === 0)) state[0] = 1;
  return state;
}

function mix(value: number): number {
  let h = value | 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}

function rotateLeft(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits));
}
