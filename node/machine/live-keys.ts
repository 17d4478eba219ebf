import type { Bytes } from "../contract/operations.ts";
import { bytesOfVersion, type Usage } from "./access/ledger.ts";
import type { Store } from "./store.ts";
import type { Span } from "./tables/slot-walk.ts";
import { Branch, childIndex, type Leaf, type Node } from "./tables/tree-node.ts";

export type Bounds = Pick<Span, "start" | "end">;

interface Sum {
  keys: number;
  bytes: number;
}

/** Version of the first committed row from `start` on, or 0. Nodes that hold only deleted keys are not entered. */
export function firstRow(store: Store, start: Bytes, node = store.committed.root): number {
  if (node.live === 0) return 0;
  let version = 0;
  if (node instanceof Branch) {
    for (let at = childIndex(node, store.keys, start); version === 0 && at < node.children.length; at += 1)
      version = firstRow(store, start, node.children[at]);
  } else {
    for (let at = node.keys.countBefore(store.keys, start); version === 0 && at < node.keys.length; at += 1)
      version = store.versionOf(store.committed, node.keys.slots[at] as number);
  }
  return version;
}

/** Returns the usage of the committed rows within the bounds. Reads two tree paths and at most half of two leaves. */
export function usageWithin(store: Store, { start, end }: Bounds): Usage {
  const sum = { keys: 0, bytes: 0 };
  addNode(store, sum, store.committed.root, start, end);
  return sum;
}

/** An undefined bound lies outside the node. */
function addNode(store: Store, sum: Sum, node: Node, start: Bytes | undefined, end: Bytes | undefined): void {
  if (start === undefined && end === undefined) {
    sum.keys += node.live;
    sum.bytes += node.bytesAt(store.revision);
  } else if (node instanceof Branch) {
    const first = start === undefined ? 0 : childIndex(node, store.keys, start);
    const last = end === undefined ? node.children.length - 1 : childIndex(node, store.keys, end);
    for (let at = first; at <= last; at += 1)
      addNode(store, sum, node.children[at] as Node, at === first ? start : undefined, at === last ? end : undefined);
  } else {
    const { length } = node.keys;
    const from = start === undefined ? 0 : node.keys.countBefore(store.keys, start);
    const to = end === undefined ? length : node.keys.countBefore(store.keys, end);
    if (to - from <= length / 2) addRows(store, sum, node, from, to, 1);
    else {
      addNode(store, sum, node, undefined, undefined);
      addRows(store, sum, node, 0, from, -1);
      addRows(store, sum, node, to, length, -1);
    }
  }
}

function addRows(store: Store, sum: Sum, leaf: Leaf, from: number, to: number, sign: 1 | -1): void {
  for (let at = from; at < to; at += 1) {
    const version = store.versionOf(store.committed, leaf.keys.slots[at] as number);
    if (version === 0) continue;
    sum.keys += sign;
    sum.bytes += sign * bytesOfVersion(store, version);
  }
}
