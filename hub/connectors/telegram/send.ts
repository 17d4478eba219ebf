import type { MessageFile } from "../../history/model/schema.ts";
import type { Exchange, HttpRequest, Outgoing, Rejected, Retry, Sent } from "../connector.ts";
import { characters, describeFile, type Fields, fieldsOf, idOf, MB, merged, present, textOf } from "../content.ts";
import { type Bot, call, descriptionOf, failureOf, isOk, parametersOf, resultOf } from "./api.ts";
import { emojiOf, isBlank } from "./validate.ts";

/** One message on Telegram. The method for a file depends on its type. */
type Part = { readonly fields: Fields } & ({ readonly method: string } | { readonly file: MessageFile });

/** The types that Telegram shows in the chat. All others are sent as documents. */
const MEDIA = new Map([
  ...["image/jpeg", "image/png", "image/webp"].map((type) => [type, "Photo"] as const),
  ...["audio/mpeg", "audio/mp3", "audio/mp4", "audio/x-m4a"].map((type) => [type, "Audio"] as const),
  ["audio/ogg", "Voice"],
  ["image/gif", "Animation"],
  ["video/mp4", "Video"],
]);
/** These errors depend on the file's content or the person's settings, and do not occur for a document. */
const NEEDS_DOCUMENT = /PHOTO_|IMAGE_PROCESS_FAILED|too big for a photo|VOICE_MESSAGES_FORBIDDEN/;
/** The fields of `native` that every part needs. The others go only to the last part, which has the text. */
const FOR_ALL_PARTS = /^(disable_notification|protect_content|allow_paid_broadcast|\w+_(connection|thread|topic)_id)$/;

/** Converts a thread to a topic id. The General topic of a forum has the number 1, but Telegram rejects that number. */
export const topicOf = (thread: string | undefined): number | undefined =>
  thread === undefined || thread === "1" ? undefined : Number(thread);

export function* send(message: Outgoing, bot: Bot): Exchange<Sent | Retry | Rejected> {
  const parts = partsOf(message);
  let [chat, asDocument] = [message.address, false];
  for (;;) {
    if (message.reaction !== undefined && quotedId(message, chat) === undefined)
      return { result: "rejected", reason: "content", detail: "The message `replyTo` is not in this Telegram chat" };
    const response = yield requestOf(message, parts, { bot, chat, asDocument });
    const movedTo = idOf(parametersOf(response)["migrate_to_chat_id"]);
    if (isOk(response)) {
      const { message_id, chat: actual } = resultOf(response);
      const alias = chat.startsWith("@") ? idOf(fieldsOf(actual)["id"]) : undefined;
      return {
        result: "sent",
        channelId: message_id === 0 ? undefined : idOf(message_id),
        more: message.part + 1 < parts.length,
        aliases: alias === undefined ? undefined : [alias],
        movedTo: chat === message.address ? undefined : chat,
      };
    }
    if (movedTo !== undefined && movedTo !== chat && chat === message.address) chat = movedTo;
    else if (!asDocument && NEEDS_DOCUMENT.test(descriptionOf(response))) asDocument = true;
    else return failureOf(response);
  }
}

/**
 * Splits a message into its requests. The text comes last, so that the buttons are below it. If it fits, it is the
 * caption of the last file.
 */
function partsOf({ text = "", files = [], location }: Outgoing): Part[] {
  const isCaption = files.length > 0 && location === undefined && characters(text) <= 1024;
  const displayed = isBlank(text) ? undefined : text;
  const parts = files.map((file, at): Part => ({
    file,
    fields: { caption: isCaption && at === files.length - 1 ? displayed : undefined },
  }));
  if (location !== undefined) {
    const { latitude, longitude } = location;
    const title = textOf(location.name?.trim()) ?? textOf(location.address?.trim());
    const venue = title && { title, address: textOf(location.address?.trim()) ?? `${latitude}, ${longitude}` };
    parts.push({ method: venue ? "sendVenue" : "sendLocation", fields: { latitude, longitude, ...fieldsOf(venue) } });
  }
  if (parts.length === 0 || (displayed && !isCaption)) parts.push({ method: "sendMessage", fields: { text } });
  return parts;
}

/**
 * Returns Telegram's id of the quoted message, if it is in the same chat. A group that became a supergroup restarts its
 * message ids, so an old id would name another message.
 */
function quotedId({ original }: Outgoing, chat: string): number | undefined {
  const isSameChat = [chat, original?.address].some((each) => each?.startsWith("@")) || original?.address === chat;
  return isSameChat && original?.channelId !== undefined ? Number(original.channelId) : undefined;
}

function requestOf(
  message: Outgoing,
  parts: readonly Part[],
  { bot, chat, asDocument }: { bot: Bot; chat: string; asDocument: boolean },
): HttpRequest {
  const { original, reaction, choices = [], native } = message;
  const quoted = quotedId(message, chat);
  if (reaction !== undefined) {
    const reactions = reaction === "" ? [] : [{ type: "emoji", emoji: emojiOf(reaction) }];
    return call(bot, "setMessageReaction", merged({ chat_id: chat, message_id: quoted, reaction: reactions }, native));
  }
  const part = parts[message.part] as Part;
  const isLast = message.part === parts.length - 1;
  const buttons = choices.map(({ id, text }) => [{ text, callback_data: id }]);
  const directTopic = fieldsOf(fieldsOf(fieldsOf(original?.native)["message"])["direct_messages_topic"])["topic_id"];
  const fields = merged(
    present({
      chat_id: chat,
      message_thread_id: topicOf(message.thread ?? original?.thread),
      direct_messages_topic_id: directTopic,
      ...part.fields,
      reply_parameters:
        message.part === 0 && quoted ? { message_id: quoted, allow_sending_without_reply: true } : undefined,
      reply_markup: isLast && buttons.length > 0 ? { inline_keyboard: buttons } : undefined,
    }),
    Object.fromEntries(Object.entries(fieldsOf(native)).filter(([name]) => isLast || FOR_ALL_PARTS.test(name))),
  );
  if ("method" in part) return call(bot, part.method, fields);
  const { id, url, bytes = 0 } = part.file;
  const { name, type } = describeFile(part.file);
  const isLargePhoto = MEDIA.get(type) === "Photo" && bytes > (id === undefined ? 5 : 10) * MB;
  const kind = (asDocument || isLargePhoto ? undefined : MEDIA.get(type)) ?? "Document";
  return id === undefined
    ? call(bot, `send${kind}`, { [kind.toLowerCase()]: url, ...fields })
    : call(bot, `send${kind}`, fields, { [kind.toLowerCase()]: { fileId: id, name, type } });
}
