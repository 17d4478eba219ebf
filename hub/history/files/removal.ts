import { mapInParallel } from "../../../common/concurrency.ts";
import type { Flusher } from "./flusher.ts";
import type { Groups } from "../partition/groups.ts";
import type { PersonKey } from "../keys/keys.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Person } from "../partition/person.ts";
import { blockAt, type FileFilter, summaryOf } from "../partition/reads.ts";
import { isLive, messageOf, type Row } from "../model/row.ts";
import { commitDeletion } from "../partition/writes.ts";

// Removes many messages at once: a conversation, everything that has expired, or a whole history.

/** Deletes the matching messages block by block, so that other writes and flushes can run in between. */
export async function deleteMatching(
  person: Person,
  flusher: Flusher,
  skips: FileFilter,
  matches: (row: Row) => boolean,
): Promise<number> {
  const { key } = person;
  const upTo = person.tail.changed;
  let deleted = 0;
  for (let first = 1; first <= upTo;) {
    await flusher.admit(person.partition);
    first = await person.writing.run(async () => {
      if (person.key !== key) return Infinity;
      const { rows, last } = await blockAt(person, first, skips);
      for (const row of rows.filter((each) => each.position >= first && each.position <= upTo && matches(each))) {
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
  const { settings, files } = person.partition.services;
  const beforeMs = Date.now() - settings.keepHistoryMs;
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
  const expired = await deleteMatching(person, flusher, skips, (row) => Date.parse(messageOf(row).time) < beforeMs);
  if (expired > 0) await flusher.flush(person);
  return expired;
}

/** What an erasure has removed. */
export interface Erased {
  /** False if there was no such person. */
  readonly found: boolean;
  /** The number of messages. Those in a damaged file are removed too, but cannot be counted. */
  readonly messages: number;
  /** The number of attachments. */
  readonly files: number;
}

/** Deletes the person's key, which makes the erasure final, and then the files. */
export async function erase(groups: Groups, person: Person): Promise<Erased> {
  const { cleanup } = person.partition.services;
  let counts = { messages: 0, files: 0 };
  const deleteWhenCopied = async (): Promise<PersonKey | undefined> => {
    for (;;) {
      // A copy that a group made or repeated after the erasure would bring the person back.
      await groups.finishCopies();
      const result = await person.copying.run(() =>
        // A change that this group has accepted meanwhile must still reach its members.
        person.writing.run(async () => (person.tail.copies.length > 0 ? "again" : deleteKey(person))),
      );
      if (result !== "again") return result;
    }
  };
  // New writes wait, because a busy group would otherwise always have copies to finish.
  const erased = await person.admitting.run(() =>
    person.filing.run(async () => {
      counts = await countsOf(person);
      return deleteWhenCopied();
    }),
  );
  // If the person is unknown, this may be the retry of an erasure that could not remove the files.
  await (erased === undefined ? cleanup.finishAll() : cleanup.finish(erased.id));
  return { found: erased !== undefined, ...counts };
}

/** Counts what a person has. Whatever cannot be read counts as nothing, because it must not prevent an erasure. */
async function countsOf(person: Person): Promise<Omit<Erased, "found">> {
  const { key, files, tail, partition } = person;
  if (key === undefined) return { messages: 0, files: 0 };
  let messages = 0;
  for (const summary of await mapInParallel(files, (file) => summaryOf(person, file).catch(() => undefined)))
    for (const [count] of summary?.conversations.values() ?? []) messages += count;
  const lastFiled = files.at(-1)?.last ?? 0;
  for (const row of tail.rows.values()) messages += Number(isLive(row)) - Number(row.position <= lastFiled);
  const attachments = await partition.services.attachments.ids(key).catch(() => []);
  return { messages: Math.max(0, messages), files: attachments.length };
}

async function deleteKey(person: Person): Promise<PersonKey | undefined> {
  const { pseudonym, partition } = person;
  const { keys, files, cleanup } = partition.services;
  // The store can have a key that is not known here, if the response to its creation was lost.
  const key = person.key ?? (await keys.find(pseudonym));
  if (key === undefined) return undefined;
  await partition.changeFiles(() =>
    keys.delete(partition.claim, pseudonym, cleanup.erasure(key.id)).catch((error: unknown) => {
      partition.fail(error);
      throw error;
    }),
  );
  for (const { name } of person.files) files.forget(key, name);
  person.clear();
  return key;
}
