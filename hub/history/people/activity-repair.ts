import type { Activity, PersonKey } from "../keys/keys.ts";
import { isLive, isPersonsOwn, messageOf } from "../model/row.ts";
import type { Message } from "../model/schema.ts";
import { ignoreDamage } from "../parquet/files.ts";
import {
  addMessage,
  addToRecent,
  isByHuman,
  isInOrder,
  sideOf,
  staleConversationOf,
  stampOf,
} from "../partition/activity.ts";
import { handoverOf, questionOf, reaches, setWaits, waitsBefore } from "../partition/conversation/waits.ts";
import type { Person } from "../partition/person.ts";
import { blockAt, blocksIn, consistently, type FileFilter, lacksConversation } from "../partition/reads.ts";

/** Makes `person.activity` current. It takes `person.writing` itself, and reads files only if the activity is stale. */
export async function repairActivity(person: Person): Promise<void> {
  while (person.activity.stale !== undefined)
    await person.writing.run(async () => {
      const { key, activity: old } = person;
      if (key === undefined || old.stale === undefined) return;
      const unread = new Set(person.files.filter(({ isLost }) => isLost));
      const skips: FileFilter = async (file) => {
        const isRead = await person.partition.services.files.content(key, file).then(Boolean, ignoreDamage);
        if (!isRead) unread.add(file);
        return !isRead;
      };
      const first = old.stale === "all" ? 1 : await startOfReplay(person, key, skips);
      const activity: Activity =
        first === 1
          ? { messages: 0, receivedMs: old.receivedMs }
          : {
              ...old,
              stale: undefined,
              waiting: undefined,
              asked: undefined,
              waits: undefined,
              answered: undefined,
              active: undefined,
            };
      if (first > 1 && old.hasSeveral === true) setWaits(activity, waitsBefore(old, first, staleConversationOf(old)));
      for await (const { rows } of blocksIn(person, { first, last: person.tail.changed }, skips))
        for (const row of rows.filter(isLive)) {
          const message = messageOf(row);
          if (first > 1) activity.lastMs = Math.max(activity.lastMs ?? -Infinity, stampOf(message).timeMs);
          (first === 1 ? addMessage : addToRecent)(activity, message, isPersonsOwn(row), key);
        }
      // The replay started without `active`, before which a question would have looked imported.
      const { position = Infinity, timeMs = 0 } = old.active ?? {};
      if (position < first && timeMs > (activity.active?.timeMs ?? -Infinity)) activity.active = old.active;
      // Messages that cannot be read may be from any time, and a query over that time must report them.
      if (unread.size > 0)
        Object.assign(activity, { firstMs: -Number.MAX_SAFE_INTEGER, lastMs: Number.MAX_SAFE_INTEGER });
      for (const { name, isLost } of unread) if (!isLost) activity.unread = [...new Set(activity.unread).add(name)];
      activity.receivedMs &&= Math.min(activity.receivedMs, activity.lastMs ?? 0);
      person.activity = activity;
      await person.keepActivity();
    });
}

/**
 * Like `repairActivity`, but fails while a file in `unread` is damaged. Once all are readable, it rebuilds the
 * activity.
 */
export async function completeActivity(person: Person): Promise<void> {
  const { files } = person.partition.services;
  await repairActivity(person);
  const { key, activity } = person;
  if (key === undefined || activity.unread === undefined) return;
  await consistently(person, async () => {
    for (const file of person.files)
      if (!file.isLost && activity.unread?.includes(file.name) === true) await files.verified(key, file);
  });
  activity.stale = "all";
  person.partition.outdated.add(person.pseudonym);
  return completeActivity(person);
}

/** In several conversations, an answer says nothing about the others, so the replay must cover the changed one. */
async function startOfReplay(person: Person, key: PersonKey, skips: FileFilter): Promise<number> {
  if (person.activity.hasSeveral !== true) return startOfRecent(person, key, skips);
  const conversation = staleConversationOf(person.activity);
  // The wait for a human can reach back beyond any number of a bot's answers.
  if (conversation === undefined || key.profile.handledBy === "human") return 1;
  const lacksIt = lacksConversation(person, conversation);
  const skipsOthers: FileFilter = async (file) =>
    ((await Promise.resolve(lacksIt(file)).catch(ignoreDamage)) ?? true) || skips(file);
  return startOfRecent(person, key, skipsOthers, conversation);
}

/**
 * Returns the position of the newest answered message before which none can be waiting, or 1.
 *
 * @param conversation - the only one to look at. A web chat's first question is early enough too
 */
async function startOfRecent(
  person: Person,
  key: PersonKey,
  skips: FileFilter,
  conversation?: string,
): Promise<number> {
  let earliest = 1;
  let hasAsked = false;
  let replies: Message[] = [];
  for (let last = person.tail.changed; last > 0;) {
    const { first, rows } = await blockAt(person, last, skips);
    for (const row of rows.filter((each) => each.position <= last && isLive(each)).reverse()) {
      if (conversation !== undefined && row.conversation !== conversation) continue;
      const message = messageOf(row);
      if (!isInOrder(message) && person.activity.isShuffled === true) continue;
      const side = sideOf(message);
      const isAnswer = side === "reply" && (hasAsked || isByHuman(message, key));
      // A reply through the person's channel always counts, so the message that it answers need not be found.
      const isInPlace = conversation !== undefined || reaches(message, person.activity.question);
      if (isAnswer && message.account !== undefined && isInPlace) return row.position;
      if (isAnswer) replies.push(message);
      if (side !== "person") continue;
      if (replies.some((reply) => reaches(reply, questionOf(message, isPersonsOwn(row))))) return row.position;
      replies = [];
      if (conversation !== undefined && message.account === undefined) earliest = row.position;
      hasAsked ||= row.position <= handoverOf(key);
    }
    last = first - 1;
  }
  return earliest;
}
