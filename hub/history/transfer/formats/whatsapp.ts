import { type Digest, type Item, messageOf, skip, textOf } from "./draft.ts";
import { isoOf, type Zone } from "./time.ts";
import { type Media, mediaOf } from "./whatsapp-files.ts";
import { type Block, splitBody } from "./whatsapp-lines.ts";

/** The parsed content of a block. */
export interface Entry extends Media {
  readonly sender: string | undefined;
  readonly text: string;
  readonly isNotice: boolean;
  /** The whole text of a notice that looks like a message. It keeps the id of a message, as in earlier releases. */
  readonly notice?: string;
}

/** On Android, the notices of a community have a colon before its name, so their first half looks like a sender. */
const COMMUNITY = /comm?uni(?:ty|dad|tà|tat|té)|communauté|komunit|topluluk|сообществ|społeczno/iu;
const SENTENCE_WORDS = 6;

export function entryOf(
  { header, body }: Block,
  hasFile: (name: string) => boolean,
  senders?: ReadonlySet<string>,
): Entry {
  const { sender, text } = splitBody(body, senders);
  if (sender === undefined) return { sender, text, isNotice: true, isMedia: false, names: [], caption: text };
  const media = mediaOf(text, hasFile);
  if (header?.end === "-" && sender.split(" ").length >= SENTENCE_WORDS && COMMUNITY.test(sender))
    return { sender, text, isNotice: false, notice: body, ...media };
  // iPhones write notices with a sender and U+200E. They mark media, places and polls the same way, so exclude those.
  const isSent = header?.isMarked === true || media.names.length > 0 || /:\/\/|\n.|<.*>/.test(text);
  return { sender, text, isNotice: header?.end !== "-" && text.startsWith("\u200e") && !isSent, ...media };
}

const plain = (words = ""): string =>
  words
    .normalize("NFKC")
    .replace(/[\s\u200e]+/g, " ")
    .trim();

/** Returns the fields that identify a message in every export of its chat, with or without media and seconds. */
export const identityOf = (
  { sender, text, isMedia }: Pick<Entry, "sender" | "text" | "isMedia">,
  wallClock: number,
): unknown[] => [Math.floor(wallClock / 60_000), plain(sender), isMedia ? "" : plain(text)];

export const ID_PREFIX = "whatsapp-";
export const idWith = (digest: Digest, conversation: string, identity: readonly unknown[]): string =>
  ID_PREFIX + digest(conversation, ...identity);

export const unreadableBlock = ({ where, header }: Block): Item =>
  skip(
    where,
    header === undefined
      ? "the text does not begin with a date and a time"
      : "the date or time does not exist, has no year, or is in an unknown calendar or language",
  );

export interface Placement {
  readonly where: string;
  readonly id: string;
  readonly conversation: string;
  readonly wallClock: number;
  readonly zone: Zone | undefined;
}

export function draftOf(entry: Entry, { where, id, conversation, wallClock, zone }: Placement): Item {
  const { notice } = entry;
  const text = textOf((notice ?? entry.text).replace(/^\u200e+/, "").trimEnd());
  return {
    where,
    paths: entry.names,
    caption: entry.isMedia ? (entry.names.length > 0 ? entry.caption : "") : undefined,
    message: messageOf({
      id,
      conversation,
      time: isoOf(zone?.(wallClock) ?? wallClock),
      role: entry.isNotice || notice !== undefined ? "notice" : undefined,
      sender: notice === undefined ? entry.sender : undefined,
      text,
      // An empty message, such as a photo that could be viewed once, needs a field to be stored.
      content: text === undefined ? { empty: true } : undefined,
      files: entry.names.map(() => ({})),
    }),
  };
}
