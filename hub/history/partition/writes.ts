import { randomUUID } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import type { Appended, AppendOptions } from "../model/backend.ts";
import type { PersonKey } from "../keys/keys.ts";
import { canonicalText, deletedMessage, type MessageInput, newMessage, patchedMessage } from "../model/messages.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import type { Person } from "./person.ts";
import { attachmentsInUse, findRow, findRows } from "./reads.ts";
import { attachmentsOf, isLive, messageOf, type Row } from "../model/row.ts";
import type { FileReference, Message, MessagePatch } from "../model/schema.ts";

// Checks a write against the history and commits it. The caller holds `person.writing` and waits for durability.

export async function keyForWriting(person: Person, name: string): Promise<PersonKey> {
  return (person.key ??= await person.partition.services.keys.create(name));
}

/** The additional steps for messages that are sent to a channel. */
export interface Sending {
  /** Checks a new message, and adds the fields in which a retry may differ. */
  readonly accept?: (input: MessageInput, index: number, newBefore: number) => Promise<MessageInput>;
  /** Runs every check, but commits nothing. */
  readonly isDryRun?: boolean;
}

/** Commits all of the new messages, or none if one is rejected. */
export async function appendMessages(
  person: Person,
  name: string,
  inputs: readonly MessageInput[],
  { idempotencyKey, onConflict, accept, isDryRun }: AppendOptions & Sending,
): Promise<Appended> {
  if (inputs.length === 0) return { messages: [], added: 0 };
  // An unknown person has no attachments. Checking first keeps a rejected request from creating a key.
  const completed = async (given: MessageInput, index: number, newBefore: number): Promise<MessageInput> => {
    const input = await withAttachments(person, given);
    return accept === undefined ? input : accept(input, index, newBefore);
  };
  if (person.key === undefined) {
    for (const [index, input] of inputs.entries()) await completed(input, index, index);
    if (isDryRun === true) return { messages: [], added: 0 };
  }
  const key = await keyForWriting(person, name);
  const requests = inputs.map((input, at) => {
    if (input.id !== undefined) return { input, id: input.id, origin: key.hash(canonicalText(input)) };
    if (idempotencyKey === undefined) return { input, id: `ms_${randomUUID().replaceAll("-", "")}`, origin: undefined };
    const id = idOfKey(key, idempotencyKey, at);
    return { input, id, origin: key.hash(`${inputs.length} ${canonicalText(input)}`) };
  });
  const repeatable = requests.flatMap(({ id, origin }) => (origin === undefined ? [] : id));
  const rows = repeatable.length === 0 ? new Map<string, Row>() : await findRows(person, repeatable);

  const fresh = new Map<string, { readonly input: MessageInput; readonly origin: string | undefined }>();
  for (const [index, { input, id, origin }] of requests.entries()) {
    const known = rows.get(id) ?? fresh.get(id);
    if (known === undefined) fresh.set(id, { input: await completed(input, index, fresh.size), origin });
    else if (known.origin !== origin && onConflict !== "skip") throw conflict(input.id);
  }
  if (isDryRun === true) return { messages: [], added: 0 };
  const timeMs = Date.now();
  const now = new Date(timeMs).toISOString();
  person.partition.writer.keepTogether();
  for (const [id, { input, origin }] of fresh) {
    const message = newMessage(name, id, person.nextChange, now, input);
    const type = accept === undefined ? "stored" : "accepted";
    rows.set(id, person.commit({ type, message, origin, timeMs, copyTo: message.copyTo }));
  }
  return { messages: requests.flatMap(({ id }) => rows.get(id) ?? []).map(messageOf), added: fresh.size };
}

export const idOfKey = (key: PersonKey, idempotencyKey: string, at: number): string =>
  `ms_${key.hash(`id ${at} ${idempotencyKey}`)}`;

/** Completes each reference to an attachment with its name, type and size. */
async function withAttachments(person: Person, input: MessageInput): Promise<MessageInput> {
  if (input.files === undefined) return input;
  const complete = async (file: FileReference): Promise<FileReference> => {
    if (file.id === undefined) return file;
    const { info } = await person.partition.services.attachments.find(person.key, file.id);
    return { ...info, ...file, bytes: info.bytes };
  };
  return { ...input, files: await mapInParallel(input.files, complete) };
}

export async function updateMessage(person: Person, id: string, patch: MessagePatch): Promise<Message> {
  const row = await findRow(person, id);
  if (row === undefined || !isLive(row)) throw unknownMessage(id);
  return messageOf(commitPatch(person, row, patch));
}

export function commitPatch(person: Person, row: Row, patch: MessagePatch): Row {
  const timeMs = Date.now();
  const edit = patchedMessage(messageOf(row), patch, person.nextChange, new Date(timeMs).toISOString());
  if (edit === undefined) return row;
  return person.commit({ type: "updated", ...edit, origin: row.origin, timeMs, copyTo: edit.message.copyTo });
}

export async function deleteMessage(person: Person, id: string): Promise<void> {
  const row = await findRow(person, id);
  if (row === undefined) throw unknownMessage(id);
  if (isLive(row)) commitDeletion(person, row);
}

export function commitDeletion(person: Person, row: Row, origin = row.origin): void {
  const old = messageOf(row);
  const message = deletedMessage(old, person.nextChange);
  const released = attachmentsOf(old);
  person.commit({ type: "deleted", message, origin, timeMs: Date.now(), copyTo: old.copyTo, released });
}

/** Removes the attachments of deleted messages, unless another message has them. It takes `person.writing` itself. */
export async function removeReleased(person: Person): Promise<void> {
  if (person.tail.released.size === 0) return;
  await person.writing.run(async () => {
    const { key, tail } = person;
    if (key === undefined) return;
    await person.settled();
    const inUse = await attachmentsInUse(person);
    const unused = [...tail.released].filter((id) => !inUse.has(id));
    await mapInParallel(unused, (id) => person.partition.services.attachments.remove(key, id));
    tail.released.clear();
  });
}

const unknownMessage = (id: string): ConcordError =>
  new ConcordError(
    "CONCORD_NOT_FOUND",
    `The message "${id}" is not in this person's history. Check the id and the person`,
  );

const conflict = (id: string | undefined): ConcordError =>
  new ConcordError(
    "CONCORD_IDEMPOTENCY_CONFLICT",
    id === undefined
      ? "The idempotency key was already used for other content. Use a new key for each message"
      : `The id "${id}" already belongs to a message with other content. Use a new id, or update that message`,
  );
