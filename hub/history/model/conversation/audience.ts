import { authorOf } from "../author.ts";
import type { Audience, Message } from "../schema.ts";

// Tells who gets a reply in a conversation. It runs in browsers too.

/** Matches Telegram's groups and channels, and WhatsApp's groups, even if no member has written yet. */
const SHARED_ADDRESS = /^-\d|^@|@g\.us$/;
/** Matches the ids that an import gives to the messages of a chat export. */
const IMPORTED_ID = /^(chatgpt|messenger|telegram|whatsapp)-/;

/** A copy from a group has the group's address, and a reply to the person must not go there. */
export const isAddressed = ({ address, group }: Message): boolean => address !== undefined && group === undefined;

/** Returns whether a message shows where the conversation's other side is. */
export const isTelling = (message: Message): boolean =>
  message.group !== undefined || IMPORTED_ID.test(message.id) || authorOf(message) === "customer";

/** @param messages - newest first. Only the first that `isAddressed`, and the first that `isTelling`, are needed */
export function audienceOf(messages: readonly Message[]): Audience {
  const { account, address = "" } = messages.find(isAddressed) ?? {};
  const told = messages.find(isTelling);
  if (account !== undefined) {
    const hasMembers = told?.direction === "in" && (told.sender ?? told.address) !== told.address;
    return { kind: hasMembers ? "group" : SHARED_ADDRESS.test(address) ? "public" : "direct", account, address };
  }
  if (told === undefined) return { kind: "nobody" };
  return { kind: told.group !== undefined ? "copy" : IMPORTED_ID.test(told.id) ? "import" : "chat" };
}
