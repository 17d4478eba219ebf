import { randomBytes } from "node:crypto";
import { open, readFile, realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { ReadableStream } from "node:stream/web";
import { ignore } from "../../../common/concurrency.ts";
import { fileLocation, syncDirectory } from "../../../common/objects/file-location.ts";
import type { Folder } from "../../../common/objects/location.ts";
import type { Logger } from "../../../common/observability/log.ts";
import { parseKeys, type EncryptionKeys } from "../../../common/objects/encryption-keys.ts";
import { op } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { ConcordError, invalidConfiguration, isStoreFull } from "../../../common/errors.ts";
import type { Compare, PutOperation } from "../../../node/contract/operations.ts";
import { decrypt, encrypt } from "./cipher.ts";
import { readNote } from "./folder-notes.ts";
import { writeBytes } from "../../../common/objects/folder-bytes.ts";

// Checks that a store, a folder and a key file belong together. With a wrong one, people would silently look empty.

/**
 * The format of the identity. Format 2 added `generation` and `kafka`, and format 3 allows Parquet files of format 2.
 * Release 0.2.0 wrote the first two, and does not open the third.
 */
export const FORMAT = 3;
/** A history gets this format with its first tenant, so that releases without tenants do not open it. */
export const TENANT_FORMAT = 4;
/** Engines that read a folder of Parquet files skip names that start with an underscore. */
export const ID_FILE = "_history-id";
/** Error advice for a hub in a cluster. It names no flags, because a Helm chart may set them. */
const SHARING = {
  folder:
    "All hubs of a cluster share their files. Give this hub the volume or bucket that the history was written to. " +
    "If that is lost, restore a backup as docs/hub/backups.md describes",
  key:
    "All hubs of a cluster share their key, and a new one cannot read the history. Give this hub the key file that " +
    "the history was last opened with. On Kubernetes, that is encryption.key in the hub's Secret, or after a " +
    "rotation in the Secret of the same name with the suffix -rotated",
};

/** The key `<prefix>data/identity` in the store. */
export interface Identity {
  readonly format: number;
  readonly id: string;
  readonly partitions: number;
  /** The key in the key file that encrypts `root`. */
  readonly keyId: string;
  /** The root key, from which the keys that name and protect people's keys are derived. */
  readonly root: string;
  /** False until the folder has the id. */
  readonly hasFolder: boolean;
  /** The number of times that the journal has moved. */
  readonly generation?: number;
  /** The id of the journal, if it is in Kafka. */
  readonly kafka?: string | undefined;
}

export interface IdentityStore {
  readonly store: KeyValueStore;
  readonly prefix: string;
  /** These hold while this process has the start lock. */
  readonly conditions: readonly Compare[];
}

export interface IdentityParts extends IdentityStore {
  readonly folder: Folder;
  readonly keyFile: { readonly path: string; readonly mayCreate: boolean };
  /** The key file to use if `keyFile` cannot open the history. */
  readonly fallbackKeyFile?: string | undefined;
  readonly logger?: Logger | undefined;
  /** Applies to a new history. */
  readonly partitions: number;
  readonly isShared: boolean;
}

export async function readIdentity(store: KeyValueStore, prefix: string): Promise<Identity | undefined> {
  const stored = (await store.read(`${prefix}identity`))?.json() as Identity | undefined;
  if (stored === undefined || stored.format <= TENANT_FORMAT) return stored;
  throw new ConcordError(
    "CONCORD_DATA_NEWER",
    `The history has format ${stored.format}, but this version reads format ${TENANT_FORMAT}. Upgrade Concord`,
  );
}

export function saveIdentity(parts: IdentityStore, identity: Identity): Promise<void> {
  return writeAsStarter(parts, [op.put(`${parts.prefix}identity`, JSON.stringify(identity))]);
}

/**
 * Raises the format of a history that 0.2.0 has created, which keeps that release from opening files that it cannot
 * read. A full store must still open, so it is left to a later start. The files record their own format.
 */
export async function raiseFormat(parts: IdentityStore): Promise<void> {
  const identity = await readIdentity(parts.store, parts.prefix);
  if (identity === undefined || identity.format >= FORMAT) return;
  await saveIdentity(parts, { ...identity, format: FORMAT }).catch((error: unknown) => {
    if (!isStoreFull(error)) throw error;
  });
}

/**
 * Writes to the store only while this process has the start lock. A process that stalls during its start loses the
 * lock, and must not overwrite what the next one has written.
 */
export async function writeAsStarter({ store, conditions }: IdentityStore, then: PutOperation[]): Promise<void> {
  if (!(await store.txn({ if: conditions, then })).succeeded)
    throw new ConcordError(
      "CONCORD_UNHEALTHY",
      "The start was interrupted for so long that its lock expired. Try again",
    );
}

/** Returns the identity and the root key, which are created on first use, and the key file that has opened them. */
export async function openIdentity(
  parts: IdentityParts,
): Promise<{ identity: Identity; root: Uint8Array; keyFile: string }> {
  const { folder, partitions, isShared } = parts;
  const stored = await readIdentity(parts.store, parts.prefix);
  const folderId = await folderIdOf(folder);
  if (folderId !== undefined && stored !== undefined) checkIdFile(folder, folderId, stored);
  if (folderId !== undefined && folderId !== stored?.id)
    throw invalidConfiguration(
      `The folder "${folder.name}" belongs to another store. Restore that store, or choose an empty folder` +
        (isShared ? '. To move a single hub to this cluster, run "concord hub migrate"' : ""),
    );
  const sharing = isShared && stored !== undefined ? SHARING : undefined;
  if (folderId === undefined && stored?.hasFolder === true)
    throw invalidConfiguration(
      `The folder "${folder.name}" lacks ${ID_FILE}, so it is not this store's history. ${sharing?.folder ?? "Check its path, or restore it"}`,
    );

  const { path, keys, root } = await unlock(parts, stored, sharing?.key);
  const [{ id: keyId, wrapping }] = keys;
  const identity = {
    ...(stored ?? { format: FORMAT, id: randomBytes(16).toString("hex"), partitions }),
    keyId,
    root: encrypt(wrapping, "root", root).toString("base64"),
    hasFolder: true,
  };
  // A file on a read-only volume may refuse the sync, and does not need it.
  if (stored?.keyId !== keyId) await syncKeyFile(path).catch(ignore);
  if (folderId === undefined) {
    await saveIdentity(parts, { ...identity, hasFolder: false });
    await writeBytes(folder, ID_FILE, Buffer.from(identity.id));
  } else if (stored?.hasFolder !== true) await folder.sync?.("");
  // A new first key in the file takes over here, which is how the key file is rotated.
  if (stored?.hasFolder !== true || stored.keyId !== keyId) await saveIdentity(parts, identity);
  return { identity, root: Buffer.from(root, "base64"), keyFile: path };
}

/** Returns the key file that opens the history, and the root key. If neither file does, it reports the preferred one. */
async function unlock(
  { keyFile, fallbackKeyFile, logger }: IdentityParts,
  stored: Identity | undefined,
  advice: string | undefined,
): Promise<{ path: string; keys: EncryptionKeys; root: string }> {
  const unlockWith = async (path: string, mayCreate: boolean): ReturnType<typeof unlock> => {
    const keys = await readKeyFile(path, mayCreate, advice);
    const root = stored === undefined ? randomBytes(32).toString("base64") : rootOf(stored, keys, path, advice);
    return { path, keys, root };
  };
  try {
    return await unlockWith(keyFile.path, keyFile.mayCreate && stored === undefined);
  } catch (error) {
    if (fallbackKeyFile === undefined || !ConcordError.is(error)) throw error;
    const unlocked = await unlockWith(fallbackKeyFile, false).catch(ignore);
    if (unlocked === undefined) throw error;
    logger?.warn("The key file cannot open the history, so the fallback key file is used", {
      event: "history.key_file_ignored",
      detail: error.message,
    });
    return unlocked;
  }
}

/** Throws if the id file is corrupt. Ids are random, so a near match means damage rather than another history. */
export function checkIdFile(folder: Folder, found: string, { id }: Identity): void {
  const equal = Array.from(id).filter((digit, at) => digit === found[at]).length;
  if (found === id || equal < 0.75 * id.length) return;
  throw invalidConfiguration(
    `The file "${folder.name}${ID_FILE}" is damaged. Restore it, or replace its content with ${id} and no line break`,
  );
}

/**
 * Syncs the key file, because editors rarely do, and the store must not depend on a key that a power cut could lose.
 */
async function syncKeyFile(path: string): Promise<void> {
  if (!(await stat(path)).isFile()) return;
  await using file = await open(path, "r");
  await file.sync();
  for (const each of new Set([path, await realpath(path)])) await syncDirectory(dirname(each));
}

export const folderIdOf = (folder: Folder): Promise<string | undefined> => readNote(folder, ID_FILE);

function rootOf({ keyId, root }: Identity, keys: EncryptionKeys, path: string, advice = "Add that key to it"): string {
  const key = keys.find(({ id }) => id === keyId);
  const plain = key && decrypt(key.wrapping, "root", Buffer.from(root, "base64"));
  if (plain !== undefined) return plain;
  throw invalidConfiguration(`The key file "${path}" lacks the key ${keyId}, which encrypts this history. ${advice}`);
}

async function readKeyFile(
  path: string,
  mayCreate: boolean,
  advice = 'Restore it, or pass its path as --encryption-key-file (encryptionKeyFile in the library). For a new history, create it with "openssl rand -base64 32"',
): Promise<EncryptionKeys> {
  const bytes = await readFile(path).catch(async (cause: unknown) => {
    const { code = "unknown error" } = cause as NodeJS.ErrnoException;
    if (code !== "ENOENT" || !mayCreate)
      throw invalidConfiguration(`The key file "${path}" cannot be read (${code}). ${advice}`);
    const created = Buffer.from(`${randomBytes(32).toString("base64")}\n`);
    await fileLocation(path).write(ReadableStream.from([created]));
    return created;
  });
  return parseKeys(bytes, `The key file "${path}"`);
}
