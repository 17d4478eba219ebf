import { randomBytes } from "node:crypto";
import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { ignore } from "../../../common/concurrency.ts";
import { syncDirectory } from "../../../common/objects/file-location.ts";
import type { Logger } from "../../../common/observability/log.ts";
import { isStoreFull } from "../model/telemetry.ts";

/** The key `<prefix>data/restores` in the store. */
interface Origin {
  readonly clusterId: string;
  /** The name and the identity of the marker in the data directory, which no copy of that file shares. */
  readonly marker?: { readonly name: string; readonly inode: string } | undefined;
  /** See `Restores.floor`. */
  readonly floor: number;
}

interface Start {
  /** The directory that contains the store, if it is embedded. */
  readonly dataDir?: string | undefined;
  /** The history has just been created. */
  readonly isNew?: boolean;
  /** The store is a single directory, of which a copy is a backup. */
  readonly isStandalone?: boolean;
}

const MARKER = "opened-";
const EPOCH_MS = Date.UTC(2026, 0);
/** No history changes this often for long, and the numbers stay within the 48 bits of a file's index until 2070. */
const NUMBERS_PER_MS = 100;
const CLOCK_FLOOR_MAX = 2 ** 47;
/** The step from one restore to the next if the clock has been set back. */
const BLIND_STEP = 2 ** 32;
/** `concord snapshot restore` adds this to every revision by default. */
const RESTORED_REVISION = 10 ** 9;

const keyOf = (prefix: string): string => `${prefix}restores`;

/**
 * Notices that the store has been restored, by its new cluster id or by its copied data directory. The numbers that were
 * used after the backup are unknown then, so numbering continues from a value that the clock determines.
 */
export class Restores {
  /** Every new change gets a number above this. It is 0 if the store was never restored. */
  floor = 0;
  readonly #store: KeyValueStore;
  readonly #key: string;
  readonly #logger: Logger | undefined;
  #checking: Promise<void> | undefined;

  private constructor(store: KeyValueStore, prefix: string, logger: Logger | undefined) {
    this.#store = store;
    this.#key = keyOf(prefix);
    this.#logger = logger;
  }

  static async open(store: KeyValueStore, prefix: string, start: Start, logger?: Logger): Promise<Restores> {
    const restores = new Restores(store, prefix, logger);
    await restores.#check(start);
    return restores;
  }

  /** Looks again, because a running hub follows its cluster through a restore. */
  check(): Promise<void> {
    return (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)));
  }

  async #check(start: Start = {}): Promise<void> {
    const { dataDir } = start;
    const row = await this.#store.read(this.#key);
    const stored = row?.json() as Origin | undefined;
    const clusterId = await clusterIdOf(this.#store);
    const isRestored = await this.#isRestored(stored, clusterId, start);
    const known = Math.max(this.floor, stored?.floor ?? 0);
    const floor = isRestored ? floorAfter(known) : known;
    if (stored === undefined || isRestored || dataDir !== undefined) {
      const marker = dataDir === undefined ? undefined : await newMarker(dataDir);
      const saved = await this.#save({ clusterId, marker, floor }, row?.modRevision ?? 0);
      if (saved === "outdated") return this.#check(start);
      if (saved === "saved" && dataDir !== undefined) await removeMarkers(dataDir, marker?.name);
    }
    if (isRestored)
      this.#logger?.warn("The store was restored, moved or written by 0.2.0, so new numbers jump forward", {
        event: "history.restored",
        floor,
      });
    this.floor = floor;
  }

  async #isRestored(stored: Origin | undefined, clusterId: string, start: Start): Promise<boolean> {
    const { dataDir, isNew = false, isStandalone = false } = start;
    // Version 0.2.0 recorded nothing. Its directory may be a copy, and only the revision shows a restored cluster.
    if (stored === undefined)
      return !isNew && (isStandalone || (await this.#store.page({ key: this.#key })).revision >= RESTORED_REVISION);
    if (stored.clusterId !== clusterId) return true;
    if (dataDir === undefined || stored.marker === undefined) return false;
    return stored.marker.inode !== (await inodeOf(join(dataDir, stored.marker.name)));
  }

  /** A full store must still open. It keeps its old entry, so the next check notices a restore again. */
  async #save(origin: Origin, modRevision: number): Promise<"saved" | "outdated" | "full"> {
    const txn = { if: [when.modRevision(this.#key, modRevision)], then: [op.put(this.#key, JSON.stringify(origin))] };
    try {
      return (await this.#store.txn(txn)).succeeded ? "saved" : "outdated";
    } catch (error) {
      if (isStoreFull(error)) return "full";
      throw error;
    }
  }
}

/** Records that a history's entries were copied from a backup into a store, whose cluster id may be the same. */
export async function markRestored(store: KeyValueStore, prefix: string): Promise<void> {
  const { floor = 0 } = ((await store.read(keyOf(prefix)))?.json() as Origin | undefined) ?? {};
  await store.put(keyOf(prefix), JSON.stringify({ clusterId: "restored", floor } satisfies Origin));
}

/** Returns the floor for a restore that happens now. */
export function floorAfter(floor: number, nowMs = Date.now()): number {
  const byClock = NUMBERS_PER_MS * (nowMs - EPOCH_MS);
  return byClock > Math.max(floor, BLIND_STEP) && byClock < CLOCK_FLOOR_MAX ? byClock : floor + BLIND_STEP;
}

/** An embedded store and a client both have `status`, but the interface that they share does not. */
async function clusterIdOf(store: KeyValueStore): Promise<string> {
  const withStatus = store as { status?(): { clusterId: string } | Promise<{ clusterId: string }> };
  return (await withStatus.status?.())?.clusterId ?? "";
}

/** Each start gets a new marker, so that even a copy over the same directory has to create the old one again. */
async function newMarker(dataDir: string): Promise<Origin["marker"]> {
  const name = MARKER + randomBytes(4).toString("hex");
  // A full disk must not prevent a start.
  await writeFile(join(dataDir, name), "", { flush: true })
    .then(() => syncDirectory(dataDir))
    .catch(ignore);
  const inode = await inodeOf(join(dataDir, name));
  return inode === undefined ? undefined : { name, inode };
}

/** File systems reuse the numbers of inodes, so the time of creation is part of the result. */
function inodeOf(path: string): Promise<string | undefined> {
  return stat(path, { bigint: true }).then(
    ({ ino, birthtimeNs }) => `${ino}-${birthtimeNs}`,
    () => undefined,
  );
}

async function removeMarkers(dataDir: string, except: string | undefined): Promise<void> {
  for (const name of await readdir(dataDir))
    if (/^opened-[0-9a-f]{8}$/.test(name) && name !== except) await rm(join(dataDir, name), { force: true });
}
