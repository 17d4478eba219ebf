import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ConcordJournal } from "../../hub/journal/concord-journal.ts";
import type { Journal } from "../../hub/journal/journal.ts";
import { JournalWriter, recordsOf } from "../../hub/journal/writer.ts";
import { Concord } from "../../node/index.ts";

/** An empty journal for one test. It cleans up after itself. */
interface Subject {
  /** Returns a new client of the same journal. */
  connect(): Journal;
  /** Stops and starts the storage. Earlier clients are unusable afterwards. */
  restart(): Promise<void>;
}

async function inConcord(options: { memory: true } | { dataDir: string }): Promise<Subject> {
  let store = await Concord.open(options);
  onTestFinished(() => store.close());
  return {
    connect: () => new ConcordJournal(store, "journal/"),
    async restart() {
      await store.close();
      store = await Concord.open(options);
    },
  };
}

function onDisk(): Promise<Subject> {
  const dataDir = mkdtempSync(join(tmpdir(), "concord-journal-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  return inConcord({ dataDir });
}

/** Another implementation joins the suite with a row here. The tests assume only what `Journal` documents. */
const IMPLEMENTATIONS = [
  { name: "Concord in memory", isDurable: false, create: () => inConcord({ memory: true }) },
  { name: "Concord on disk", isDurable: true, create: onDisk },
];

const bytes = (text: string) => Buffer.from(text);
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);

async function take(journal: Journal, partition: string, from: number, count: number) {
  const entries: { at: number; entry: Buffer }[] = [];
  for await (const { at, entry } of journal.read(partition, from, new AbortController().signal))
    if (entries.push({ at, entry: Buffer.from(entry) }) === count) break;
  return entries;
}

const texts = async (...args: Parameters<typeof take>) =>
  (await take(...args)).map(({ at, entry }) => `${at} ${entry.toString()}`);

describe.each(IMPLEMENTATIONS)("$name", ({ create, isDurable }) => {
  test("each partition numbers its entries from 0", async () => {
    const journal = (await create()).connect();
    expect(await journal.end("1")).toBe(0);
    expect(await journal.append("1", bytes("a"))).toBe(0);
    expect(await journal.append("10", bytes("other"))).toBe(0);
    expect(await journal.append("1", bytes("b"), 1)).toBe(1);
    expect([await journal.end("1"), await journal.end("10")]).toEqual([2, 1]);
    expect(await texts(journal, "1", 0, 2)).toEqual(["0 a", "1 b"]);
    expect(await texts(journal, "1", 1, 1)).toEqual(["1 b"]);
    expect(await texts(journal, "10", 0, 1)).toEqual(["0 other"]);
  });

  test("entries come back unchanged", async () => {
    const journal = (await create()).connect();
    const entries = [Buffer.alloc(0), Buffer.from(numbers(256)), Buffer.alloc(1400 * 1024, "\xff\0", "latin1")];
    for (const entry of entries) await journal.append("0", entry);
    expect((await take(journal, "0", 0, 3)).map(({ entry }, at) => entry.equals(entries[at]!))).toEqual([
      true,
      true,
      true,
    ]);
  });

  test("an append with another number than the next one fails and stores nothing", async () => {
    const journal = (await create()).connect();
    const failed = { code: "CONCORD_CONDITION_FAILED" };
    await expect(journal.append("0", bytes("early"), 1)).rejects.toMatchObject(failed);
    await journal.append("0", bytes("a"), 0);
    for (const at of [0, 2]) await expect(journal.append("0", bytes("wrong"), at)).rejects.toMatchObject(failed);
    await journal.append("0", bytes("b"));
    expect(await texts(journal, "0", 0, 2)).toEqual(["0 a", "1 b"]);
  });

  test("exactly one of several appends for the same number succeeds", async () => {
    const subject = await create();
    const results = await Promise.allSettled(
      numbers(8).map((each) => subject.connect().append("0", bytes(`${each}`), 0)),
    );
    const winners = numbers(8).filter((each) => results[each]?.status === "fulfilled");
    expect(await texts(subject.connect(), "0", 0, 1)).toEqual(winners.map((each) => `0 ${each}`));
  });

  test("a reader gets the entries of concurrent writers once, under the numbers that they were given", async () => {
    const subject = await create();
    const reading = texts(subject.connect(), "0", 0, 75);
    const acknowledged: string[] = [];
    await Promise.all(
      ["a", "b", "c"].map(async (writer) => {
        const journal = subject.connect();
        for (const each of numbers(25)) {
          const at = await journal.append("0", bytes(writer + String(each)));
          acknowledged[at] = `${at} ${writer}${each}`;
        }
      }),
    );
    expect(await reading).toEqual(acknowledged);
    expect(await texts(subject.connect(), "0", 0, 75)).toEqual(acknowledged);
  });

  test("a reader that waits at the end stops without an error when its signal is aborted", async () => {
    const journal = (await create()).connect();
    const stopping = new AbortController();
    const entries = journal.read("0", 0, stopping.signal)[Symbol.asyncIterator]();
    const waiting = entries.next();
    await journal.append("1", bytes("another partition"));
    await journal.append("1", bytes("another partition"));
    stopping.abort();
    expect(await waiting).toMatchObject({ done: true });
  });

  test("a trim keeps later entries, other partitions and the numbering", async () => {
    const journal = (await create()).connect();
    for (const each of numbers(3))
      for (const partition of ["1", "10"]) await journal.append(partition, bytes(`e${each}`));
    for (const before of [0, 2, 1]) await journal.trim("1", before);
    expect(await texts(journal, "1", 2, 1)).toEqual(["2 e2"]);
    expect(await texts(journal, "10", 0, 1)).toEqual(["0 e0"]);
    await journal.trim("1", 3);
    expect(await journal.end("1")).toBe(3);
    await expect(journal.append("1", bytes("old"), 0)).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    expect(await journal.append("1", bytes("e3"), 3)).toBe(3);
  });

  test.runIf(isDurable)("entries and ends survive a restart", async () => {
    const subject = await create();
    for (const each of numbers(3)) await subject.connect().append("0", bytes(`e${each}`));
    await subject.connect().trim("0", 1);
    await subject.restart();
    expect(await subject.connect().append("0", bytes("e3"))).toBe(3);
    expect(await texts(subject.connect(), "0", 1, 3)).toEqual(["1 e1", "2 e2", "3 e3"]);
  });

  test("a writer keeps records in order, and splits them into entries that the journal accepts", async () => {
    const journal = (await create()).connect();
    const writer = new JournalWriter(journal, "0", { at: 0, offset: 0 }, (error) => expect.fail(error.message));
    const records = numbers(12).map((each) => Buffer.alloc(300_000, each));
    const receipts = records.map((record) => writer.add(record));
    await writer.durable;
    const entries = receipts.at(-1)!.at + 1;
    expect(entries).toBeLessThan(records.length);
    const stored = (await take(journal, "0", 0, entries)).flatMap(({ entry }) => [...recordsOf(entry)]);
    expect(stored.map((record) => [record[0], record.length])).toEqual(numbers(12).map((each) => [each, 300_000]));
  });

  test("a writer that another one has overtaken fails and stores nothing", async () => {
    const subject = await create();
    const failures: Error[] = [];
    const writer = () =>
      new JournalWriter(subject.connect(), "0", { at: 0, offset: 0 }, (error) => failures.push(error));
    const [slow, fast] = [writer(), writer()];
    await fast.add(bytes("fast")).durable;
    await expect(slow.add(bytes("slow")).durable).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    await fast.add(bytes("next")).durable;
    const stored = (await take(subject.connect(), "0", 0, 2)).flatMap(({ entry }) => [...recordsOf(entry)]);
    expect(stored.map(String)).toEqual(["fast", "next"]);
    expect(failures).toHaveLength(1);
  });
});
