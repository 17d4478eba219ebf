import { invalidArgument } from "../../../common/errors.ts";
import type { Within } from "../model/backend.ts";
import { LIMITS } from "../model/limits.ts";
import { missingField, type MissingPerson } from "../model/partial.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Person } from "./person.ts";
import { newestRows, tallyAll } from "./reads.ts";
import { isWithin, jsonWithRole, messageOf, type Row, withRole } from "../model/row.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { Conversation, ListOptions, Message, MessagePage, Page, PageOptions } from "../model/schema.ts";

export const DEFAULT_LIMIT = 50;
/** A long page lets other work run after this many bytes. */
const SLICE_BYTES = 256 * 1024;

export interface AsJson {
  /** Asks for each item as JSON text. A hub of 0.2.0 ignores this. */
  readonly asJson?: true;
}

/** Returns a page of a person's messages, newest first. */
export async function listMessages(
  person: Person,
  options: ListOptions & AsJson & Within,
): Promise<Page<Message | string> & Pick<MessagePage, "changed">> {
  const { conversation, within, cursor } = options;
  const { changed } = person.tail;
  const items: (Message | string)[] = [];
  let last: Pick<Row, "json" | "position"> | undefined;
  let bytes = 0;
  const missing: MissingPerson[] | undefined = options.partial === true ? [] : undefined;
  const isFull = (): boolean => last !== undefined && isPageFull(options, items.length, bytes, last);
  try {
    const upTo = Math.min(changed, positionOf(cursor));
    for await (const row of newestRows(person, upTo, conversation ?? within, missing)) {
      if (isFull()) return { items, cursor: String(row.position), changed, ...missingField(missing) };
      const { json, position } = row;
      last = { json, position };
      items.push(options.asJson ? jsonWithRole(row) : withRole(messageOf(row)));
      if ((bytes % SLICE_BYTES) + json.length >= SLICE_BYTES) await personSlice(person.pseudonym);
      bytes += json.length;
    }
    return { items, changed, ...missingField(missing) };
  } catch (error) {
    // The damaged file was read only to see whether more follows, so the next page reports it.
    if (isDamaged(error) && isFull()) return { items, cursor: String((last?.position ?? 0) - 1), changed };
    throw error;
  }
}

/** Returns whether a page with this many items and bytes ends after `last`. */
export function isPageFull(options: ListOptions, items: number, bytes: number, last: Pick<Row, "json">): boolean {
  const { limit = DEFAULT_LIMIT, wholeTurns = false } = options;
  if (items < limit && bytes < LIMITS.pageBytes) return false;
  // Whole turns may exceed the limits of a page, but not without bound in a history that has no turns.
  if (!wholeTurns || items >= limit + LIMITS.pageItems || bytes >= 4 * LIMITS.pageBytes) return true;
  return withRole(messageOf(last)).role === "user";
}

export const conversationJson = (count: number, last: Row): string =>
  `{"name":${JSON.stringify(last.conversation)},"count":${count},"last":${jsonWithRole(last)}}`;

/** Lists the conversations with the newest last message first. */
export async function listConversations(
  person: Person,
  options: PageOptions & AsJson & Within,
): Promise<Page<Conversation | string>> {
  const { cursor, limit = DEFAULT_LIMIT } = options;
  const upTo = positionOf(cursor);
  const tallies = [...(await tallyAll(person))].filter(
    ([conversation, [, last]]) => last <= upTo && isWithin({ conversation }, options.within),
  );
  const items: (Conversation | string)[] = [];
  let bytes = 0;
  for (const [name, [count, position]] of tallies.sort(([, [, a]], [, [, b]]) => b - a)) {
    if (items.length >= limit || bytes >= LIMITS.pageBytes) return { items, cursor: String(position) };
    await personSlice(person.pseudonym);
    // The message at this position may have been deleted since it was counted.
    for await (const row of newestRows(person, position, name)) {
      items.push(options.asJson ? conversationJson(count, row) : { name, count, last: withRole(messageOf(row)) });
      bytes += row.json.length;
      break;
    }
  }
  return { items };
}

function positionOf(cursor: string | undefined): number {
  if (cursor !== undefined && !/^[1-9]\d{0,15}$/.test(cursor)) throw unknownCursor();
  return Number(cursor ?? Infinity);
}

export const unknownCursor = (): Error =>
  invalidArgument("The cursor does not belong to this list. Pass the cursor of the previous page");
