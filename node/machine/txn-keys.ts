import type { Bytes, KeyRange, Operation, TxnOperation } from "../contract/operations.ts";
import { compareBytes, isOpenEnd, isSingleKey } from "./key-range.ts";

/**
 * Returns whether some path through a txn's branches puts a key twice, or both puts and deletes it. The two branches of
 * a txn are exclusive, so they may touch the same key. Deleting a key twice is allowed, and an add counts as a put.
 *
 * This matches etcd's `checkIntervals`, except for sibling txns where the second deletes what the first puts: etcd
 * checks them in one order only and accepts them.
 */
export function hasDuplicateKey(txn: TxnOperation): boolean {
  return mayRepeatKey(txn) && collectTouched(txn) === undefined;
}

/** Rules out most txns by the hashes of their keys, which is many times faster than sorting the keys at each level. */
function mayRepeatKey(txn: TxnOperation): boolean {
  const hashes: number[] = [];
  if (!pushHashes(txn, hashes)) return true;
  return hashes.length > 1 && new Float64Array(hashes).sort().some((hash, at, sorted) => hash === sorted[at + 1]);
}

/** Returns false if the operation deletes a range, which no hash can stand for. */
function pushHashes(operation: Operation, hashes: number[]): boolean {
  if (operation.type === "txn") {
    const push = (inner: Operation): boolean => pushHashes(inner, hashes);
    return operation.success.every(push) && operation.failure.every(push);
  }
  if (operation.type === "delete" && !isSingleKey(operation)) return false;
  if (operation.type !== "range" && operation.type !== "touch") hashes.push(hashOf(operation.key));
  return true;
}

/** Joins two multiplicative hashes to 53 bits, so that different keys rarely collide even in the largest txn. */
function hashOf(key: Bytes): number {
  let low = key.length;
  let high = 1;
  for (let at = 0; at < key.length; at += 1) {
    const byte = key[at] as number;
    low = Math.imul(low ^ byte, 0x01000193);
    high = Math.imul(high + byte + (low >>> 16), 0x9e3779b1);
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

interface Touched {
  /** Keys put on any path, sorted. */
  readonly puts: readonly Bytes[];
  /** Intervals deleted on any path, sorted and non-overlapping. */
  readonly deletes: readonly Interval[];
}

/** [start, end); end undefined is open. */
interface Interval {
  readonly start: Bytes;
  readonly end: Bytes | undefined;
}

/** A put or a delete in a branch: of the branch itself (`OWN`), or of the nested txn with that number. */
interface Put {
  readonly key: Bytes;
  readonly owner: number;
}
interface Delete extends Interval {
  readonly owner: number;
}
const OWN = 0;

/** Returns the keys that the txn may touch, or undefined if one path touches a key twice. */
function collectTouched(txn: TxnOperation): Touched | undefined {
  const success = collectBranch(txn.success);
  const failure = success === undefined ? undefined : collectBranch(txn.failure);
  if (success === undefined || failure === undefined) return undefined;
  if (txn.failure.length === 0) return success;
  return {
    puts: dropRepeated([...success.puts, ...failure.puts].sort(compareBytes)),
    deletes: joinIntervals([...success.deletes, ...failure.deletes].sort(byStart)),
  };
}

function collectBranch(operations: readonly Operation[]): Touched | undefined {
  const puts: Put[] = [];
  const deletes: Delete[] = [];
  let owner = OWN;
  for (const operation of operations)
    if (operation.type === "put" || operation.type === "add") puts.push({ key: operation.key, owner: OWN });
    else if (operation.type === "delete") pushDelete(deletes, operation);
    else if (operation.type === "txn") {
      owner += 1;
      const touched = collectTouched(operation);
      if (touched === undefined) return undefined;
      for (const key of touched.puts) puts.push({ key, owner });
      for (const { start, end } of touched.deletes) deletes.push({ start, end, owner });
    }
  puts.sort((a, b) => compareBytes(a.key, b.key));
  for (let i = 1; i < puts.length; i += 1)
    if (compareBytes((puts[i - 1] as Put).key, (puts[i] as Put).key) === 0) return undefined;
  deletes.sort(byStart);
  if (anyDeleted(puts, deletes)) return undefined;
  return { puts: puts.map(({ key }) => key), deletes: joinIntervals(deletes) };
}

function pushDelete(deletes: Delete[], operation: KeyRange): void {
  const { key, rangeEnd } = operation;
  if (isSingleKey(operation)) deletes.push({ start: key, end: keyAfter(key), owner: OWN });
  else if (isOpenEnd(rangeEnd)) deletes.push({ start: key, end: undefined, owner: OWN });
  else if (compareBytes(key, rangeEnd) < 0) deletes.push({ start: key, end: rangeEnd, owner: OWN });
}

/** Returns the smallest key after `key`. */
function keyAfter(key: Bytes): Bytes {
  const after = new Uint8Array(key.length + 1);
  after.set(key);
  return after;
}

/**
 * Returns whether any put falls within any delete; both lists are sorted. A nested txn's puts do not conflict with its
 * own deletes, since it has passed this check and they must be in different branches. The scan therefore tracks the
 * furthest-reaching delete, and also the furthest-reaching one with a different owner.
 */
function anyDeleted(puts: readonly Put[], deletes: readonly Delete[]): boolean {
  let furthest: Delete | undefined;
  let second: Delete | undefined;
  let next = 0;
  for (const { key, owner } of puts) {
    for (let begun = deletes[next]; begun !== undefined && compareBytes(begun.start, key) <= 0; begun = deletes[next]) {
      next += 1;
      if (furthest === undefined || reachesFurther(begun, furthest)) {
        if (furthest !== undefined && furthest.owner !== begun.owner) second = furthest;
        furthest = begun;
      } else if (begun.owner !== furthest.owner && (second === undefined || reachesFurther(begun, second)))
        second = begun;
    }
    const against = furthest?.owner === owner && owner !== OWN ? second : furthest;
    if (against !== undefined && (against.end === undefined || compareBytes(key, against.end) < 0)) return true;
  }
  return false;
}

function reachesFurther(a: Interval, b: Interval): boolean {
  return b.end !== undefined && (a.end === undefined || compareBytes(a.end, b.end) > 0);
}

function byStart(a: Interval, b: Interval): number {
  return compareBytes(a.start, b.start);
}

/** Joins intervals that meet or overlap; they are sorted by their start. */
function joinIntervals(intervals: readonly Interval[]): Interval[] {
  const joined: Interval[] = [];
  for (const interval of intervals) {
    const last = joined.at(-1);
    if (last === undefined || (last.end !== undefined && compareBytes(last.end, interval.start) < 0))
      joined.push(interval);
    else if (reachesFurther(interval, last)) joined[joined.length - 1] = { start: last.start, end: interval.end };
  }
  return joined;
}

function dropRepeated(sorted: readonly Bytes[]): Bytes[] {
  return sorted.filter((key, i) => i === 0 || compareBytes(sorted[i - 1] as Bytes, key) !== 0);
}
