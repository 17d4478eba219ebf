import type { Bytes, KeyRange } from "../../contract/operations.ts";
import { compareBytes } from "../key-range.ts";
import { KEY_OVERHEAD_BYTES, VERSION_OVERHEAD_BYTES } from "../sizes.ts";
import type { KeyTable } from "../tables/keys.ts";
import type { VersionTable } from "../tables/versions.ts";

/** Usage by live rows. A row's bytes are those of its key, its content type and its uncompressed value. */
export interface Usage {
  readonly keys: number;
  readonly bytes: number;
}

export const NO_USAGE: Usage = { keys: 0, bytes: 0 };

export interface Account extends KeyRange {
  readonly tenant: string;
}

interface Rows {
  readonly keys: KeyTable;
  readonly versions: VersionTable;
}

export const plus = (a: Usage, b: Usage): Usage => ({ keys: a.keys + b.keys, bytes: a.bytes + b.bytes });
export const minus = (a: Usage, b: Usage): Usage => ({ keys: a.keys - b.keys, bytes: a.bytes - b.bytes });

/** @param version - 0 for none */
export function usageOfVersion(rows: Rows, version: number): Usage {
  if (version === 0 || rows.versions.isTombstone(version)) return NO_USAGE;
  return { keys: 1, bytes: bytesOfVersion(rows, version) };
}

/** The `bytes` of `usageOfVersion`. */
export function bytesOfVersion({ keys, versions }: Rows, version: number): number {
  if (version === 0 || versions.isTombstone(version)) return 0;
  return keys.length(versions.key(version)) + versions.plainLength(version) + versions.typeLength(version);
}

/** Returns the size of a key's newest version, which may be uncommitted. */
export const bytesOfKey = (rows: Rows, slot: number): number => bytesOfVersion(rows, rows.keys.head(slot));

/** The bytes of the quota that a tombstone or a replaced version takes. A tombstone keeps its key in memory too. */
export function historyBytesOfVersion({ keys, versions }: Rows, version: number): number {
  if (!versions.isTombstone(version)) return VERSION_OVERHEAD_BYTES + versions.contentLength(version);
  return VERSION_OVERHEAD_BYTES + KEY_OVERHEAD_BYTES + keys.length(versions.key(version));
}

/** The result of counting the keys of a tenant. */
export interface Count {
  readonly usage: Usage;
  readonly historyBytes: number;
}

/** Tracks each tenant's usage. It is derived from the rows, so it is recounted on load rather than stored. */
export class Ledger {
  /** Non-overlapping accounts, sorted by key. */
  #accounts: Account[] = [];
  readonly #committed = new Map<string, Usage>();
  /** Usage including the uncommitted changes of the current write. */
  readonly #staged = new Map<string, Usage>();
  readonly #historyBytes = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#accounts.length === 0;
  }

  usageOf(tenant: string): Usage {
    return this.#committed.get(tenant) ?? NO_USAGE;
  }

  /** Members sweep at their own pace, so this differs between them, and `apply` must not depend on it. */
  historyBytesOf(tenant: string): number {
    return this.#historyBytes.get(tenant) ?? 0;
  }

  tenantOfVersion({ keys, versions }: Rows, version: number): string | undefined {
    const slot = versions.key(version);
    return this.#find((bound) => keys.compare(slot, bound))?.tenant;
  }

  accountOf(key: Bytes): Account | undefined {
    return this.#find((bound) => compareBytes(key, bound));
  }

  open(account: Account, { usage, historyBytes }: Count): void {
    this.#accounts.push(account);
    this.#accounts.sort((a, b) => compareBytes(a.key, b.key));
    this.#committed.set(account.tenant, usage);
    this.#historyBytes.set(account.tenant, historyBytes);
  }

  close(tenant: string): void {
    this.#accounts = this.#accounts.filter((account) => account.tenant !== tenant);
    this.#committed.delete(tenant);
    this.#historyBytes.delete(tenant);
  }

  /** Accounts for a version or tombstone that the writer has added. */
  record(rows: Rows, version: number): void {
    const tenant = this.tenantOfVersion(rows, version);
    if (tenant === undefined) return;
    const { versions } = rows;
    const previous = versions.previous(version);
    const growth = minus(usageOfVersion(rows, version), usageOfVersion(rows, previous));
    this.#staged.set(tenant, plus(this.#staged.get(tenant) ?? this.usageOf(tenant), growth));
    // A tombstone is history from the start, and a value once it is replaced.
    const replaced = previous === 0 || versions.isTombstone(previous) ? 0 : historyBytesOfVersion(rows, previous);
    const tombstone = versions.isTombstone(version) ? historyBytesOfVersion(rows, version) : 0;
    this.#historyBytes.set(tenant, this.historyBytesOf(tenant) + replaced + tombstone);
  }

  /** Accounts for a version that the sweep is about to free. */
  release(rows: Rows, version: number): void {
    const tenant = this.tenantOfVersion(rows, version);
    if (tenant !== undefined)
      this.#historyBytes.set(tenant, this.historyBytesOf(tenant) - historyBytesOfVersion(rows, version));
  }

  commit(): void {
    if (this.#staged.size === 0) return;
    for (const [tenant, usage] of this.#staged) this.#committed.set(tenant, usage);
    this.#staged.clear();
  }

  #find(compareWith: (bound: Bytes) => number): Account | undefined {
    let low = 0;
    let high = this.#accounts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const account = this.#accounts[middle] as Account;
      if (compareWith(account.key) < 0) high = middle;
      else if (compareWith(account.rangeEnd) < 0) return account;
      else low = middle + 1;
    }
    return undefined;
  }
}
