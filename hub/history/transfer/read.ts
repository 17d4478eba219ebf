import type { Backend } from "../model/backend.ts";
import { readChatGpt } from "./formats/chatgpt.ts";
import { type Digest, type Fields, fieldsOf, type Item, listOf, skip, textOf } from "./formats/draft.ts";
import { JsonLinesReader, parseLine, peopleOf } from "./formats/json-lines.ts";
import { messengerReader } from "./formats/messenger.ts";
import { readTelegram } from "./formats/telegram.ts";
import { UTC_NOTE, type Zone } from "./formats/time.ts";
import { Calendar, type DateOrder } from "./formats/whatsapp-time.ts";
import { type Block, BlockReader, identityOf, whatsAppReader } from "./formats/whatsapp.ts";
import { type Source, type SourceFile, unreadable } from "./source.ts";
import { type JsonValue, readJson, readLines, readText } from "./text.ts";

// Feeds files to the parsers in formats/. Most are read twice, first to collect information about the whole file.

export type ImportFormat = "concord" | "jsonl" | "chatgpt" | "telegram" | "whatsapp" | "messenger";

export interface Context {
  readonly backend: Backend;
  readonly person: string;
  readonly source: Source;
  readonly digest: Digest;
  readonly conversation: string | undefined;
  readonly dateOrder: DateOrder | undefined;
  readonly zone: Zone | undefined;
}

type Reader = (file: SourceFile, context: Context) => AsyncIterable<Item>;

const CHATS = ["$", "$.chats.list.*", "$.left_chats.list.*"];
const MESSAGES = CHATS.map((chat) => `${chat}.messages.*`);
const HEAD_CHARACTERS = 64 * 1024;

/** Detects a file's format from its content, or throws an error that says what to import instead. */
export async function detect(file: SourceFile, source: Source): Promise<ImportFormat> {
  let head = "";
  for await (const { text } of readText(file)) if ((head += text).length >= HEAD_CHARACTERS) break;
  const isOwnExport = source.archive?.has("files.jsonl") === true;
  if (isOwnExport && head === "") return "concord";
  if (/^\s*\[\s*[{\]]/.test(head)) {
    if (/"(mapping|current_node|create_time)"\s*:|^\s*\[\s*\]/.test(head)) return "chatgpt";
    throw unreadable("it is a JSON array, but not ChatGPT's export; for JSON Lines, write one message on each line");
  }
  if (/^\s*\{/.test(head)) {
    const multiline = /^\s*\{[ \t]*\n/.test(head);
    try {
      for await (const { path, value } of readJson(file, MESSAGES)) {
        const message = fieldsOf(value);
        if ("role" in message) break;
        if ("sender_name" in message && "timestamp_ms" in message) return "messenger";
        if (path.length > 2 || "date_unixtime" in message || ("date" in message && "type" in message))
          return "telegram";
      }
    } catch (error) {
      // JSON Lines is not one JSON document, and its reader reports errors line by line.
      if (multiline) throw error;
    }
    if (multiline)
      throw unreadable(
        "this JSON has no messages from Telegram or Messenger; for JSON Lines, write one message on each line",
      );
    return isOwnExport ? "concord" : "jsonl";
  }
  const lines = head.split("\n", 20);
  const blocks = new BlockReader();
  for (const line of lines) {
    blocks.push(line, "");
    if (blocks.last?.stamp) return "whatsapp";
    if (typeof parseLine(line) !== "string") return "jsonl";
  }
  if (head.trim() === "") throw unreadable("the file is empty, or begins with nothing but white space");
  if (/^\s*</.test(head)) throw unreadable("it is HTML or XML; export the chat again and choose JSON");
  throw unreadable(
    "its format is unknown; expected Concord's export, JSON Lines, or an export of ChatGPT, Telegram, WhatsApp or Messenger",
  );
}

async function* jsonLines(file: SourceFile, { person, zone, digest }: Context): AsyncGenerator<Item> {
  let first: string | undefined;
  let [several, included] = [false, false];
  for await (const [line] of readLines(file)) {
    for (const name of /person/i.test(line) ? peopleOf(fieldsOf(parseLine(line))) : []) {
      several ||= name !== (first ??= name);
      included ||= name === person;
    }
  }
  if (several && !included) {
    throw unreadable(
      `it has the messages of several people, such as ${JSON.stringify(first)}, and none of ${JSON.stringify(person)}; import it once for each person, under the name in the field "person"`,
    );
  }
  const reader = new JsonLinesReader(digest, zone, several ? person : undefined);
  for await (const [line, where] of readLines(file)) {
    if (line.trim() === "") continue;
    const fields = parseLine(line);
    try {
      yield* typeof fields === "string" ? [skip(where, fields)] : [...reader.read(fields, where)];
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      yield skip(where, "the line is nested too deeply");
    }
  }
}

async function* concord(file: SourceFile, context: Context): AsyncGenerator<Item> {
  const attachments = new Map<unknown, Fields>();
  const index = context.source.archive?.get("files.jsonl");
  for await (const [line] of index ? readLines(index) : []) {
    const info = fieldsOf(parseLine(line));
    if ("id" in info) attachments.set(info["id"], info);
  }
  const unused = new Set(attachments.keys());
  for await (const item of jsonLines(file, context)) {
    if (!("message" in item) || !Array.isArray(item.message.files)) {
      yield item;
      continue;
    }
    const files = listOf(item.message.files)
      .map(fieldsOf)
      .map((each) => ({ ...attachments.get(each["id"]), ...each }));
    for (const { id } of files) unused.delete(id);
    const paths = files.map(({ id }) => (typeof id === "string" ? `files/${id}/` : undefined));
    yield { ...item, paths, message: { ...item.message, files } };
  }
  for (const id of unused)
    yield skip(`attachment ${textOf(id) ?? ""}`, "no message refers to it, so it was not imported", 0);
}

async function* chatgpt(file: SourceFile, { digest }: Context): AsyncGenerator<Item> {
  for await (const { path, value } of readJson(file, ["$.*"]))
    yield* readChatGpt(value, `conversation ${Number(path[0]) + 1}`, digest);
}

/** Yields each message with these fields of its chat, which may come after the messages. */
async function* chatMessages(
  file: SourceFile,
  fields: string[],
): AsyncGenerator<[message: unknown, chat: Fields, where: string]> {
  const chats = new Map<string, Fields>();
  const chatOf = ({ path }: JsonValue): string => (path.length > 2 ? path.slice(0, 3).join() : "");
  for await (const entry of readJson(file, [
    ...MESSAGES,
    ...CHATS.flatMap((chat) => fields.map((field) => `${chat}.${field}`)),
  ])) {
    const field = entry.path.at(-1);
    if (typeof field === "string") chats.set(chatOf(entry), { ...chats.get(chatOf(entry)), [field]: entry.value });
  }
  for await (const entry of readJson(file, MESSAGES)) {
    const { path, value } = entry;
    const chat = path.length > 2 ? `${path[0] === "chats" ? "" : "left "}chat ${Number(path[2]) + 1}, ` : "";
    yield [value, chats.get(chatOf(entry)) ?? {}, `${chat}message ${Number(path.at(-1)) + 1}`];
  }
}

async function* telegram(file: SourceFile, { digest, zone }: Context): AsyncGenerator<Item> {
  for await (const [message, chat, where] of chatMessages(file, ["id", "type", "name"]))
    yield* readTelegram(message, chat, where, digest, zone);
}

async function* messenger(file: SourceFile, { digest }: Context): AsyncGenerator<Item> {
  let read: ReturnType<typeof messengerReader> | undefined;
  for await (const [message, chat, where] of chatMessages(file, ["title", "thread_path"]))
    yield (read ??= messengerReader(chat, digest))(message, where);
}

async function* readBlocks(file: SourceFile): AsyncGenerator<Block> {
  const blocks = new BlockReader();
  for await (const [line, where] of readLines(file)) {
    const block = blocks.push(line, where);
    if (block) yield block;
  }
  if (blocks.last) yield blocks.last;
}

async function* whatsapp(file: SourceFile, context: Context): AsyncGenerator<Item> {
  const calendar = new Calendar(context.dateOrder);
  let first: Block | undefined;
  for await (const block of readBlocks(file)) {
    if (!block.stamp) continue;
    calendar.observe(block.stamp, block.where);
    // Notices are alike in all chats. iOS gives them a sender, and marks them with U+200E.
    const written = ({ sender, text }: Block): boolean => sender !== undefined && !text.startsWith("\u200e");
    if (!first || (!written(first) && written(block))) first = block;
  }
  const doubt = calendar.doubt();
  if (doubt !== undefined) throw unreadable(doubt);
  if (!first?.stamp) return;
  if (!context.zone) yield UTC_NOTE;
  async function* read(conversation: string): AsyncGenerator<Item> {
    // Anyone in a chat can type a file name, so the files beside a text file are not searched.
    const reader = whatsAppReader(
      conversation,
      context.digest,
      calendar,
      context.zone,
      (name) => context.source.archive?.has(name.normalize()) ?? false,
    );
    for await (const block of readBlocks(file)) yield reader(block);
  }
  // An export does not name its chat, so the first message does. Chats that begin alike are numbered.
  const name = `whatsapp-${context.digest(identityOf(first, calendar.read(first.stamp) ?? 0))}`;
  let conversation = context.conversation ?? name;
  for (
    let number = 2;
    context.conversation === undefined && (await holdsOtherChat(conversation, read(conversation), context));
    number++
  ) {
    conversation = `${name}-${number}`;
  }
  yield* read(conversation);
}

const SHARED_MESSAGES = 10;

/** Two exports are of the same chat if one contains the other, or if they share many of the newest stored messages. */
async function holdsOtherChat(
  conversation: string,
  items: AsyncIterable<Item>,
  { backend, person }: Context,
): Promise<boolean> {
  const page = await backend.list(person, { conversation, limit: 200 });
  const stored = new Set(page.items.filter(({ id, role }) => id.startsWith("whatsapp-") && !role).map(({ id }) => id));
  if (stored.size === 0) return false;
  let [shared, total, last] = [0, 0, ""];
  for await (const item of items) {
    if (!("message" in item) || item.message.role) continue;
    last = item.message.id;
    total += 1;
    if (stored.has(last)) shared += 1;
  }
  if (shared >= Math.min(stored.size, total, SHARED_MESSAGES)) return false;
  // An earlier export may end before the page begins.
  return page.cursor === undefined || (await backend.get(person, last)) === undefined;
}

export const READERS: Readonly<Record<ImportFormat, Reader>> = {
  concord,
  jsonl: jsonLines,
  chatgpt,
  telegram,
  whatsapp,
  messenger,
};
