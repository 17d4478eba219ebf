import type { KeyRange, LeaseFlags } from "../../contract/operations.ts";
import { InvariantError, invariant } from "../../../common/assert.ts";
import { DeadlineQueue } from "./deadline-queue.ts";

/** An immutable lease. A renewal creates a new object. */
export interface Lease extends LeaseFlags {
  readonly id: bigint;
  /** Time to live of the grant and of each renewal. */
  readonly ttlSeconds: number;
  /** Expiry in ms of cluster time. */
  readonly deadlineMs: number;
}

const IS_WORKER = 1;
const ENDS_WITH_RUN = 2;
export const LEASE_BITS = IS_WORKER | ENDS_WITH_RUN;

/** Encodes the flags for log entries and pages. */
export function bitsOfLease({ isWorker, endsWithRun }: LeaseFlags): number {
  return (isWorker ? IS_WORKER : 0) | (endsWithRun ? ENDS_WITH_RUN : 0);
}

export function leaseFlagsOf(bits: number): LeaseFlags {
  return {
    ...((bits & IS_WORKER) !== 0 && { isWorker: true }),
    ...((bits & ENDS_WITH_RUN) !== 0 && { endsWithRun: true }),
  };
}

/** Leases in the same bucket share a checkpoint page. */
export const LEASE_BUCKETS = 256;

/** etcd's shortest time to live, from its default election timeout of one second. */
export const LEASE_TTL_MIN_SECONDS = 2;
/** etcd's longest time to live, about 285 years (server/lease/lessor.go). */
export const LEASE_TTL_MAX_SECONDS = 9_000_000_000;
/** Maximum number of leases. Each takes about 200 bytes. */
export const LEASES_MAX = 1_000_000;

/** The leases of one page. Copied on write once frozen. */
export interface LeaseBucket {
  /** Epoch of its last change. */
  readonly stamp: number;
  readonly leases: ReadonlyMap<bigint, Lease>;
}

interface WorkingBucket extends LeaseBucket {
  stamp: number;
  readonly leases: Map<bigint, Lease>;
}

/** A point-in-time snapshot of the leases. */
export interface FrozenLeases {
  /** Includes the changes up to this epoch. */
  readonly epoch: number;
  readonly buckets: readonly LeaseBucket[];
}

/** All keys of a lease lie in `ranges`, except perhaps those that were attached since. */
export interface LeaseBounds {
  readonly ranges: readonly KeyRange[];
  readonly attachedSince: Set<number>;
}

/** With fewer keys, checking them directly is cheaper than maintaining bounds. */
const BOUNDED_KEYS_MIN = 4;
const NO_KEYS: ReadonlySet<number> = new Set();

/** A read-only view of the leases. */
export type LeaseView = Pick<Leases, "count" | "get" | "list" | "page" | "due" | "keysOf">;

/**
 * The leases and the keys attached to each. Deadlines are kept in order, so the cost of finding expired leases depends
 * only on how many have expired.
 */
export class Leases {
  #buckets: WorkingBucket[] = Array.from({ length: LEASE_BUCKETS }, () => ({
    stamp: 0,
    leases: new Map<bigint, Lease>(),
  }));
  /** Slots of the live keys of a lease, the writer's included. A lease without keys has no entry. */
  readonly #keys = new Map<bigint, Set<number>>();
  /** A cache that is not persisted. */
  readonly #bounds = new Map<bigint, LeaseBounds>();
  readonly #deadlines = new DeadlineQueue<bigint>();
  #epoch = 1;
  #count = 0;
  #workers = 0;

  /** Number of leases with the flag `isWorker`. */
  get workers(): number {
    return this.#workers;
  }

  get count(): number {
    return this.#count;
  }

  /** Number of queued deadlines, including stale ones. */
  get queued(): number {
    return this.#deadlines.length;
  }

  get(id: bigint): Lease | undefined {
    return this.#bucketOf(id).leases.get(id);
  }

  has(id: bigint): boolean {
    return this.#bucketOf(id).leases.has(id);
  }

  /** Returns all leases, sorted by id. */
  list(): Lease[] {
    return this.#buckets.flatMap(({ leases }) => [...leases.values()]).sort(byId);
  }

  /**
   * Returns up to `count` leases after an id, ordered by bucket and then id, so that each page needs little sorting.
   */
  page(after: bigint | undefined, count: number): Lease[] {
    const first = after === undefined ? 0 : bucketOf(after);
    const found: Lease[] = [];
    for (let number = first; number < LEASE_BUCKETS && found.length < count; number += 1) {
      const all = [...(this.#buckets[number] as WorkingBucket).leases.values()];
      const remaining = after === undefined || number > first ? all : all.filter(({ id }) => id > after);
      found.push(...remaining.sort(byId).slice(0, count - found.length));
    }
    return found;
  }

  /** Grants or renews. */
  set(lease: Lease): void {
    const { leases } = this.#writable(lease.id);
    const known = leases.get(lease.id);
    leases.set(lease.id, lease);
    if (known === undefined) this.#tally(lease, 1);
    // An extended deadline is picked up when the earlier one comes due.
    if (known === undefined || lease.deadlineMs < known.deadlineMs) this.#enqueue(lease);
  }

  /** Deletes a lease, which must have no keys. */
  delete(id: bigint): void {
    invariant(!this.#keys.has(id), "Cannot remove a lease that still has keys");
    const lease = this.get(id);
    if (lease === undefined) throw new InvariantError("Cannot remove a lease that does not exist");
    this.#writable(id).leases.delete(id);
    this.#tally(lease, -1);
  }

  /** Returns up to `count` leases that have expired by `clusterTimeMs`, earliest first. */
  due(clusterTimeMs: number, count: number): Lease[] {
    const due = this.#deadlines.due(clusterTimeMs, count, (id) => this.get(id)?.deadlineMs);
    return due.map((id) => this.get(id) as Lease);
  }

  attach(id: bigint, keySlot: number): void {
    this.#keys.getOrInsertComputed(id, () => new Set()).add(keySlot);
    this.#bounds.get(id)?.attachedSince.add(keySlot);
  }

  detach(id: bigint, keySlot: number): void {
    const slots = this.#keys.get(id);
    if (slots?.delete(keySlot) !== true)
      throw new InvariantError("Cannot detach a key that is not attached to the lease");
    this.#bounds.get(id)?.attachedSince.delete(keySlot);
    if (slots.size > 0) return;
    this.#keys.delete(id);
    this.#bounds.delete(id);
  }

  boundsOf(id: bigint): LeaseBounds | undefined {
    return this.#bounds.get(id);
  }

  /** @param ranges - contain every key that is attached now */
  bound(id: bigint, ranges: readonly KeyRange[]): void {
    if (this.keyCount(id) >= BOUNDED_KEYS_MIN) this.#bounds.set(id, { ranges, attachedSince: new Set() });
  }

  /** Ids of the leases that have keys. */
  withKeys(): bigint[] {
    return [...this.#keys.keys()];
  }

  /** Returns the slots of the lease's keys, in no particular order. */
  keysOf(id: bigint): ReadonlySet<number> {
    return this.#keys.get(id) ?? NO_KEYS;
  }

  keyCount(id: bigint): number {
    return this.#keys.get(id)?.size ?? 0;
  }

  /** Number of keys attached to any lease. */
  get attachments(): number {
    let count = 0;
    for (const slots of this.#keys.values()) count += slots.size;
    return count;
  }

  /** Takes a snapshot in time proportional to the number of buckets, not leases. */
  freeze(): FrozenLeases {
    const frozen = { epoch: this.#epoch, buckets: this.#buckets.slice() };
    this.#epoch += 1;
    return frozen;
  }

  /** Loads a bucket from a checkpoint. */
  load(bucket: number, leases: readonly Lease[]): void {
    invariant(this.#buckets[bucket]?.leases.size === 0, "A lease bucket was loaded twice");
    this.#buckets[bucket] = { stamp: 0, leases: new Map(leases.map((lease) => [lease.id, lease])) };
    for (const lease of leases) this.#enqueue(lease);
    for (const lease of leases) this.#tally(lease, 1);
  }

  #tally({ isWorker }: Lease, change: 1 | -1): void {
    this.#count += change;
    if (isWorker) this.#workers += change;
  }

  #bucketOf(id: bigint): WorkingBucket {
    return this.#buckets[bucketOf(id)] as WorkingBucket;
  }

  #writable(id: bigint): WorkingBucket {
    const number = bucketOf(id);
    let bucket = this.#buckets[number] as WorkingBucket;
    // A bucket stamped with the current epoch has not been frozen and can be modified in place.
    if (bucket.stamp !== this.#epoch) {
      bucket = { stamp: this.#epoch, leases: new Map(bucket.leases) };
      this.#buckets[number] = bucket;
    }
    return bucket;
  }

  #enqueue({ id, deadlineMs }: Lease): void {
    this.#deadlines.add(id, deadlineMs);
    if (this.#deadlines.length > 2 * this.#count + QUEUE_SLACK)
      this.#deadlines.rebuild(this.#buckets.flatMap(({ leases }) => [...leases.values()]));
  }
}

/** The queue is rebuilt when its stale deadlines outnumber the leases by this much. */
const QUEUE_SLACK = 64;

function byId(left: Lease, right: Lease): number {
  return left.id < right.id ? -1 : Number(left.id > right.id);
}

/** Spreads both random and sequential ids evenly over the buckets. */
export function bucketOf(id: bigint): number {
  const word = Number(BigInt.asUintN(32, id ^ (id >> 32n)));
  return Math.imul(word, 0x9e3779b1) >>> 24;
}
