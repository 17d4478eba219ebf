import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { invalidConfiguration } from "../../../common/errors.ts";
import { writeBytes } from "../../../common/objects/folder-bytes.ts";
import { restoreMember } from "../../../node/backup/restore.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import type { Operation } from "../../../node/contract/operations.ts";
import { Concord } from "../../../node/index.ts";
import { openRestoredDirectory } from "../../../node/storage/data-directory.ts";
import { LEASE_SECONDS } from "../../cluster/registration.ts";
import { STORE_SETTINGS } from "../model/options.ts";
import { copyRows, openFolder, rowsBelow } from "../moving/copy.ts";
import { emptyTarget } from "../moving/data-directory.ts";
import { SNAPSHOT } from "./layout.ts";
import type { Backup } from "./open.ts";

// The two places to which the keys of a backup are restored. Each is empty, or has a restore that did not finish.

export interface Target {
  /** Writes the keys that the backup's store has by now. No hub can use them yet. */
  write(): Promise<unknown>;
  /** Lets hubs start. */
  finish(): Promise<void> | void;
}

/** The default of `concord snapshot restore`. */
const REVISION_BUMP = 10 ** 9;
/** The name that an embedded store has. */
const MEMBER = "default";

/** Takes a data directory for a single hub. The users of an embedded store come back with its snapshot. */
export async function directoryTarget(
  backup: Backup,
  dataDir: string,
  keyFile: string,
  parts: AsyncDisposableStack,
): Promise<Target> {
  const { folder, prefix, hasSnapshot } = backup;
  // The key file may be among the leftovers of an earlier attempt, which are removed next.
  const key = await readFile(keyFile);
  const directory = parts.adopt(await openRestoredDirectory(dataDir), (opened) => opened.close());
  await writeBytes(await openFolder(directory.path, {}), "encryption.key", key);
  const [storeDir, identityKey] = [join(directory.path, "store"), `${prefix}identity`];
  return {
    async write() {
      if (hasSnapshot)
        await restoreMember({
          from: folder.location(SNAPSHOT),
          dataDir: storeDir,
          name: MEMBER,
          initialCluster: [{ name: MEMBER, peerUrls: [] }],
          // Each restore makes another cluster, also of the same backup.
          token: crypto.randomUUID(),
          clusterUid: "",
          revisionBump: REVISION_BUMP,
          newCredentials: false,
        });
      await using store = await Concord.open({ ...STORE_SETTINGS, dataDir: storeDir });
      await store.delete({ prefix });
      await copyRows(rowsBelow(backup.store, prefix, identityKey), store, identityKey);
      await store.put(identityKey, backup.store.get(identityKey)?.value ?? "");
      // The snapshot may have the keys of people who have been erased since.
      await store.compact(store.status().revision);
      await store.purge();
    },
    finish: () => directory.finish(),
  };
}

/** Takes the hub's prefix in a cluster. It needs no other permission, and leaves the other keys alone. */
export async function clusterTarget(
  { store, prefix }: Backup,
  cluster: KeyValueStore,
  parts: AsyncDisposableStack,
): Promise<Target> {
  const [identityKey, unfinished] = [`${prefix}identity`, `${prefix}restoring`];
  const own = { from: prefix, to: `${prefix}~` };
  const waiting = { ttlSeconds: LEASE_SECONDS, waitMs: 1000 * (LEASE_SECONDS + 2) };
  const lock = parts.use(await cluster.lock(`${own.to}restore`, waiting));
  const conditions = [when.exists(lock.key), when.missing(identityKey)];
  const { succeeded } = await cluster.txn({
    if: [...conditions, ...((await cluster.count(own)) > 0 ? [when.exists(unfinished)] : [])],
    then: [op.put(unfinished, "")],
  });
  if (!succeeded) throw invalidConfiguration(`The cluster has keys below "${prefix}". ${emptyTarget(prefix)}`);
  const whileOwned = async (then: readonly Operation[]): Promise<void> => {
    if (!(await cluster.txn({ if: conditions, then })).succeeded)
      throw invalidConfiguration(`Another process used the cluster during the restore. ${emptyTarget(prefix)}`);
  };
  await whileOwned([op.delete({ ...own, to: unfinished }), op.delete({ ...own, from: `${unfinished}\0` })]);
  return {
    write: () => copyRows(rowsBelow(store, prefix, identityKey), cluster, identityKey),
    finish: () => whileOwned([op.put(identityKey, store.get(identityKey)?.value ?? ""), op.delete(unfinished)]),
  };
}
