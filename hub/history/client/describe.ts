import type { Contact, Message, MessageFile, OrderItem } from "../model/schema.ts";

// Describes any message in words, for models and for people. It runs in browsers too. The words are derived at
// each read, so that a quote follows a deletion or an erasure.

type Fields = Readonly<Record<string, unknown>>;

export interface DescribeOptions {
  /** The message that `replyTo` names, if the reader may see it. */
  readonly quoted?: Message | undefined;
}

/** Limits on the length and depth of notes, because the sender controls the size of the content that they describe. */
const LIMITS = { preview: 300, note: 4000, notes: 8000, depth: 8 } as const;

/** These fields of a channel's JSON say who wrote when, or repeat another message, which may be private or erased. */
const ENVELOPE =
  /^(from|to|user|sender|recipient|chat|date|time|timestamp|type|context|quote|reply|external|forward|pinned|via|group|business|direct|ephemeral|receiver|author|edit|channelId|errors|metadata)(_.+|[A-Z].*)?$/;
/** These fields mean nothing to a reader, at any depth. */
const NOISE =
  /^(id|mid|seq|sha256|vcard|thumb.*|.*(entities|token)|(file|persistent|catalog|app|wa|message)_.*id|(is|has|allows)_.+|(reply_to|pinned)_.+|(?!rich_).+_message)$/;
/**
 * The native fields that can accompany a text, each mapped to the message field that holds it. Release 0.2.0 kept them
 * only in `native`.
 */
const KINDS: Readonly<Record<string, keyof Message>> = {
  order: "order",
  referral: "links",
  referred_product: "links",
  story: "links",
  attachments: "links",
};
/** The WhatsApp message types that are translated into the hub's fields. Other types may carry more than their text. */
const TRANSLATED = /^(text|image|audio|video|document|location|interactive|button|contacts|order|reaction)$/;

const isFields = (value: unknown): value is Fields => typeof value === "object" && value !== null;
const fieldsOf = (value: unknown): Fields => (isFields(value) ? value : {});
const spaced = (name: string): string => name.replaceAll("_", " ");

/** Shortens a text to one line, without splitting a character. */
function lineOf(text: string, length: number): string {
  const line = text.slice(0, length).replace(/[\s\u0085]+/g, " ");
  return text.length > length ? `${line.replace(/[\ud800-\udbff]$/, "")}…` : line.trim();
}

function note(kind: string, ...parts: (string | number | undefined)[]): string {
  const words = parts.filter((part) => part !== undefined && part !== "").join(", ");
  return `[${lineOf(words === "" ? kind : `${kind}: ${words}`, LIMITS.note)}]`;
}

/** Parses a string that contains a JSON object, as forms and unusual events do. Other values are returned unchanged. */
function parsed(value: unknown): unknown {
  try {
    return typeof value === "string" && value.startsWith("{") ? JSON.parse(value) : value;
  } catch {
    return value;
  }
}

/** Lists the values in any JSON with their names. It leaves out the names that match `skipped`. */
function wordsOf(given: unknown, skipped?: RegExp, depth = 0): string {
  const value = parsed(given);
  if (!isFields(value)) return typeof value === "string" ? value : value === undefined ? "" : JSON.stringify(value);
  if (depth === LIMITS.depth) return "…";
  const isList = Array.isArray(value);
  let words = "";
  for (const [name, each] of Object.entries(value)) {
    if (words.length > LIMITS.note) break;
    const inner = each === null || skipped?.test(name) === true ? "" : wordsOf(each, skipped, depth + 1);
    if (inner === "") continue;
    words += `${words === "" ? "" : isList ? "; " : ", "}${isList ? "" : `${spaced(name)}: `}${inner}`;
  }
  return depth > 0 && !isList && words !== "" ? `(${words})` : words;
}

/** Finds the message in an update of Telegram or in an event of Messenger. Other channels do not wrap it. */
function itemOf(native: unknown): Fields {
  const event = fieldsOf(parsed(native));
  const { message, ...rest } = event;
  if ("update_id" in event) return fieldsOf(Object.values(event).find(isFields));
  return isFields(message) ? { ...rest, ...message } : event;
}

/**
 * Returns notes for the content that only `native` has. If the message has other content too, most of `native` is
 * formatting, so only some kinds are described.
 */
function nativeNotes(message: Message, isAlone: boolean): string[] {
  const item = itemOf(message.native);
  const { sticker = item["sticker_id"], context, unsupported } = item;
  if (message.placeholder === true || isFields(unsupported) || item["is_unsupported"] === true)
    return [note("message that the channel does not show", wordsOf(fieldsOf(unsupported)["type"]))];
  if (sticker !== undefined && sticker !== null) return [note("sticker", wordsOf(fieldsOf(sticker)["emoji"]))];
  const { story } = fieldsOf(item["reply_to"]);
  const parts = { story, ...item, referred_product: fieldsOf(context)["referred_product"] };
  const notes = Object.entries<unknown>(parts).flatMap(([name, value]) => {
    if (value === undefined || value === null || ENVELOPE.test(name) || NOISE.test(name)) return [];
    // The text of a poll or a checklist has its question and its options.
    if (!isAlone && (name === "poll" || name === "checklist")) return [note(name)];
    const field = Object.hasOwn(KINDS, name) ? KINDS[name] : undefined;
    const isMissing = field !== undefined && (message[field] ?? message.files ?? message.location) === undefined;
    if (!isAlone && !isMissing && (name !== item["type"] || TRANSLATED.test(name))) return [];
    // An application may have removed or changed a text that `native` still has.
    return [note(spaced(name), message.edited === undefined ? wordsOf(value, NOISE) : "")];
  });
  return isAlone && notes.length === 0 && typeof item["type"] === "string" ? [note(spaced(item["type"]))] : notes;
}

const soundOf = ({ type = "" }: MessageFile): string | undefined =>
  type.startsWith("audio/ogg") ? "voice note" : type.startsWith("audio/") ? "audio" : undefined;

/** Returns a message's files. Up to 0.4.0, only `native` said whether a link of Instagram is a picture or a video. */
export function filesOf({ files = [], native }: Message): MessageFile[] {
  const { attachments } = itemOf(native);
  if (!Array.isArray(attachments)) return files;
  return files.map((file) => {
    const own: unknown = attachments.find((each) => fieldsOf(fieldsOf(each)["payload"])["url"] === file.url);
    const kind = ["image", "audio", "video"].find((each) => each === fieldsOf(own)["type"]);
    return file.url === undefined || kind === undefined ? file : { type: `${kind}/*`, ...file };
  });
}

/** The words for the files of which only the kind is known. Their links are signed, long and useless to a reader. */
const KIND_WORDS = new Map([
  ["image/*", "photo"],
  ["audio/*", "audio"],
  ["video/*", "video"],
]);

function fileNote(file: MessageFile): string {
  const kind = file.name === undefined ? KIND_WORDS.get(file.type ?? "") : undefined;
  if (kind !== undefined) return note(kind);
  return note("file", file.name ?? file.url ?? file.type ?? file.error ?? "unnamed", soundOf(file));
}

/** Leaves out the file of a shared post or story, which `links` describes. */
const unlinkedFilesOf = (message: Message): MessageFile[] =>
  filesOf(message).filter(({ url }) => url === undefined || message.links?.some((link) => link.url === url) !== true);

function filePreview(file: MessageFile): string {
  const kind = file.type?.startsWith("image/") === true ? "photo" : soundOf(file);
  return kind === undefined ? fileNote(file) : note(kind);
}

const contactNote = ({ name, phones = [], emails = [] }: Contact): string =>
  note("contact", name, phones.join(", "), emails.join(", "));

const orderLine = ({ id, quantity = 1, price, currency }: OrderItem): string =>
  `${quantity} × ${id}${price === undefined ? "" : ` at ${[price, currency].join(" ").trim()} each`}`;

/**
 * Returns a line in brackets for each part of a message other than its text and its quote.
 *
 * @param shown - the fields that the caller presents in its own way
 */
export function notesOf(message: Message, shown: readonly (keyof Message)[] = []): string[] {
  const { location, template, reaction, choice, choices, order, form, contacts = [], links = [] } = message;
  const values = message.templateText === undefined ? Object.values<string>(template?.values ?? {}) : [];
  const byField: Partial<Record<keyof Message, string[] | undefined>> = {
    files: unlinkedFilesOf(message).map(fileNote),
    location: location && [note("location", location.name, location.address, location.latitude, location.longitude)],
    template: template && [note("template", template.name, values.join(", "))],
    reaction: reaction === undefined ? [] : [reaction === "" ? note("reaction removed") : note("reaction", reaction)],
    choice: choice === undefined ? [] : [note("button pressed", choice)],
    choices: choices && [note("buttons", choices.map(({ text }) => text).join(" | "))],
    order: order && [note("order", order.map(orderLine).join("; "))],
    form: form && [note("form", wordsOf(form, /^flow_token$/))],
    contacts: contacts.map(contactNote),
    links: links.map(({ type, title, id, url }) => note(type, title, id, url)),
  };
  const entries = Object.entries(byField) as [keyof Message, string[] | undefined][];
  const isAlone = textOf(message).trim() === "" && entries.every(([, notes = []]) => notes.length === 0);
  const all = [
    ...entries.flatMap(([field, notes = []]) => (shown.includes(field) ? [] : notes)),
    ...nativeNotes(message, isAlone),
    ...(message.forwarded === true ? [note("forwarded")] : []),
  ];
  let length = 0;
  const kept = all.filter((each) => (length += each.length + 1) <= LIMITS.notes);
  return kept.length < all.length ? [...kept, note(`${all.length - kept.length} more`)] : kept;
}

/** Returns what a message says in its sender's own words. */
export const textOf = ({ text, templateText, content }: Message): string =>
  text ?? templateText ?? (typeof content === "string" ? content : "");

/** Returns the start of what a message quotes, or undefined if that is unknown or has been deleted. */
export function quoteOf({ quote, replyTo }: Message, quoted: Message | undefined): string | undefined {
  if (quoted?.status === "deleted") return undefined;
  const { text = "", partial } = quote ?? {};
  // The quoted text is stored with the reply, so it may be stale if the original has since been edited or deleted.
  const isDoubtful = quoted ? quoted.edited !== undefined : partial === true && replyTo !== undefined;
  if (text !== "" && !isDoubtful) return lineOf(text, LIMITS.note);
  return quoted && previewOf(quoted);
}

/** Returns the quote, the text and the notes of a message. It is empty if the message has only structured `content`. */
export function linesOf(message: Message, { quoted }: DescribeOptions = {}): string[] {
  const quote = quoteOf(message, quoted);
  const lines = [quote === undefined ? "" : note("in reply to", quote), textOf(message), ...notesOf(message)];
  return lines.filter((line) => line !== "");
}

/** Describes a message of any kind: its text, and a line in brackets for everything else. It is never empty. */
export function describeMessage(message: Message, options?: DescribeOptions): string {
  const words = linesOf(message, options).join("\n");
  return words.trim() === "" ? wordlessNote(message) : words;
}

function wordlessNote({ status, content }: Message): string {
  if (isFields(content)) return note("data", wordsOf(content));
  return note(status === "deleted" ? "deleted message" : "empty message");
}

/** Describes a message in one short line, without its quote. */
export function previewOf(message: Message): string {
  const text = textOf(message);
  const files = unlinkedFilesOf(message).map(filePreview);
  const notes = notesOf(message, text === "" ? ["files"] : ["files", "choice", "choices", "template"]);
  const words = [text, ...files, ...notes].join(" ").trim();
  return lineOf(words === "" ? wordlessNote(message) : words, LIMITS.preview);
}
