import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { ignore } from "../../../common/concurrency.ts";
import type { Row } from "../model/row.ts";
import { observed, type Tally } from "../model/telemetry.ts";
import { idsIn, indexOf } from "../parquet/file-index.ts";
import { isDamaged } from "../parquet/files.ts";
import {
  fileAt,
  isSmall,
  mayNeedMerge,
  overlaps,
  packed,
  resolveFiles,
  type Size,
  type StoredFile,
  storedFile,
} from "../parquet/layout.ts";
import type { Groups } from "../partition/groups.ts";
import type { Person } from "../partition/person.ts";
import { damagedFilesOf, summaryOf } from "../partition/reads.ts";
import { removeReleased } from "../partition/writes.ts";
import { adopt, replace } from "./replace.ts";

/**
 * Moves a person's tail into files, merges small files, and then lets the journal forget the changes. A crash at any
 * point leaves the journal with everything that the files may lack.
 */
export async function flush(groups: Groups, person: Person): Promise<void> {
  const { rows, changed } = person.startFlush();
  await person.settled();
  await groups.copyToMembers(person);
  await person.partition.services.mentions.note(person, rows);
  await despiteDamage(person, () => removeReleased(person));
  await person.partition.changeFiles(async () => {
    const hasPieces = person.hasLeftovers && (await removeLeftovers(person));
    const unfiled = rows.filter((row) => row.changed > person.filed(row.position));
    const updateIndex = indexing(person, unfiled);
    let isComplete = true;
    for (const [file, changes] of Map.groupBy(unfiled, ({ position }) => fileAt(person.files, position))) {
      const range = file ?? { first: (person.files.at(-1)?.last ?? 0) + 1, last: changed };
      const write = (tally: Tally): Promise<void> => replace(person, range, changed, changes, tally);
      if (!(await despiteDamage(person, () => observed(person.partition.services.logger, "flush", write))))
        isComplete = false;
    }
    if (hasPieces) await removeLeftovers(person);
    // A merged file claims all changes up to its number, which is true only if none was left in the tail.
    if (isComplete && mayNeedMerge(person.files)) await despiteDamage(person, () => merge(person));
    // After a second listing, the files may have rows that this flush has not seen.
    if (isComplete && !hasPieces) updateIndex();
  });
  await person.finishFlush();
}

/** Returns the function that updates a person's index, to be called when their files have these rows too. */
function indexing(person: Person, rows: readonly Row[]): () => void {
  const { index, key, partition } = person;
  const { files, indexesFiles } = partition.services;
  if (!indexesFiles || key === undefined) return ignore;
  const ids = idsIn(index, person.files, rows, (file) => files.cachedSummary(key, file));
  return () => {
    // A listing that has found other files meanwhile has removed the index.
    if (person.index === index && damagedFilesOf(person).length === 0)
      person.index = indexOf(partition.fileStates.era, person.files, ids);
  };
}

/** A damaged file stays as it is, and must not keep the rest of a history from being flushed. */
async function despiteDamage(person: Person, work: () => Promise<unknown>): Promise<boolean> {
  try {
    await work();
    return true;
  } catch (error) {
    if (!isDamaged(error)) throw error;
    person.partition.services.logger?.error("A file is damaged", {
      event: "history.file_damaged",
      detail: (error as Error).message,
    });
    return false;
  }
}

/**
 * Finds out how far an interrupted flush came, and removes the files that no longer count. Returns true if it has kept
 * the pieces of an unfinished split: the flush may write the same names again, and a late removal would then lose them.
 */
export async function removeLeftovers(person: Person): Promise<boolean> {
  const { files } = person.partition.services;
  const key = person.existingKey;
  const names = await files.list(key);
  // Sync first, because an interrupted write may have left a file that is not durable, and its rows are about to be
  // trimmed from the journal.
  await files.sync(key);
  person.partition.checkRunning();
  const resolved = resolveFiles(names, unconfirmedOf(person), key.fileState?.files);
  const isPiece = (leftover: StoredFile): boolean =>
    leftover.changed > person.filed(leftover.first) && !unconfirmedOf(person).includes(leftover.name);
  adopt(person, resolved.files);
  person.renewCacheKey();
  for (const leftover of resolved.leftovers.filter((file) => !isPiece(file)))
    await despiteDamage(person, async () => {
      // If its successor is damaged, a leftover is the only good copy.
      const successors = resolved.files.filter((file) => overlaps(file, leftover) && !file.isLost);
      for (const file of successors) await files.verified(key, file);
      await files.remove(key, leftover.name);
    });
  for (const name of names) if (targetOfPartial(name) !== undefined) await files.remove(key, name);
  if (names.length !== resolved.files.length) await files.sync(key);
  return (person.hasLeftovers = resolved.leftovers.some(isPiece));
}

/** Merges the small files at the end of a history, once there are too many. */
async function merge(person: Person): Promise<void> {
  const { files, logger } = person.partition.services;
  const small: { readonly file: StoredFile; readonly size: Size }[] = [];
  for (const file of person.files.toReversed()) {
    if (file.isLost || files.isKnownDamaged(person.existingKey, file)) break;
    const size = await summaryOf(person, file).then(
      (summary) => summary.size,
      (error: unknown) => {
        if (!isDamaged(error)) throw error;
      },
    );
    if (size === undefined || !isSmall(size)) break;
    small.unshift({ file, size });
  }
  if (!mayNeedMerge(small)) return;
  for (const group of packed(small, ({ size }) => size).filter(({ length }) => length > 1)) {
    const range = { first: group[0]?.file.first ?? 0, last: group.at(-1)?.file.last ?? 0 };
    const changed = Math.max(...group.map(({ file }) => file.changed));
    // The removal of a leftover with this name may still be on its way.
    if (unconfirmedOf(person).includes(storedFile(range, changed).name)) continue;
    await observed(logger, "merge", (tally) => replace(person, range, changed, [], tally));
  }
}

/** Returns the file names of a person's unconfirmed merges. */
const unconfirmedOf = ({ partition, pseudonym, existingKey }: Person): string[] =>
  partition.unconfirmedMerges.namesOf(pseudonym, existingKey.id);
