import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { ReadableStream } from "node:stream/web";
import { filePlace } from "../../node/backup/file-place.ts";
import { type Folder, isMissing } from "../../node/backup/place.ts";
import { parseKeys, type SealKeys } from "../../node/backup/seal-keys.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import { decrypt, encrypt } from "./cipher.ts";
import { misconfigured } from "./options.ts";
import { readBytes, writeBytes } from "./parquet/files.ts";

// Checks that a store, a folder and a key file belong together. With a wrong one, people would silently look empty.

export const FORMAT = 1;
/** Engines that read a folder of Parquet files skip names that start with an underscore. */
export const ID_FILE = "_history-id";

/** The key `<prefix>data/identity` in the store. */
interface Identity {
  readonly format: number;
  readonly id: string;
  readonly partitions: number;
  /** The key in the key file that encrypts `root`. */
  readonly keyId: string;
  /** The root key, from which the keys that name and protect people's keys are derived. */
  readonly root: string;
  /** False until the folder has the id. */
  readonly hasFolder: boolean;
}

export interface IdentityParts {
  readonly store: KeyValueStore;
  readonly prefix: string;
  readonly folder: Folder;
  readonly keyFile: { readonly path: string; readonly mayCreate: boolean };
  readonly partitions: number;
  /** Whether the first so many partitions have no entries that anybody needs. */
  readonly isJournalEmpty: (partitions: number) => Promise<boolean>;
}

/** Returns the root key, which is created on first use. */
export async function openIdentity(parts: IdentityParts): Promise<Uint8Array> {
  const { store, folder, keyFile, partitions } = parts;
  const key = `${parts.prefix}identity`;
  const stored = (await store.read(key))?.json() as Identity | undefined;
  if (stored !== undefined && stored.format > FORMAT)
    throw new ConcordError(
      "CONCORD_DATA_NEWER",
      `The history has format ${stored.format}, but this version reads format ${FORMAT}. Upgrade Concord`,
    );
  const folderId = await readBytes(folder, ID_FILE).then(String, (error: unknown) => {
    if (!isMissing(error)) throw error;
  });
  if (folderId !== undefined && folderId !== stored?.id)
    throw misconfigured(
      `The folder "${folder.name}" belongs to another store. Restore that store, or choose an empty folder`,
    );
  if (folderId === undefined && stored?.hasFolder === true)
    throw misconfigured(
      `The folder "${folder.name}" lacks ${ID_FILE}, so it is not this store's history. Check its path, or restore it`,
    );
  if (stored !== undefined && stored.partitions !== partitions && !(await parts.isJournalEmpty(stored.partitions)))
    throw misconfigured(
      `The journal has changes in ${stored.partitions} partitions, not ${partitions}. Start and stop once with ${stored.partitions}`,
    );

  const keys = await readKeyFile(keyFile.path, keyFile.mayCreate && stored === undefined);
  const root = stored === undefined ? randomBytes(32).toString("base64") : rootOf(stored, keys, keyFile.path);
  const [{ id: keyId, wrapping }] = keys;
  const id = stored?.id ?? randomBytes(16).toString("hex");
  const identity = { format: FORMAT, id, partitions, keyId, root: encrypt(wrapping, "root", root).toString("base64") };
  const save = (hasFolder: boolean): Promise<unknown> => store.put(key, JSON.stringify({ ...identity, hasFolder }));
  if (folderId === undefined) {
    await save(false);
    await writeBytes(folder, ID_FILE, Buffer.from(id));
  }
  // A new first key in the file takes over here, which is how the key file is rotated.
  if (stored?.hasFolder !== true || stored.keyId !== keyId || stored.partitions !== partitions) await save(true);
  return Buffer.from(root, "base64");
}

function rootOf({ keyId, root }: Identity, keys: SealKeys, path: string): string {
  const key = keys.find(({ id }) => id === keyId);
  const plain = key && decrypt(key.wrapping, "root", Buffer.from(root, "base64"));
  if (plain !== undefined) return plain;
  throw misconfigured(`The key file "${path}" lacks the key ${keyId}, which encrypts this history. Add that key to it`);
}

async function readKeyFile(path: string, mayCreate: boolean): Promise<SealKeys> {
  const bytes = await readFile(path).catch(async (cause: unknown) => {
    const { code = "unknown error" } = cause as NodeJS.ErrnoException;
    if (code !== "ENOENT" || !mayCreate)
      throw misconfigured(
        `The key file "${path}" cannot be read (${code}). Restore it, or for a new history create it with "openssl rand -base64 32"`,
      );
    const created = Buffer.from(`${randomBytes(32).toString("base64")}\n`);
    await filePlace(path).write(ReadableStream.from([created]));
    return created;
  });
  return parseKeys(bytes, `The key file "${path}"`);
}
