import { visible } from "../../../common/console/text/bytes.ts";
import { authorOf } from "../../history/model/author.ts";
import type { Message } from "../../history/model/schema.ts";
import { isFromMember } from "../text.ts";

/** Matches Telegram's groups and channels, and WhatsApp's groups, even if no member has written yet. */
const SHARED_ADDRESS = /^-\d|^@|@g\.us$/;
/** Matches the ids that an import gives to the messages of a chat export. */
const IMPORTED_ID = /^(chatgpt|messenger|telegram|whatsapp)-/;
const ON_SITE = "The person sees it only if your site shows this history.";

/**
 * Returns the label of the reply box and a hint about who sees the reply. Replies are never private notes.
 *
 * @param isOwn - whether the customer last wrote in this conversation
 */
export function audienceOf(
  messages: readonly Message[],
  isOwn: boolean,
  account?: string,
  to = "",
): [label: string, hint: string] {
  if (account === undefined) {
    if (messages.some(({ group }) => group !== undefined))
      return ["Add to this person's copy", `The group does not get it. ${ON_SITE}`];
    // An import can share its conversation with a web chat.
    if (IMPORTED_ID.test(messages.findLast(({ role }) => role !== "assistant")?.id ?? ""))
      return ["Add to the imported chat", `The original app does not get it. ${ON_SITE}`];
    if (!isOwn && !messages.some((each) => authorOf(each) === "customer"))
      return ["Add to this conversation", `The customer has not written here, and gets no message. ${ON_SITE}`];
    return ["Reply in the web chat", "The customer sees your reply at once, or when they return."];
  }
  const through = `through ${visible(account)}`;
  if (account === "sandbox") return [`Reply ${through}`, "This is a test. No real customer gets your reply."];
  if (messages.some(isFromMember)) return [`Reply to the group ${through}`, "Every member sees your reply."];
  if (SHARED_ADDRESS.test(to)) return [`Post ${through}`, "Everybody in this channel or group sees your post."];
  return [`Reply ${through}`, "The customer gets your reply."];
}
