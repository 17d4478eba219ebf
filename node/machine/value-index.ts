import type { Bytes } from "./commands.ts";
import { KeyTable } from "./tables/keys.ts";
import { type Pin, Pins } from "./tables/pins.ts";
import { Slab } from "./tables/slab.ts";
import { type SlotWalk, type Span, walkSpan } from "./tables/slot-walk.ts";
import { LEAF_BYTES_MAX, Tree } from "./tables/tree.ts";
import { countBetween } from "./tables/tree-node.ts";

/** Beside its bytes: its place in the key table and in a leaf, and the rounding of its block. */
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
  readonly #entries = new KeyTable(new Slab());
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

  /** Does nothing if the entry exists. */
  add(entry: Bytes, keySlot: number): void {
    if (this.#tree.seek(entry) !== 0) return;
    const slot = this.#entries.add(entry);
    this.#entries.setHead(slot, keySlot);
    this.#entries.addWeight(slot, ENTRY_WEIGHT);
    this.#tree.insert(slot, ENTRY_WEIGHT);
    this.#bytes += entry.length + ENTRY_OVERHEAD_BYTES;
    this.#freeRemoved();
  }

  /** Does nothing if the entry is missing. */
  remove(entry: Bytes): void {
    const tree = this.#tree;
    const slot = tree.seek(entry);
    if (slot === 0) return;
    tree.touch(0, -1);
    tree.remove(ENTRY_WEIGHT);
    if (tree.removedPages.length > 0) tree.forgetRemovedPages(tree.epoch);
    this.#bytes -= entry.length + ENTRY_OVERHEAD_BYTES;
    if (this.#pins.count === 0) this.#entries.free(slot);
    else if (this.#removed.has(tree.epoch)) this.#removed.get(tree.epoch)?.push(slot);
    else this.#removed.set(tree.epoch, [slot]);
    this.#freeRemoved();
  }

  /** In O(log n). */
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
