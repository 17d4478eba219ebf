import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Producer } from "@platformatic/kafka";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import type { Journal } from "../../../hub/journal/journal.ts";
import { KafkaJournal, type KafkaJournalOptions } from "../../../hub/journal/kafka-journal.ts";
import { JournalWriter, recordsOf } from "../../../hub/journal/writer.ts";
import { Concord } from "../../../node/index.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { FaultProxy } from "../../support/fault-proxy.ts";
import { freePort } from "../../support/free-port.ts";
import { hasKafka, KafkaCluster } from "../../support/kafka.ts";
import { limitVersions, type Relay, relay } from "./kafka-relay.ts";

const HAS_KAFKA = hasKafka();
const [P0, P1, P10] = ["history-0", "history-1", "history-10"];

/** An empty journal for one test. It cleans up after itself. */
interface Subject {
  /** Returns a new client of the same journal. */
  connect(): Promise<Journal>;
  /** Stops and starts the storage. Earlier clients are unusable afterwards. */
  restart(): Promise<void>;
}

async function inConcord(options: { memory: true } | { dataDir: string }): Promise<Subject> {
  let store = await Concord.open(options);
  onTestFinished(() => store.close());
  return {
    connect: () => Promise.resolve(new ConcordJournal(store, "journal/")),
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

/** Starting a broker takes seconds, so the tests in this file share one. */
let kafka: KafkaCluster;
let relayPort: number | undefined;
let proxy: FaultProxy;

beforeAll(async () => {
  if (!HAS_KAFKA) return;
  proxy = await FaultProxy.open(() => relayPort ?? kafka.brokers[0]!.port);
  const proxyPort = Number(new URL(proxy.url).port);
  kafka = await KafkaCluster.start({ advertise: (port, _, listener) => (listener === "client" ? proxyPort : port) });
});
afterAll(() => HAS_KAFKA && Promise.all([kafka.close(), proxy.close()]));

async function openKafka(options: Partial<KafkaJournalOptions> = {}): Promise<KafkaJournal> {
  const defaults = { brokers: kafka.addresses, topic: randomUUID(), partitions: 1, logger: SILENT_LOGGER };
  const journal = await KafkaJournal.open({ ...defaults, ...options });
  onTestFinished(() => journal.close());
  return journal;
}

function inKafka(): Promise<Subject> {
  const topic = randomUUID();
  return Promise.resolve({
    connect: () => openKafka({ topic, partitions: 11 }),
    restart: () => kafka.brokers[0]!.restart(),
  });
}

/** Another implementation joins the suite with a row here. The tests assume only what `Journal` documents. */
const IMPLEMENTATIONS = [
  { name: "Concord in memory", isAvailable: true, restarts: false, create: () => inConcord({ memory: true }) },
  { name: "Concord on disk", isAvailable: true, restarts: true, create: onDisk },
  { name: "Kafka", isAvailable: HAS_KAFKA, restarts: true, create: inKafka },
];

const failing = (failed: (error: Error) => void) => ({ appended: () => undefined, failed });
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

describe.each(IMPLEMENTATIONS)("$name", ({ create, isAvailable, restarts }) => {
  beforeEach(({ skip }) => skip(!isAvailable, "Kafka is not installed: node test/support/kafka.ts"));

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
    expect((await take(journal, P0, 0, 3)).map(({ entry }, at) => entry.equals(entries[at]!))).toEqual([
      true,
      true,
      true,
    ]);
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

  test.runIf(restarts)("entries and ends survive a restart", async () => {
    const subject = await create();
    for (const each of numbers(3)) await (await subject.connect()).append(P0, bytes(`e${each}`));
    await (await subject.connect()).trim(P0, 1);
    await subject.restart();
    expect(await (await subject.connect()).append(P0, bytes("e3"))).toBe(3);
    expect(await texts(await subject.connect(), P0, 1, 3)).toEqual(["1 e1", "2 e2", "3 e3"]);
  });

  test("a writer keeps records in order, and splits them into entries that the journal accepts", async () => {
    const journal = await (await create()).connect();
    const writer = new JournalWriter(
      journal,
      P0,
      { at: 0, offset: 0 },
      failing((error) => expect.fail(error.message)),
    );
    const records = numbers(12).map((each) => Buffer.alloc(300_000, each));
    const receipts = records.map((record) => writer.add(record));
    await writer.durable;
    const entries = receipts.at(-1)!.at + 1;
    expect(entries).toBeLessThan(records.length);
    const stored = (await take(journal, P0, 0, entries)).flatMap(({ entry }) => [...recordsOf(entry)]);
    expect(stored.map((record) => [record[0], record.length])).toEqual(numbers(12).map((each) => [each, 300_000]));
  });

  test("a writer that another one has overtaken fails and stores nothing", async () => {
    const subject = await create();
    const failures: Error[] = [];
    const writer = async () =>
      new JournalWriter(
        await subject.connect(),
        P0,
        { at: 0, offset: 0 },
        failing((error) => failures.push(error)),
      );
    const [slow, fast] = [await writer(), await writer()];
    await fast.add(bytes("fast")).durable;
    await fast.add(bytes("next")).durable;
    await expect(slow.add(bytes("slow")).durable).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    const journal = await subject.connect();
    const end = { at: await journal.end(P0), offset: 0 };
    await new JournalWriter(
      journal,
      P0,
      end,
      failing((error) => failures.push(error)),
    ).add(bytes("last")).durable;
    const stored = (await take(journal, P0, 0, 3)).flatMap(({ entry }) => [...recordsOf(entry)]);
    expect(stored.map(String)).toEqual(["fast", "next", "last"]);
    expect(failures).toHaveLength(1);
  });
});

const [PRODUCE, FETCH, OFFSETS, METADATA, CREATE, PRODUCER_ID, CONFIGS, ENLARGE] = [0, 1, 2, 3, 19, 22, 32, 37];

function connectThrough(between: Relay): void {
  relayPort = between.port;
  onTestFinished(() => {
    relayPort = undefined;
    between[Symbol.dispose]();
  });
}

describe.runIf(HAS_KAFKA)("a broker that waits for a silent controller, and has no producer ids", () => {
  const [UNKNOWN_SERVER_ERROR, COORDINATOR_LOAD_IN_PROGRESS] = [-1, 14];

  test.each([
    { when: "after the first write", hadIds: true },
    { when: "from the start", hadIds: false },
  ])("$when, accepts the write after one whose outcome is unknown", async ({ hadIds }) => {
    const topic = randomUUID();
    const faults = { hasIds: hadIds, failsWrites: false };
    connectThrough(
      await relay(kafka.brokers[0]!.port, ({ key }, response) => {
        // The error codes follow the throttle time, and the name of the topic and the index of the partition.
        if (key === PRODUCER_ID && !faults.hasIds) response.writeInt16BE(COORDINATOR_LOAD_IN_PROGRESS, 9);
        if (key === PRODUCE && faults.failsWrites)
          response.writeInt16BE(UNKNOWN_SERVER_ERROR, response.indexOf(topic) + topic.length + 5);
      }),
    );
    const journal = await openKafka({ topic });
    await journal.append(P0, bytes("a"), 0);
    Object.assign(faults, { hasIds: false, failsWrites: true });
    await expect(journal.append(P0, bytes("b"), 1)).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
    faults.failsWrites = false;
    // With the numbering of the unknown record, Kafka would drop this one as a repetition.
    await journal.append(P0, bytes("c"));
    await journal.append(P0, bytes("d"), 3);
    expect(await texts(journal, P0, 0, 4)).toEqual(["0 a", "1 b", "2 c", "3 d"]);
  });
});

describe.runIf(HAS_KAFKA)("a broker with older versions of the protocol", () => {
  const limit = async (newest: Record<number, number>) =>
    connectThrough(await limitVersions(kafka.brokers[0]!.port, newest));

  test.each([0, 1, 2])("works with the oldest usable versions plus %i", async (more) => {
    const oldest = { [PRODUCE]: 7, [OFFSETS]: 4, [CREATE]: 4, [PRODUCER_ID]: 1, [CONFIGS]: 2, [ENLARGE]: 1 };
    await limit(Object.fromEntries(Object.entries(oldest).map(([key, version]) => [key, version + more])));
    const topic = randomUUID();
    await openKafka({ topic });
    const journal = await openKafka({ topic, partitions: 2 });
    for (const at of [0, 1]) await journal.append(P1, Buffer.from(`entry ${at}`), at);
    const read = await journal.read(P1, 1, new AbortController().signal).next();
    expect([read.value, await journal.end(P1)]).toEqual([{ at: 1, entry: Buffer.from("entry 1") }, 2]);
  });

  test("is rejected at the start, with every request that is too old", async () => {
    await limit({ [METADATA]: 8, [FETCH]: 11, [PRODUCE]: 7 });
    await expect(openKafka()).rejects.toThrow(
      /not compatible .* Metadata 0 to 8, and the hub needs version 12; it supports Fetch 4 to 11, .* 13\. Upgrade/,
    );
  });

  test("needs no request for creating a topic that exists", async () => {
    const topic = randomUUID();
    await openKafka({ topic });
    await limit({ [CREATE]: 3 });
    await openKafka({ topic });
    await expect(openKafka()).rejects.toThrow("it supports CreateTopics 2 to 3");
  });
});

describe.runIf(HAS_KAFKA)("only Kafka", () => {
  const configure = (topic: string, configs: Record<string, string>) =>
    kafka.admin((admin) =>
      admin.createTopics({
        topics: [topic],
        partitions: 1,
        replicas: 1,
        configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
      }),
    );

  /** Starts an append, and cuts its connection after the broker has stored the record. */
  async function withLostResponse(journal: Journal, append: () => Promise<number>) {
    await journal.append(P0, bytes("warm"));
    proxy.answersToPass = 0;
    const outcome = append().catch((error: unknown) => error);
    await expect.poll(() => proxy.answersLost).toBeGreaterThan(0);
    proxy.cut();
    [proxy.answersToPass, proxy.answersLost] = [Infinity, 0];
    return outcome;
  }

  test("an append whose response is lost is stored once, with and without a number", async () => {
    const journal = await openKafka();
    expect(await withLostResponse(journal, () => journal.append(P0, bytes("fence")))).toBe(1);
    expect(await withLostResponse(journal, () => journal.append(P0, bytes("a"), 3))).toBe(3);
    expect(await journal.end(P0)).toBe(4);
    expect(await texts(journal, P0, 0, 4)).toEqual(["0 warm", "1 fence", "2 warm", "3 a"]);
  });

  test("a void append is not reported as failed if the outcome of an earlier attempt is unknown", async () => {
    const journal = await openKafka();
    const outcome = await withLostResponse(journal, () => journal.append(P0, bytes("late"), 0));
    expect(outcome).toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
  });

  test("readers skip a duplicate and the records of other programs", async () => {
    const topic = randomUUID();
    const journal = await openKafka({ topic });
    await journal.append(P0, bytes("a"), 0);
    const producer = new Producer({ clientId: "other", bootstrapBrokers: kafka.addresses });
    onTestFinished(() => producer.close());
    const duplicate = { topic, value: bytes("a"), headers: new Map([[bytes("at"), bytes("0")]]) };
    await producer.send({ messages: [duplicate, { topic, value: bytes("foreign") }] });
    await journal.append(P0, bytes("b"), 3);
    expect(await texts(journal, P0, 0, 2)).toEqual(["0 a", "3 b"]);
  });

  test("a read fails if retention has removed its first entry, or the partition is shorter", async () => {
    const topic = randomUUID();
    const journal = await openKafka({ topic });
    for (const each of numbers(3)) await journal.append(P0, bytes(`e${each}`));
    await kafka.admin((admin) =>
      admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: 0, offset: 2n }] }] }),
    );
    await expect(take(journal, P0, 1, 1)).rejects.toThrow(/needs entry 1 .* retention removed those before 2/);
    await expect(take(journal, P0, 9, 1)).rejects.toThrow(/needs entry 9 .* ends before it/);
    expect(await texts(journal, P0, 2, 1)).toEqual(["2 e2"]);
  });

  test("a topic keeps its id when it is enlarged, and a replaced topic is noticed", async () => {
    const topic = randomUUID();
    const [small, large] = [await openKafka({ topic }), await openKafka({ topic, partitions: 2 })];
    expect(large.id).toBe(small.id);
    await large.append(P1, bytes("a"), 0);
    await kafka.admin((admin) => admin.deleteTopics({ topics: [topic] }));
    await expect.poll(async () => (await openKafka({ topic })).id).not.toBe(small.id);
    await expect(take(small, P0, 0, 1)).rejects.toThrow("was replaced");
  });

  test("every unsafe setting of an existing topic is named, with the command that corrects it", async () => {
    const unsafe = {
      "cleanup.policy": "compact,delete",
      "retention.ms": "3600000",
      "retention.bytes": "1000000000",
      "max.message.bytes": "1048588",
      "min.insync.replicas": "2",
      "unclean.leader.election.enable": "true",
    };
    await configure("unsafe", unsafe);
    const { message } = (await openKafka({ topic: "unsafe" }).catch((error: unknown) => error)) as Error;
    for (const [name, value] of Object.entries(unsafe)) expect(message).toContain(`${name}=${value}`);
    expect(message).toContain("--add-config cleanup.policy=delete,retention.ms=604800000,");
  });

  test("replicas that a topic or the cluster lacks are named", async () => {
    await openKafka({ topic: "single" });
    await expect(openKafka({ topic: "single", replicas: 3 })).rejects.toThrow("has 1 of 3 replicas");
    await expect(openKafka({ replicas: 3 })).rejects.toThrow(/Cannot create .* only 1 broker/);
  });

  test("one broker that responds is enough, and otherwise each address is named", async () => {
    const nobody = `127.0.0.1:${await freePort()}`;
    await openKafka({ brokers: [nobody, ...kafka.addresses] });
    await expect(openKafka({ brokers: [nobody] })).rejects.toThrow(
      `Cannot connect to Kafka at ${nobody} (connect ECONNREFUSED ${nobody}). Check --kafka`,
    );
  });
});
