import { lastingMemory } from "./lasting-memory.ts";

/** Maps slots to other slots, in four bytes each. A slot without a link maps to 0. */
export class SlotLinks {
  readonly #chunks: (Uint32Array | undefined)[] = [];

  get(slot: number): number {
    return this.#chunks[slot >>> CHUNK_SHIFT]?.[slot & CHUNK_MASK] ?? 0;
  }

  set(slot: number, linked: number): void {
    if (this.get(slot) === linked) return;
    const index = slot >>> CHUNK_SHIFT;
    const chunk = (this.#chunks[index] ??= new Uint32Array(lastingMemory(CHUNK_BYTES, index)));
    chunk[slot & CHUNK_MASK] = linked;
  }
}

const CHUNK_SHIFT = 14;
const CHUNK_MASK = (1 << CHUNK_SHIFT) - 1;
const CHUNK_BYTES = Uint32Array.BYTES_PER_ELEMENT << CHUNK_SHIFT;
