import { setTimeout as delay } from "node:timers/promises";
import { type Replacing, writeBackup } from "../backup/owner.ts";
import { packed } from "../../common/objects/packing.ts";
import type { BackupLocation } from "../../common/objects/location.ts";
import { Measured } from "../backup/snapshot-file.ts";
import { ConcordError } from "../../common/errors.ts";
import type { SavedBackup } from "../contract/saved-backup.ts";
import { decompressValue } from "../codec/value.ts";
import { ImportedStore, type ImportedLease, type ImportedRow } from "../machine/pages/imported-store.ts";
import { LEASES_MAX } from "../machine/tables/leases.ts";
import { LIMIT_CEILINGS } from "../machine/limits.ts";
import type { FrozenState } from "../machine/machine-types.ts";
import { frozenChunks } from "../runtime/replica/snapshot-chunks.ts";
import type { EtcdSource } from "./etcd-source.ts";
import { type CopiedUsers, copyUsers } from "./users.ts";

export interface MigrationOptions extends Replacing {
  /** Ongoing writes are followed until this aborts, and then the backup is written. */
  readonly until: AbortSignal;
  /** Cancels the migration. */
  readonly signal: AbortSignal;
  /** Receives progress messages. */
  readonly report: (text: string) => void;
  /** Called when all keys are copied and the migration starts to follow ongoing writes. */
  readonly following: () => void;
}

/** The result of a migration. Its cluster id is that of the source. */
export interface Migrated extends SavedBackup, CopiedUsers {
  readonly keys: number;
  readonly leases: number;
  /** The memory that a member needs for all entries. */
  readonly databaseBytes: number;
  /** The length of the longest key or value. */
  readonly longestBytes: number;
}

/** If etcd's compaction overtakes the copy, the copy restarts. */
const ATTEMPTS = 5;
const FOLLOW_PERIOD_MS = 500;
const NAMED_MAX = 10;
const FIRST_TERM = 1;

/**
 * Creates a Concord backup from a running etcd: every key with its revisions, version and lease, the leases with their
 * remaining time, users and roles, and the newest revision. Nothing is written until all data has been read.
 *
 * @throws ConcordError `CONCORD_REQUEST_TOO_LARGE` or `CONCORD_TOO_MANY_LEASES` for data beyond Concord's limits,
 * `CONCORD_COMPACTED` if etcd compacts faster than it can be read, `CONCORD_CANCELLED`, or an error from the cluster or
 * the backup location
 */
export async function migrate(
  source: EtcdSource,
  location: BackupLocation,
  options: MigrationOptions,
): Promise<Migrated> {
  const sourceId = (await source.now()).clusterId;
  let info: Omit<Migrated, "file" | "bytes" | "sha256"> | undefined;
  async function* backup(): AsyncGenerator<Uint8Array> {
    const { clusterId, store, longestBytes } = await imported(source, options);
    const copied = await copyUsers(source, store);
    const frozen = store.freeze(await leasesOf(source, store), { clusterId, wallTimeMs: Date.now() });
    yield* snapshotOf(frozen, clusterId, options);
    const { revision, keys, leases, bytes: databaseBytes } = store.stats;
    info = { clusterId, revision, keys, leases, databaseBytes, longestBytes, ...copied };
  }
  // The location is opened first, so that hours of following changes cannot end at an unwritable destination.
  const stored = new Measured(packed(location, backup()));
  await writeBackup(location, stored, sourceId, options);
  if (info === undefined)
    throw new ConcordError("CONCORD_INTERNAL", `Writing "${location.name}" ended before the backup was complete`);
  return { file: location.name, ...stored.measure(), ...info };
}

interface Imported {
  readonly clusterId: string;
  readonly store: ImportedStore;
  readonly longestBytes: number;
}

async function imported(source: EtcdSource, options: MigrationOptions): Promise<Imported> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await importOnce(source, options);
    } catch (error) {
      if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
      if (attempt === ATTEMPTS) {
        const message = `etcd was compacted ${ATTEMPTS} times before all keys were read. Compact it less often`;
        throw new ConcordError("CONCORD_COMPACTED", message, { cause: error });
      }
      options.report("etcd was compacted during the copy; restarting");
    }
  }
}

async function importOnce(source: EtcdSource, options: MigrationOptions): Promise<Imported> {
  const { revision, clusterId } = await source.now();
  // Starting one revision back includes the newest revision's changes in the history.
  const base = revision > 1 && (await source.has(revision - 1)) ? revision - 1 : revision;
  const store = new ImportedStore(decompressValue, base);
  const lengths = new Lengths();
  let count = 0;
  for await (const rows of source.pages(base)) {
    for (const row of rows) {
      if (lengths.add(row) && !store.add(row)) throw mismatch(row);
    }
    count += rows.length;
    options.report(`${count} keys`);
  }
  lengths.check();
  options.following();
  const woken = { signal: AbortSignal.any([options.until, options.signal]) };
  for (let isLast = false; !isLast;) {
    isLast = options.until.aborted;
    await follow(source, store, lengths);
    options.report(`${count} keys, and changes up to revision ${store.revision}`);
    if (!isLast) await delay(FOLLOW_PERIOD_MS, undefined, woken).catch(() => undefined);
  }
  return { clusterId, store, longestBytes: lengths.longest };
}

/** Applies all changes up to the current revision. */
async function follow(source: EtcdSource, store: ImportedStore, lengths: Lengths): Promise<void> {
  const { revision } = await source.now();
  if (revision <= store.revision) return;
  for await (const changes of source.changes(store.revision + 1)) {
    for (const { row } of changes) lengths.add(row);
    lengths.check();
    if (!store.change(changes)) throw mismatch(changes[0]?.row);
    if (store.revision >= revision) return;
  }
}

async function leasesOf(source: EtcdSource, store: ImportedStore): Promise<readonly ImportedLease[]> {
  const all: ImportedLease[] = [];
  for await (const leases of source.leases(store.leases)) {
    all.push(...leases);
    if (all.length > LEASES_MAX)
      throw new ConcordError(
        "CONCORD_TOO_MANY_LEASES",
        `etcd has more than ${LEASES_MAX} leases, which is Concord's limit. Revoke some first`,
      );
  }
  return all;
}

async function* snapshotOf(
  frozen: FrozenState,
  clusterId: string,
  { signal, report }: MigrationOptions,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for (const chunks of frozenChunks(frozen, { clusterId, term: FIRST_TERM, members: [] })) {
    if (signal.aborted) throw new ConcordError("CONCORD_CANCELLED");
    for (const chunk of chunks) {
      bytes += chunk.length;
      yield chunk;
    }
    report(`Writing: ${bytes >>> 20} MiB`);
    // Yield to the event loop, so that signals and sockets are handled.
    await delay(0);
  }
}

/** Tracks the longest key or value, and the entries that exceed Concord's hard limits. */
class Lengths {
  longest = 0;
  readonly #named: string[] = [];
  #count = 0;

  /** Returns whether the entry is within the limits. */
  add({ key, value }: ImportedRow): boolean {
    this.longest = Math.max(this.longest, key.length, value.length);
    if (key.length <= LIMIT_CEILINGS.keyBytesMax && value.length <= LIMIT_CEILINGS.valueBytesMax) return true;
    this.#count += 1;
    if (this.#count <= NAMED_MAX) this.#named.push(`${nameOf(key)} (${value.length} bytes)`);
    return false;
  }

  /** @throws ConcordError `CONCORD_REQUEST_TOO_LARGE` that lists the first oversized entries */
  check(): void {
    if (this.#count === 0) return;
    const { keyBytesMax, valueBytesMax } = LIMIT_CEILINGS;
    throw new ConcordError(
      "CONCORD_REQUEST_TOO_LARGE",
      `${this.#count} entries exceed the limit of ${keyBytesMax} bytes for a key or ${valueBytesMax} bytes for a value: ${this.#named.join(", ")}. Delete or shorten them first`,
    );
  }
}

function mismatch(row: ImportedRow | undefined): ConcordError {
  const at = row === undefined ? "" : ` at revision ${row.modRevision}, starting with the key ${nameOf(row.key)}`;
  return new ConcordError("CONCORD_INVALID_ARGUMENT", `The cluster returned inconsistent data${at}`);
}

const NAME_BYTES_MAX = 100;

export const nameOf = (key: Uint8Array): string =>
  JSON.stringify(Buffer.from(key.subarray(0, NAME_BYTES_MAX)).toString());
