import { buffer } from "node:stream/consumers";
import { unzipSync } from "fflate";
import { parquetReadObjects } from "hyparquet";
import { expect, test, vi } from "vitest";
import type { Download } from "../model/backend.ts";
import type { Message } from "../model/schema.ts";
import { exportArchive, type ExportSource } from "./export.ts";

async function* stream<Item>(items: Iterable<Item>) {
  for (const item of items) yield await Promise.resolve(item);
}

/** A history with a message for each text, which counts how often it is read. */
function historyOf(texts: readonly string[] = []) {
  const base = { person: "ann", conversation: "default", time: "2027-01-05T23:30:00.000Z", status: "complete" };
  const messages = texts.map((text, at) => ({ ...base, id: `m${at + 1}`, position: at + 1, changed: at + 1, text }));
  return { flow: "ann", messages, read: vi.fn(() => stream([messages.map((message) => JSON.stringify(message))])) };
}

const attachment = (id: string, name: string, ...chunks: string[]): Download => ({
  id,
  name,
  type: "text/plain",
  bytes: chunks.join("").length,
  content: stream(chunks.map((chunk) => Buffer.from(chunk))),
});

async function exported(source: ExportSource, files: Download[] = []) {
  const entries = unzipSync(await buffer(exportArchive({ source, files: stream(files) })));
  const text = (name: string) => Buffer.from(entries[name]!).toString();
  const lines = (name: string) =>
    text(name)
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Message);
  const rows = await parquetReadObjects({ file: entries["messages.parquet"]!.slice().buffer });
  return { names: Object.keys(entries), text, lines, parquet: rows.map(({ message }) => message as Message) };
}

test("an archive has the messages twice, the attachments and their list", async () => {
  const ann = historyOf(["a\0b\n", "💬"]);
  const archive = await exported(ann, [attachment("f1", "Grüße.txt", "ab", "", "c"), attachment("f2", "empty")]);
  expect(archive.names).toEqual([
    "messages.parquet",
    "messages.jsonl",
    "files/f1/Grüße.txt",
    "files/f2/empty",
    "files.jsonl",
  ]);
  expect(archive.lines("messages.jsonl")).toEqual(ann.messages);
  expect(archive.parquet).toEqual(archive.lines("messages.jsonl"));
  expect([archive.text("files/f1/Grüße.txt"), archive.text("files/f2/empty")]).toEqual(["abc", ""]);
  expect(archive.lines("files.jsonl")[0]).toEqual({ id: "f1", name: "Grüße.txt", type: "text/plain", bytes: 3 });
});

test("an empty history gives empty files", async () => {
  const archive = await exported(historyOf());
  expect([archive.parquet, archive.text("messages.jsonl"), archive.text("files.jsonl")]).toEqual([[], "", ""]);
});

test.each([
  ["../../etc/passwd", ".._.._etc_passwd"],
  ["C:\\a\n.txt", "C__a_.txt"],
  ["..", "._"],
  ["", "_"],
  ["nul.txt", "_nul.txt"],
  ["a\u202Etxt.exe", "a_txt.exe"],
  [`${"é".repeat(200)}.png`, `${"é".repeat(98)}.png`],
])("the file name %j becomes %j", async (name, safe) => {
  const { names } = await exported(historyOf(), [attachment("f1", name)]);
  expect(names[2]).toBe(`files/f1/${safe}`);
});

test.each([
  { count: 3, reads: 1 },
  { count: 50, reads: 2 },
])("both files have the same $count messages", async ({ count, reads }) => {
  const ann = historyOf(Array<string>(count).fill("x".repeat(200_000)));
  const archive = await exported(ann);
  const ids = Array.from({ length: count }, (_, index) => `m${index + 1}`);
  expect(archive.parquet.map(({ id }) => id)).toEqual(ids);
  expect(archive.lines("messages.jsonl").map(({ id }) => id)).toEqual(ids);
  expect(ann.read).toHaveBeenCalledTimes(reads);
});

test("an attachment is read only as far as the archive is, and is closed when the reader stops", async () => {
  const state = { chunks: 0, closed: false };
  function* endless() {
    try {
      for (; ; state.chunks++) yield new Uint8Array(2 ** 16);
    } finally {
      state.closed = true;
    }
  }
  let bytes = 0;
  const files = stream([{ ...attachment("f1", "endless"), content: stream(endless()) }]);
  for await (const chunk of exportArchive({ source: historyOf(), files })) if ((bytes += chunk.length) > 2 ** 22) break;
  await expect.poll(() => state.closed).toBe(true);
  expect(state.chunks).toBeLessThan(64 + 16);
});

test("a read that fails ends the archive with its error", async () => {
  const error = new Error("The file is damaged");
  function* damaged() {
    yield new Uint8Array(10);
    throw error;
  }
  const file = { ...attachment("f1", "damaged"), content: stream(damaged()) };
  await expect(exported(historyOf(), [file])).rejects.toBe(error);
});
