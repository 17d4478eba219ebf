import type { Bytes } from "../../contract/operations.ts";
import { InvariantError, invariant } from "../../../common/assert.ts";
import { lastingMemory } from "./lasting-memory.ts";

/**
 * A slab allocator for keys and values. Blocks of one size class share a 256 KiB chunk, so the garbage collector sees
 * thousands of chunks instead of millions of keys. Freed blocks are reused before a new chunk is taken, and an empty
 * chunk returns to the pool for any size class. Blocks over 64 KiB get their own buffer.
 *
 * An address is a 32-bit number: chunk × 32,768 + offset in units of 8 bytes, which spans 32 GiB. 0 is the null
 * address.
 */
export class Slab {
  readonly #chunks: (Chunk | undefined)[] = [undefined];
  /** The bytes of each chunk, kept separately because a large slab's `Chunk` objects do not fit in the CPU cache. */
  readonly #bytes: Uint8Array[] = [NOTHING];
  readonly #freeChunks: number[] = [];
  readonly #classes: SizeClass[] = SIZES.map(() => ({ current: 0, partial: [] }));
  readonly #pool: Uint8Array[] = [];
  #reservedBytes = 0;
  /** Keeps the compiler from removing the loads of `prefetch`. */
  prefetched = 0;

  /** Bytes in use by chunks, free blocks in them included. */
  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /** Copies `bytes` followed by `more` into a block. Empty input takes no block and returns address 0. */
  store(bytes: Bytes, more: Bytes = NOTHING): number {
    if (bytes.length + more.length === 0) return 0;
    const address = this.#allocate(bytes.length + more.length);
    const target = this.#chunk(address).bytes;
    const offset = offsetOf(address);
    if (bytes.length > COPY_LOOP_MAX) target.set(bytes, offset);
    else for (let i = 0; i < bytes.length; i += 1) target[offset + i] = bytes[i] as number;
    if (more.length > 0) target.set(more, offset + bytes.length);
    return address;
  }

  /** Like `store`, for a range of a page. `set` would need a view, and copies into shared memory byte by byte. */
  storeRange(source: Buffer, from: number, length: number, more: Bytes = NOTHING): number {
    if (length + more.length === 0) return 0;
    const address = this.#allocate(length + more.length);
    const { bytes } = this.#chunk(address);
    const offset = offsetOf(address);
    if (length > COPY_LOOP_MAX) source.copy(bytes, offset, from, from + length);
    else for (let i = 0; i < length; i += 1) bytes[offset + i] = source[from + i] as number;
    if (more.length > 0) bytes.set(more, offset + length);
    return address;
  }

  /** Frees a block. `length` must be the length it was stored with. */
  free(address: number, length: number): void {
    if (length === 0) return;
    const index = address >>> CHUNK_SHIFT;
    const chunk = this.#chunk(address);
    if (length > SHARED_BYTES_MAX) {
      this.#drop(index, chunk);
      return;
    }
    const sizeClass = this.#classes[chunk.sizeClass];
    invariant(sizeClass !== undefined && chunk.live > 0, "A slab block was freed twice");
    const wasFull = !hasSpace(chunk);
    const offset = offsetOf(address);
    chunk.words[offset >>> 2] = chunk.freeHead;
    chunk.freeHead = offset;
    chunk.live -= 1;
    if (chunk.live === 0 && sizeClass.current !== index) {
      if (!wasFull) sizeClass.partial.splice(sizeClass.partial.indexOf(index), 1);
      this.#drop(index, chunk);
    } else if (wasFull && sizeClass.current !== index) sizeClass.partial.push(index);
  }

  /** A copy, safe to hand out: the block may be used again later. */
  read(address: number, length: number): Uint8Array {
    const copy = new Uint8Array(length);
    this.copyTo(address, length, copy, 0);
    return copy;
  }

  /** Returns a view that must not be modified and is valid until the block is freed. */
  view(address: number, length: number): Uint8Array {
    return length === 0 ? NOTHING : new Uint8Array(this.#chunk(address).buffer, offsetOf(address), length);
  }

  copyTo(address: number, length: number, target: Uint8Array, at: number): void {
    if (length === 0) return;
    const { bytes, buffer } = this.#chunk(address);
    const offset = offsetOf(address);
    // A native call costs more than a short loop.
    if (length > COPY_LOOP_MAX) target.set(new Uint8Array(buffer, offset, length), at);
    else for (let i = 0; i < length; i += 1) target[at + i] = bytes[offset + i] as number;
  }

  /** Returns the block's chunk (see `offsetOf`), for loops that must not allocate. Valid until the next change. */
  bytesAt(address: number): Uint8Array {
    return this.#bytes[address >>> CHUNK_SHIFT] as Uint8Array;
  }

  /**
   * Loads a key and the start of a value that is not empty into the cache. The first loads are adjacent and depend on
   * nothing, so the processor waits for both at once.
   */
  prefetch(key: number, value: number, valueLength: number): void {
    const bytes = this.bytesAt(value);
    const start = offsetOf(value);
    let loaded = (this.bytesAt(key)[offsetOf(key)] as number) ^ (bytes[start] as number);
    const last = start + Math.min(valueLength, PREFETCHED_BYTES_MAX) - 1;
    for (let at = last; at > start; at -= CACHE_LINE_BYTES) loaded ^= bytes[at] as number;
    this.prefetched = loaded;
  }

  /** Compares a block with `other` as raw bytes. */
  compare(address: number, length: number, other: Bytes): number {
    const bytes = this.bytesAt(address);
    const offset = offsetOf(address);
    const common = Math.min(length, other.length);
    for (let i = 0; i < common; i += 1) {
      const difference = (bytes[offset + i] as number) - (other[i] as number);
      if (difference !== 0) return difference;
    }
    return length - other.length;
  }

  /** Compares two blocks as raw bytes. */
  compareBlocks(left: number, leftLength: number, right: number, rightLength: number): number {
    const leftBytes = this.bytesAt(left);
    const rightBytes = this.bytesAt(right);
    const leftOffset = offsetOf(left);
    const rightOffset = offsetOf(right);
    const common = Math.min(leftLength, rightLength);
    for (let i = 0; i < common; i += 1) {
      const difference = (leftBytes[leftOffset + i] as number) - (rightBytes[rightOffset + i] as number);
      if (difference !== 0) return difference;
    }
    return leftLength - rightLength;
  }

  #allocate(length: number): number {
    if (length > SHARED_BYTES_MAX) return this.#reserve(new Uint8Array(length), 0) * CHUNK_UNITS;
    const classIndex = classOf(length);
    const sizeClass = this.#classes[classIndex] as SizeClass;
    const current = this.#chunks[sizeClass.current];
    const chunk = current !== undefined && hasSpace(current) ? current : this.#nextChunk(sizeClass, classIndex);
    let offset = chunk.freeHead;
    if (offset === NO_BLOCK) {
      offset = chunk.next;
      chunk.next += chunk.blockBytes;
    } else chunk.freeHead = chunk.words[offset >>> 2] as number;
    chunk.live += 1;
    return sizeClass.current * CHUNK_UNITS + (offset >>> 3);
  }

  #nextChunk(sizeClass: SizeClass, classIndex: number): Chunk {
    sizeClass.current =
      sizeClass.partial.pop() ??
      this.#reserve(this.#pool.pop() ?? new Uint8Array(lastingMemory(CHUNK_BYTES, this.#chunks.length)), classIndex);
    return this.#chunks[sizeClass.current] as Chunk;
  }

  #reserve(bytes: Uint8Array, sizeClass: number): number {
    const index = this.#freeChunks.pop() ?? this.#chunks.length;
    if (index >= CHUNKS_MAX) throw new InvariantError("The slab has reached its maximum size of 32 GiB");
    this.#bytes[index] = bytes;
    this.#chunks[index] = {
      bytes,
      buffer: bytes.buffer,
      words: new Uint32Array(bytes.buffer, 0, bytes.length >>> 2),
      sizeClass,
      blockBytes: SIZES[sizeClass] as number,
      freeHead: NO_BLOCK,
      next: 0,
      live: 0,
    };
    this.#reservedBytes += bytes.length;
    return index;
  }

  #drop(index: number, chunk: Chunk): void {
    this.#chunks[index] = undefined;
    this.#bytes[index] = NOTHING;
    this.#freeChunks.push(index);
    this.#reservedBytes -= chunk.bytes.length;
    if (chunk.bytes.length === CHUNK_BYTES && this.#pool.length < POOL_CHUNKS_MAX) this.#pool.push(chunk.bytes);
  }

  #chunk(address: number): Chunk {
    const chunk = this.#chunks[address >>> CHUNK_SHIFT];
    if (chunk === undefined) throw new InvariantError("Address is not in the slab");
    return chunk;
  }
}

function hasSpace(chunk: Chunk): boolean {
  return chunk.freeHead !== NO_BLOCK || chunk.next + chunk.blockBytes <= CHUNK_BYTES;
}

/** Byte offset of a block in its chunk. */
export function offsetOf(address: number): number {
  return (address & (CHUNK_UNITS - 1)) << 3;
}

interface Chunk {
  readonly bytes: Uint8Array;
  /** Caches `bytes.buffer`, whose getter calls into the engine. */
  readonly buffer: ArrayBufferLike;
  readonly words: Uint32Array;
  readonly sizeClass: number;
  readonly blockBytes: number;
  /** Offset of the first free block, whose first word names the next one. */
  freeHead: number;
  /** Offset of the first block never used. */
  next: number;
  live: number;
}

interface SizeClass {
  /** Chunk that blocks are taken from; 0 for none. */
  current: number;
  /** Other chunks with a free block. */
  readonly partial: number[];
}

const CHUNK_BYTES = 262_144;
const CHUNK_UNITS = CHUNK_BYTES >>> 3;
const CHUNK_SHIFT = 15;
const CHUNKS_MAX = 2 ** (32 - CHUNK_SHIFT);
const SHARED_BYTES_MAX = 65_536;
const NO_BLOCK = 0xffff_ffff;
const COPY_LOOP_MAX = 32;
const CACHE_LINE_BYTES = 64;
/** The processor itself fetches the rest of a longer block ahead of a sequential read. */
const PREFETCHED_BYTES_MAX = 256;
/** Maximum number of empty chunks kept for reuse. */
const POOL_CHUNKS_MAX = 16;
const NOTHING = new Uint8Array(0);

/** Block sizes: every 8 bytes up to 256, then four per power of two. */
const SIZES: readonly number[] = blockSizes();
const SMALL_MAX = 256;

function blockSizes(): number[] {
  const sizes: number[] = [];
  for (let size = 8; size <= 256; size += 8) sizes.push(size);
  for (let base = 256; base < SHARED_BYTES_MAX; base *= 2)
    for (let quarter = 1; quarter <= 4; quarter += 1) sizes.push(base + (base / 4) * quarter);
  return sizes;
}

function classOf(length: number): number {
  if (length <= SMALL_MAX) return (length - 1) >>> 3;
  // 256·2^k < length ≤ 256·2^(k+1), and which quarter of that interval.
  const doubling = 23 - Math.clz32(length - 1);
  const base = SMALL_MAX << doubling;
  return 32 + doubling * 4 + Math.floor((length - base - 1) / (base >>> 2));
}
