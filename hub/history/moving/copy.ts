import { createHash } from "node:crypto";
import { opendir } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { type Folder, isMissing, type BackupLocation, locationError } from "../../../common/objects/location.ts";
import { folderOf } from "../../../common/objects/locations.ts";
import { Measured } from "../../../node/backup/snapshot-file.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { Row } from "../../../node/client/store/row.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { ConcordError } from "../../../common/errors.ts";
import { CONTINUED_IN } from "../keys/folder-notes.ts";
import { ID_FILE } from "../keys/identity.ts";
import { mapInParallel } from "../../../common/concurrency.ts";

const PAGE_ROWS = 1000;
/** A page includes only values up to this size, because a value can be a megabyte. Longer ones are read separately. */
const SHORT_VALUE_BYTES = 4096;
const TXN_ROWS = 100;
const TXN_BYTES = 800 * 1024;
const BATCH_ITEMS = 16;

export type Entry = Pick<Row, "key" | "value">;

export const isBucket = (name: string): boolean => name.startsWith("s3://");

/** Opens a directory or a bucket by the name that a user has given. */
export const openFolder = (name: string, env: Readonly<Record<string, string | undefined>>): Promise<Folder> =>
  folderOf(isBucket(name) ? name : resolve(name), env);

/**
 * Yields the entries below a prefix at one revision. Those with a lease are left out, because they belong to a running
 * process.
 */
export async function* rowsBelow(store: KeyValueStore, prefix: string, except?: string): AsyncGenerator<Entry> {
  for await (const rows of batchesBelow(store, prefix, true))
    yield* rows.filter(({ key, lease }) => key !== except && lease === undefined);
}

/**
 * Like `rowsBelow`, but a compaction may overtake it. It reads the newest rows, and a watch provides the earlier values
 * of those that have changed meanwhile. It is complete when it has as many rows as that revision had.
 */
export async function* rowsDespiteCompaction(store: KeyValueStore, prefix: string): AsyncGenerator<Entry> {
  const range = { from: prefix, to: `${prefix}\x7f` };
  const stopping = new AbortController();
  using _stop = { [Symbol.dispose]: () => stopping.abort() };
  const changes = store.watch(range, { previous: true, signal: stopping.signal });
  const revision = (await changes.started) - 1;
  const count = await store.count(range, { revision });
  const found = new Set<string>();
  const replaced: Row[] = [];
  const take = (row: Row): boolean => {
    if (row.modRevision > revision || found.has(row.key)) return false;
    if (found.add(row.key).size === count) stopping.abort();
    return row.lease === undefined;
  };
  const watch = async (): Promise<void> => {
    for await (const { key, value, previous } of changes) {
      if (value?.version === 1) continue;
      // The store omits the earlier value of a change that is compacted already. Reading it then raises the error.
      const earlier = previous === undefined ? await store.list({ key }, { revision }) : [previous];
      replaced.push(...earlier.filter(take));
    }
  };
  const failure = watch().catch((error: unknown) => error as Error);
  for await (const rows of batchesBelow(store, prefix, false)) yield* [...rows.filter(take), ...replaced.splice(0)];
  const error = await failure;
  if (found.size < count) throw error ?? new ConcordError("CONCORD_UNHEALTHY", "The store ended a watch. Try again");
  yield* replaced;
}

/** @param isPinned - reads everything at the revision of the first page */
async function* batchesBelow(store: KeyValueStore, prefix: string, isPinned: boolean): AsyncGenerator<Row[]> {
  let revision = 0;
  const whole = async (row: Row): Promise<Row[]> =>
    row.value.length === row.valueBytes ? [row] : store.list({ key: row.key }, { revision });
  for (let from: string | undefined = prefix; from !== undefined;) {
    const options = { limit: PAGE_ROWS, valueBytesMax: SHORT_VALUE_BYTES, revision };
    const page = await store.page({ from, to: `${prefix}\x7f` }, options);
    if (isPinned) revision ||= page.revision;
    for await (const rows of batchesOf(page.rows)) yield (await mapInParallel(rows, whole)).flat();
    const last: string | undefined = page.rows.at(-1)?.key;
    from = last === undefined ? undefined : `${last}\0`;
  }
}

/** Groups items for `mapInParallel`, so that only one group is in memory. */
export async function* batchesOf<Item>(items: Iterable<Item> | AsyncIterable<Item>): AsyncGenerator<Item[]> {
  const batch: Item[] = [];
  for await (const item of items) if (batch.push(item) === BATCH_ITEMS) yield batch.splice(0);
  yield batch;
}

export async function digestOfRows(store: KeyValueStore, prefix: string, except: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const { key, value } of rowsBelow(store, prefix, except))
    hash.update(JSON.stringify([key, value.length])).update(value);
  return hash.digest("hex");
}

/**
 * Writes entries to a store, and returns their number. Nothing is written once the store has an identity, because hubs
 * may then use it.
 */
export async function copyRows(
  rows: Iterable<Entry> | AsyncIterable<Entry>,
  to: KeyValueStore,
  identityKey: string,
): Promise<number> {
  const batch: Entry[] = [];
  let count = 0;
  let bytes = 0;
  const write = async (): Promise<void> => {
    const then = batch.splice(0).map(({ key, value }) => op.put(key, value));
    await to.txn({ if: [when.missing(identityKey)], then }, { compress: false });
    [count, bytes] = [count + then.length, 0];
  };
  for await (const row of rows) {
    if (batch.length === TXN_ROWS || bytes + row.value.length > TXN_BYTES) await write();
    batch.push(row);
    bytes += row.value.length;
  }
  await write();
  return count;
}

/** Copies files other than the id file and the note of a successor, and reads each copy back. */
export async function copyFiles(
  from: Folder,
  to: Folder,
  names: Iterable<string> | AsyncIterable<string>,
  isResumed = false,
): Promise<{ readonly files: number; readonly bytes: number }> {
  const total = { files: 0, bytes: 0 };
  const copy = async (name: string): Promise<void> => {
    const source = from.location(name);
    const target = to.location(name);
    const stored = (): Promise<Measure | undefined> =>
      measureFile(target).catch((error: unknown) => (isMissing(error) ? undefined : Promise.reject(error as Error)));
    let found = isResumed ? await stored() : undefined;
    if (found === undefined || found.sha256 !== (await measureFile(source)).sha256) {
      const written = new Measured(await source.read());
      await target.write(written);
      found = await stored();
      if (found?.sha256 !== written.measure().sha256)
        throw new ConcordError("CONCORD_FILE_FAILED", `"${target.name}" differs from its source. Try again`);
    } else await to.sync?.(dirname(name));
    total.files += 1;
    total.bytes += found.bytes;
  };
  for await (const batch of batchesOf(names))
    await mapInParallel(
      batch.filter((name) => name !== ID_FILE && name !== CONTINUED_IN),
      copy,
    );
  return total;
}

/**
 * Yields the path of each complete file in a folder. Unlike `Folder.list`, it streams a local directory of people.
 *
 * @param needless - folders directly in `below` whose files may be left out, which saves listing them
 */
export async function* filesIn(folder: Folder, below = "", needless?: ReadonlySet<string>): AsyncGenerator<string> {
  if (isBucket(folder.name)) {
    for (const name of await folder.list(below)) yield below + name;
    return;
  }
  const entries = await opendir(folder.name + below).catch((cause: unknown) => {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw locationError(`Cannot read the directory "${folder.name}${below}"`, cause);
  });
  for await (const batch of batchesOf(entries)) {
    const found = await mapInParallel(batch, async (entry) => {
      const path = below + entry.name;
      if (!entry.isDirectory()) return [path];
      if (needless?.has(`${path}/`) === true) return [];
      // A person's folder is small, and reading it whole takes one call instead of four.
      if (entry.name.startsWith("person=")) return (await folder.list(`${path}/`)).map((name) => `${path}/${name}`);
      return filesIn(folder, `${path}/`);
    });
    for (const paths of found) for await (const path of paths) if (targetOfPartial(path) === undefined) yield path;
  }
}

type Measure = ReturnType<Measured["measure"]>;

async function measureFile(location: BackupLocation): Promise<Measure> {
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const chunk of await location.read()) {
    hash.update(chunk);
    bytes += chunk.length;
  }
  return { sha256: hash.digest("hex"), bytes };
}
