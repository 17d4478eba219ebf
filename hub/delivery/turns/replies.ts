import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { present } from "../../connectors/content.ts";
import {
  appendMessages,
  attachmentsOf,
  checkSize,
  commitChunks,
  commitPatch,
  type Draft,
  findRows,
  givenFiles,
  grown,
  isLive,
  markStopped,
  type Message,
  type MessageInput,
  messageOf,
  type MessagePatch,
  newestRows,
  type Person,
  type Piece,
  type Row,
  rowAt,
  withoutReasoning,
} from "../../history/internal.ts";
import type { Context } from "../context.ts";
import { commitStep } from "../progress.ts";
import { acceptFor, type SendOptions } from "../send/submission.ts";
import type { ReplyRequest } from "../turn-schema.ts";
import { type Lease, lostLease } from "./lease.ts";
import { commitQuestion, needsPerson } from "./parts/approvals.ts";
import { ownSpanIn, replyId, type Span } from "./reply-ids.ts";

// Stores the replies of a turn, each of them once.

/** A reply with the `format` that is stored. */
export type Reply = Omit<ReplyRequest, "format"> & Pick<Message, "format">;
type Content = Omit<Reply, "lease" | "index" | "delta" | "offset" | "chunks" | "sequence" | "show" | "repeatTools"> &
  Pick<Message, "parts">;
/** Returns what the chunks of a request add to a draft. */
export type Growth = (old: Draft) => Promise<Piece[]>;

/** A reply with one of these cannot take over an abandoned stream, because a channel has checked them. */
const FIXED_FIELDS = ["choices", "location", "template", "reaction", "native"] as const;
/** A stream that a tool call has opened cannot get these later. */
const OPENING_FIELDS = ["files", "sender", "replyTo", "sendAt"] as const;

export const isUnfinished = ({ status }: Row): boolean => status === "open" || status === "interrupted";

/** A stream comes from a model, and models write Markdown. `native` may format the text in the channel's own way. */
export function withFormat({ format, ...request }: ReplyRequest): Reply {
  const { status, text, delta, chunks, native } = request;
  const isStream = chunks !== undefined || status === "open" || (status === "complete" && text !== undefined);
  const startsStream = delta === undefined && isStream;
  const isByDefault = startsStream && native === undefined;
  const isMarkdown = format === undefined ? isByDefault : format === "markdown";
  return isMarkdown ? { ...request, format: "markdown" } : request;
}

/** Removes a model's reasoning. An open stream stays as it is, because the offsets of its deltas count every byte. */
function answerIn(content: Content, { terms: { hideReasoning } }: Lease): Content {
  const { text = "", status } = content;
  if (text === "" || status === "open" || hideReasoning === false) return content;
  const answer = withoutReasoning(text, hideReasoning ?? status === "complete");
  if (answer === "") throw invalidArgument("reply has only reasoning. Raise the model's limit of tokens");
  return { ...content, text: answer };
}

/** Returns the id of a reply, the id that it gets if it cannot take over an abandoned stream, and its row. */
export async function findReply(
  person: Person,
  endpoint: string,
  span: Span,
  index: number,
): Promise<{ id: string; substitute: string; row: Row | undefined }> {
  const id = replyId(person.existingKey, endpoint, span, String(index));
  const substitute = replyId(person.existingKey, endpoint, span, `${index}b`);
  const rows = await findRows(person, [id, substitute]);
  return { id, substitute, row: rows.get(substitute) ?? rows.get(id) };
}

/** Returns the replies of all attempts at a turn, newest first. */
export async function repliesOf(person: Person, { endpoint, group, source }: Lease): Promise<Row[]> {
  const rows: Row[] = [];
  if (group.last === person.tail.changed) return rows;
  for await (const row of newestRows(person, person.tail.changed, source.conversation)) {
    if (row.position <= group.last) break;
    if (ownSpanIn(person.existingKey, endpoint, row.id)?.first === group.first) rows.push(row);
  }
  return rows;
}

/** Returns the stored reply, which is that of an earlier attempt if there is one. */
export async function storeReply(
  context: Context,
  person: Person,
  lease: Lease,
  request: Reply,
  options: SendOptions,
  growth?: Growth,
): Promise<Message> {
  const { lease: _, index = 0, delta, offset, chunks, sequence, show, repeatTools, ...given } = request;
  person.assertWriting();
  if (person.key?.id !== lease.offer.task.personId) throw lostLease();
  if (!isLive(lease.source))
    throw invalidArgument(
      "The event is about a handover or a deleted message, so it has no address. Send a message instead",
    );
  if (options.caller !== undefined) person.admit(options.caller);
  const { id, substitute, row } = await findReply(person, lease.endpoint, lease.group, index);
  if (lease.hasEnded) throw lostLease();
  lease.stopTyping();
  if (row !== undefined && !isUnfinished(row)) return messageOf(row);

  const piecesAfter = async (old: Draft): Promise<Piece[]> => {
    const pieces = (await growth?.(old)) ?? [];
    if (lease.hasEnded) throw lostLease();
    return pieces;
  };
  const { status, content: json, metadata, ...fields } = given;
  const isStarted = row !== undefined && lease.streams.has(row.id);
  const hasMoreChunks = chunks !== undefined && isStarted && status !== "open" && given.text === undefined;
  const isEnd =
    status === "complete" && Object.keys(fields).length === 0 && (isStarted || (chunks ?? json) === undefined);
  if (delta !== undefined || hasMoreChunks || isEnd) {
    // A client may repeat the fields of its first request with all its chunks.
    if (!hasMoreChunks && Object.keys(fields).length > 0)
      throw invalidArgument("reply has a delta and other content, expected one");
    if (!isStarted) throw notStarted();
    // An interruption is a Stop only if the stream goes on. A bot whose model has failed ends its own answer this way.
    if (row.status !== "open" && lease.interrupted.has(row.id)) return markStopped(person, row);
    const pieces = await piecesAfter(messageOf(row));
    // The history interrupts a stream that is idle for long, as during a slow tool call.
    if (row.status !== "open")
      commitStep(person, row, { type: "updated", message: { ...messageOf(row), status: "open" } });
    const isLast = status === "complete";
    const patch = present({ delta, offset, content: json, metadata });
    const grownRow = await commitPieces(person, row.position, pieces);
    return isLast ? complete(person, lease, grownRow, patch) : commitPatch(person, grownRow, patch);
  }
  // A bot may end its stream with the whole text, which must not undo an interruption either.
  const stopped = row !== undefined && lease.interrupted.has(row.id) ? messageOf(row).text : undefined;
  if (row && stopped !== undefined && given.text?.startsWith(stopped) === true) return markStopped(person, row);
  const answer = answerIn(given, lease);
  const old = row && messageOf(row);
  const isRepeat = lease.streams.has(id) && (answer.status ?? (growth && "open")) === "open";
  const isReplaced = old?.id === id && !canTakeOver(old, answer, isRepeat);
  const kept = isReplaced ? undefined : startedCalls(old);
  const content =
    (growth ?? kept) === undefined
      ? answer
      : withPieces({ ...(growth && { status: "open" }), ...answer, ...kept }, await piecesAfter({ ...kept }));
  // The buttons of a question name the position of its message, so that is opened first.
  const asks = content.status !== "open" && needsPerson({ ...lease.source, ...content });
  const first: Content = asks ? { ...content, status: "open" } : content;
  if (isReplaced && row?.status === "open") commitPatch(person, row, { status: "interrupted" });
  const message = await (row === undefined || isReplaced
    ? addReply(context, person, lease, isReplaced ? substitute : id, first, options)
    : takeOver(person, lease, row, first));
  return asks ? complete(person, lease, (await rowAt(person, message.position)) as Row) : message;
}

/** Ends a stream, and asks its person if a call waits for them. */
async function complete(person: Person, lease: Lease, given: Row, patch: MessagePatch = {}): Promise<Message> {
  const asks = needsPerson(messageOf(given));
  if (asks) commitPatch(person, given, patch);
  const row = asks ? await commitQuestion(person, given.position) : given;
  const message = commitPatch(person, row, { ...(!asks && patch), status: "complete" });
  lease.streams.delete(row.id);
  return message;
}

/** Returns the calls that must outlast their stream, because their tools have run. */
export function startedCalls(old: Message | undefined): Pick<Message, "parts"> | undefined {
  const all = old?.parts ?? [];
  const last = all.findLastIndex(({ started }) => started);
  const parts = all.slice(0, last + 1).filter(({ type, started }) => started ?? type === "step-start");
  return last < 0 ? undefined : { parts };
}

/** Returns the first state of a reply that begins with chunks. */
function withPieces({ text = "", ...fields }: Content, pieces: readonly Piece[]): Content {
  let content: Content = fields;
  for (const piece of text === "" ? pieces : [...pieces, text])
    content = grown(content, typeof piece === "string" ? { text: piece } : { text: "", chunks: [piece] });
  checkSize("reply", present({ text: content.text, parts: content.parts }));
  return content;
}

/** Commits each text and each run of chunks as one delta, and returns the new row. */
async function commitPieces(person: Person, position: number, pieces: Piece[]): Promise<Row> {
  for (;;) {
    const row = (await rowAt(person, position)) as Row;
    const [first] = pieces;
    if (first === undefined) return row;
    const text = pieces.findIndex((piece) => typeof piece === "string");
    const run = pieces.splice(0, text < 0 ? pieces.length : Math.max(1, text));
    if (typeof first === "string") commitPatch(person, row, { delta: first });
    else
      commitChunks(
        person,
        row,
        run.filter((piece) => typeof piece !== "string"),
      );
  }
}

/** @param isRepeat - this attempt has opened the stream, either with the same request or with a tool call */
function canTakeOver(old: Message, content: Content, isRepeat: boolean): boolean {
  const lacks = (field: keyof Content & keyof Message): boolean => field in content && !(field in old);
  if (startedCalls(old) !== undefined && [...FIXED_FIELDS, ...OPENING_FIELDS].some(lacks)) return false;
  const isPlain = (each: Message | Content): boolean =>
    givenFiles(each).length === 0 && FIXED_FIELDS.every((field) => each[field] === undefined);
  return isRepeat || (isPlain(old) && isPlain(content));
}

/** Replaces all that an earlier attempt has written in a stream that it has abandoned. */
async function takeOver(person: Person, lease: Lease, row: Row, given: Content): Promise<Message> {
  const old = messageOf(row);
  const { text = "", status, format, content, metadata, parts } = given;
  const generated = given.files?.filter((file) => !givenFiles(given).includes(file)) ?? [];
  if (status !== "open" && text === "" && generated.length === 0)
    throw invalidArgument("reply is empty, expected text");
  lease.streams.add(row.id);
  lease.interrupted.delete(row.id);
  const files = [...givenFiles(old), ...generated];
  const written = { text: text || undefined, format, content, metadata, parts, files: files[0] && files };
  const message = present({ ...old, ...written, stopped: undefined, status: "open" }) as Message;
  const reopened = commitStep(person, row, { type: "updated", message }, old.parts && attachmentsOf(old));
  return status === "open" ? reopened : complete(person, lease, (await rowAt(person, row.position)) as Row);
}

/** Adds a message to the conversation of a turn. */
export async function addReply(
  context: Context,
  person: Person,
  lease: Lease,
  id: string,
  { status, parts, ...content }: Content,
  options: SendOptions,
): Promise<Message> {
  const { account, address = "", conversation, thread } = lease.source;
  const start = { id, ...(status === "open" && { status }) };
  if (status === "open") lease.streams.add(id);
  if (account === undefined) {
    const input = {
      conversation,
      role: "assistant",
      ...storedFields(content, status === "open"),
      ...start,
      ...(parts && { parts }),
    };
    return (await appendMessages(person, person.existingKey.name, [input], {})).messages[0] as Message;
  }
  // In a group, the quote shows whom the bot answers, and keeps the answer to a private message private.
  const isGroup = context.accounts.require(account).connector.isGroup?.(address) === true;
  const isQuoting = isGroup || content.reaction !== undefined;
  const defaults = present({ split: true, thread, replyTo: isQuoting ? lease.source.id : undefined });
  return acceptFor(context, person, { account, to: address, ...defaults, ...content, ...start }, options, parts);
}

/** Returns the fields of a reply in a conversation that has no channel. */
function storedFields(given: Omit<Content, "status">, isOpen: boolean): MessageInput {
  const { split: _, ttlSeconds: __, thread: ___, native: ____, choices, ...fields } = given;
  if (fields.template !== undefined || fields.reaction !== undefined)
    throw invalidArgument("reply has a template or a reaction, but the conversation is on no channel. Send text");
  if (fields.sendAt !== undefined)
    throw invalidArgument("reply has sendAt, but the conversation is on no channel. Reply without it");
  if (!isOpen && (fields.text ?? "") === "" && (fields.files ?? fields.location ?? fields.content) === undefined)
    throw invalidArgument("reply is empty, expected text, files, location or content");
  const buttons = choices?.map((choice) => ({ ...choice, id: choice.id ?? choice.url ?? choice.text }));
  return { ...fields, ...(buttons && { choices: buttons }) };
}

const notStarted = (): ConcordError =>
  new ConcordError(
    "CONCORD_CONDITION_FAILED",
    'This attempt has not started a streamed reply with this index. Reply with {"status": "open"} first',
  );
