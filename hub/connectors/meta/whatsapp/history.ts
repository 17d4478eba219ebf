import type { Receipt } from "../../connector.ts";
import { fieldsOf } from "../../content.ts";
import { listAt, textAt, timeAt, valueAt } from "../fields.ts";

// The shapes of WhatsApp's sync of the chats that a business had in the WhatsApp Business app.

const STATUSES = new Map<unknown, Receipt["status"]>([
  ["SENT", "sent"],
  ["DELIVERED", "delivered"],
  ["READ", "read"],
  ["PLAYED", "read"],
  ["ERROR", "failed"],
]);

/** One person's chat, or the part of it that is in this delivery. */
export interface Thread {
  /** The person, in the form of an item of `contacts`. */
  readonly contact: unknown;
  /** Oldest first. */
  readonly messages: readonly unknown[];
}

/** Joins the threads of all chunks by person, because neither chunks nor messages come in order. */
export function threadsIn(chunks: readonly unknown[]): Thread[] {
  const threads = chunks.flatMap((chunk) => listAt(chunk, "threads"));
  const idOf = (thread: unknown) => textAt(thread, "id") ?? textAt(thread, "context", "wa_id");
  const byPerson = Map.groupBy(threads, (thread) => idOf(thread) ?? textAt(thread, "context", "user_id") ?? thread);
  return [...byPerson.values()].map((parts) => {
    const context = fieldsOf(valueAt(parts[0], "context"));
    const timed = parts
      .flatMap((part) => listAt(part, "messages"))
      .map((message) => ({ message, timeMs: timeAt(message, "timestamp") ?? 0 }));
    // Times are whole seconds, so a thread that starts with its newest message is reversed to keep the order of ties.
    if ((timed[0]?.timeMs ?? 0) > (timed.at(-1)?.timeMs ?? 0)) timed.reverse();
    return {
      contact: { ...context, wa_id: idOf(parts[0]), profile: context },
      messages: timed.sort((a, b) => a.timeMs - b.timeMs).map(({ message }) => message),
    };
  });
}

/** Returns what a chunk says about the sync itself: its progress, or why it failed. */
export const progressOf = (chunk: unknown): object =>
  Object.fromEntries(Object.entries(fieldsOf(chunk)).filter(([name]) => name !== "threads"));

export const statusOf = (message: unknown): Receipt["status"] | undefined =>
  STATUSES.get(textAt(message, "history_context", "status")?.toUpperCase());

/**
 * Returns whether the business wrote a synced message. Only some messages have `from_me`, so this also compares
 * numbers.
 */
export function isByBusiness(message: unknown, business: string | undefined, contact: unknown): boolean {
  const stated = valueAt(message, "history_context", "from_me");
  if (typeof stated === "boolean") return stated;
  const [from, to, person] = [textAt(message, "from"), textAt(message, "to"), textAt(contact, "wa_id")].map(digitsOf);
  if (from === undefined)
    return to === undefined ? textAt(message, "to_user_id") !== undefined : to !== digitsOf(business);
  if (from === person) return false;
  if (from === digitsOf(business)) return true;
  // One number can have two forms that differ near their start, as in Brazil and Mexico.
  const resembles = (number: string | undefined): boolean => from.slice(-8) === number?.slice(-8);
  return person === undefined ? resembles(digitsOf(business)) : !resembles(person);
}

/** Returns the digits of a phone number, and undefined for a user id. */
export const digitsOf = (number: string | undefined): string | undefined =>
  number === undefined || /[a-z]/i.test(number) ? undefined : number.replace(/\D/g, "") || undefined;
