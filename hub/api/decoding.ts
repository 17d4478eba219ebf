import { type ConcordError, invalidArgument } from "../../common/errors.ts";
import { DECODED } from "../history/model/plain-input.ts";
import { tooLarge } from "../history/model/input.ts";
import { LIMITS } from "../history/model/limits.ts";
import { MEMORY_BYTES } from "../load/memory.ts";

// The bounds that the decoders of JSON and protobuf share.

/** A decoder lets other work run after this many tokens. */
export const STEP_TOKENS = 2048;
/** The most fields in one object, about twice what fits in a message. A larger object would block the event loop. */
export const FIELDS_MAX = 65_536;
/**
 * The memory budget per object, list or field, since 2 bytes of a request can become 60 in memory, in several copies.
 * With 1.5 GiB of memory or more, no request can reach the resulting limit.
 */
export const MEMORY_PER_PART_BYTES = 768;
const PARTS_MAX = Math.floor(MEMORY_BYTES / MEMORY_PER_PART_BYTES);

export function checkFields(count: number): void {
  if (count > FIELDS_MAX) throw tooLarge(`An object has more than ${FIELDS_MAX} fields. Upload the data as a file`);
}

export function checkParts(count: number): void {
  if (count > PARTS_MAX)
    throw tooLarge(`The request has more than ${PARTS_MAX} objects, lists and fields. Split it into smaller requests`);
}

export const tooDeep = (): ConcordError =>
  invalidArgument(`The request is nested more than ${LIMITS.jsonDepth} levels. Flatten it`);

export const isBatch = (body: unknown): body is { readonly messages: unknown[] } =>
  Array.isArray((body as { messages?: unknown } | null | undefined)?.messages);

/** Returns the messages of a batch, or else the body itself. A batch that is too long will be rejected anyway. */
export function messagesIn(body: unknown): Readonly<Record<string, unknown>>[] {
  const all = isBatch(body) ? body.messages.slice(0, LIMITS.batchMessages) : [body];
  return all.filter((each): each is Record<string, unknown> => typeof each === "object" && each !== null);
}

/** Tells validation that it need not copy this body. */
export function markDecoded(body: unknown): void {
  for (const value of [body, ...messagesIn(body).flatMap((message) => [message, message["content"]])])
    if (typeof value === "object" && value !== null) DECODED.add(value);
}
