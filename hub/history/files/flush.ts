import { targetOfPartial } from "../../../common/objects/file-location.ts";
import { observed, type Tally } from "../model/telemetry.ts";
import { isDamaged } from "../parquet/files.ts";
import { fileAt, mayNeedMerge, overlaps, resolveFiles, type StoredFile } from "../parquet/layout.ts";
import type { Groups } from "../partition/groups.ts";
import type { Person } from "../partition/person.ts";
import { removeReleased } from "../partition/writes.ts";
import { merge, unconfirmedOf } from "./merge.ts";
import { adopt, replace } from "./replace.ts";

/**
 * Moves a person's tail into files, merges small files, and then lets the journal forget the changes. A crash at any
 * point leaves the journal with everything that the files may lack. The caller holds `person.filing`.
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
  });
  await person.finishFlush();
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
  // An interrupted write may have left a name that is not durable, and the journal is about to forget its rows.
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
