import { mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { MessageInput } from "../model/messages.ts";
import { attachmentsOf, isPersonsOwn, messageOf, type Row } from "../model/row.ts";
import type { Message } from "../model/schema.ts";
import type { Person } from "./person.ts";
import { findRows, newestRows, rowAt, summaryOf } from "./reads.ts";

// What keeps a person's token away from the messages of channels. The caller holds `person.writing`.

/** Returns whether an account has sent or received a message, or is about to send it. */
export const isOfChannel = (row: Row): boolean => messageOf(row).account !== undefined;

export const channelDenial = (what: string, action: string): ConcordError =>
  new ConcordError(
    "CONCORD_PERMISSION_DENIED",
    `${what} belongs to a channel, so a person's token cannot ${action} it. Use a user's token`,
  );

export function checkNotOfChannel({ id, account }: Message, action: "change" | "delete"): void {
  if (account !== undefined) throw channelDenial(`The message "${id}"`, action);
}

export function checkChangeable(message: Message): void {
  checkNotOfChannel(message, "change");
  // The change would reach the histories of the members.
  if (message.copyTo !== undefined)
    throw new ConcordError("CONCORD_PERMISSION_DENIED", "A person's token cannot use copyTo");
}

export async function checkAttachmentNotOfChannel(person: Person, id: string): Promise<void> {
  const summaries = await mapInParallel(person.files, (file) => summaryOf(person, file));
  const positions = summaries.flatMap(({ attachments }) => attachments).filter(([each]) => each === id);
  for (const position of new Set([...positions.map(([, at]) => at), ...person.tail.rows.keys()])) {
    const row = await rowAt(person, position);
    if (row?.json.includes(id) === true && isOfChannel(row) && attachmentsOf(messageOf(row)).includes(id))
      throw channelDenial(`The file "${id}"`, "delete");
  }
}

const isDotSegment = (name: string | undefined): name is string => name === "." || name === "..";

/** Rejects a new name that a client or proxy would remove from a path, which turns one deletion into a larger one. */
export async function checkNoDotSegments(person: Person, { id, conversation }: MessageInput): Promise<void> {
  const rejection = (field: string, name: string): ConcordError =>
    invalidArgument(
      `A person's token cannot use "${name}" as ${field}, because URLs give it a meaning. Choose another`,
    );
  if (isDotSegment(id)) throw rejection("an id", id);
  if (isDotSegment(conversation) && (await newestRows(person, person.tail.changed, conversation).next()).done === true)
    throw rejection("a conversation", conversation);
}

/** The id that a channel's message gets, and the message that has it already. */
export interface Place {
  readonly id: string;
  readonly row: Row | undefined;
}

/**
 * Finds the place of a channel's message. If a person's token has taken its id, the message gets a derived one, so that
 * a person can neither block a send nor hide a received message.
 *
 * @param row - the row that has the id
 */
export async function placeOf(person: Person, id: string, row: Row | undefined): Promise<Place> {
  if (row === undefined || !isPersonsOwn(row)) return { id, row };
  const other = `ms_${person.existingKey.hash(`taken ${id}`)}`;
  return placeOf(person, other, (await findRows(person, [other])).get(other));
}
