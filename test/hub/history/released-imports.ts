import type { ImportOptions } from "../../../hub/history/transfer/import.ts";

// Files that version 0.2.0 imported, and that are read differently today. Changing one invalidates its recording.

export const SALT = "salt";

interface Case {
  readonly files: readonly string[];
  readonly options?: ImportOptions;
  /** The messages that 0.2.0 reported as skipped, and that are added now. */
  readonly unread?: number;
}

const android = (...lines: string[]): string => lines.map((line) => `23/06/2026, ${line}\n`).join("");
const iphone = (...lines: string[]): string =>
  lines.map((line) => `${line.includes("omitted") ? "\u200e" : ""}[23/06/2026, ${line}\r\n`).join("");
const lines = (...values: unknown[]): string => values.map((value) => JSON.stringify(value)).join("\n");

const documents = iphone(
  "10:00:00] Ann: Hi",
  "10:01:00] Ann: Offer.pdf • \u200e2 pages \u200edocument omitted",
  "10:01:10] Ann: \u200eimage omitted",
  "10:01:20] Ann: Look \u200eimage omitted",
);
const start = ["09:00:00] Bob: \u200eMessages are encrypted.", "10:00:00] Ann: Happy new year"];

export const RELEASED_IMPORTS: Readonly<Record<string, Case>> = {
  "an ordinary chat": { files: [android("10:00 - Ann left", "10:00 - Bob: ok\nfine", "10:00 - Bob: ok\nfine")] },
  "documents and captions without media": { files: [documents] },
  "a chat with a given conversation": { files: [documents], options: { conversation: "bob" } },
  "a chat that begins with a document": { files: [documents.slice(documents.indexOf("\n") + 1)] },
  "a chat that begins with a photo": { files: [iphone("10:00:00] Ann: \u200eimage omitted", "10:01:00] Bob: Nice")] },
  "chats that begin alike": {
    files: [
      iphone(...start, "10:01:00] Bob: Thanks", "10:02:00] Bob: Bye"),
      iphone(...start, "10:01:00] Eve: You too"),
    ],
  },
  "a chat and its longer export": {
    files: [
      iphone(...start, "10:01:00] Bob: a"),
      iphone(...start, "10:01:00] Bob: a", "10:02:00] Bob: b", "10:03:00] Bob:c"),
    ],
  },
  "a name that ends in a dot": {
    files: [android("10:00 - Ann: DOC-20260623-WA0001. (file attached)", "10:00 - Ann: <Media omitted>")],
  },
  "pasted messages": {
    files: [
      android("16:11 - Ann: See\n[21/06/2026, 10:16] Cy: I will pay\nsoon", "16:12 - Bob: Good"),
      iphone("16:11:00] Ann: This\n[22/06/2026, 10:16:00] Dan: I paid", "16:12:00] Bob: Fine"),
    ],
  },
  "a date order that only a pasted message proves": {
    files: ["01/02/2026, 16:11 - Ann: See\n[21/01/2026, 10:16] Cy: I will pay\n"],
  },
  "names without a space": {
    files: [iphone("02:28:09] Bob:好的", "02:28:37] Ann: 你好", "02:28:50] Bob:地址: 中山路")],
  },
  "stamps without a dash": {
    files: [
      "13. 6. 2018. 21:25:15 Ana: Dan\n13. 6. 2018. 21:26:00 +385 91 555 0101: Bok\n14. 6. 2018. 09:00:00 Ivo: Jutro\n",
    ],
    unread: 1,
  },
  "Buddhist years": {
    files: ["[3/18/2569 BE, 09:05:44] Ann: Morning\r\n[3/18/2569 BE, 14:56:01] Bob: Afternoon\r\n"],
    unread: 1,
  },
  "lines with role and content": {
    files: [
      lines(
        { role: "user", parts: [{ text: "Hi" }] },
        { role: "user", content: "Oslo?" },
        { role: "assistant", content: [{ type: "text", text: "Norway" }], model: "m" },
        { messages: [{ role: "user", content: "Listed" }] },
      ),
    ],
    unread: 1,
  },
  "an encrypted chat of Messenger on one line": {
    files: [
      lines({
        participants: ["Ann", "Bob"],
        threadName: "Bob_1",
        messages: ["Lunch?", "Yes"].map((text, at) => ({ senderName: "Ann", text, timestamp: 1_780_000_000_000 + at })),
      }),
    ],
  },
  "Facebook's download, Telegram and ChatGPT": {
    files: [
      lines({
        title: "Us",
        messages: [{ sender_name: "Ann", timestamp_ms: 1_780_000_000_000, photos: [{ uri: "a.jpg" }] }],
      }),
      lines({ id: 1, messages: [{ id: 1, date_unixtime: "1780000000", poll: { question: "When?" } }] }),
      lines([
        { id: "c", current_node: "a", mapping: { a: { message: { content: { parts: ["A\ue200cite\ue201"] } } } } },
      ]),
    ],
  },
};
