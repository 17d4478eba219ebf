import { createHash } from "node:crypto";
import { opendir } from "node:fs/promises";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { type Folder, isMissing, type BackupLocation } from "../../../common/objects/location.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { Row } from "../../../node/client/store/row.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { ConcordError } from "../../../common/errors.ts";
import { ID_FILE } from "../keys/identity.ts";
import { mapInParallel } from "../../../common/concurrency.ts";

/** An entry can be a megabyte, so pages are short. */
const PAGE_ROWS = 100;
const TXN_BYTES = 800 * 1024;
const BATCH_FILES = 64;

/** Yields the entries below a prefix. Those with a lease are left out, because they belong to a running process. */
async function* rowsBelow(store: KeyValueStore, prefix: string, except: string): AsyncGenerator<Row> {
  for (let from: string | undefined = prefix; from !== undefined;) {
    const { rows } = await store.page({ from, to: `${prefix}\x7f` }, { limit: PAGE_ROWS });
    yield* rows.filter(({ key, lease }) => key !== except && lease === undefined);
    const last: string | undefined = rows.at(-1)?.key;
    from = last === undefined ? undefined : `${last}\0`;
  }
}

export async function digestOfRows(store: KeyValueStore, prefix: string, except: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const { key, value } of rowsBelow(store, prefix, except))
    hash.update(JSON.stringify([key, value.length])).update(value);
  return hash.digest("hex");
}

/**
 * Copies the entries below a prefix to another store, and returns their number. Nothing is written once the target has
 * an identity, because hubs may then use it.
 */
export async function copyRows(
  from: KeyValueStore,
  to: KeyValueStore,
  prefix: string,
  identityKey: string,
): Promise<number> {
  const batch: Row[] = [];
  let [count, bytes] = [0, 0];
  const write = async (): Promise<void> => {
    const then = batch.splice(0).map(({ key, value }) => op.put(key, value));
    await to.txn({ if: [when.missing(identityKey)], then }, { compress: false });
    [count, bytes] = [count + then.length, 0];
  };
  for await (const row of rowsBelow(from, prefix, identityKey)) {
    if (batch.length === PAGE_ROWS || bytes + row.value.length > TXN_BYTES) await write();
    batch.push(row);
    bytes += row.value.length;
  }
  await write();
  return count;
}

/** Copies a local folder without its id file, and reads each copy back. */
export async function copyFiles(
  from: Folder,
  to: Folder,
  isResumed: boolean,
): Promise<{ readonly files: number; readonly bytes: number }> {
  const total = { files: 0, bytes: 0 };
  const copy = async (name: string): Promise<void> => {
    const [source, target] = [from.location(name), to.location(name)];
    const { digest, bytes } = await digestOfFile(source);
    const isEqual = (): Promise<boolean> =>
      digestOfFile(target).then(
        (found) => found.digest === digest,
        (error: unknown) => (isMissing(error) ? false : Promise.reject(error as Error)),
      );
    if (!isResumed || !(await isEqual())) {
      await target.write(await source.read());
      if (!(await isEqual()))
        throw new ConcordError("CONCORD_FILE_FAILED", `"${target.name}" differs from its source. Try again`);
    }
    total.files += 1;
    total.bytes += bytes;
  };
  const batch: string[] = [];
  for await (const name of filesBelow(from.name, ""))
    if (name !== ID_FILE && batch.push(name) === BATCH_FILES) await mapInParallel(batch.splice(0), copy);
  await mapInParallel(batch, copy);
  return total;
}

/**
 * Yields the path of each complete file below a folder. Unlike `Folder.list`, this does not hold all names in memory.
 */
async function* filesBelow(root: string, below: string): AsyncGenerator<string> {
  for await (const entry of await opendir(root + below))
    if (entry.isDirectory()) yield* filesBelow(root, `${below}${entry.name}/`);
    else if (targetOfPartial(entry.name) === undefined) yield below + entry.name;
}

async function digestOfFile(location: BackupLocation): Promise<{ readonly digest: string; readonly bytes: number }> {
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const chunk of await location.read()) {
    hash.update(chunk);
    bytes += chunk.length;
  }
  return { digest: hash.digest("hex"), bytes };
}
