import { expect, onTestFinished, test } from "vitest";
import { Concord } from "../../node/index.ts";
import { ConcordJournal } from "./concord-journal.ts";
import { JournalWriter } from "./writer.ts";

const ENTRY = Uint8Array.of(1, 2, 3);
const PARTITIONS = ["a", "b", "c", "d"];

async function open() {
  const store = await Concord.open({ memory: true });
  onTestFinished(() => store.close());
  const journal = new ConcordJournal(store, "journal/");
  const start = store.status().revision;
  return {
    journal,
    transactions: () => store.status().revision - start,
    ends: () => Promise.all(PARTITIONS.map((partition) => journal.end(partition))),
  };
}

test("appends to several partitions share a transaction", async () => {
  const { journal, transactions, ends } = await open();
  await Promise.all(PARTITIONS.map((partition) => journal.append(partition, ENTRY, 0)));
  expect([transactions(), await ends()]).toEqual([1, [1, 1, 1, 1]]);
});

test("an append with the wrong number fails alone", async () => {
  const { journal, ends } = await open();
  const appends = PARTITIONS.map((partition) => journal.append(partition, ENTRY, partition === "b" ? 7 : 0));
  expect(await Promise.allSettled(appends)).toMatchObject([
    { value: 0 },
    { reason: { code: "CONCORD_CONDITION_FAILED" } },
    { value: 0 },
    { value: 0 },
  ]);
  expect(await ends()).toEqual([1, 0, 1, 1]);
});

test("large entries do not share a transaction", async () => {
  const { journal, transactions, ends } = await open();
  await Promise.all(PARTITIONS.map((partition) => journal.append(partition, new Uint8Array(2 ** 20), 0)));
  expect([transactions(), await ends()]).toEqual([4, [1, 1, 1, 1]]);
});

test("the records that busy writers get in one iteration share entries and a transaction", async () => {
  const { journal, transactions, ends } = await open();
  const listener = { appended: () => undefined, failed: () => undefined };
  const writers = PARTITIONS.map((partition) => new JournalWriter(journal, partition, { at: 0, offset: 0 }, listener));
  for (const writer of writers) writer.add(ENTRY);
  await Promise.resolve();
  for (const writer of writers.slice(1)) writer.add(ENTRY);
  await Promise.all(writers.map((writer) => writer.durable));
  // The first writer was alone when it began.
  expect([transactions(), await ends()]).toEqual([2, [1, 1, 1, 1]]);
});
