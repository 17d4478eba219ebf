import { isUtf8 } from "node:buffer";
import {
  contentIds,
  type Digest,
  type Fields,
  fieldsOf,
  type Item,
  listOf,
  messageOf,
  skip,
  textOf,
  titleOf,
} from "./draft.ts";
import { isoOf, readTime } from "./time.ts";

/**
 * Repairs the encoding of every string in a value. Facebook escapes each byte of UTF-8 as a character of its own, so
 * that "é" arrives as "Ã©".
 */
function repair(value: unknown): Fields {
  const repairText = (_key: string, text: unknown): unknown => {
    if (typeof text !== "string" || /[\u0100-\uffff]/.test(text)) return text;
    const bytes = Buffer.from(text, "latin1");
    return isUtf8(bytes) ? bytes.toString() : text;
  };
  return fieldsOf(JSON.parse(JSON.stringify(value), repairText));
}

export const CHAT_FIELDS = ["title", "thread_path", "threadName", "participants"];
const MEDIA = ["photos", "videos", "audio_files", "gifs", "files", "sticker", "media"];

/** Gives a message of an encrypted chat, or one from before 2019, the fields of Facebook's download. */
function usualForm(entry: unknown): Fields {
  if ("senderName" in fieldsOf(entry)) {
    const { senderName, timestamp, text, ...rest } = fieldsOf(entry);
    return { ...rest, sender_name: senderName, timestamp_ms: timestamp, content: text };
  }
  const message = repair(entry);
  return { timestamp_ms: message["timestamp"], ...message };
}

/** Returns a reader for the messages of one file, which have no ids. `chat` has its `CHAT_FIELDS`. */
export function messengerReader(chat: Fields, digest: Digest): (entry: unknown, where: string) => Item {
  // The number after the name of an encrypted chat is its place in one download.
  const name = textOf(chat["threadName"])?.replace(/_\d+$/, "");
  const { title = name, thread_path: thread } = repair(chat);
  const key = name === undefined ? (thread ?? title) : [name, listOf(chat["participants"]).map(textOf).sort()];
  const conversation = `messenger-${digest(key)}`;
  const idOf = contentIds(digest);
  return (entry, where) => {
    const { sender_name: sender, timestamp_ms: written, content: text, ...rest } = usualForm(entry);
    const time = readTime(written);
    if (time === undefined) return skip(where, 'the message has no readable "timestamp_ms" or "timestamp"');
    const uris = MEDIA.flatMap((field) => rest[field] ?? []).flatMap((file) => textOf(fieldsOf(file)["uri"]) ?? []);
    const paths = uris.filter((uri) => !/^https?:/.test(uri)).map((uri) => uri.replace(/^\.\//, ""));
    return {
      where,
      rank: time,
      paths,
      message: messageOf({
        id: `messenger-${idOf(conversation, time)}`,
        conversation,
        time: isoOf(time),
        role: rest["isUnsent"] === true || rest["is_unsent"] === true ? "notice" : undefined,
        sender,
        text: textOf(text),
        content: { title: titleOf(title), message: rest },
        files: paths.map(() => ({})),
      }),
    };
  };
}
