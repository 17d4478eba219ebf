import type { Actor } from "./access/objects.ts";
import type { Budget, Sliced } from "./budget.ts";
import type { Bytes, ReadReply } from "./commands.ts";
import type { Decompress } from "./compressed-value.ts";
import type { MachineLimits } from "./limits.ts";

/** The leader's two stamps on an entry, and its place in the log. */
export interface EntryContext {
  readonly index: number;
  readonly clusterTimeMs: number;
  readonly wallTimeMs: number;
  readonly idempotency?: Idempotency | undefined;
  /** Needed while auth is on. */
  readonly actor?: Actor | undefined;
  /** Nobody at this member waits for the reply, so it need not have rows. */
  readonly skipsRows?: boolean;
}

/**
 * Identifies a write, so that its retry is recognised. The proposer computes the cryptographic digests and supplies the
 * limits, so that all members apply the same ones.
 */
export interface Idempotency {
  /** Digest of the key that the write has for itself, or of the id of its client's write session; 16 bytes. */
  readonly key: Bytes;
  /** Of a write in a session. */
  readonly inSession?: WriteNumber | undefined;
  /** Digest of the actor and the command, 8 bytes: the same key for something else is a conflict. */
  readonly request: Bytes;
  /** How long a retry is recognised, in the cluster's time; in a session, counted from its last write. */
  readonly ttlMs: number;
  /** All records together; beyond it new keys and sessions are refused. */
  readonly budgetBytes: number;
}

/** Where a write stands among those of a client that numbers them. */
export interface WriteNumber {
  /** From 1 on. The same at every attempt, and of no other write of the session. */
  readonly sequence: number;
  /** The client needs no answer any more to writes with lower numbers, and sends none of them again. */
  readonly acknowledgedBelow: number;
}

export interface MachineOptions {
  /** What `check` refuses. Apply refuses `LIMIT_CEILINGS`. */
  readonly limits: MachineLimits;
  /** Bytes of live rows, history and bookkeeping beyond which `overQuota` is true. */
  readonly quotaBytes: number;
  /** For compares of values and sorts by them; everything else leaves compressed values as they are. */
  readonly decompress: Decompress;
  /**
   * A state that is loaded did not come from this cluster's log, so its compressed values are looked at, some 20 µs each.
   * @default false
   */
  readonly checkValues?: boolean;
  /** Longer pages are split into parts. Tests lower it. @default PAGE_BYTES_MAX */
  readonly pageBytesMax?: number | undefined;
}

/** A read that was sliced off its caller: `advance` until it returns a reply. */
export interface ReadTask {
  /** Works on at most `units` keys. Undefined: not finished. */
  advance(units: number): ReadResult | undefined;
  /** Gives the frozen root back. Idempotent; needed when the task is abandoned. */
  close(): void;
}

export type ReadResult =
  | { readonly ok: true; readonly revision: number; readonly reply: ReadReply }
  | {
      readonly ok: false;
      readonly revision: number;
      readonly reason:
        | "compacted"
        | "futureRevision"
        | "keyEmpty"
        | "tooManyOperations"
        | "nestedTooDeep"
        | "keyTooLong"
        | "numberInvalid";
      readonly compactRevision: number;
    };

/** A page of the machine's state: a leaf of its tree, under a number that the leaf keeps for life. Or a part of one. */
export interface PageBytes {
  readonly number: number;
  readonly bytes: Bytes;
}

/** State frozen at one revision: to be paged out to a checkpoint, a peer or a backup. Close it. */
export interface FrozenState {
  readonly revision: number;
  readonly appliedIndex: number;
  /** Encoded meta: revisions, members, founding, alarms, machine version, cluster time. */
  readonly meta: Uint8Array;
  /**
   * The next pages, about `bytes` of them; with `onlyDirty`, those changed since the last committed checkpoint. Empty
   * after a step that has produced nothing yet, and undefined at the end.
   */
  nextPages(bytes: number): readonly PageBytes[] | undefined;
  /** Estimates the size of the key pages that `nextPages` returns, and of all key pages. */
  estimate(): { readonly includedBytes: number; readonly totalBytes: number };
  /** Page numbers that are gone since the last committed checkpoint. Complete once all pages were taken. */
  readonly removedPages: readonly number[];
  close(): void;
}

/** Builds a machine from the pages and meta of a frozen state. */
export interface MachineLoader<M> {
  /** Takes pages in any order, but the parts of a page one after the other. @throws CorruptPageError */
  page(number: number, bytes: Uint8Array): void;
  /** @throws CorruptPageError when pages and meta do not fit together. */
  finish(meta: Uint8Array): M;
  /** The same for a running member. It spends a few units for each version. */
  finishInSlices(meta: Uint8Array, budget: Budget): Sliced<M>;
}

/** The same for a state that becomes that of a new cluster; its meta was given. */
export interface MachineRestorer<M> extends Pick<MachineLoader<M>, "page"> {
  /** @throws CorruptPageError when pages and meta do not fit together. */
  finish(): M;
}

/** The hash of one revision of the store, in slices. */
export interface HashTask {
  /** Works on at most `units` versions. Undefined: not finished. */
  advance(
    units: number,
  ): { readonly revision: number; readonly compactRevision: number; readonly hash: string } | undefined;
  close(): void;
}

export interface MachineStats {
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly versions: number;
  /** What the quota counts. */
  readonly bytes: number;
  readonly leases: number;
  /** Idempotency keys and write sessions that are remembered, and the bytes they count for. */
  readonly records: number;
  readonly sessions: number;
  readonly recordBytes: number;
  /** Versions whose values are compressed, and how much longer these would be as they were put. */
  readonly compressed: number;
  readonly savedBytes: number;
  /** Bytes of live rows alone (etcd's dbSizeInUse). */
  readonly liveBytes: number;
}
