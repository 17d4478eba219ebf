import { dirname, join, resolve } from "node:path";
import { ignore, mapInParallel } from "../../common/concurrency.ts";
import { ConcordError, invalidConfiguration } from "../../common/errors.ts";
import { writeBytes } from "../../common/objects/folder-bytes.ts";
import type { Folder } from "../../common/objects/location.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { soleOwnership } from "../cluster/ownership.ts";
import { Cleanup } from "./storage/cleanup.ts";
import { Erasures } from "./erasure/erasures.ts";
import { noteSuccessor } from "./keys/folder-notes.ts";
import { folderIdOf, ID_FILE } from "./keys/identity.ts";
import type { PersonKey } from "./keys/keys.ts";
import { markRestored, Restores } from "./keys/restores.ts";
import { copyFiles, filesIn, openFolder } from "./moving/copy.ts";
import { openEngine } from "./open.ts";
import { Mentions } from "./partition/mentions.ts";
import { REMOVALS } from "./parquet/layout.ts";
import { writeErasureMarker } from "./parquet/marker.ts";
import { currentFolder, type CurrentOptions, originOf } from "./backup/current.ts";
import { HISTORY, isErasureMarker, personIdOf } from "./backup/layout.ts";
import { type Backup, openBackup } from "./backup/open.ts";
import { clusterTarget, directoryTarget } from "./backup/targets.ts";
import { type Verification, verifyBackup } from "./backup/verify.ts";

export interface RestoreOptions extends CurrentOptions {
  readonly encryptionKeyFile: string;
  /** The directory of a single hub. It is not used with `cluster`. */
  readonly dataDir: string;
  readonly cluster?: KeyValueStore | undefined;
  /** The folder or bucket that gets the files. */
  readonly history?: string | undefined;
  readonly allowDamage?: boolean | undefined;
  /** Applies to the files that the erasures write. */
  readonly encryption?: boolean | undefined;
}

export interface RestoreReport extends Pick<Verification, "people" | "files" | "bytes" | "problems"> {
  readonly history: string;
  readonly partitions: number;
  /** The number of people in the backup who have been erased since, and were not restored. */
  readonly erased: number;
  /** Whether the people who have been erased since the backup are back, because their erasures were not found. */
  readonly mayLackErasures: boolean;
  /** Whether the users and tokens of the store were restored. */
  readonly hasUsers: boolean;
  /** The topic that the history still needs. Only a backup of 0.2.0 lacks its entries. */
  readonly kafka?: string | undefined;
}

/** The content of the id file during a restore, which keeps hubs of every version from opening the folder. */
const UNFINISHED = "unfinished restore";
const PROBLEMS_NAMED = 3;

interface Checked extends Pick<Awaited<ReturnType<typeof verifyBackup>>, "files" | "paths" | "people"> {
  readonly backup: Backup;
  readonly history: Folder;
  readonly origin: Folder | undefined;
  readonly current: Folder | undefined;
  readonly erasedIds: ReadonlySet<string | undefined>;
  readonly problems: Verification["problems"];
}

/** Checks the backup, the key file and the places of the files. It writes nothing, and ignores the target's keys. */
export async function checkRestore(options: RestoreOptions, parts: AsyncDisposableStack): Promise<Checked> {
  const history = await openFolder(options.history ?? join(options.dataDir, "history"), options.env);
  const backup = parts.use(await openBackup(options));
  const origin = await originOf(backup, options.env);
  const current = await currentFolder(backup, origin, options);
  await checkEmpty(history, [backup.folder, backup.history, current], options);
  const { verification, files, paths, people } = await verifyBackup(backup);

  const erasedIds = new Set(paths.filter(isErasureMarker).map(personIdOf));
  for await (const path of current === undefined ? [] : filesIn(current, "messages/"))
    if (isErasureMarker(path)) erasedIds.add(personIdOf(path));
  const problems = verification.problems.filter(({ file }) => !erasedIds.has(personIdOf(file.slice(HISTORY.length))));
  if (problems.length > 0 && options.allowDamage !== true) throw damagedError(backup, problems);
  return { backup, history, origin, current, files, paths, people, erasedIds, problems };
}

/** Verifies a backup, and restores it without the people who have been erased since. It can be repeated if it fails. */
export async function restoreBackup(options: RestoreOptions): Promise<RestoreReport> {
  const { dataDir, cluster } = options;
  await using parts = new AsyncDisposableStack();
  const checked = await checkRestore(options, parts);
  const { backup, history, origin, current, files, paths, people, erasedIds, problems } = checked;
  const target = await (cluster === undefined
    ? directoryTarget(backup, dataDir, parts)
    : clusterTarget(backup, cluster, parts));
  await writeBytes(history, ID_FILE, Buffer.from(UNFINISHED));
  const leftovers = (await history.list()).filter((name) => name !== ID_FILE);
  await mapInParallel(leftovers, (name) => history.location(name).remove());
  await mapInParallel([...new Set(leftovers.map((name) => dirname(name)))], async (below) => history.sync?.(below));
  // Skip people who were created after the keys were saved, because their files could be neither read nor erased.
  const isRestored = (id = ""): boolean => people.has(id) && !erasedIds.has(id);
  const unreadable = new Set(
    problems.flatMap(({ file, problem }) => (problem.startsWith("cannot be read") ? file : [])),
  );
  const wanted = paths.filter((path) => isRestored(personIdOf(path)) && !unreadable.has(HISTORY + path));
  const copied = await copyFiles(files, history, wanted);
  // Keep all erasure markers, so that this folder can serve as `currentHistory` when an older backup is restored.
  await mapInParallel([...erasedIds], (id = "") => writeErasureMarker(history, id));
  // The current folder has the newer version of a record that both have.
  const later = new Set(current === undefined ? [] : await Array.fromAsync(filesIn(current, REMOVALS)));
  const saved = paths.filter(
    (path) => path.startsWith(REMOVALS) && !later.has(path) && !unreadable.has(HISTORY + path),
  );
  await copyFiles(backup.history, history, saved);
  if (current !== undefined) await copyFiles(current, history, later);
  const erased = [...people.values()].filter(({ id }) => erasedIds.has(id));
  await eraseAgain(backup, history, erased, options);

  await markRestored(backup.store, backup.prefix);
  await target.write();
  await writeBytes(history, ID_FILE, Buffer.from(backup.identity.id));
  await target.finish();
  for (const old of new Set([origin, current])) if (old !== undefined) await noteSuccessor(old, history);
  const { partitions, kafka } = backup.identity;
  const hasUsers = backup.snapshot !== undefined && cluster === undefined;
  // The id file counts too, as it does in the report of the backup.
  const counts = { people: people.size - erased.length, erased: erased.length, ...copied, files: copied.files + 1 };
  const mayLackErasures = current === undefined && !backup.isContinuous;
  return { history: history.name, ...counts, mayLackErasures, partitions, hasUsers, kafka, problems };
}

async function checkEmpty(
  history: Folder,
  sources: readonly (Folder | undefined)[],
  options: RestoreOptions,
): Promise<void> {
  const written = [history.name, ...(options.cluster === undefined ? [`${resolve(options.dataDir)}/`] : [])];
  for (const { name } of sources.flatMap((source) => source ?? []))
    for (const each of written)
      if (each.startsWith(name) || name.startsWith(each))
        throw invalidConfiguration(
          `Cannot restore to "${each}", because it overlaps "${name}". Choose a place outside it, such as another bucket or directory`,
        );
  // A second attempt removes everything that the first has left there.
  if (written.some((each) => resolve(options.encryptionKeyFile).startsWith(each)))
    throw invalidConfiguration("The key file is in the directory that the restore fills. Move it elsewhere");
  // A data directory is checked as a whole when `directoryTarget` opens it.
  if (options.history === undefined || (await folderIdOf(history)) === UNFINISHED) return;
  for await (const path of filesIn(history))
    throw invalidConfiguration(`"${history.name}" is not empty: it contains ${path}. Choose a new place`);
}

function damagedError({ folder }: Backup, problems: Verification["problems"]): ConcordError {
  const named = problems.slice(0, PROBLEMS_NAMED).map(({ file, problem }) => `${file} ${problem}`);
  const others = problems.length - named.length;
  return new ConcordError(
    "CONCORD_FILE_FAILED",
    `The backup "${folder.name}" is damaged: ${named.join("; ")}${others > 0 ? `; and ${others} more` : ""}. ` +
      "Use another backup, or pass --allow-damage to restore everything else",
  );
}

/** Replays the removals on the keys in memory, so that an erased key never reaches a cluster. Nothing is sent. */
async function eraseAgain(
  backup: Backup,
  history: Folder,
  erased: readonly PersonKey[],
  { prefix, encryptionKeyFile, encryption, env, cluster }: RestoreOptions,
): Promise<void> {
  const { store, keys, identity } = backup;
  if (keys === undefined) return;
  // The floor of this restore separates the restored messages from those that will be written afterwards.
  await markRestored(store, backup.prefix);
  const restores = await Restores.open(store, backup.prefix, {});
  const parts = { store, prefix: backup.prefix, keys, folder: history, logger: undefined, restores };
  const cleanup = new Cleanup(store, `${backup.prefix}cleanup/`, history, soleOwnership(1));
  await using erasures = new Erasures({ ...parts, cleanup, mentions: new Mentions(parts) });
  // A single hub repeats withdrawals before it serves, but the hubs of a cluster get their partitions only afterwards.
  const hasWithdrawals = cluster !== undefined && (await erasures.withdrawals.paths()).length > 0;
  // A history cannot be opened without its topic, so the first hub finishes the erasures.
  if (!((await erasures.replay(erased)) || hasWithdrawals) || identity.kafka !== undefined) return;
  const engine = await openEngine({
    store,
    prefix,
    history: history.name,
    encryptionKeyFile,
    encryption,
    env,
    partitions: identity.partitions,
    wrapFolder: (folder) => ({
      ...folder,
      location: (name) => (name === ID_FILE ? backup.history : folder).location(name),
    }),
  });
  // The tasks stay in the store, so the first hub does whatever fails here.
  await engine.finishErasures().catch(ignore);
  await engine.close();
}
