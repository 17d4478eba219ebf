import { expect, test } from "vitest";
import type { Journal } from "../../../hub/journal/journal.ts";
import { bytesOf, JournalWriter, recordsOf } from "../../../hub/journal/writer.ts";

export const [P0, P1, P10] = ["history-0", "history-1", "history-10"];

/** An empty journal for one test. It cleans up after itself. */
export interface Subject {
  /** Returns a new client of the same journal. */
  connect(): Promise<Journal>;
}

const writerOf = (journal: Journal, at: number, failed: (error: Error) => void) =>
  new JournalWriter(journal, P0, { at, offset: 0 }, { appended: () => undefined, failed });
export const bytes = (text: string) => Buffer.from(text);
export const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);

export async function take(journal: Journal, partition: string, from: number, count: number) {
  const entries: { at: number; entry: Buffer }[] = [];
  for await (const { at, entry } of journal.read(partition, from, new AbortController().signal))
    if (entries.push({ at, entry: Buffer.from(entry) }) === count) break;
  return entries;
}

export const texts = async (...args: Parameters<typeof take>) =>
  (await take(...args)).map(({ at, entry }) => `${at} ${entry.toString()}`);

/** Defines the tests that every journal must pass. They assume only what `Journal` documents. */
export function journalSuite(create: () => Promise<Subject>): void {
  test("each partition numbers its entries from 0", async () => {
    const journal = await (await create()).connect();
    expect(await journal.end(P1)).toBe(0);
    expect(await journal.append(P1, bytes("a"))).toBe(0);
    expect(await journal.append(P10, bytes("other"))).toBe(0);
    expect(await journal.append(P1, bytes("b"), 1)).toBe(1);
    expect([await journal.end(P1), await journal.end(P10)]).toEqual([2, 1]);
    expect(await texts(journal, P1, 0, 2)).toEqual(["0 a", "1 b"]);
    expect(await texts(journal, P1, 1, 1)).toEqual(["1 b"]);
    expect(await texts(journal, P10, 0, 1)).toEqual(["0 other"]);
  });

  test("entries come back unchanged", async () => {
    const journal = await (await create()).connect();
    const entries = [Buffer.alloc(0), Buffer.from(numbers(256)), Buffer.alloc(1400 * 1024, "\xff\0", "latin1")];
    for (const entry of entries) await journal.append(P0, entry);
    const stored = await take(journal, P0, 0, 3);
    expect(stored.map(({ entry }, at) => entry.equals(entries[at]!))).toEqual([true, true, true]);
  });

  test("an append with another number than the next one fails and stores nothing", async () => {
    const journal = await (await create()).connect();
    const failed = { code: "CONCORD_CONDITION_FAILED" };
    await expect(journal.append(P0, bytes("early"), 1)).rejects.toMatchObject(failed);
    // A failed append may use up a number.
    const first = await journal.append(P0, bytes("a"), await journal.end(P0));
    for (const at of [first, first + 9])
      await expect(journal.append(P0, bytes("wrong"), at)).rejects.toMatchObject(failed);
    const second = await journal.append(P0, bytes("b"));
    expect(await texts(journal, P0, 0, 2)).toEqual([`${first} a`, `${second} b`]);
  });

  test("exactly one of several appends for the same number succeeds", async () => {
    const subject = await create();
    const results = await Promise.allSettled(
      (await Promise.all(numbers(8).map(() => subject.connect()))).map((journal, each) =>
        journal.append(P0, bytes(`${each}`), 0),
      ),
    );
    const winners = numbers(8).filter((each) => results[each]?.status === "fulfilled");
    expect(await texts(await subject.connect(), P0, 0, 1)).toEqual(winners.map((each) => `0 ${each}`));
  });

  test("a reader gets the entries of concurrent writers once, under the numbers that they were given", async () => {
    const subject = await create();
    const reading = texts(await subject.connect(), P0, 0, 75);
    const acknowledged: string[] = [];
    await Promise.all(
      ["a", "b", "c"].map(async (writer) => {
        const journal = await subject.connect();
        for (const each of numbers(25)) {
          const at = await journal.append(P0, bytes(writer + String(each)));
          acknowledged[at] = `${at} ${writer}${each}`;
        }
      }),
    );
    expect(await reading).toEqual(acknowledged);
    expect(await texts(await subject.connect(), P0, 0, 75)).toEqual(acknowledged);
  });

  test("a reader that waits at the end stops without an error when its signal is aborted", async () => {
    const journal = await (await create()).connect();
    const stopping = new AbortController();
    const entries = journal.read(P0, 0, stopping.signal)[Symbol.asyncIterator]();
    const waiting = entries.next();
    await journal.append(P1, bytes("another partition"));
    await journal.append(P1, bytes("another partition"));
    stopping.abort();
    expect(await waiting).toMatchObject({ done: true });
  });

  test("a trim keeps later entries, other partitions and the numbering", async () => {
    const journal = await (await create()).connect();
    for (const each of numbers(3))
      for (const partition of [P1, P10]) await journal.append(partition, bytes(`e${each}`));
    for (const before of [0, 2, 1]) await journal.trim(P1, before);
    expect(await texts(journal, P1, 2, 1)).toEqual(["2 e2"]);
    expect(await texts(journal, P10, 0, 1)).toEqual(["0 e0"]);
    await journal.trim(P1, 3);
    expect(await journal.end(P1)).toBe(3);
    expect(await journal.append(P1, bytes("e3"), 3)).toBe(3);
    await expect(journal.append(P1, bytes("old"), 0)).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
  });

  test("a writer keeps records in order, and splits them into entries that the journal accepts", async () => {
    const journal = await (await create()).connect();
    const writer = writerOf(journal, 0, (error) => expect.fail(error.message));
    const records = numbers(12).map((each) => Buffer.alloc(300_000, each));
    const receipts = records.map((record) => writer.add(record));
    await writer.durable;
    const entries = receipts.at(-1)!.at + 1;
    expect(entries).toBeLessThan(records.length);
    const stored = (await take(journal, P0, 0, entries)).flatMap(({ entry }) => Array.from(recordsOf(entry), bytesOf));
    expect(stored.map((record) => [record[0], record.length])).toEqual(numbers(12).map((each) => [each, 300_000]));
  });

  test("a writer that another one has overtaken fails and stores nothing", async () => {
    const subject = await create();
    const failures: Error[] = [];
    const writer = async (at = 0) => writerOf(await subject.connect(), at, (error) => failures.push(error));
    const [slow, fast] = [await writer(), await writer()];
    await fast.add(bytes("fast")).durable;
    await fast.add(bytes("next")).durable;
    await expect(slow.add(bytes("slow")).durable).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    const journal = await subject.connect();
    await (await writer(await journal.end(P0))).add(bytes("last")).durable;
    const stored = (await take(journal, P0, 0, 3)).flatMap(({ entry }) => Array.from(recordsOf(entry), bytesOf));
    expect(stored.map(String)).toEqual(["fast", "next", "last"]);
    expect(failures).toHaveLength(1);
  });
}
