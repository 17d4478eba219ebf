import { isTemporary } from "../../../common/errors.ts";
import {
  findRow,
  hasFailureMark,
  messageOf,
  newestRows,
  noteFailedAnswer,
  type Person,
  settledUpTo,
  sideOf,
  undoRegeneration,
} from "../../history/internal.ts";
import type { Context } from "../context.ts";
import type { Task } from "../queue/backlog.ts";
import type { Lease } from "./lease.ts";
import { phrasesIn } from "./phrases.ts";
import { addReply, isUnfinished } from "./replies.ts";
import { FALLBACK_SLOT, ownSpanIn, replyId, type Span, spanIn } from "./reply-ids.ts";
import { ignoreUnreadable } from "./silences.ts";

// The fallback steps for a person whom the bot has not answered (ADR 57). Each step is idempotent.

/** Returns whether the fallback text has been sent for a turn. */
export async function hasFallback(person: Person, endpoint: string, span: Span): Promise<boolean> {
  if (span.last === person.tail.changed) return false;
  const id = replyId(person.existingKey, endpoint, span, FALLBACK_SLOT);
  return (await findRow(person, id).catch(ignoreUnreadable)) !== undefined;
}

/** Tells a person that no answer will come, unless a human has handled the turn. */
export async function tellPerson(context: Context, lease: Lease): Promise<void> {
  const { offer, endpoint, group, source, terms } = lease;
  const tell = async (person: Person): Promise<void> => {
    const { key } = person;
    if (key?.id !== offer.task.personId) return;
    const isInChat = source.account === undefined;
    if (isInChat && (terms.fallbackText ?? "") === "") await noteFailedAnswer(person, source, group.last);
    if (settledUpTo(key.profile) >= group.last || (await hasFallback(person, endpoint, group))) return;
    const text =
      terms.fallbackText ??
      ((await needsApology(person, lease)) ? phrasesIn(person.activity.language?.tag).apology : "");
    if (text !== "") await addReply(context, person, lease, replyId(key, endpoint, group, FALLBACK_SLOT), { text }, {});
    else if (isInChat) await undoRegeneration(person, source.conversation);
  };
  // A text that cannot be sent must not delay the other steps.
  await context.engine.runner.write(offer.task.pseudonym, tell).catch((error: unknown) => {
    if (isTemporary(error)) throw error;
  });
}

/** The built-in text is not for a page that shows the failure itself, or for a person whom somebody else has answered. */
async function needsApology(person: Person, lease: Lease): Promise<boolean> {
  const question = await findRow(person, lease.source.id);
  if (question !== undefined && hasFailureMark(messageOf(question))) return false;
  return isUnanswered(person, lease, "others");
}

/** Hands a person over to a human because of the message at this position, unless a human has handled them since. */
export async function handOver(
  { engine }: Context,
  { pseudonym, personId }: Pick<Task, "pseudonym" | "personId">,
  position: number,
  reason: "failed" | "loop",
): Promise<void> {
  const key = await engine.runner.read(pseudonym, (person) => person.key);
  if (key?.id !== personId || settledUpTo(key.profile) >= position) return;
  await engine.directory.update(pseudonym, { handledBy: "human", reason });
}

/**
 * Returns whether a turn has no reply, and has not been handed over or marked as done.
 *
 * @param by - `others` ignores the replies of the turn's own endpoint, which may be no more than "One moment"
 */
export async function isUnanswered(person: Person, lease: Lease, by?: "others"): Promise<boolean> {
  const { offer, endpoint, group, source } = lease;
  if (person.key?.id !== offer.task.personId || settledUpTo(person.key.profile) >= group.last) return false;
  for await (const row of newestRows(person, person.tail.changed, source.conversation)) {
    if (row.position <= group.last) break;
    const span = spanIn(row.id);
    if (by === "others" && ownSpanIn(person.existingKey, endpoint, row.id)) continue;
    const message = messageOf(row);
    const isReply = sideOf(message) === "reply" && message.account === source.account;
    if (span === undefined ? isReply : span.last >= group.last && !isUnfinished(row)) return false;
  }
  return true;
}
