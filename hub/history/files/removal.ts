import type { Flusher } from "./flusher.ts";
import { ignoreDamage, isDamaged } from "../parquet/files.ts";
import type { Person } from "../partition/person.ts";
import { clearDetails, commitDetails, findDetails } from "../partition/conversation/details.ts";
import { blockAt, damagedFilesOf, type FileFilter, newestRows, rowAt, summaryOf } from "../partition/reads.ts";
import { keepMsOf } from "../partition/services.ts";
import { isKept, isRecord, withoutBranch } from "../model/conversation/details.ts";
import { hasContent, messageOf, type Row } from "../model/row.ts";
import { personSlice } from "../../load/time-slices.ts";
import { commitDeletion } from "../partition/writes.ts";

// Removes many messages at once: a conversation, or everything that has expired.

/** Deletes the matching messages block by block, so that other writes and flushes can run in between. */
export async function deleteMatching(
  person: Person,
  flusher: Flusher,
  skips: FileFilter,
  matches: (row: Row) => boolean,
  upTo = person.tail.changed,
): Promise<number> {
  const { key } = person;
  let deleted = 0;
  for (let first = 1; first <= upTo;) {
    await flusher.admit(person.partition);
    first = await person.writing.run(async () => {
      if (person.key !== key) return Infinity;
      const { rows, last } = await blockAt(person, first, skips);
      for (const row of rows.filter(({ position }) => position >= first && position <= upTo)) {
        // Matching and deleting parse the message, and a block can have megabytes of them.
        await personSlice(person.pseudonym);
        if (!matches(row)) continue;
        commitDeletion(person, row);
        deleted += 1;
      }
      return last + 1;
    });
    flusher.afterWrite(person);
  }
  return deleted;
}

/** Deletes the messages that are older than the retention period. The flush then leaves out their last traces. */
export async function expire(person: Person, flusher: Flusher): Promise<number> {
  const { files } = person.partition.services;
  const beforeMs = Date.now() - keepMsOf(person.partition.services, person.key?.name);
  const skips: FileFilter = async (file) => {
    try {
      if ((await summaryOf(person, file)).oldestMs >= beforeMs) return true;
      await files.content(person.existingKey, file);
      return false;
    } catch (error) {
      // A damaged file is never removed, and must not keep the other files from expiring.
      if (isDamaged(error)) return true;
      throw error;
    }
  };
  const conversations = new Set<string>();
  const expired = await deleteMatching(person, flusher, skips, (row) => {
    const message = messageOf(row);
    const { time, sendAt = time, status, files: attachments = [] } = message;
    if (isKept(message) && Date.parse(time) < beforeMs) conversations.add(row.conversation);
    // A message does not expire while it is waiting to be sent, or while one of its downloads is pending.
    return (
      !isRecord(message) &&
      Math.max(Date.parse(time), Date.parse(sendAt)) < beforeMs &&
      status !== "accepted" &&
      !attachments.some(({ pending }) => pending)
    );
  });
  for (const name of conversations)
    await person.writing.run(() => expireDetails(person, name, beforeMs)).catch(ignoreDamage);
  if (expired + conversations.size > 0) await flusher.flush(person);
  await noteSkippedFiles(person);
  return expired;
}

/** Forgets a conversation's expired versions. Its other details stay for as long as it has a message. */
async function expireDetails(person: Person, name: string, beforeMs: number): Promise<void> {
  let stored = await findDetails(person, name);
  if (stored.record === undefined) return;
  const newest = (await newestRows(person, person.tail.changed, name).next()).value as Row | undefined;
  const isOld = Date.parse(stored.record.time) < beforeMs;
  for (const { id, position, last } of stored.details.branches ?? []) {
    const ends = [await rowAt(person, position), await rowAt(person, last)];
    if (!ends.some((row) => row !== undefined && hasContent(row)))
      stored = { ...stored, details: { ...stored.details, branches: withoutBranch(stored.details, id) } };
  }
  if (newest === undefined && isOld && stored.details.branches === undefined) clearDetails(person, stored, true);
  else commitDetails(person, stored, stored.details, isOld && newest ? { time: messageOf(newest).time } : {});
}

/**
 * Records the damaged files that a removal has skipped. The history then counts as incomplete, so that exports and the
 * tables of SQL drop their copies of those files, although no message has changed.
 */
export function noteSkippedFiles(person: Person): Promise<void> {
  return person.writing.run(async () => {
    const { activity, partition } = person;
    const unread = new Set([...(activity.unread ?? []), ...damagedFilesOf(person).map(({ name }) => name)]);
    if (unread.size === (activity.unread?.length ?? 0)) return;
    activity.unread = [...unread];
    partition.outdated.add(person.pseudonym);
    await person.keepActivity();
    partition.fileStates.note(person);
    await partition.fileStates.saveUnlessFull();
  });
}
