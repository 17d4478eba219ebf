import { crc32 } from "node:zlib";
import type { Activity, PersonKey, Stamp, Wait } from "../../keys/keys.ts";
import type { Message } from "../../model/schema.ts";

// Keeps one wait for each conversation of a person (ADR 40). `Activity.waiting` and `asked` are the oldest of them.
// Releases up to 0.5.0 stored only those two.

/** Beyond this, the oldest wait is dropped. The person still waits in the others. */
export const WAITS_MAX = 100;

type Question = NonNullable<Activity["question"]>;
type Field = "waiting" | "asked";

export function questionOf({ position, conversation, account, text = "" }: Message, isOwn: boolean): Question {
  const digest = text !== "" && (isOwn || account !== undefined) && { digest: [text.length, crc32(text)] as const };
  return { position, conversation, isInChat: account === undefined, ...(isOwn && { isOwn }), ...digest };
}

/** Returns whether the application has appended a question, instead of the person writing it. */
export const isAppended = ({ isInChat, isOwn }: Omit<Question, "position">): boolean => isInChat && isOwn !== true;

/** Returns the newest message that the person has written themselves, which tells where they read. */
export const ownQuestionOf = ({ question, own }: Activity): Question | undefined =>
  question !== undefined && !isAppended(question) ? question : own;

/** Returns whether a text repeats a question. The text of a turn has its last message on a line of its own. */
export const repeats = (text: string, { digest: [length, checksum] = [0, 0] }: Question): boolean =>
  length > 0 && (text.at(-length - 1) ?? "\n") === "\n" && crc32(text.slice(-length)) === checksum;

export function placeOf(question: Question | undefined): Wait["place"] {
  if (question === undefined) return undefined;
  const { position: _, digest: __, ...place } = question;
  return place;
}

function oldest(waits: readonly Wait[], field: Field): Stamp | undefined {
  return waits.flatMap((wait) => wait[field] ?? []).sort((a, b) => a.position - b.position)[0];
}

/** Returns copies of the waits. A list that does not match those two fields is outdated, and is ignored. */
export function waitsOf({ waits = [], waiting, asked, question }: Activity): Wait[] {
  const matches = (field: Field, stamp?: Stamp): boolean => oldest(waits, field)?.position === stamp?.position;
  if (waits.length > 0 && matches("waiting", waiting) && matches("asked", asked))
    return waits.map((wait) => ({ ...wait }));
  return (waiting ?? asked) ? [{ place: placeOf(question), waiting, asked }] : [];
}

export function setWaits(activity: Activity, all: readonly Wait[]): void {
  const waits = all.filter(({ waiting, asked }) => waiting ?? asked).slice(-WAITS_MAX);
  activity.waiting = oldest(waits, "waiting");
  activity.asked = oldest(waits, "asked");
  if (waits.some(({ place }) => place?.conversation !== activity.question?.conversation)) activity.waits = waits;
  else if (activity.waits !== undefined) activity.waits = undefined;
}

/** Returns the waits that have begun before a position, except that of one conversation. */
export function waitsBefore(activity: Activity, first: number, except: string | undefined): Wait[] {
  const earlier = (stamp: Stamp | undefined): Stamp | undefined =>
    stamp && stamp.position < first ? stamp : undefined;
  return waitsOf(activity)
    .filter(({ place }) => place?.conversation !== except)
    .map(({ place, waiting, asked }) => ({ place, waiting: earlier(waiting), asked: earlier(asked) }));
}

/**
 * Returns whether a reply answers the messages in a place, which it does only in their own conversation.
 *
 * @param own - where the person reads. A reply there also counts for a record that a bot has appended elsewhere
 */
export function reaches({ account, conversation }: Message, place: Wait["place"], own?: Question): boolean {
  if (place === undefined) return true;
  const isReached = (target: Wait["place"]): boolean =>
    target?.conversation === conversation && (target.isInChat || account !== undefined);
  return isReached(place) || (isAppended(place) && isReached(own));
}

/** Returns the last change up to which a conversation needs no reply. */
export function doneAtOf({ profile: { handling } }: PersonKey, conversation: string | undefined): number {
  return Math.max(handling?.doneAt ?? 0, handling?.doneIn?.find(([name]) => name === conversation)?.[1] ?? 0);
}

export const handoverOf = ({ profile }: PersonKey): number =>
  profile.handledBy === "human" ? (profile.handledSince ?? 0) : Infinity;

/**
 * Returns the conversations in which a person waits for a reply, oldest first. It checks `done`, which the activity
 * reflects only after the next message.
 */
export function openWaitsOf(key: PersonKey, activity: Activity): (Stamp & { conversation: string | undefined })[] {
  const { active, answered = 0, question } = activity;
  // In an activity that an earlier release has stored, a later message may not have started the wait again.
  const newest = activity.hasSeveral === true ? 0 : (active?.position ?? 0);
  const open = waitsOf(activity).flatMap(({ place, waiting, asked }) => {
    const since = key.profile.handledBy === "human" ? asked : waiting;
    const { conversation } = place ?? {};
    return since && Math.max(since.position, newest) > doneAtOf(key, conversation) ? { ...since, conversation } : [];
  });
  const { askedMs: timeMs, since: position = 0 } = key.profile.handling ?? {};
  if (open.length === 0 && timeMs !== undefined && position === handoverOf(key) && answered <= position)
    return [{ timeMs, position, conversation: question?.conversation }];
  return open.sort((a, b) => a.position - b.position);
}
