import type { Bytes } from "../contract/operations.ts";
import { KeyTable } from "./tables/keys.ts";
import { type Pin, Pins } from "./tables/pins.ts";
import { Slab } from "./tables/slab.ts";
import { SlotLinks } from "./tables/slot-links.ts";
import { type SlotWalk, type Span, walkSpan } from "./tables/slot-walk.ts";
import { LEAF_BYTES_MAX, Tree } from "./tables/tree.ts";
import { countBetween } from "./tables/tree-node.ts";

/** This estimate counts towards the memory limit of indexes. Raising it would disable indexes that fit in a release. */
const ENTRY_OVERHEAD_BYTES = 44;
/** The leaves are never written as pages, so all entries weigh the same: 128 fill a leaf. */
const ENTRY_WEIGHT = LEAF_BYTES_MAX / 128;
/** More than a change can add, so that the removed entries dwindle once their readers are gone. */
const FREED_PER_CHANGE = 4;

/**
 * The entries of one index: byte strings in order, each with the slot that the key of its row has in the store. It is
 * not part of the replicated state, and does not know what the bytes mean.
 */
export class ValueIndex {
  readonly #slab = new Slab();
  readonly #entries = new KeyTable(this.#slab);
  /** The entries of each row form a list, from the one that was added last. It starts at the slot of the row's key. */
  readonly #firstOfRow = new SlotLinks();
  readonly #nextOfRow = new SlotLinks();
  readonly #tree = new Tree(this.#entries, () => true);
  readonly #pins = new Pins();
  /** Entries that have left the tree and that a pinned root may still have, by the epoch in which they left. */
  readonly #removed = new Map<number, number[]>();
  #bytes = 0;

  get size(): number {
    return this.#tree.root.live;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Replaces the entries of a row. The old ones are found through the row's key, so its old value is not parsed again.
   *
   * @returns the number of entries that were removed or added
   */
  set(keySlot: number, entries: readonly Bytes[]): number {
    if (this.#hasExactly(keySlot, entries)) return 0;
    let removed = 0;
    for (let slot = this.#firstOfRow.get(keySlot); slot !== 0; slot = this.#nextOfRow.get(slot), removed += 1)
      this.#remove(slot);
    this.#firstOfRow.set(keySlot, 0);
    for (const entry of entries) this.#add(entry, keySlot);
    return removed + entries.length;
  }

  /** Counts the entries in a span, in O(log n). */
  count(span: Span): number {
    return countBetween(this.#tree.root, this.#entries, span, () => true);
  }

  /** The store's key slots of the entries in a span. To go on after the index has changed, `pin` it first. */
  walk(span: Span): SlotWalk {
    const next = walkSpan(this.#tree.root, this.#entries, span);
    return () => {
      const slot = next();
      return slot === 0 ? 0 : this.#entries.head(slot);
    };
  }

  /** Keeps the present entries for the walks that begin before the next change. */
  pin(): Pin {
    return this.#pins.add(this.#tree.nextEpoch() - 1, Infinity);
  }

  #hasExactly(keySlot: number, entries: readonly Bytes[]): boolean {
    let slot = this.#firstOfRow.get(keySlot);
    for (let at = entries.length - 1; at >= 0; at -= 1, slot = this.#nextOfRow.get(slot))
      if (slot === 0 || this.#entries.compare(slot, entries[at] as Bytes) !== 0) return false;
    return slot === 0;
  }

  /** Does nothing if the entry exists. */
  #add(entry: Bytes, keySlot: number): void {
    if (this.#tree.seek(entry) !== 0) return;
    const slot = this.#entries.add(entry);
    this.#entries.setHead(slot, keySlot);
    this.#entries.addWeight(slot, ENTRY_WEIGHT);
    this.#tree.insert(slot, ENTRY_WEIGHT);
    this.#nextOfRow.set(slot, this.#firstOfRow.get(keySlot));
    this.#firstOfRow.set(keySlot, slot);
    this.#bytes += entry.length + ENTRY_OVERHEAD_BYTES;
    this.#freeRemoved();
  }

  #remove(slot: number): void {
    const tree = this.#tree;
    const length = this.#entries.length(slot);
    tree.seek(this.#slab.view(this.#entries.address(slot), length));
    tree.touch(0, -1);
    tree.remove(ENTRY_WEIGHT);
    if (tree.removedPages.length > 0) tree.forgetRemovedPages(tree.epoch);
    this.#bytes -= length + ENTRY_OVERHEAD_BYTES;
    if (this.#pins.count === 0) this.#entries.free(slot);
    else this.#removed.getOrInsert(tree.epoch, []).push(slot);
    this.#freeRemoved();
  }

  #freeRemoved(): void {
    if (this.#removed.size === 0) return;
    const { oldestEpoch } = this.#pins;
    let left = FREED_PER_CHANGE;
    for (const [epoch, slots] of this.#removed) {
      if (epoch > oldestEpoch || left === 0) return;
      const freed = slots.splice(-left);
      for (const slot of freed) this.#entries.free(slot);
      left -= freed.length;
      if (slots.length === 0) this.#removed.delete(epoch);
    }
  }
}
