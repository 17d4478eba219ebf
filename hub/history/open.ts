import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { withMessageFirst } from "../../common/observability/given-logger.ts";
import { makeDirectory } from "../../common/objects/file-location.ts";
import { locationError } from "../../common/objects/location.ts";
import { folderOf } from "../../common/objects/locations.ts";
import type { Lock } from "../../node/client/store/acquire.ts";
import { when } from "../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError, invalidConfiguration } from "../../common/errors.ts";
import { Concord } from "../../node/index.ts";
import type { Logger } from "../../common/observability/log.ts";
import { Hubs } from "../cluster/hubs.ts";
import { Membership } from "../cluster/membership.ts";
import { soleOwnership } from "../cluster/ownership.ts";
import { LEASE_SECONDS, registeredHubs } from "../cluster/registration.ts";
import { type OpenOptions, settingsOf, STORE_SETTINGS } from "./model/options.ts";
import { Attachments } from "./storage/attachments.ts";
import { Space } from "../load/space.ts";
import { refuseOlderFiles } from "./backup/older-files.ts";
import { unpack } from "./backup/packs.ts";
import { Broadcast } from "./follow/broadcast.ts";
import { Cleanup } from "./storage/cleanup.ts";
import { Erasures } from "./erasure/erasures.ts";
import { Engine } from "./engine.ts";
import { FORMAT, openIdentity, raiseFormat, readIdentity, saveIdentity, TENANT_FORMAT } from "./keys/identity.ts";
import { readNote, SAVED_FROM } from "./keys/folder-notes.ts";
import { unexportedKey } from "./keys/key-export.ts";
import { Keys } from "./keys/keys.ts";
import { Restores } from "./keys/restores.ts";
import { checkSameJournal, openJournal } from "./moving/journal.ts";
import { checkNotMoved } from "./moving/moved.ts";
import { ignore } from "../../common/concurrency.ts";
import { ParquetFiles } from "./parquet/files.ts";
import { Mentions } from "./partition/mentions.ts";
import { replaySwitch } from "./partition/conversation/switches.ts";
import { LoadedPeople } from "./partition/loaded-people.ts";
import type { Services } from "./partition/services.ts";

/**
 * Opens the parts of a history. They close in reverse order, also if one of them fails to open.
 *
 * @param isShared - other hubs may use the same store. The engine then gets no partition before `ownership.start`.
 */
export async function openEngine(options: OpenOptions, isShared = false): Promise<Engine> {
  const settings = settingsOf(options);
  const { memory = false } = options;
  const logger = withMessageFirst(options.logger);
  await using parts = new AsyncDisposableStack();
  const dataDir = memory
    ? parts.adopt(await mkdtemp(join(tmpdir(), "concord-history-")), (path) =>
        rm(path, { recursive: true, force: true }),
      )
    : resolve(options.dataDir ?? "");
  if (options.dataDir !== undefined)
    await makeDirectory(dataDir).catch((cause: unknown) => {
      throw locationError(`Cannot create the data directory "${dataDir}"`, cause);
    });
  const store = options.store ?? parts.use(await openStore(memory ? undefined : join(dataDir, "store"), logger));
  if (options.dataDir !== undefined && store instanceof Concord) checkNotMoved(dataDir);
  const prefix = `${options.prefix ?? "hub/"}data/`;
  // A library holds this lock while it is open. A hub among others holds it until it has registered.
  const lock = isStandalone(store) && !isShared ? undefined : await lockOf(store, prefix, isShared);
  parts.defer(() => lock?.release().catch(ignore));
  if (lock !== undefined && !isShared && (await registeredHubs(store, prefix)).length > 0) throw lockedError();

  const { history = join(dataDir, "history"), env = process.env, wrapFolder } = options;
  const opened = await folderOf(history.startsWith("s3://") ? history : resolve(history), env);
  const folder = wrapFolder?.(opened) ?? opened;
  const { encryptionKeyFile, fallbackKeyFile } = options;
  const { partitions } = settings;
  const starting = { store, prefix, partitions, conditions: lock === undefined ? [] : [when.exists(lock.key)] };
  const isNew = (await readIdentity(store, prefix)) === undefined;
  const checkErasable = (): void => {
    if (options.keepsRevisions?.() === true) throw keptRevisionsError();
  };
  if (isNew) checkErasable();
  const { identity, root, keyFile } = await openIdentity({
    ...starting,
    folder,
    isShared,
    keyFile: { path: encryptionKeyFile ?? join(dataDir, "encryption.key"), mayCreate: encryptionKeyFile === undefined },
    fallbackKeyFile,
    logger,
  });
  const storage = await openJournal(identity, { ...options, ...starting }, parts);
  const { journal, journalPrefix } = storage;
  const keys = new Keys(store, prefix, root);
  await keys.tenants.refresh();
  const holdsStore = options.dataDir !== undefined && isStandalone(store) && existsSync(join(dataDir, "store"));
  // An interrupted first start leaves an identity too, but in a format that 0.2.0 cannot have written.
  const isUnused = isNew || (identity.format >= FORMAT && (await keys.pseudonyms("", 1)).length === 0);
  const start = { dataDir: holdsStore ? dataDir : undefined, isNew: isUnused, isStandalone: isStandalone(store) };
  let checked: Promise<void> | undefined;
  const checkFiles = (): Promise<void> => (checked ??= refuseOlderFiles(keys, folder));
  // The files were copied from a backup, and the store may not be the one that was saved with them.
  if ((await readNote(folder, SAVED_FROM)) !== undefined) {
    await unpack(folder);
    await checkFiles();
    await folder.location(SAVED_FROM).remove();
  }
  const restores = await Restores.open(store, prefix, { ...start, checkFiles }, logger);
  const admit = async (): Promise<Lock> => {
    await checkSameJournal(storage, prefix);
    await using locked = new AsyncDisposableStack();
    const again = locked.use(await lockOf(store, prefix, isShared));
    await checkSameJournal(storage, prefix);
    locked.move();
    return again;
  };
  const membership =
    isShared && lock !== undefined
      ? await Membership.join({ store, prefix, partitions, reads: FORMAT, admit, logger }, lock)
      : undefined;
  parts.defer(() => membership?.close());
  // This follows the registration, which fails beside a hub that is too old.
  await raiseFormat(starting);
  if (isShared) await lock?.release();
  const hubs = new Hubs(membership ?? soleOwnership(partitions), membership && keys.derive("peers"), logger);
  const saveTenant: Services["saveTenant"] = async (check, save) => {
    await using held = isShared ? await admit() : undefined;
    await check();
    const stored = (await readIdentity(store, prefix)) ?? identity;
    const conditions = held === undefined ? [] : [when.exists(held.key)];
    if (stored.format < TENANT_FORMAT)
      await saveIdentity({ store, prefix, conditions }, { ...stored, format: TENANT_FORMAT });
    await save();
  };
  const cleanup = new Cleanup(store, `${prefix}cleanup/`, folder, hubs.ownership);
  const ownsStore = options.store === undefined || holdsStore;
  const mentions = new Mentions({ store, prefix, keys });
  const erasures = parts.use(
    await Erasures.open({ store, prefix, keys, folder, cleanup, mentions, restores, logger }, { ownsStore, isNew }),
  );
  // A full store must still open. The background job tries again, and reports the error.
  await Promise.all([erasures.replay().catch(ignore), erasures.learnRepeats().catch(ignore)]);
  if (isNew) await mentions.setComplete(true);
  const broadcast = new Broadcast();
  const people = await LoadedPeople.open({
    settings,
    logger,
    store,
    prefix,
    hubs,
    journal,
    folder,
    env,
    keys,
    restores,
    journalPrefix,
    isFenced: isShared || options.openKafka !== undefined,
    indexesFiles: options.openKafka !== undefined && history.startsWith("s3://"),
    feeds: new Map(),
    files: new ParquetFiles(folder),
    attachments: new Attachments(folder),
    cleanup,
    erasures,
    mentions,
    broadcast,
    replaySwitch,
    unexportedKey: async () =>
      options.dataDir === undefined ? undefined : unexportedKey(resolve(keyFile), identity.keyId, dataDir),
    checkErasable,
    saveTenant,
    space: new Space(),
  });
  if (!isShared)
    void lock?.lost.then(({ message }) => {
      logger?.error("The history has stopped, because it lost its lock in the store", {
        event: "history.lock_lost",
        detail: message,
      });
      return people.stop();
    });
  const engine = new Engine(people, erasures, broadcast, parts.move());
  // No read may show what a restore has brought back. If this fails, the background job reports it and tries again.
  await engine.withdrawalReplay.run().catch(ignore);
  return engine;
}

function openStore(dataDir: string | undefined, logger: Logger | undefined): Promise<Concord> {
  const location = dataDir === undefined ? ({ memory: true } as const) : { dataDir };
  return Concord.open({ ...location, ...STORE_SETTINGS, ...(logger && { logger }) });
}

/**
 * Returns whether a store is embedded and has one member. No other process can use such a store, so waiting for a lock
 * there would only delay a start after a crash.
 */
const isStandalone = (store: KeyValueStore): boolean => store instanceof Concord && store.status().members.length === 1;

/**
 * Takes the history's lock. It waits long enough for the lock of a process that was killed to expire, and for another
 * hub to move the journal.
 */
function lockOf(store: KeyValueStore, prefix: string, isShared: boolean): Promise<Lock> {
  const waitMs = isShared ? 60_000 : 1000 * (LEASE_SECONDS + 2);
  return store.lock(`${prefix}owner`, { ttlSeconds: LEASE_SECONDS, waitMs }).catch((cause: unknown) => {
    throw ConcordError.is(cause) && cause.code === "CONCORD_LOCK_HELD" ? lockedError(cause) : cause;
  });
}

export const keptRevisionsError = (): ConcordError =>
  invalidConfiguration(
    "The cluster has no retention, so it would keep the keys of erased people in its history. " +
      "Restart its members with --auto-compaction-retention=5m and --auto-compaction-when-full",
  );

function lockedError(cause?: unknown): ConcordError {
  const message = "Another process has this history open. Run `concord hub` and use History.connect to share it";
  return new ConcordError("CONCORD_DATA_DIR_LOCKED", message, { cause });
}
