import type { Budget, Sliced } from "./budget.ts";
import type { HashTask } from "./machine-types.ts";
import { PinnedTask } from "./pinned-task.ts";
import { newestReachable, olderReachable } from "./reachable.ts";
import { offsetOf } from "./tables/slab.ts";
import type { Store } from "./store.ts";
import type { RevisionBounds } from "./txn.ts";
import { LeafCursor } from "./tables/tree-node.ts";

type StoreHash = { readonly revision: number; readonly compactRevision: number; readonly hash: string };

/**
 * Hashes all rows reachable as of `revision` in a store compacted at `compactRevision`. Row hashes are summed, so the
 * result is independent of order, paging and sweep progress, and must match across members for equal bounds. The hash
 * has two 32-bit lanes and detects faults, not tampering.
 *
 * @param bounds - from the compacted revision to the store's current one
 */
export function hashTask(store: Store, bounds: RevisionBounds): HashTask {
  const cursor = new LeafCursor(store.committed.root, store.keys);
  return new PinnedTask(store.pinHistory(), (budget) => hashLeaves(store, cursor, bounds, budget));
}

function* hashLeaves(store: Store, cursor: LeafCursor, bounds: RevisionBounds, budget: Budget): Sliced<StoreHash> {
  const row = new RowHash();
  let low = 0;
  let high = 0;
  for (let { leaf } = cursor; leaf !== undefined; leaf = cursor.leaf) {
    for (const slot of leaf.keys.slots)
      for (let at = newestReachable(store, slot, bounds); at !== 0; at = olderReachable(store, at, bounds)) {
        row.hash(store, slot, at);
        low = (low + row.low) >>> 0;
        high = (high + row.high) >>> 0;
        if (budget.spendBytes(store.versions.valueLength(at))) yield;
      }
    cursor.advance();
  }
  return { ...bounds, hash: hex(high) + hex(low) };
}

/** Computes both lanes over all fields of a row. */
class RowHash {
  low = 0;
  high = 0;

  hash({ keys, versions, slab }: Store, slot: number, version: number): void {
    this.low = SEED_LOW;
    this.high = SEED_HIGH;
    const keyAddress = keys.address(slot);
    this.#bytes(slab.bytesAt(keyAddress), offsetOf(keyAddress), keys.length(slot));
    this.#number(versions.modRevision(version));
    this.#number(versions.createRevision(version));
    this.#number(versions.version(version));
    this.#word(versions.sub(version));
    this.#word((versions.isTombstone(version) ? 1 : 0) | (versions.isCompressed(version) ? 2 : 0));
    const lease = versions.lease(version);
    if (lease !== 0n) {
      this.#word(Number(BigInt.asUintN(32, lease)));
      this.#word(Number(BigInt.asUintN(32, lease >> 32n)));
    }
    const address = versions.valueAddress(version);
    this.#bytes(slab.bytesAt(address), offsetOf(address), versions.valueLength(version));
    if (versions.typeLength(version) > 0) {
      const type = versions.contentType(version);
      this.#bytes(type, 0, type.length);
    }
    this.low = finalMix(this.low);
    this.high = finalMix(this.high ^ this.low);
  }

  #bytes(bytes: Uint8Array, offset: number, length: number): void {
    this.#word(length);
    // Keep the lanes in locals, because this is the hot loop.
    let { low, high } = this;
    let at = offset;
    for (const end = offset + (length & ~3); at < end; at += 4) {
      const word =
        (bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24);
      low = Math.imul(low ^ word, MULTIPLY_LOW);
      low = (low << 13) | (low >>> 19);
      high = Math.imul(high ^ word, MULTIPLY_HIGH);
      high = (high << 17) | (high >>> 15);
    }
    this.low = low;
    this.high = high;
    let rest = 0;
    for (const end = offset + length; at < end; at += 1) rest = (rest << 8) | (bytes[at] as number);
    this.#word(rest);
  }

  #number(value: number): void {
    this.#word(value % 0x1_0000_0000);
    this.#word(Math.floor(value / 0x1_0000_0000));
  }

  #word(word: number): void {
    const low = Math.imul(this.low ^ word, MULTIPLY_LOW);
    this.low = (low << 13) | (low >>> 19);
    const high = Math.imul(this.high ^ word, MULTIPLY_HIGH);
    this.high = (high << 17) | (high >>> 15);
  }
}

// Odd multipliers with well spread bits; the ones of SplitMix and of Knuth's multiplicative hashing.
const MULTIPLY_LOW = 0x9e3779b1;
const MULTIPLY_HIGH = 0x7feb352d;
const SEED_LOW = 0x243f6a88;
const SEED_HIGH = 0x85a308d3;

/** Lets every bit of the input reach every bit of the output. */
function finalMix(value: number): number {
  let mixed = value ^ (value >>> 16);
  mixed = Math.imul(mixed, 0x7feb352d);
  mixed ^= mixed >>> 15;
  mixed = Math.imul(mixed, 0x846ca68b);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function hex(word: number): string {
  return word.toString(16).padStart(8, "0");
}
