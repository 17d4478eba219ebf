import { isUtf8 } from "node:buffer";
import {
  contentIds,
  type Digest,
  type Fields,
  fieldsOf,
  type Item,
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

/** Returns a reader for the messages of one message_N.json, which are newest first and have no ids. */
export function messengerReader(chat: Fields, digest: Digest): (entry: unknown, where: string) => Item {
  const { title, thread_path: thread } = repair(chat);
  const conversation = `messenger-${digest(thread ?? title)}`;
  const idOf = contentIds(digest);
  return (entry, where) => {
    const { sender_name: sender, timestamp_ms: written, content: text, ...rest } = repair(entry);
    const time = readTime(written);
    if (time === undefined) return skip(where, 'the message has no readable "timestamp_ms"');
    const id = `messenger-${idOf(conversation, time)}`;
    const content = { title: titleOf(title), message: rest };
    return {
      where,
      rank: time,
      message: messageOf({ id, conversation, time: isoOf(time), sender, text: textOf(text), content }),
    };
  };
}
