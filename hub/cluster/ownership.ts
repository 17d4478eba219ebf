import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Compare, Operation } from "../../node/contract/operations.ts";
import type { Release } from "./features.ts";

/** A hub's ownership of one partition, from acquiring the partition until losing it. */
export interface Claim {
  readonly number: number;
  /** A transaction with these conditions fails once the claim has ended. */
  readonly conditions: readonly Compare[];
  /** False from the moment at which another hub may own the partition. */
  readonly isValid: boolean;
}

/** A part of a hub that keeps state for each of its partitions. */
export interface Keeper {
  take(claim: Claim): void;
  /** Must not reject. If the claim is still valid, the next owner waits until this resolves. */
  release(claim: Claim): Promise<void>;
}

export interface HubInfo {
  readonly id: string;
  /** Absent while the hub is starting. */
  readonly url?: string;
  readonly version: string;
  readonly state: "starting" | "active" | "isolated" | "leaving";
  /** The number of partitions that it owns. */
  readonly partitions: number;
}

/** Knows which hub owns each partition. */
export interface Ownership {
  readonly partitions: number;
  /** The partitions of this process. */
  readonly claims: ReadonlyMap<number, Claim>;
  /** The key in the store that exists while this process is registered. Undefined without a lease, or when alone. */
  readonly registration: string | undefined;
  /** The URL at which other hubs reach this one. */
  readonly url: string | undefined;
  /** False while this hub should have no partitions, or has no lease. */
  readonly isActive: boolean;
  /** Requests a share of the partitions. Other hubs must be able to reach the URL. */
  start(url: string): Promise<void>;
  /** An isolated hub gets partitions only if no other is active. */
  setIsolated(isIsolated: boolean): void;
  /** Hands all partitions over. The last hub keeps them, so that it can flush them. */
  leave(): Promise<void>;
  /** Returns an empty list if this process runs alone. */
  hubs(): HubInfo[];
  /** Names the hubs that lack the features of a release. */
  olderHubs(than: Release): string[];
  /** Returns the URL of the hub that has locked a partition. */
  ownerOf(number: number): string | undefined;
  /** Resolves when the owners may have changed, and at least four times a second. */
  changed(): Promise<void>;
  /** Calls `take` for the present claims and for later ones. Keepers are released in reverse order. */
  keep(keeper: Keeper): Disposable;
}

/** A process that has the history to itself owns every partition permanently. */
export function soleOwnership(partitions: number): Ownership {
  const claims = Array.from({ length: partitions }, (_, number): Claim => ({ number, conditions: [], isValid: true }));
  return {
    partitions,
    claims: new Map(claims.entries()),
    registration: undefined,
    url: undefined,
    isActive: true,
    start: () => Promise.resolve(),
    setIsolated: () => undefined,
    leave: () => Promise.resolve(),
    hubs: () => [],
    olderHubs: () => [],
    ownerOf: () => undefined,
    changed: () => Promise.resolve(),
    keep(keeper) {
      for (const claim of claims) keeper.take(claim);
      return { [Symbol.dispose]: () => undefined };
    },
  };
}

/** Creates an error that indicates that the work can be repeated at the partition's next owner. */
export const movedError = (): ConcordError =>
  new ConcordError("CONCORD_UNHEALTHY", "The partition is moving to another hub. Try again", {
    details: { isMoved: true },
  });

export const isMoved = (error: unknown): boolean => ConcordError.is(error) && error.details["isMoved"] === true;

/** Changes a partition's entries, unless the claim has ended. Without operations, it only confirms the claim. */
export async function writeAsOwner(
  store: KeyValueStore,
  { conditions }: Claim,
  operations: readonly Operation[],
): Promise<void> {
  if (conditions.length + operations.length === 0) return;
  // The entries are small or encrypted, so they do not compress.
  const { succeeded } = await store.txn({ if: conditions, then: operations }, { compress: false });
  if (!succeeded) throw movedError();
}
