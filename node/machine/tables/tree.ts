import type { Bytes } from "../../contract/operations.ts";
import { invariant } from "../../../common/assert.ts";
import { KeyList } from "./key-list.ts";
import type { KeyTable } from "./keys.ts";
import {
  Branch,
  buildTree,
  BRANCH_CHILDREN_MAX,
  BRANCH_CHILDREN_MIN,
  childIndex,
  Leaf,
  type Node,
} from "./tree-node.ts";

/**
 * A copy-on-write B+tree over key slots, ordered by raw key bytes. A node is modified in place only if it was created
 * in the current epoch, and is copied first otherwise. A snapshot is therefore just a root and a new epoch.
 *
 * A leaf is also a checkpoint page, with a permanent page number and a stamp of its last content change. Weight and
 * stamp are bookkeeping and are updated in place in any epoch.
 *
 * A modification takes two steps: `seek` finds the position, then `insert`, `touch` or `remove` acts on it.
 */
export class Tree {
  readonly #keys: KeyTable;
  readonly #isLive: (slot: number) => boolean;
  readonly #bytesOf: (slot: number) => number;
  #root: Node;
  #epoch = 1;
  #nextPage: number;
  #pageCount: number;
  #weightMax = 0;
  #removedPages: { readonly page: number; readonly epoch: number }[] = [];
  /** The path found by `seek`: branches from the root down, the child taken in each, the leaf and the position. */
  readonly #branches: Branch[] = [];
  readonly #indexes: number[] = [];
  #leaf: Leaf;
  #position = 0;

  /**
   * The tree knows nothing about versions, so the store supplies these callbacks.
   *
   * @param isLive - whether a key's newest version is not a tombstone
   * @param bytesOf - that version's contribution to the sums of `addBytes`
   */
  constructor(keys: KeyTable, isLive: (slot: number) => boolean, bytesOf: (slot: number) => number = () => 0) {
    this.#keys = keys;
    this.#isLive = isLive;
    this.#bytesOf = bytesOf;
    this.#leaf = new Leaf(1, 1, KeyList.of(keys, []));
    this.#leaf.stamp = 1;
    this.#root = this.#leaf;
    this.#nextPage = 2;
    this.#pageCount = 1;
  }

  /**
   * Replaces the tree with checkpoint leaves, given in key order. Without leaves it gets one empty page. `emptyPages`
   * are checkpoint pages with no remaining keys, which are marked as removed.
   */
  load(leaves: readonly Leaf[], nextPage: number, emptyPages: readonly number[]): void {
    this.#epoch += 1;
    this.#nextPage = nextPage;
    this.#pageCount = leaves.length;
    this.#weightMax = leaves.reduce((most, { weight }) => Math.max(most, weight), 0);
    this.#removedPages = emptyPages.map((page) => ({ page, epoch: this.#epoch }));
    if (leaves.length > 0) this.#root = buildTree(this.#epoch, this.#keys, leaves);
    else {
      const empty = new Leaf(this.#epoch, this.#newPage(), KeyList.of(this.#keys, []));
      empty.stamp = this.#epoch;
      this.#root = empty;
    }
  }

  get pageCount(): number {
    return this.#pageCount;
  }

  /** The most that any leaf has weighed since the tree was created or loaded. */
  get weightMax(): number {
    return this.#weightMax;
  }

  get root(): Node {
    return this.#root;
  }

  get epoch(): number {
    return this.#epoch;
  }

  /** The next unassigned page number. */
  get nextPage(): number {
    return this.#nextPage;
  }

  /** Removed pages and the epochs of their removal, kept until `forgetRemovedPages`. */
  get removedPages(): readonly { readonly page: number; readonly epoch: number }[] {
    return this.#removedPages;
  }

  forgetRemovedPages(epoch: number): void {
    this.#removedPages = this.#removedPages.filter((removed) => removed.epoch > epoch);
  }

  /** Starts a new epoch, which freezes everything reachable from the current root. */
  nextEpoch(): number {
    this.#epoch += 1;
    return this.#epoch;
  }

  /** Returns the slot of `key`, or 0, and remembers the position. */
  seek(key: Bytes): number {
    const { keys } = this.seekLeaf(key);
    this.#position = keys.countBefore(this.#keys, key);
    return keys.slotIfAt(this.#keys, key, this.#position);
  }

  /** The first half of `seek`, which is enough for `addBytes` and `touch`. The search in a leaf has most cache misses. */
  seekLeaf(key: Bytes): Leaf {
    let node = this.#root;
    let level = 0;
    for (; node instanceof Branch; level += 1) {
      const index = childIndex(node, this.#keys, key);
      this.#branches[level] = node;
      this.#indexes[level] = index;
      node = node.children[index] as Node;
    }
    if (this.#branches.length > level) this.#branches.length = level;
    this.#leaf = node;
    return node;
  }

  /** Records a size change of the sought row. Call it before `insert` or `touch`, which may split the leaf. */
  addBytes(bytes: number, revision: number): void {
    if (bytes === 0) return;
    for (const branch of this.#branches) branch.addBytes(bytes, revision);
    this.#leaf.addBytes(bytes, revision);
  }

  /** Inserts a live key at the sought position. */
  insert(slot: number, weight: number): void {
    this.#own();
    const leaf = this.#leaf;
    const appended = this.#position === leaf.keys.length;
    leaf.keys.insert(this.#keys, this.#position, slot);
    if (this.#position === 0) this.#firstChanged(slot);
    this.#addLive(1);
    this.#reweigh(weight, appended);
  }

  /** The sought key's versions changed: `weight` more bytes, `live` more (or fewer) live keys. */
  touch(weight: number, live: number): void {
    if (live !== 0) {
      this.#own();
      this.#addLive(live);
    }
    this.#reweigh(weight, false);
  }

  /** Removes the sought key, which must not be live, and subtracts its `weight`. */
  remove(weight: number): void {
    this.#own();
    const leaf = this.#leaf;
    leaf.keys.remove(this.#position);
    leaf.weight -= weight;
    leaf.stamp = this.#epoch;
    if (leaf.keys.length === 0) this.#removeChild(this.#branches.length - 1);
    else {
      if (this.#position === 0) this.#firstChanged(leaf.first);
      if (leaf.weight < LEAF_BYTES_MIN) this.#mergeLeaf();
    }
  }

  #reweigh(weight: number, appended: boolean): void {
    this.#leaf.weight += weight;
    this.#weightMax = Math.max(this.#weightMax, this.#leaf.weight);
    this.#leaf.stamp = this.#epoch;
    if (this.#leaf.weight > LEAF_BYTES_MAX && this.#leaf.keys.length > 1) this.#splitLeaf(appended);
  }

  /** Copies the nodes on the path that belong to an older epoch. */
  #own(): void {
    const epoch = this.#epoch;
    for (let level = 0; level < this.#branches.length; level += 1) {
      const branch = this.#branches[level] as Branch;
      if (branch.epoch === epoch) continue;
      const copy = branch.copy(epoch);
      this.#replace(level, copy);
      this.#branches[level] = copy;
    }
    if (this.#leaf.epoch === epoch) return;
    this.#leaf = this.#leaf.copy(epoch);
    this.#replace(this.#branches.length, this.#leaf);
  }

  /** Replaces the path's node at `level` (0 is the root). */
  #replace(level: number, node: Node): void {
    if (level === 0) this.#root = node;
    else (this.#branches[level - 1] as Branch).children[this.#indexes[level - 1] as number] = node;
  }

  #addLive(live: number): void {
    for (const branch of this.#branches) branch.live += live;
    this.#leaf.live += live;
  }

  /** Propagates a subtree's new first key to its ancestors, starting at level `from`. */
  #firstChanged(slot: number, from = this.#branches.length - 1): void {
    for (let level = from; level >= 0; level -= 1) {
      const index = this.#indexes[level] as number;
      const { firsts } = this.#branches[level] as Branch;
      firsts.remove(index);
      firsts.insert(this.#keys, index, slot);
      if (index !== 0) return;
    }
  }

  #splitLeaf(appended: boolean): void {
    this.#own();
    const leaf = this.#leaf;
    const bounds: number[] = [];
    // Split off only the last key on append, so that sequential inserts leave full pages.
    const { slots } = leaf.keys;
    const last = slots.length - 1;
    if (appended && leaf.weight - this.#keys.weight(slots[last] as number) <= LEAF_BYTES_MAX) bounds.push(0, last);
    else this.#splitBounds(slots, 0, slots.length, leaf.weight, bounds);
    const parts = bounds.map((from, i) => {
      const keys = slots.slice(from, bounds[i + 1] ?? slots.length);
      const part = new Leaf(this.#epoch, i === 0 ? leaf.page : this.#newPage(), KeyList.of(this.#keys, keys));
      part.stamp = this.#epoch;
      part.weight = keys.reduce((sum, slot) => sum + this.#keys.weight(slot), 0);
      part.live = keys.reduce((sum, slot) => sum + Number(this.#isLive(slot)), 0);
      part.bytes = keys.reduce((sum, slot) => sum + this.#bytesOf(slot), 0);
      return part;
    });
    this.#replaceByParts(this.#branches.length, parts);
  }

  /** Bisects [from, to) by weight until each piece fits a page, and pushes the start of each piece. */
  #splitBounds(keys: readonly number[], from: number, to: number, weight: number, bounds: number[]): void {
    if (weight <= LEAF_BYTES_MAX || to - from === 1) {
      bounds.push(from);
      return;
    }
    let left = this.#keys.weight(keys[from] as number);
    let middle = from + 1;
    while (middle < to - 1) {
      const next = this.#keys.weight(keys[middle] as number);
      if (left + next > weight / 2) break;
      left += next;
      middle += 1;
    }
    this.#splitBounds(keys, from, middle, left, bounds);
    this.#splitBounds(keys, middle, to, weight - left, bounds);
  }

  /** Replaces a node with its parts, and splits the parent if it overflows. */
  #replaceByParts(level: number, parts: readonly Node[]): void {
    if (level === 0) {
      this.#root = parts.length === 1 ? (parts[0] as Node) : Branch.of(this.#epoch, this.#keys, parts);
      return;
    }
    const parent = this.#branches[level - 1] as Branch;
    const index = this.#indexes[level - 1] as number;
    parent.children.splice(index, 1, ...parts);
    // The first part keeps the original node's first key.
    for (let i = 1; i < parts.length; i += 1) parent.firsts.insert(this.#keys, index + i, (parts[i] as Node).first);
    if (parent.children.length <= BRANCH_CHILDREN_MAX) return;
    const pieces = Math.ceil(parent.children.length / (BRANCH_CHILDREN_MAX / 2));
    const size = Math.ceil(parent.children.length / pieces);
    const halves: Branch[] = [];
    for (let from = 0; from < parent.children.length; from += size)
      halves.push(Branch.of(this.#epoch, this.#keys, parent.children.slice(from, from + size)));
    this.#replaceByParts(level - 1, halves);
  }

  /** Removes the path's child from the branch at `level`. An empty root leaf stays. */
  #removeChild(level: number): void {
    if (level < 0) return;
    const branch = this.#branches[level] as Branch;
    const index = this.#indexes[level] as number;
    const gone = branch.children[index];
    if (gone instanceof Leaf) this.#removePage(gone.page);
    branch.children.splice(index, 1);
    branch.firsts.remove(index);
    if (branch.children.length === 0) {
      invariant(level > 0, "A root branch must have at least two children");
      this.#removeChild(level - 1);
      return;
    }
    if (index === 0) this.#firstChanged(branch.first, level - 1);
    this.#shrink(level);
  }

  /** Rebalances after a removal: collapses a single-child root, or merges a small branch with a sibling if both fit. */
  #shrink(level: number): void {
    const branch = this.#branches[level] as Branch;
    if (level === 0) {
      let root: Node = branch;
      while (root instanceof Branch && root.children.length === 1) root = root.children[0] as Node;
      this.#root = root;
      return;
    }
    if (branch.children.length >= BRANCH_CHILDREN_MIN) return;
    const parent = this.#branches[level - 1] as Branch;
    const index = this.#indexes[level - 1] as number;
    for (const at of [index - 1, index]) {
      const left = parent.children[at];
      const right = parent.children[at + 1];
      if (!(left instanceof Branch && right instanceof Branch)) continue;
      if (left.children.length + right.children.length > BRANCH_CHILDREN_MAX) continue;
      this.#joinAt(parent, at, Branch.of(this.#epoch, this.#keys, [...left.children, ...right.children]));
      this.#shrink(level - 1);
      return;
    }
  }

  /** Merges an underfull leaf with a sibling if together they fill at most three quarters of a page. */
  #mergeLeaf(): void {
    const level = this.#branches.length - 1;
    const parent = this.#branches[level];
    if (parent === undefined) return;
    const index = this.#indexes[level] as number;
    for (const at of [index - 1, index]) {
      const left = parent.children[at];
      const right = parent.children[at + 1];
      if (!(left instanceof Leaf && right instanceof Leaf)) continue;
      if (left.weight + right.weight > LEAF_BYTES_JOINED_MAX) continue;
      const keys = KeyList.of(this.#keys, [...left.keys.slots, ...right.keys.slots]);
      const joined = new Leaf(this.#epoch, left.page, keys);
      joined.live = left.live + right.live;
      joined.bytes = left.bytes + right.bytes;
      joined.weight = left.weight + right.weight;
      joined.stamp = this.#epoch;
      this.#removePage(right.page);
      this.#joinAt(parent, at, joined);
      this.#shrink(level);
      return;
    }
  }

  #joinAt(parent: Branch, at: number, joined: Node): void {
    parent.children.splice(at, 2, joined);
    // The joined node keeps the left node's first key.
    parent.firsts.remove(at + 1);
  }

  #newPage(): number {
    this.#pageCount += 1;
    this.#nextPage += 1;
    return this.#nextPage - 1;
  }

  #removePage(page: number): void {
    this.#pageCount -= 1;
    this.#removedPages.push({ page, epoch: this.#epoch });
  }
}

/** Bytes beyond which a leaf is split, when it has more than one key. */
export const LEAF_BYTES_MAX = 16_384;
const LEAF_BYTES_MIN = LEAF_BYTES_MAX / 4;
const LEAF_BYTES_JOINED_MAX = (LEAF_BYTES_MAX * 3) / 4;
