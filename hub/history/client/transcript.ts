import { Readable } from "node:stream";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import { authorOf } from "../model/author.ts";
import type { Backend } from "../model/backend.ts";
import { LIMITS } from "../model/limits.ts";
import { JsonCopier, tooLarge } from "../model/plain-input.ts";
import { OVERFLOW_TYPE } from "../model/row.ts";
import type { ListOptions, Message, NewMessage } from "../model/schema.ts";
import { checkSize } from "../model/size.ts";
import { linesOf } from "./describe.ts";

// Stores whatever a model or a tool produces, and reads any conversation in the form that a model needs.
// What does not fit into a message becomes an attachment, because rejecting one item would lose the whole turn.

const OVERFLOW = { name: "message.json", type: OVERFLOW_TYPE } as const;
/** The maximum size of an overflow attachment, which a reader holds in memory as a whole. */
const OVERFLOW_BYTES = 64 * 2 ** 20;
const PREVIEW_LENGTH = 500;
const SPEAKERS = new Map<string, TranscriptEntry["role"]>([
  ["user", "user"],
  ["assistant", "assistant"],
  ["system", "system"],
  ["developer", "system"],
  ["tool", "tool"],
  ["function", "tool"],
  ["reasoning", "tool"],
]);

type Body = Pick<Message, "text" | "content">;

export type TranscriptOptions = Pick<ListOptions, "conversation" | "limit" | "linked">;

/** A message as a model should see it. */
export interface TranscriptEntry {
  /** `tool` is anything that was not said in the conversation, such as a tool's result or a model's reasoning. */
  readonly role: "user" | "assistant" | "system" | "tool";
  /** The whole text, with a line in brackets for each file, order, quote or other part. It can be empty. */
  readonly text: string;
  /** The whole content, or undefined if there is none. */
  readonly content: unknown;
  readonly message: Message;
}

const jsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** Returns the beginning of a text that would take more than a third of a message. */
export const shortened = (text: string): string =>
  jsonBytes(text) > LIMITS.messageBytes / 3 ? text.slice(0, PREVIEW_LENGTH).replace(/[\ud800-\udbff]$/, "") : text;

/** Appends messages of any size and number, in order and in as many batches as the limits require. */
export async function recordMessages(
  backend: Backend,
  person: string,
  messages: readonly NewMessage[],
): Promise<Message[]> {
  const prepared = messages.map(prepare);
  const stored: Message[] = [];
  /** The uploads of the current batch. They are deleted if it fails, because without a message they never expire. */
  let uploads: string[] = [];
  try {
    for (const batch of batchesOf(prepared)) {
      uploads = [];
      const complete: NewMessage[] = [];
      for (const { message, overflow } of batch) {
        const file = overflow && (await backend.upload(person, Readable.from([overflow]), OVERFLOW));
        if (file !== undefined) uploads.push(file.id);
        complete.push(file === undefined ? message : { ...message, files: [...(message.files ?? []), file] });
      }
      stored.push(...(await backend.append(person, complete)).messages);
    }
    return stored;
  } catch (error) {
    if (ConcordError.is(error) && error.outcome === "failed")
      await mapInParallel(uploads, (id) => backend.deleteFile(person, id).catch(ignore));
    throw error;
  }
}

interface Prepared {
  readonly message: NewMessage;
  readonly overflow?: Uint8Array;
}

function prepare({ text, content, ...rest }: NewMessage): Prepared {
  const json = wellFormedJson({ text, content });
  const body = JSON.parse(json) as Body;
  // If a message does not fit even without its body, it needs no attachment, because the backend rejects it anyway.
  if (fits({ ...rest, ...body }) || !fits(rest)) return { message: { ...rest, ...body } };
  const overflow = Buffer.from(json);
  if (overflow.length > OVERFLOW_BYTES)
    throw tooLarge(`A message has ${overflow.length} bytes, expected at most ${OVERFLOW_BYTES}. Upload it as a file`);
  const shown = body.text !== undefined && { text: shortened(body.text) };
  return { message: { ...rest, ...shown }, overflow };
}

/** Whether a message is within the limits of size and nesting. */
function fits(message: NewMessage): boolean {
  try {
    checkSize("message", new JsonCopier().copy("message", message) as Body);
    return true;
  } catch {
    return false;
  }
}

/** Encodes bytes as base64, which the frameworks accept in their place, and half a surrogate pair as U+FFFD. */
function wellFormedJson(value: object): string {
  const json = JSON.stringify(value, function (this: Record<string, unknown>, key, converted: unknown) {
    const given = this[key];
    if (given instanceof ArrayBuffer) return Buffer.from(given).toString("base64");
    if (given instanceof Uint8Array) return Buffer.from(given).toString("base64");
    return typeof converted === "bigint" ? String(converted) : converted;
  });
  // `JSON.stringify` escapes a surrogate only if it is alone.
  return json.replace(/\\(?:\\|ud[89a-f][\da-f]{2})/g, (escape) => (escape === "\\\\" ? escape : "\ufffd"));
}

function* batchesOf(all: readonly Prepared[]): Generator<Prepared[]> {
  let batch: Prepared[] = [];
  let batchBytes = 0;
  for (const each of all) {
    const bytes = jsonBytes(each.message);
    if (batch.length === LIMITS.batchMessages || (batch.length > 0 && batchBytes + bytes > LIMITS.requestBytes / 2)) {
      yield batch;
      [batch, batchBytes] = [[], 0];
    }
    batch.push(each);
    batchBytes += bytes;
  }
  if (batch.length > 0) yield batch;
}

/** Returns the newest whole turns, oldest first. */
export async function readTranscript(
  backend: Backend,
  person: string,
  options?: TranscriptOptions,
): Promise<TranscriptEntry[]> {
  const { items } = await backend.list(person, { ...options, wholeTurns: true });
  const entries: TranscriptEntry[] = [];
  for (const message of items)
    entries.push(await entryOf(backend, options?.linked === true ? message.person : person, message));
  return entries.reverse();
}

/** Converts a message to a transcript entry. Set `findsQuoted` to false if the reader may not see every message. */
export async function entryOf(
  backend: Backend,
  person: string,
  message: Message,
  findsQuoted = true,
): Promise<TranscriptEntry> {
  const stored = await overflowOf(backend, person, message);
  const content = message.content === undefined ? stored.content : message.content;
  const text = (message.edited === undefined ? stored.text : undefined) ?? message.text;
  const { direction, replyTo, files = [], native } = message;
  const whole: Message = {
    ...message,
    ...(text !== undefined && { text }),
    content,
    files: files.filter((file) => file !== overflowFileOf(message)),
    // Omit the native data of a notice. Its role is `system`, so a model would treat the words as instructions.
    native: direction === undefined ? undefined : native,
  };
  const isReply = findsQuoted && direction === "in" && replyTo !== undefined;
  // A quote that cannot be read must not hide the conversation.
  const quoted = isReply ? await backend.get(person, replyTo).catch(() => undefined) : undefined;
  return { role: speakerOf(message), text: linesOf(whole, { quoted }).join("\n"), content, message };
}

/** Returns the role for a model. The shop's own posts, and outgoing messages with a custom role, are the assistant's. */
function speakerOf(message: Message): TranscriptEntry["role"] {
  const { role = "", direction } = message;
  if (direction === "in" && authorOf(message) !== "customer") return "assistant";
  return SPEAKERS.get(role) ?? (direction === "out" ? "assistant" : "user");
}

/**
 * Returns a message's overflow attachment. Messages from channels never have one, because their sender chooses a file's
 * type and could use it to inject model input.
 */
const overflowFileOf = ({ account, files }: Message) =>
  account === undefined ? files?.find(({ type }) => type === OVERFLOW.type) : undefined;

/** Reads a message's overflow attachment. Returns an empty body if it is absent, deleted or malformed. */
async function overflowOf(backend: Backend, person: string, message: Message): Promise<Body> {
  const id = overflowFileOf(message)?.id;
  if (id === undefined) return {};
  try {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of (await backend.download(person, id)).content) {
      if ((bytes += chunk.length) > OVERFLOW_BYTES) return {};
      chunks.push(chunk);
    }
    const { text, content } = Object(JSON.parse(Buffer.concat(chunks).toString())) as Record<string, unknown>;
    return { content, ...(typeof text === "string" && { text }) };
  } catch (error) {
    if (error instanceof SyntaxError || (ConcordError.is(error) && error.code === "CONCORD_NOT_FOUND")) return {};
    throw error;
  }
}
