import type { Bytes } from "../../contract/operations.ts";
import { compareBytes } from "../key-range.ts";
import { ByteSum } from "./byte-sum.ts";
import { KeyList } from "./key-list.ts";
import type { KeyTable } from "./keys.ts";

export type Node = Leaf | Branch;

/** Keys in order, as slots; and the page that holds them in the checkpoint. */
export class Leaf extends ByteSum {
  readonly epoch: number;
  readonly page: number;
  readonly keys: KeyList;
  /** Keys whose newest version is no tombstone. */
  live = 0;
  /** Approximate encoded size in a page. */
  weight = 0;
  /** Epoch of the last change to a key or version in it. */
  stamp = 0;

  constructor(epoch: number, page: number, keys: KeyList) {
    super();
    this.epoch = epoch;
    this.page = page;
    this.keys = keys;
  }

  get first(): number {
    return this.keys.first;
  }

  copy(epoch: number): Leaf {
    const copy = new Leaf(epoch, this.page, this.keys.copy());
    copy.live = this.live;
    copy.bytes = this.bytes;
    copy.weight = this.weight;
    copy.stamp = this.stamp;
    return copy;
  }
}

export class Branch extends ByteSum {
  readonly epoch: number;
  readonly children: Node[];
  /** Smallest key of each child. */
  readonly firsts: KeyList;
  /** Sum over the children. */
  live = 0;

  constructor(epoch: number, children: Node[], firsts: KeyList) {
    super();
    this.epoch = epoch;
    this.children = children;
    this.firsts = firsts;
  }

  static of(epoch: number, keys: KeyTable, children: readonly Node[]): Branch {
    const firsts = children.map((child) => child.first);
    const branch = new Branch(epoch, children.slice(), KeyList.of(keys, firsts));
    for (const child of children) {
      branch.live += child.live;
      branch.bytes += child.bytes;
    }
    return branch;
  }

  get first(): number {
    return this.firsts.first;
  }

  copy(epoch: number): Branch {
    const copy = new Branch(epoch, this.children.slice(), this.firsts.copy());
    copy.live = this.live;
    copy.bytes = this.bytes;
    return copy;
  }
}

export const BRANCH_CHILDREN_MAX = 64;
export const BRANCH_CHILDREN_MIN = 16;

/** Returns the child that `key` belongs to: the last one that does not start after it, or else the first. */
export function childIndex(branch: Branch, keys: KeyTable, key: Bytes): number {
  return Math.max(0, branch.firsts.countBefore(keys, key, true) - 1);
}

/** Slot of `key` under `root`, or 0. */
export function findKey(root: Node, keys: KeyTable, key: Bytes): number {
  let node = root;
  while (node instanceof Branch) node = node.children[childIndex(node, keys, key)] as Node;
  return node.keys.slotIfAt(keys, key, node.keys.countBefore(keys, key));
}

/** Counts the live keys in [start, end). */
export function countBetween(
  root: Node,
  keys: KeyTable,
  { start, end }: { readonly start: Bytes; readonly end: Bytes | undefined },
  isLive: (slot: number) => boolean,
): number {
  if (end === undefined) return root.live - countBefore(root, keys, start, isLive);
  let node = root;
  // Adding up the children of a branch is the slow part, and is needless while both ends lie in one child.
  while (node instanceof Branch) {
    const index = childIndex(node, keys, start);
    if (index !== childIndex(node, keys, end)) break;
    node = node.children[index] as Node;
  }
  return Math.max(0, countBefore(node, keys, end, isLive) - countBefore(node, keys, start, isLive));
}

/** Live keys before `key` under `root`. */
function countBefore(root: Node, keys: KeyTable, key: Bytes, isLive: (slot: number) => boolean): number {
  let count = 0;
  let node = root;
  while (node instanceof Branch) {
    const index = childIndex(node, keys, key);
    for (let i = 0; i < index; i += 1) count += (node.children[i] as Node).live;
    node = node.children[index] as Node;
  }
  const position = node.keys.countBefore(keys, key);
  if (node.live === node.keys.length) return count + position;
  for (let i = 0; i < position; i += 1) if (isLive(node.keys.slots[i] as number)) count += 1;
  return count;
}

/** Walks the leaves under a root that does not change, from the one where `start` belongs; or all of them. */
export class LeafCursor {
  readonly #branches: Branch[] = [];
  readonly #indexes: number[] = [];
  #leaf: Leaf | undefined;

  constructor(root: Node, keys: KeyTable, start?: Bytes) {
    let node = root;
    while (node instanceof Branch) {
      const index = start === undefined ? 0 : childIndex(node, keys, start);
      this.#branches.push(node);
      this.#indexes.push(index);
      node = node.children[index] as Node;
    }
    this.#leaf = node;
  }

  /** The current leaf; undefined after the last. */
  get leaf(): Leaf | undefined {
    return this.#leaf;
  }

  advance(): void {
    this.#leaf = undefined;
    for (let level = this.#branches.length - 1; level >= 0; level -= 1) {
      const index = (this.#indexes[level] as number) + 1;
      let node = (this.#branches[level] as Branch).children[index];
      if (node === undefined) continue;
      this.#indexes[level] = index;
      for (let below = level + 1; node instanceof Branch; below += 1) {
        this.#branches[below] = node;
        this.#indexes[below] = 0;
        node = node.children[0];
      }
      this.#leaf = node;
      return;
    }
  }
}

/** Walks key slots in order under a root that does not change, from `start` on and before `end`. */
export class KeyCursor {
  readonly #leaves: LeafCursor;
  /** The first slot that is not part of the range, which saves comparing each key with the end. 0 for none. */
  readonly #stop: number;
  #position: number;

  constructor(root: Node, keys: KeyTable, start: Bytes, end?: Bytes) {
    this.#stop = end === undefined ? 0 : new KeyCursor(root, keys, compareBytes(start, end) < 0 ? end : start).next();
    this.#leaves = new LeafCursor(root, keys, start);
    const { leaf } = this.#leaves;
    this.#position = leaf === undefined ? 0 : leaf.keys.countBefore(keys, start);
  }

  /** The next slot; 0 at the end. */
  next(): number {
    for (let { leaf } = this.#leaves; leaf !== undefined; leaf = this.#leaves.leaf) {
      const slot = leaf.keys.slots[this.#position];
      if (slot === this.#stop) return 0;
      if (slot !== undefined) {
        this.#position += 1;
        return slot;
      }
      this.#leaves.advance();
      this.#position = 0;
    }
    return 0;
  }
}

/** Builds the branches over leaves in key order. */
export function buildTree(epoch: number, keys: KeyTable, leaves: readonly Leaf[]): Node {
  let level: readonly Node[] = leaves;
  while (level.length > 1) {
    const above: Branch[] = [];
    const size = Math.ceil(level.length / Math.ceil(level.length / BRANCH_FILL));
    for (let from = 0; from < level.length; from += size)
      above.push(Branch.of(epoch, keys, level.slice(from, from + size)));
    level = above;
  }
  return level[0] ?? new Leaf(epoch, 1, KeyList.of(keys, []));
}

const BRANCH_FILL = 48;
