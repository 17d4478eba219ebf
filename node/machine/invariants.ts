import { invariant } from "../../common/assert.ts";
import { bytesOfKey } from "./access/ledger.ts";
import { countTenants } from "./access/tenant-limits.ts";
import { atOnce, Budget } from "./budget.ts";
import { PAGE_KEY_BYTES, PAGE_VERSION_BYTES } from "./pages/page-sizes.ts";
import type { Store } from "./store.ts";
import { Branch, type Leaf, type Node } from "./tables/tree-node.ts";

/** Checks everything that must hold between commands. Reads all of the store; for tests. */
export function checkStore(store: Store): void {
  invariant(!store.isWriting, "A write is in progress");
  invariant(store.committed.root === store.tree.root, "The tree is ahead of the committed root");
  const leaves: Leaf[] = [];
  collectLeaves(store.tree.root, leaves);
  invariant(leaves.length === store.committedPages, "The page count is wrong");
  invariant(new Set(leaves.map(({ page }) => page)).size === leaves.length, "Two leaves have the same page");
  let previous = 0;
  let versions = 0;
  let liveBytes = 0;
  for (const leaf of leaves) {
    invariant(leaf.page < store.tree.nextPage, "A leaf has a page number that was never allocated");
    let live = 0;
    let weight = 0;
    for (const slot of leaf.keys.slots) {
      invariant(previous === 0 || store.keys.compareSlots(previous, slot) < 0, "Keys are out of order");
      previous = slot;
      const hinted = store.hints.headOf(store.keys.read(slot));
      invariant(hinted === 0 || hinted === store.keys.head(slot), "A key's hint is not its newest version");
      const checked = checkKey(store, slot);
      versions += checked.versions;
      weight += checked.weight;
      if (!store.isLive(slot)) continue;
      live += 1;
      liveBytes += store.liveBytesOf(slot);
    }
    invariant(leaf.live === live, "A leaf's live key count is wrong");
    const bytes = leaf.keys.slots.reduce((sum, slot) => sum + bytesOfKey(store, slot), 0);
    invariant(leaf.bytes === bytes, "A leaf's byte count is wrong");
    invariant(leaf.weight === weight, "A leaf's weight is wrong");
  }
  invariant(store.versions.count === versions, "A version does not belong to any key");
  invariant(store.liveBytes === liveBytes, "The live byte count is wrong");
  checkChanges(store);
  checkLeases(store, leaves);
  checkEnds(store, leaves);
  checkSessions(store);
  checkTenants(store);
}

function checkTenants(store: Store): void {
  for (const [{ tenant }, counted] of atOnce(countTenants(store, store.access.all("tenant"), Budget.endless()))) {
    const { keys, bytes } = store.access.usageOf(tenant);
    invariant(keys === counted.usage.keys && bytes === counted.usage.bytes, "A tenant's usage is wrong");
    invariant(store.access.historyOf(tenant).bytes === counted.historyBytes, "A tenant's history size is wrong");
  }
}

function checkSessions({ sessions }: Store): void {
  let count = 0;
  let lastTurn = 0;
  for (const { id, acknowledgedBelow, turn, writes } of sessions.all()) {
    count += 1;
    invariant(turn > lastTurn, "Write sessions are not ordered by last use");
    lastTurn = turn;
    invariant(sessions.has(id), "A write session is not in the index");
    let least = acknowledgedBelow;
    for (const { sequence } of writes) {
      invariant(sequence >= least, "A session's writes are out of order or already acknowledged");
      least = sequence + 1;
    }
  }
  invariant(count === sessions.count, "The write session count is wrong");
}

function checkEnds(store: Store, leaves: readonly Leaf[]): void {
  const slots = leaves.flatMap(({ keys }) => keys.slots).filter((slot) => store.ends.get(slot) !== 0);
  invariant(slots.length === store.ends.count, "The count of expiring keys is wrong");
  invariant(
    slots.every((slot) => store.isLive(slot)),
    "A deleted key has an expiry time",
  );
  invariant(!store.ends.isStaging, "An expiry time was staged but not committed");
}

function checkLeases({ keys, versions, leases }: Store, leaves: readonly Leaf[]): void {
  let attached = 0;
  for (const leaf of leaves)
    for (const slot of leaf.keys.slots) {
      const head = keys.head(slot);
      if (versions.isTombstone(head) || versions.lease(head) === 0n) continue;
      attached += 1;
      invariant(leases.keysOf(versions.lease(head)).has(slot), "A key is not attached to its lease");
    }
  invariant(leases.attachments === attached, "A lease lists keys that are not attached to it");
  for (const { id } of leases.list()) invariant(leases.get(id)?.id === id, "A lease is in the wrong bucket");
}

function collectLeaves(node: Node, leaves: Leaf[]): void {
  if (!(node instanceof Branch)) {
    leaves.push(node);
    return;
  }
  invariant(node.children.length === node.firsts.length, "A branch has different numbers of first keys and children");
  let live = 0;
  for (const [i, child] of node.children.entries()) {
    invariant(child.first === node.firsts.slots[i], "A branch has the wrong first key for a child");
    live += child.live;
    collectLeaves(child, leaves);
  }
  invariant(node.live === live, "A branch's live key count is wrong");
  const bytes = node.children.reduce((sum, child) => sum + child.bytes, 0);
  invariant(node.bytes === bytes, "A branch's byte count is wrong");
}

function checkKey({ keys, versions, revision }: Store, slot: number): { versions: number; weight: number } {
  let count = 0;
  let weight = PAGE_KEY_BYTES + keys.length(slot);
  let newer = revision + 1;
  for (let version = keys.head(slot); version !== 0; version = versions.previous(version)) {
    invariant(
      versions.isUsed(version) && versions.key(version) === slot,
      "A key refers to a freed version or to another key's version",
    );
    invariant(versions.modRevision(version) < newer, "Versions of a key are out of order");
    newer = versions.modRevision(version);
    count += 1;
    weight += PAGE_VERSION_BYTES + versions.contentLength(version);
  }
  invariant(count > 0, "A key in the tree has no version");
  invariant(keys.weight(slot) === weight, "A key's weight is wrong");
  return { versions: count, weight };
}

function checkChanges({ changes, versions, revision, compactRevision }: Store): void {
  let last = Math.max(compactRevision - 1, 1);
  let sub = 0;
  for (let position = changes.live; position < changes.end; position += 1) {
    const version = changes.at(position);
    invariant(versions.isUsed(version), "The change log refers to a freed version");
    if (versions.modRevision(version) !== last) {
      invariant(versions.modRevision(version) === last + 1, "The change log skips a revision");
      last += 1;
      sub = 0;
    }
    invariant(versions.sub(version) === sub, "The change log skips a change");
    sub += 1;
  }
  invariant(last === Math.max(revision, 1), "The change log does not end at the current revision");
}
