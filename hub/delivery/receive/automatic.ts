import { authorOf, type Message, messageOf, newestRows, type Person } from "../../history/internal.ts";
import { REFLEX_MS, ROUNDING_MS } from "../times.ts";

const SEARCHED_ROWS = 20;
/** If the customer has also written within this time, a human may have been typing the reply since then. */
const TYPING_MS = 5 * 60_000;
const DISCUSSION_ROWS = 2000;

/**
 * Returns whether a reply from the channel's own app is the first response to a customer who has just begun to write,
 * and came too soon to be typed. Meta marks its greetings and away messages in no other way. Both times are the channel's.
 * A wrong guess only leaves the customer listed as waiting.
 */
export async function isInstantReply(person: Person, conversation: string, timeMs: number): Promise<boolean> {
  const latestMs = timeMs % ROUNDING_MS === 0 ? timeMs + ROUNDING_MS - 1 : timeMs;
  let searched = 0;
  let isInstant = false;
  for await (const row of newestRows(person, person.tail.changed, conversation, [])) {
    const message = messageOf(row);
    const author = authorOf(message);
    const beforeMs = Date.parse(message.time);
    if (timeMs - beforeMs > TYPING_MS || (searched += 1) > SEARCHED_ROWS) break;
    if (author === "automatic" || beforeMs > latestMs) continue;
    if (author === "customer" ? timeMs - beforeMs >= REFLEX_MS : !isInstant) return false;
    isInstant = true;
  }
  return isInstant;
}

/**
 * Returns whether a message's sender is the channel whose posts its group discusses. Members can write as their own
 * channels too, but only the linked one has its posts forwarded automatically.
 */
export async function isLinkedChannel(
  person: Person,
  conversation: string,
  { sender }: Pick<Message, "sender">,
): Promise<boolean> {
  let searched = 0;
  for await (const row of newestRows(person, person.tail.changed, conversation, [])) {
    const message = messageOf(row);
    if (message.automatic === true && message.sender !== undefined) return message.sender === sender;
    if ((searched += 1) === DISCUSSION_ROWS) break;
  }
  return false;
}
