import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument, invalidConfiguration } from "../../../common/errors.ts";
import { makeDirectory } from "../../../common/objects/file-location.ts";
import { writeBytes } from "../../../common/objects/folder-bytes.ts";
import { type Folder, locationError } from "../../../common/objects/location.ts";
import { stepSlice } from "../../load/time-slices.ts";
import { SAVED_FROM } from "../keys/folder-notes.ts";
import { ID_FILE, readIdentity } from "../keys/identity.ts";
import type { BackupReport, BackupRequest } from "../model/schema.ts";
import { batchesOf, filesIn, isBucket, openFolder } from "../moving/copy.ts";
import { messagesFolder, REMOVALS } from "../parquet/layout.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Runner } from "../partition/runner.ts";
import type { Services } from "../partition/services.ts";
import { FileChecker } from "./check.ts";
import { type CheckedFile, HISTORY, isAboutRemoval, isJustErased, MANIFEST, writeList } from "./layout.ts";
import { Packer } from "./packs.ts";
import { type ListedPerson, peopleReadAhead } from "./read-ahead.ts";
import { copyPerson, liveFilesOf, type PersonCopy } from "./save-files.ts";
import { type JournalEnd, saveKeys } from "./save-keys.ts";
import { Series } from "./series.ts";

const DAMAGED_NAMED = 10;
const PAGE_ROWS = 1000;

/** Returns the function that saves a backup. It runs at one hub, which asks the owners of partitions and people. */
export function defineBackup(people: LoadedPeople, runner: Runner): (request: BackupRequest) => Promise<BackupReport> {
  const { services } = people;
  const durableEnd = async (number: number): Promise<number> => {
    const { writer } = await people.running(number);
    await writer.durable;
    return writer.durableEnd.at;
  };
  const endAtOwner = services.hubs.atOwner("backup", durableEnd, { isRepeatable: true });
  const endOf: JournalEnd = (number) => endAtOwner(number, number);
  // A full store trims the journal without saving which files have its changes. Only the owner then knows of them.
  const saveEntries = async (number: number): Promise<boolean> => {
    const partition = await people.running(number);
    return (await partition.fileStates.saveUnlessFull()) && partition.hasCurrentActivities;
  };
  const saveAtOwner = services.hubs.atOwner("backupEntries", saveEntries, { isRepeatable: true });
  const currentEntries = async (): Promise<PersonCopy["isEntryCurrent"]> => {
    const { hubs } = services;
    const current = new Set<number>();
    await hubs.forEachPartition(async (number) => {
      if (await saveAtOwner(number, number)) current.add(number);
    });
    return (pseudonym) => current.has(hubs.partitionOf(pseudonym));
  };
  const liveFiles = runner.defineUse("backupFiles", liveFilesOf);
  const open = (location: string): Promise<Folder> => emptyTarget(services, location);
  const save = (target: Folder): Promise<BackupReport> => backUp(services, target, endOf, liveFiles, currentEntries);
  // The targets with a running backup. A backup outlives its request, so scheduled ones could otherwise pile up.
  const busy = new Set<string>();
  const saveTo = async (target: string, keep: number | undefined): Promise<BackupReport> => {
    // This makes writes with `sync: false` durable.
    await services.hubs.forEachPartition((number) => endOf(number).then(ignore));
    if (keep === undefined) return save(await open(target));
    const folder = await openFolder(target, services.env);
    if (busy.has(folder.name))
      throw new ConcordError(
        "CONCORD_CONDITION_FAILED",
        `A backup to "${target}" is still running. Wait for it to end`,
      );
    busy.add(folder.name);
    try {
      return await new Series(folder, await historyIdOf(services)).add(keep, open, save);
    } finally {
      busy.delete(folder.name);
    }
  };
  return async ({ target, keep, failOnDamage = true }) => {
    const report = await saveTo(target, keep);
    const { damagedFiles, location = target } = report;
    const saved = `The backup "${location}" is saved`;
    if (failOnDamage && damagedFiles.length > 0)
      throw new ConcordError(
        "CONCORD_FILE_FAILED",
        `${saved}, but files of the history are damaged or missing (${damagedFiles.length}): ` +
          `${damagedFiles.slice(0, DAMAGED_NAMED).join(", ")}. Keep your older backups until you have repaired them: ` +
          'see "Damaged files" in docs/hub/storage.md',
      );
    const problem = await services.unexportedKey();
    if (problem !== undefined) throw invalidConfiguration(`${saved}, but its key is not. ${problem}`);
    return report;
  };
}

const historyIdOf = async ({ store, prefix }: Services): Promise<string> =>
  (await readIdentity(store, prefix))?.id ?? "";

async function emptyTarget({ folder, env }: Services, given: string): Promise<Folder> {
  const target = await openFolder(given, env);
  if (target.name.startsWith(folder.name) || (await target.list()).length > 0)
    throw invalidArgument(
      `The backup needs an empty folder outside the history, but "${given}" is not one. Choose a new name`,
    );
  if (!isBucket(given))
    await makeDirectory(target.name).catch((cause: unknown) => {
      throw locationError(`Cannot create "${target.name}"`, cause);
    });
  return target;
}

/**
 * Saves the keys and then copies the files, while writes continue. In this order, every change before the snapshot
 * is in its journal or in a copied file. The id file comes last, so an unfinished backup cannot be opened.
 */
async function backUp(
  services: Services,
  target: Folder,
  endOf: JournalEnd,
  liveFiles: PersonCopy["liveFiles"],
  currentEntries: () => Promise<PersonCopy["isEntryCurrent"]>,
): Promise<BackupReport> {
  const { folder, cleanup, logger } = services;
  const saved = await saveKeys(services, target, endOf);
  const report = { people: 0, files: 1, bytes: 0, damagedFiles: [] as string[] };
  const packer = new Packer(target);
  const checker = new FileChecker(folder, {
    copy: (path, bytes) => target.location(HISTORY + path).write(bytes),
    pack: (path, bytes) => packer.add(path, bytes),
  });
  const copying = { services, checker, liveFiles, isEntryCurrent: await currentEntries() };
  const listed = ({ path, ...file }: CheckedFile): CheckedFile => {
    if (file.bytes !== undefined && !isAboutRemoval(path)) report.files += 1;
    report.bytes += file.bytes ?? 0;
    if (file.problem !== undefined) {
      report.damagedFiles.push(path);
      const detail = `The file "${folder.name}${path}" ${file.problem}`;
      logger?.error("The backup found a damaged file", { event: "backup.file_damaged", detail });
    }
    return { path: HISTORY + path, ...file };
  };
  async function* copyAll(): AsyncGenerator<CheckedFile> {
    for (const file of saved) {
      report.bytes += file.bytes;
      yield file;
    }
    const origin = Buffer.from(folder.name);
    await writeBytes(target, HISTORY + SAVED_FROM, origin);
    report.bytes += origin.length;
    yield await new FileChecker(target).check(HISTORY + SAVED_FROM);
    const folders = new Map<string, string>();
    const copy = async (person: ListedPerson): Promise<CheckedFile[]> => {
      await stepSlice("backup");
      const files = await copyPerson(copying, person);
      if (files === undefined) return [];
      report.people += 1;
      if (person.key) folders.set(`${person.pseudonym} ${person.key.createRevision}`, messagesFolder(person.key.id));
      return files;
    };
    for await (const page of peopleReadAhead(services)) yield* (await mapInParallel(page, copy)).flat().map(listed);
    await packer.flush();
    // Erasure markers and records are copied last, because the snapshot still has the keys of people erased since.
    const unmarked = await withLiveKeys(services, folders);
    await cleanup.finishAll();
    for (const below of ["messages/", REMOVALS])
      for await (const paths of batchesOf(filesIn(folder, below, unmarked)))
        yield* (await mapInParallel(paths.filter(isAboutRemoval), (path) => checker.check(path)))
          .filter((file) => !isJustErased(file))
          .map(listed);
  }
  await writeList(target, MANIFEST, copyAll());
  // The id comes from the store, because a copy of a damaged id file would make the whole backup unusable.
  const id = Buffer.from(await historyIdOf(services));
  await writeBytes(target, HISTORY + ID_FILE, id);
  return { ...report, bytes: report.bytes + id.length };
}

/**
 * Returns the folders of the people who still have their key. An erasure deletes the key first, so these have no marker.
 *
 * @param folders - by the pseudonym and the revision at which its key was created
 */
async function withLiveKeys({ store, prefix }: Services, folders: ReadonlyMap<string, string>): Promise<Set<string>> {
  const below = `${prefix}people/`;
  const live = new Set<string>();
  for (let after: string | undefined = below; after !== undefined;) {
    const selection: { from: string; to: string } = { from: `${after}\0`, to: `${below}~` };
    const { rows } = await store.page(selection, { limit: PAGE_ROWS, keysOnly: true });
    for (const { key, createRevision } of rows) {
      const folder = folders.get(`${key.slice(below.length)} ${createRevision}`);
      if (folder !== undefined) live.add(folder);
    }
    after = rows.at(-1)?.key;
  }
  return live;
}
