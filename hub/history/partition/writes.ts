import { randomUUID } from "node:crypto";
import { isoTime } from "../../../common/text/iso-time.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { CallerLimits, Appended, AppendingCaller, AppendOptions, UpdateOptions } from "../model/backend.ts";
import { isTurnReply } from "../model/author.ts";
import type { Period, PersonKey } from "../keys/keys.ts";
import {
  canonicalText,
  deletedMessage,
  type MessageInput,
  messageWithChunks,
  newMessage,
  patchedMessage,
  shownMessage,
  reachesChannel,
  rewrites,
  withoutContent,
} from "../model/messages.ts";
import { unknownMessage } from "../model/visibility.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import {
  checkChangeable,
  checkNoDotSegments,
  checkNoOverflow,
  checkNotOfChannel,
  checkOwnParts,
  permittedInputs,
  placeOf,
  withOfferedChoice,
} from "./own-messages.ts";
import type { Person } from "./person.ts";
import { attachmentsInUse, findRow, findRows } from "./reads.ts";
import {
  attachmentsOf,
  hasContent,
  isLive,
  isOfMessage,
  isWithin,
  markOf,
  messageOf,
  type Row,
  withRole,
} from "../model/row.ts";
import type { FileReference, Message, MessageChunk, MessagePatch } from "../model/schema.ts";
import { commitDetails } from "./conversation/details.ts";
import { prepareReplacements, versionsBehind } from "./conversation/versions.ts";
import { successorOf } from "./tail.ts";
import { personSlice } from "../../load/time-slices.ts";

// Checks a write against the history and commits it. The caller waits for durability.

export async function keyForWriting(person: Person, name: string, periods?: readonly Period[]): Promise<PersonKey> {
  person.assertWriting();
  if (person.key !== undefined) return person.key;
  person.key = await person.partition.services.keys.create(name, periods);
  person.partition.outdated.add(person.pseudonym);
  return person.key;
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
  batch: readonly MessageInput[],
  options: AppendOptions & Sending & AppendingCaller,
): Promise<Appended> {
  const { idempotencyKey, onConflict, accept, isDryRun, isByPerson = false, isPost, within, traceparent } = options;
  const inputs = isPost === true || within !== undefined ? await permittedInputs(person, batch, options) : batch;
  if (inputs.length === 0) return { messages: [], added: 0 };
  if (options.caller !== undefined) admitCopies(person, options.caller, inputs);
  // An unknown person has no attachments. Checking first keeps a rejected request from creating a key.
  const accepted = accept ?? ((input: MessageInput) => input);
  const completed = (given: MessageInput, index: number, newBefore: number): MessageInput | Promise<MessageInput> =>
    isByPerson || given.files !== undefined
      ? checkedAgainst(person, given, options).then((input) => accepted(input, index, newBefore))
      : accepted(given, index, newBefore);
  if (person.key === undefined) {
    if (inputs[0]?.replaces !== undefined) throw unknownMessage(inputs[0].replaces);
    for (const [index, input] of inputs.entries()) await completed(input, index, index);
    if (isDryRun === true) return { messages: [], added: 0 };
  }
  const key = person.key ?? (await keyForWriting(person, name));
  // A large batch would otherwise keep every other request waiting.
  const isBatch = inputs.length > 1;
  const requests: Identity[] = [];
  const repeatable: string[] = [];
  for (const input of inputs) {
    if (isBatch) await personSlice(person.pseudonym);
    const request = identityOf(key, input, idempotencyKey, requests.length, inputs.length);
    requests.push(request);
    if (input.id !== undefined) repeatable.push(input.id);
    if (request.keyed !== undefined) repeatable.push(request.keyed.id, request.keyed.tag);
  }
  const rows = repeatable.length === 0 ? new Map<string, Row>() : await findRows(person, repeatable);

  const ids: string[] = [];
  const fresh = new Map<string, { readonly input: MessageInput } & Pick<Row, "origin" | "mark">>();
  for (const [index, { input, id: requested, origin, keyed }] of requests.entries()) {
    const place = { id: requested, row: rows.get(requested) };
    const { id, row } =
      accept === undefined || place.row === undefined ? place : await placeOf(person, place.id, place.row);
    const known = row ?? fresh.get(id);
    if (known !== undefined && known.origin !== origin && onConflict !== "skip") throw conflict(input.id);
    const stored = known === undefined ? keyed && storedWith(keyed, rows) : row;
    if (stored !== undefined && (!isWithin(stored, within) || !isOfMessage(stored))) throw conflict(input.id);
    ids.push(stored?.id ?? id);
    if (stored !== undefined) rows.set(stored.id, stored);
    else if (known === undefined) {
      const mark = markOf(input.id === undefined ? undefined : keyed?.tag, isByPerson);
      fresh.set(id, { input: await completed(input, index, fresh.size), origin, mark });
    }
  }
  if (isDryRun === true) return { messages: [], added: 0 };
  if (isBatch) await personSlice(person.pseudonym);
  const replacements = inputs.some(({ replaces }) => replaces !== undefined)
    ? await prepareReplacements(
        person,
        Array.from(fresh, ([id, { input }]) => [id, input]),
        options.caller,
      )
    : undefined;
  person.partition.writer.keepTogether();
  const timeMs = Date.now();
  const now = isoTime(timeMs);
  const appended = new Map<string, Message>();
  for (const [id, { input, origin, mark }] of fresh) {
    replacements?.get(id)?.();
    const message = newMessage(name, id, person.nextChange, now, input);
    // Only a person's own message starts a turn, whose attempts continue its trace.
    if (isByPerson && traceparent !== undefined) message.traceparent = traceparent;
    const type = accept === undefined || message.status === "open" ? "stored" : "accepted";
    person.commit({ type, message, origin, mark, timeMs, copyTo: message.copyTo });
    // Parsing the row would double the memory of a large batch.
    appended.set(id, message);
  }
  const messages: Message[] = [];
  for (const id of ids) {
    if (isBatch) await personSlice(person.pseudonym);
    messages.push(shownMessage(appended.get(id) ?? messageOf(rows.get(id) as Row)) as Message);
  }
  return { messages, added: fresh.size };
}

/** Checks that there is space for the copies, which can be a hundred times the size of the already checked request. */
function admitCopies(person: Person, caller: string, inputs: readonly MessageInput[]): void {
  const copied = inputs.filter(({ copyTo }) => copyTo !== undefined);
  const bytes = copied.reduce((sum, input) => sum + versionsOf(input) * Buffer.byteLength(JSON.stringify(input)), 0);
  const count = copied.reduce((sum, input) => sum + versionsOf(input), 0);
  person.admit(caller, bytes, count);
}

const versionsOf = ({ copyTo = [] }: MessageInput): number => 1 + copyTo.length;

export const idOfKey = (key: PersonKey, idempotencyKey: string, at: number): string =>
  `ms_${key.hash(`id ${at} ${idempotencyKey}`)}`;

/** The characters that a tag takes from each of its two digests. Every tag is stored in the footer of a file. */
const TAG_HALF = 11;

/** Identifies a message by its idempotency key and by all of its content except the id, which a retry may renew. */
interface Keyed {
  /** The id and the origin that the message has if the caller gave no id. */
  readonly id: string;
  readonly origin: string;
  /** A combination of `id` and `origin`. A message with a caller-supplied id is also indexed under this tag. */
  readonly tag: string;
}

interface Identity {
  readonly input: MessageInput;
  readonly id: string;
  readonly origin: string | undefined;
  readonly keyed: Keyed | undefined;
}

function identityOf(
  key: PersonKey,
  input: MessageInput,
  idempotencyKey: string | undefined,
  at: number,
  count: number,
): Identity {
  // The members of a group can change between a post and its retry.
  const compared = input.byMember === true ? { ...input, copyTo: [] } : input;
  let keyed: Keyed | undefined;
  if (idempotencyKey !== undefined) {
    const { id: _, ...content } = compared;
    const id = idOfKey(key, idempotencyKey, at);
    const origin = key.hash(`${count} ${canonicalText(content)}`);
    keyed = { id, origin, tag: id.slice(-TAG_HALF) + origin.slice(-TAG_HALF) };
  }
  if (input.id !== undefined) return { input, id: input.id, origin: key.hash(canonicalText(compared)), keyed };
  return { input, id: keyed?.id ?? `ms_${randomUUID().replaceAll("-", "")}`, origin: keyed?.origin, keyed };
}

/** Returns the message that an earlier attempt has added with the same key and content, whatever its id. */
const storedWith = ({ id, origin, tag }: Keyed, rows: ReadonlyMap<string, Row>): Row | undefined =>
  rows.get(id)?.origin === origin ? rows.get(id) : rows.get(tag);

export async function checkedAgainst(person: Person, input: MessageInput, by: CallerLimits): Promise<MessageInput> {
  if (by.isByPerson !== true) return withAttachments(person, input, by);
  checkOwnParts(input);
  await checkNoDotSegments(person, input);
  return withAttachments(person, await withOfferedChoice(person, input), by);
}

/** Completes each reference to an attachment with its name, type and size. */
async function withAttachments(person: Person, input: MessageInput, { isPost }: CallerLimits): Promise<MessageInput> {
  if (input.files === undefined) return input;
  const complete = async (file: FileReference): Promise<FileReference> => {
    if (file.id === undefined) return file;
    const { info } = await person.partition.services.attachments.find(person.key, file.id);
    return { ...info, ...file, bytes: info.bytes };
  };
  const files = await mapInParallel(input.files, complete);
  if (isPost === true) checkNoOverflow(files);
  return { ...input, files };
}

export async function updateMessage(
  person: Person,
  id: string,
  patch: MessagePatch,
  { isMinimal, accounts, ...by }: UpdateOptions = {},
): Promise<Message> {
  const row = await findRow(person, id);
  if (row === undefined || !isLive(row)) throw unknownMessage(id);
  const old = messageOf(row);
  if (by.isByPerson === true) await checkChangeable(person, row, patch, by);
  if (old.account !== undefined && accounts?.includes(old.account) === false) {
    if (reachesChannel(old, patch))
      throw new ConcordError(
        "CONCORD_PERMISSION_DENIED",
        `The account "${old.account}" has yet to send the message "${id}". To edit it, use a token that may send`,
      );
    // A receipt can still fail this message. Without `expires`, its campaign will not retry with the edited content.
    if (old.status === "sent" && old.campaign !== undefined && rewrites(old, patch)) delete old.expires;
  }
  if (by.caller !== undefined) {
    // A small patch records a large message again, unless it is a delta.
    const bytes = Buffer.byteLength(JSON.stringify(patch)) + (patch.delta === undefined ? row.json.length : 0);
    person.admit(by.caller, versionsOf(old) * bytes, versionsOf(old));
  }
  const attach = patch.attach && (await withAttachments(person, { files: patch.attach }, by)).files;
  const message = commitPatch(person, row, attach === undefined ? patch : { ...patch, attach }, old);
  const copy = person.tail.copies.at(-1);
  if (isMinimal === true && message !== old && copy?.isDelta === true && copy.row.changed === message.changed)
    copy.streamedMs = Date.now();
  if (patch.status === "interrupted" && isTurnReply(id))
    person.partition.services.answerers?.noteInterruption(person.existingKey.id, id);
  return isMinimal === true ? withoutContent(message) : withRole(message);
}

/** Commits a patch, and returns the resulting message. */
export function commitPatch(person: Person, row: Row, patch: MessagePatch, old = messageOf(row)): Message {
  const timeMs = Date.now();
  const edit = patchedMessage(old, patch, person.nextChange, isoTime(timeMs));
  if (edit === undefined) return old;
  person.commit({
    // Completing a message of a channel hands it to the delivery.
    type: old.status !== "accepted" && edit.message.status === "accepted" ? "accepted" : "updated",
    ...edit,
    origin: row.origin,
    mark: row.mark,
    timeMs,
    copyTo: edit.message.copyTo,
    released: old.parts && !edit.message.parts ? attachmentsOf(old) : undefined,
  });
  return edit.message;
}

/** Commits chunks that `storedChunk` has returned to an open message. Returns the new row. */
export function commitChunks(person: Person, row: Row, chunks: MessageChunk[]): Row {
  const edit = messageWithChunks(messageOf(row), chunks, person.nextChange);
  return person.commit({ type: "updated", ...edit, ...successorOf(row), timeMs: Date.now() });
}

export async function deleteMessage(person: Person, id: string, isByPerson = false): Promise<void> {
  const row = await findRow(person, id);
  if (row === undefined || !isOfMessage(row)) throw unknownMessage(id);
  if (isByPerson) checkNotOfChannel(messageOf(row), "delete");
  if (!hasContent(row)) {
    // A crash may have come between the first request and its record.
    person.withdraw({ type: "deletion", positions: [row.position] });
    return;
  }
  const { stored, rows = [] } = (await versionsBehind(person, row)) ?? {};
  // The message goes last, so that a request which a crash has cut short can be repeated.
  for (const version of rows) commitDeletion(person, version);
  if (stored !== undefined) commitDetails(person, stored, { ...stored.details, branches: undefined });
  commitDeletion(person, row);
  person.withdraw({ type: "deletion", positions: [...rows, row].map(({ position }) => position) });
}

export function commitDeletion(person: Person, row: Row, origin = row.origin): void {
  const old = messageOf(row);
  const message = deletedMessage(old, person.nextChange);
  const effects = { timeMs: Date.now(), copyTo: old.copyTo, released: attachmentsOf(old) };
  person.commit({ type: "deleted", message, ...successorOf(row), origin, ...effects });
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

export const conflict = (id: string | undefined): ConcordError =>
  new ConcordError(
    "CONCORD_IDEMPOTENCY_CONFLICT",
    id === undefined
      ? "The idempotency key was already used for other content. Use a new key for each message"
      : `The id "${id}" already belongs to a message with other content. Use a new id, or update that message`,
  );
