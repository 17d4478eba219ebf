import { invalidArgument } from "../../../common/errors.ts";

// An address is a chat id, or the `@name` of a public chat. A business account's chat with a person has the same id as
// the bot's own chat with them, so its address is `<chat id>@<id of the business connection>`.

const BUSINESS_CHAT = /^([1-9]\d{0,18})@([!-~]+)$/;

export function address(given: string): string {
  const chat = given.trim();
  if (BUSINESS_CHAT.test(chat)) return chat;
  if (/^(-?[1-9]\d{0,18}|@[a-z]\w{2,31})$/i.test(chat)) return chat.toLowerCase();
  throw invalidArgument(
    "it is not a Telegram chat. Use the `address` of a received message, such as 4711, or @name for a channel. " +
      "A bot cannot write to a phone number",
  );
}

export const businessAddress = (chat: string, connection: string): string => `${chat}@${connection}`;

/** Returns the customer of a business chat. */
export const ownerOf = (chat: string): string | undefined => BUSINESS_CHAT.exec(chat)?.[1];

/** Returns the parameters with which a request names the chat. */
export function chatFieldsOf(chat: string): { readonly chat_id: string; readonly business_connection_id?: string } {
  const [, chat_id = chat, business_connection_id] = BUSINESS_CHAT.exec(chat) ?? [];
  return business_connection_id === undefined ? { chat_id } : { chat_id, business_connection_id };
}

/** Groups and channels have negative ids or names. */
export const isGroup = (chat: string): boolean => /^[-@]/.test(chat);

/** Converts a thread to a topic id. The General topic of a forum has the number 1, but Telegram rejects that number. */
export const topicOf = (thread: string | undefined): number | undefined =>
  thread === undefined || thread === "1" ? undefined : Number(thread);
