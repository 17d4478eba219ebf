import { ConcordError } from "../../../../common/errors.ts";
import { isTurnReply } from "../../model/author.ts";
import type { Details } from "../../model/conversation/details.ts";
import { hasFailureMark } from "../../model/conversation/failure-mark.ts";
import { isShared, messageOf, type Row } from "../../model/row.ts";
import type { Message } from "../../model/schema.ts";
import { commitDetails, findDetails, type Stored } from "./details.ts";
import type { Person } from "../person.ts";
import { findRow, newestRows, rowAt } from "../reads.ts";

// Records that an answer was stopped or has failed, so that bots and pages learn of it after any restart (ADR 57).

/** Stops the growing answers of a conversation, and the turns of all its messages so far. */
export async function stopAnswers(person: Person, conversation: string): Promise<Stored> {
  const stored = await findDetails(person, conversation);
  const newest = (await newestRows(person, person.tail.changed, conversation).next()).value as Row | undefined;
  if (newest === undefined) return stored;
  if (messageOf(newest).account !== undefined)
    throw new ConcordError(
      "CONCORD_CONDITION_FAILED",
      `The conversation "${conversation}" belongs to a channel. Set its open message to "interrupted" instead`,
    );
  // A bot that has crashed leaves an interrupted answer, which its next attempt would start again.
  const rows = newest.status === "interrupted" && isTurnReply(newest.id) ? [newest] : [];
  for (const position of [...person.tail.open.keys()]) {
    const row = await rowAt(person, position);
    if (row?.conversation === conversation && row.status === "open" && !isShared(messageOf(row))) rows.push(row);
  }
  person.partition.writer.keepTogether();
  return commitStop(person, stored, rows, person.tail.changed);
}

export function markStopped(person: Person, answer: Row): Message {
  const old = messageOf(answer);
  if (old.stopped === true) return old;
  const message = { ...old, status: "interrupted", stopped: true, changed: person.nextChange } as const;
  person.commit({ type: "updated", message, origin: answer.origin, mark: answer.mark, timeMs: Date.now() });
  return message;
}

/** Marks answers as stopped, and ends the turns of the changes up to a number. */
export function commitStop(person: Person, stored: Stored, answers: readonly Row[], upTo: number): Stored {
  const result = commitDetails(person, stored, raised(stored.details, "stopped", upTo));
  for (const row of answers) markStopped(person, row);
  person.partition.services.answerers?.stopAnswers(person.existingKey.id, stored.name, upTo);
  return result;
}

/**
 * Records that a bot has given up on the changes of a conversation up to a number. That is a change without an event
 * for other followers, so it needs a conversation that has details, or a question with `recordFailure`.
 */
export async function noteFailedAnswer(
  person: Person,
  question: Pick<Message, "id" | "conversation">,
  upTo: number,
): Promise<void> {
  const stored = await findDetails(person, question.conversation);
  const row = await findRow(person, question.id);
  if (stored.record !== undefined || (row !== undefined && hasFailureMark(messageOf(row))))
    commitDetails(person, stored, raised(stored.details, "failed", upTo));
}

const raised = (details: Details, field: "stopped" | "failed", number: number): Details => ({
  ...details,
  [field]: Math.max(details[field] ?? 0, number),
});
