import { basename } from "node:path";
import { mapInParallel } from "../../../common/concurrency.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { Attachments } from "../storage/attachments.ts";
import { SAVED_FROM } from "../keys/folder-notes.ts";
import { ID_FILE } from "../keys/identity.ts";
import type { PersonKey } from "../keys/keys.ts";
import { batchesOf, filesIn } from "../moving/copy.ts";
import { isDamaged } from "../parquet/files.ts";
import { attachmentsFolder, messagesFolder, resolveFiles } from "../parquet/layout.ts";
import { FileChecker, INFO, isAttachment } from "./check.ts";
import {
  type CheckedFile,
  HISTORY,
  isAboutRemoval,
  isErasureMarker,
  isJustErased,
  KEYS,
  MISSING,
  personIdOf,
  SHIPPED,
  SNAPSHOT,
} from "./layout.ts";
import type { Backup } from "./open.ts";
import { openPacks } from "./packs.ts";

export interface Verification {
  readonly people: number;
  /** The number of the history's files, as in the report of the backup. */
  readonly files: number;
  readonly bytes: number;
  /** Whether the key file was given, and everything was decrypted. */
  readonly decrypted: boolean;
  /** Without a manifest, the loss of a person's newest files or of a whole attachment cannot be noticed. */
  readonly hasManifest: boolean;
  readonly isContinuous: boolean;
  readonly problems: readonly { readonly file: string; readonly problem: string }[];
}

export interface Contents {
  readonly verification: Verification;
  /** Reads the files of the history, also the packed ones. */
  readonly files: Folder;
  readonly paths: readonly string[];
  /** People's keys by their id. It is empty without the key file. */
  readonly people: ReadonlyMap<string, PersonKey>;
}

/** Reads every file of a backup, and compares it with its own checksums and with the manifest. */
export async function verifyBackup(backup: Backup): Promise<Contents> {
  const { folder, history, manifest, snapshot, isContinuous, store, prefix, keys } = backup;
  const problems = new Map<string, string>();
  if (snapshot?.warning !== undefined) problems.set(SHIPPED, `is incomplete: ${snapshot.warning}`);
  const people = new Map<string, PersonKey>();
  await keys?.forEachPseudonym(async (pseudonym) => {
    const key = await keys.find(pseudonym).catch((error: unknown) => {
      if (!isDamaged(error)) throw error;
      problems.set(`${HISTORY}${prefix}people/${pseudonym}`, "is a key in the store that cannot be decrypted");
    });
    if (key !== undefined) people.set(key.id, key);
  });
  const { files, paths: all } = await openPacks(history);
  let kept = restorable(new Set(all), isContinuous);
  const erased = new Set(kept.filter(isErasureMarker).map(personIdOf));

  const total = { files: 0, bytes: 0 };
  const unseen = new Map(manifest);
  const checker = new FileChecker(files, { isThorough: true });
  const check = async (path: string): Promise<void> => {
    const name = path.slice(HISTORY.length);
    const found = await (path.startsWith(HISTORY)
      ? checker.check(name, people.get(personIdOf(name) ?? ""))
      : new FileChecker(folder).check(path));
    const problem = found.problem ?? differenceOf(found, manifest?.get(path));
    if (problem !== undefined && !(isContinuous && isJustErased(found))) problems.set(path, problem);
    unseen.delete(path);
    if (path.startsWith(HISTORY) && !isAboutRemoval(name) && name !== SAVED_FROM) total.files += 1;
    total.bytes += found.bytes ?? 0;
  };
  const lists = [SNAPSHOT, KEYS].filter((name) => manifest?.has(name) ?? (name === SNAPSHOT && !isContinuous));
  for await (const batch of batchesOf([...lists, ...[...kept, ID_FILE].map((path) => HISTORY + path)]))
    await mapInParallel(batch, check);
  for (const { path, problem } of unseen.values()) {
    const isErased = !isErasureMarker(path) && erased.has(personIdOf(path.slice(HISTORY.length)));
    if (!isErased && !problems.has(path))
      problems.set(path, problem === undefined ? MISSING : `${problem} in the hub that saved the backup`);
  }
  if (manifest === undefined) {
    const byPerson = Map.groupBy(kept, personIdOf);
    for (const id of new Set([...byPerson.keys(), ...people.keys()])) {
      if (id === undefined) continue;
      let own = byPerson.get(id) ?? [];
      let missing = await missingFiles(backup, id, own, people.get(id));
      // A running hub replaces and deletes files, so one is missing only if a new listing shows no change.
      while (isContinuous && (missing.length > 0 || own.some((path) => problems.get(HISTORY + path) === MISSING))) {
        const now = new Set(restorable(await filesOf(history, id), true));
        const gone = new Set(own).difference(now);
        const added = now.difference(new Set(own));
        if (gone.size + added.size === 0) break;
        for (const path of gone) problems.delete(HISTORY + path);
        total.files -= gone.size;
        await mapInParallel([...added], (path) => check(HISTORY + path));
        own = [...now];
        byPerson.set(id, own);
        missing = await missingFiles(backup, id, own, people.get(id));
      }
      for (const path of missing) problems.set(HISTORY + path, MISSING);
    }
    kept = [...byPerson.values()].flat();
  }

  const verification = {
    people: await store.count({ prefix: `${prefix}people/` }),
    ...total,
    decrypted: keys !== undefined,
    hasManifest: manifest !== undefined,
    isContinuous,
    problems: [...problems.keys()].sort().map((file) => ({ file, problem: problems.get(file) ?? "" })),
  };
  return { verification, files, paths: kept, people };
}

/** Returns those of the listed files that a restore would use. */
function restorable(listed: ReadonlySet<string>, isContinuous: boolean): string[] {
  // A continuous backup may end between an attachment and its description, without which it does not exist.
  const isHalf = (path: string): boolean => isContinuous && isAttachment(basename(path)) && !listed.has(path + INFO);
  const paths = [...listed].filter((path) => path !== ID_FILE && !isHalf(path));
  // The files of a person who was erased during the backup are incomplete, and are never restored.
  const erased = new Set(paths.filter(isErasureMarker).map(personIdOf));
  return paths.filter((path) => isErasureMarker(path) || !erased.has(personIdOf(path)));
}

async function filesOf(history: Folder, id: string): Promise<Set<string>> {
  const paths = new Set<string>();
  for (const below of [attachmentsFolder(id), messagesFolder(id)])
    for await (const path of filesIn(history, below)) paths.add(path);
  return paths;
}

function differenceOf(found: CheckedFile, listed: CheckedFile | undefined): string | undefined {
  if (listed?.sha256 === undefined) return undefined;
  // A file that has been repaired from another backup differs from the damaged one that was saved.
  if (found.sha256 === listed.sha256) return listed.problem;
  return listed.problem === undefined ? "is damaged: it differs from the file that was saved" : undefined;
}

/** Returns the files that a person's other files or key imply, but that the backup lacks. */
async function missingFiles(
  { history, store, prefix }: Backup,
  id: string,
  paths: readonly string[],
  key: PersonKey | undefined,
): Promise<string[]> {
  if (paths.some(isErasureMarker)) return [];
  const namesIn = (below: string): string[] =>
    paths.flatMap((path) => (path.startsWith(below) ? path.slice(below.length) : []));
  const needed = resolveFiles(namesIn(messagesFolder(id)), [], key?.fileState?.files).files.map(
    ({ name }) => messagesFolder(id) + name,
  );
  const below = attachmentsFolder(id);
  for (const name of namesIn(below))
    if (isAttachment(name)) {
      const isUploading = (await store.read(`${prefix}cleanup/${id}/${name}`)) !== undefined;
      if (!isUploading) needed.push(below + name + INFO);
    } else if (name.endsWith(INFO)) {
      const content = name.slice(0, -INFO.length);
      // Only the info file shows whether the content is stored with the person or with a group.
      const found = await new Attachments(history).find(key, content).catch(() => undefined);
      if (found !== undefined && found.owner === undefined) needed.push(below + content);
    }
  const present = new Set(paths);
  return needed.filter((path) => !present.has(path));
}
