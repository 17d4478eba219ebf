import type { ChannelEvent, IncomingFile, MessageReceived, Received } from "../connector.ts";
import { describeFile, type Fields, fieldsOf, idOf, isFields, listOf, numberOf, present, textOf } from "../content.ts";
import { type Bot, call } from "./api.ts";

const words = (text: string): string[] => text.split(/\s+/);

/**
 * The kinds of update that the hub requests. Telegram leaves out reactions and changes of members unless they are
 * named.
 */
export const UPDATE_TYPES = words(`message edited_message channel_post edited_channel_post callback_query
  message_reaction message_reaction_count my_chat_member chat_member chat_join_request business_connection
  business_message edited_business_message deleted_business_messages guest_message inline_query chosen_inline_result
  shipping_query pre_checkout_query purchased_paid_media poll poll_answer chat_boost removed_chat_boost managed_bot`);

/** A message with a field that matches is a service message, which no person wrote. */
const SERVICE = new RegExp(
  `^(${words(`(new|left|delete)_chat_.+ chat_(owner_.+|shared|background_set) .+_(created|changed) pinned_message
  migrate_.+ .+_payment users?_shared (unique_)?gift gift_upgrade_sent connected_website write_access_allowed
  passport_data proximity_alert_triggered boost_added checklist_tasks_.+ (general_)?forum_topic_.+ video_chat_.+
  giveaway_(winners|completed) poll_option_.+ suggested_post_(?!info).+ web_app_data`).join("|")})$`,
);

/** The fields with a file, and the type if Telegram names none. An animation also has `document`, so order matters. */
const FILE_TYPES = {
  photo: "image/jpeg",
  animation: "video/mp4",
  video: "video/mp4",
  video_note: "video/mp4",
  voice: "audio/ogg",
  audio: undefined,
  document: undefined,
  sticker: "image/webp",
};

/** A message that has any other field keeps its whole update in `native`. */
const TRANSLATED = new Set(
  words(`message_id message_thread_id is_topic_message from sender_chat chat date edit_date reply_to_message text
  caption media_group_id photo animation video video_note voice audio document location venue`),
);

export function receiveUpdates(updates: readonly unknown[], bot: Bot): Received {
  const presses = updates.flatMap((update) => idOf(fieldsOf(fieldsOf(update)["callback_query"])["id"]) ?? []);
  return {
    events: updates.flatMap(eventsOf),
    // The pressed button shows a spinner until this request arrives.
    requests: presses.map((id) => call(bot, "answerCallbackQuery", { callback_query_id: id })),
  };
}

function eventsOf(native: unknown): ChannelEvent[] {
  const [type = "", body = {}] = Object.entries(fieldsOf(native)).find(([, value]) => isFields(value)) ?? [];
  const item = fieldsOf(body);
  const chat = item["chat"] ?? fieldsOf(item["message"])["chat"] ?? item["from"] ?? item["user"];
  const address = idOf(fieldsOf(chat)["id"]);
  const notice = { kind: "notice", address, native } as const;
  if (address === undefined) return [notice];
  const author = fieldsOf(item["sender_chat"] ?? item["actor_chat"] ?? item["from"] ?? item["user"]);
  const sender = idOf(author["id"]);
  const seconds = numberOf(item["edit_date"] ?? item["date"]) ?? 0;
  const base = {
    address,
    sender: sender === address ? undefined : sender,
    senderName: textOf(["title", "first_name", "last_name"].flatMap((name) => textOf(author[name]) ?? []).join(" ")),
    timeMs: seconds > 0 && seconds < 2 ** 32 ? Math.round(seconds * 1000) : undefined,
  };
  const id = idOf(item["message_id"]);
  const key = `update/${idOf(fieldsOf(native)["update_id"])}/${seconds}`;
  if (type === "callback_query") {
    const press = pressOf(item);
    return [press === undefined ? notice : { kind: "message", ...base, ...press }];
  }
  if (id === undefined) return [notice];
  if (type === "message_reaction") return [{ kind: "message", ...base, key, replyTo: id, ...reactionOf(item, native) }];
  // Business and guest chats are separate from the bot's own chat with the same id, so a reply would be misrouted.
  if (!/^(edited_)?(message|channel_post)$/.test(type)) return [notice];
  const [to, from] = [idOf(item["migrate_to_chat_id"]), idOf(item["migrate_from_chat_id"])];
  if (to ?? from) return [{ kind: "moved", address: from ?? address, to: to ?? address }, notice];
  const names = Object.keys(item).filter((name) => item[name] !== null);
  if (names.some((name) => SERVICE.test(name))) return [notice];
  const content = contentOf(item);
  const isComplete = (content.text ?? content.files ?? content.location) && names.every((name) => TRANSLATED.has(name));
  const message = { ...base, ...content, native: isComplete ? undefined : native };
  if (type.startsWith("edited_")) return [{ kind: "edit", ...message, channelId: id }];
  // Every message that Telegram has not published yet has the id 0.
  return [{ kind: "message", ...message, ...(id === "0" ? { key } : { channelId: id }), replyTo: quotedOf(item) }];
}

/**
 * Returns the forum topic of a message. A reply outside a topic has a thread id too, which Telegram rejects when
 * sending.
 */
const threadOf = (message: Fields): string | undefined =>
  message["is_topic_message"] === true ? idOf(message["message_thread_id"]) : undefined;

/**
 * Returns the id of the message that this one replies to. In a topic, every message that is not a reply quotes the
 * creation of the topic, which does not count.
 */
function quotedOf(message: Fields): string | undefined {
  const quoted = fieldsOf(message["reply_to_message"]);
  return quoted["forum_topic_created"] ? undefined : idOf(quoted["message_id"]);
}

function contentOf(message: Fields): Pick<MessageReceived, "text" | "files" | "location" | "thread" | "album"> {
  const venue = fieldsOf(message["venue"]);
  const point = fieldsOf(message["location"] ?? venue["location"]);
  const [latitude = NaN, longitude = NaN] = [numberOf(point["latitude"]), numberOf(point["longitude"])];
  const place = present({ name: textOf(venue["title"]), address: textOf(venue["address"]) });
  const file = fileOf(message);
  return {
    text: textOf(message["text"]) ?? textOf(message["caption"]),
    files: file && [file],
    location: Math.abs(latitude) <= 90 && Math.abs(longitude) <= 180 ? { latitude, longitude, ...place } : undefined,
    thread: threadOf(message),
    album: idOf(message["media_group_id"]),
  };
}

function fileOf(message: Fields): IncomingFile | undefined {
  for (const [field, usualType] of Object.entries(FILE_TYPES)) {
    // A photo is a list of its sizes.
    const sizes = [message[field]].flat().map(fieldsOf);
    const file = sizes.sort((a, b) => (numberOf(a["width"]) ?? 0) - (numberOf(b["width"]) ?? 0)).at(-1) ?? {};
    const channelId = textOf(file["file_id"]);
    if (channelId === undefined) continue;
    const stickerType = file["is_video"] ? "video/webm" : file["is_animated"] ? "application/x-tgsticker" : undefined;
    const given = { name: textOf(file["file_name"]), type: textOf(file["mime_type"]) ?? stickerType ?? usualType };
    const { name, type } = describeFile(present(given));
    return present({ channelId, name, type, bytes: numberOf(file["file_size"]) });
  }
  return undefined;
}

function pressOf(query: Fields): Partial<MessageReceived> | undefined {
  const [id, choice] = [idOf(query["id"]), textOf(query["data"])];
  if (id === undefined || choice === undefined) return undefined;
  const message = fieldsOf(query["message"]);
  const buttons = listOf(fieldsOf(message["reply_markup"])["inline_keyboard"]).flat().map(fieldsOf);
  const text = textOf(buttons.find((button) => button["callback_data"] === choice)?.["text"]);
  return { key: `press/${id}`, choice, text, replyTo: idOf(message["message_id"]), thread: threadOf(message) };
}

/** A person can have several reactions to a message. This picks the one that was added, or else one that remains. */
function reactionOf(change: Fields, native: unknown): Pick<MessageReceived, "reaction" | "native"> {
  const emojiIn = (list: unknown): string[] => listOf(list).flatMap((each) => textOf(fieldsOf(each)["emoji"]) ?? []);
  const [before, now] = [emojiIn(change["old_reaction"]), emojiIn(change["new_reaction"])];
  const count = listOf(change["new_reaction"]).length;
  return {
    reaction: count === 0 ? "" : (now.findLast((emoji) => !before.includes(emoji)) ?? now.at(-1)),
    native: count > Math.min(now.length, 1) ? native : undefined,
  };
}
