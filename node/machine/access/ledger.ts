import type { Bytes, KeyRange } from "../commands.ts";
import { compareBytes } from "../key-range.ts";
import type { KeyTable } from "../tables/keys.ts";
import type { VersionTable } from "../tables/versions.ts";

/** Of live rows. A row's bytes are those of its key, its content type, and its value as it was put, uncompressed. */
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

/** Those of its newest version, which may be the writer's. */
export const bytesOfKey = (rows: Rows, slot: number): number => bytesOfVersion(rows, rows.keys.head(slot));

/** What each tenant uses. It follows from the rows, so no page has it: a store that is loaded counts again. */
export class Ledger {
  /** In the order of their keys. They do not overlap. */
  #accounts: Account[] = [];
  readonly #committed = new Map<string, Usage>();
  /** As the writer at work has it so far. */
  readonly #staged = new Map<string, Usage>();

  get isEmpty(): boolean {
    return this.#accounts.length === 0;
  }

  usageOf(tenant: string): Usage {
    return this.#committed.get(tenant) ?? NO_USAGE;
  }

  accountOf(key: Bytes): Account | undefined {
    return this.#find((bound) => compareBytes(key, bound));
  }

  /** @param usage - of the rows that are there already */
  open(account: Account, usage: Usage): void {
    this.#accounts.push(account);
    this.#accounts.sort((a, b) => compareBytes(a.key, b.key));
    this.#committed.set(account.tenant, usage);
  }

  close(tenant: string): void {
    this.#accounts = this.#accounts.filter((account) => account.tenant !== tenant);
    this.#committed.delete(tenant);
  }

  /** The writer has added this version, or tombstone, to its key. */
  record(rows: Rows, version: number): void {
    const slot = rows.versions.key(version);
    const tenant = this.#find((bound) => rows.keys.compare(slot, bound))?.tenant;
    if (tenant === undefined) return;
    const growth = minus(usageOfVersion(rows, version), usageOfVersion(rows, rows.versions.previous(version)));
    this.#staged.set(tenant, plus(this.#staged.get(tenant) ?? this.usageOf(tenant), growth));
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
