import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { KafkaJournal } from "../../../hub/journal/kafka-journal.ts";
import { ConcordError } from "../../../common/errors.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { hasKafka, type KafkaBroker, KafkaCluster } from "../../support/kafka.ts";
import { until } from "../../support/wait.ts";

const SLOWLY = { timeoutMs: 120_000, intervalMs: 50 };
const name = (partition: number) => `history-${partition}`;
const codeOf = (error: unknown) => (ConcordError.is(error) ? error.code : String(error));

/** One append. An entry's text names its owner's term and is unique. */
interface Append {
  readonly partition: number;
  readonly text: string;
  readonly isFence: boolean;
  /** The entry's number, or the code of the error. */
  readonly outcome: number | string;
}

/** Fences and writes a partition as a hub does, but takes it again after each failure, without a lock. */
async function own(journal: KafkaJournal, partition: number, appends: Append[], signal: AbortSignal) {
  const append = async (text: string, at?: number) => {
    const outcome = await journal.append(name(partition), Buffer.from(text), at).catch(codeOf);
    appends.push({ partition, text, isFence: at === undefined, outcome });
    return outcome;
  };
  const isRunning = () => !signal.aborted;
  while (isRunning()) {
    const term = randomUUID();
    let last = await append(`${term} fence`);
    while (typeof last === "number" && isRunning()) last = await append(`${term} ${last + 1}`, last + 1);
    await sleep(Math.random() * 100);
  }
}

/** Returns the valid entries up to a new fence. */
async function recover(journal: KafkaJournal, partition: number) {
  const fence = await journal.append(name(partition), Buffer.alloc(0));
  const entries = new Map<number, string>();
  for await (const { at, entry } of journal.read(name(partition), 0, new AbortController().signal)) {
    if (at === fence) break;
    entries.set(at, Buffer.from(entry).toString());
  }
  return entries;
}

describe.runIf(IS_DEEP && hasKafka())("three brokers", () => {
  let kafka: KafkaCluster;
  beforeAll(async () => {
    kafka = await KafkaCluster.start({ brokers: 3, sessionTimeoutMs: 3000 });
  });
  afterAll(() => kafka.close());

  async function open(topic: string, partitions: number, replicas?: number) {
    const options = { brokers: kafka.addresses, topic, partitions, replicas, logger: SILENT_LOGGER };
    const journal = await KafkaJournal.open(options);
    onTestFinished(() => journal.close());
    return journal;
  }
  const others = (broker: KafkaBroker) => kafka.brokers.filter((each) => each !== broker);
  const leaderOf = async (topic: string, partition: number, brokers?: KafkaBroker[]) =>
    (await kafka.partition(topic, partition, brokers)).leader;
  const inSync = (topic: string, partitions: number[]) =>
    Promise.all(
      partitions.map((each) =>
        expect.poll(() => kafka.partition(topic, each), { interval: 500 }).toHaveProperty("inSync.length", 3),
      ),
    );

  // This test comes first, because it needs brokers that have not asked the controller for producer ids yet.
  test("a hub starts and writes as soon as Kafka has replaced a paused controller", async () => {
    const partitions = [0, 1, 2];
    await open("controlled", partitions.length);
    await inSync("controlled", partitions);
    const paused = kafka.controller;
    paused.pause();
    onTestFinished(() => paused.resume());
    for (const each of partitions)
      for (const broker of others(paused))
        await expect
          .poll(async () => (await kafka.partition("controlled", each, [broker])).inSync, { interval: 500 })
          .not.toContain(paused.id);
    const journal = await open("controlled", partitions.length);
    // An append fails after 10 seconds, and the brokers would wait 30 for the former controller.
    const appends = partitions.map((each) => journal.append(name(each), Buffer.from("a"), 0));
    expect(await Promise.all(appends)).toEqual([0, 0, 0]);
    paused.resume();
    await inSync("controlled", partitions);
  });

  test("a silent broker neither delays the partitions of the others nor costs a new topic a replica", async () => {
    // Kafka assigns no partition to a broker that has just missed its heartbeats, which happens on a busy machine.
    const { journal, silent } = await until(async () => {
      const topic = `spread-${randomUUID()}`;
      const opened = await open(topic, 3, 1);
      const leaders = await Promise.all([0, 1, 2].map((each) => leaderOf(topic, each)));
      expect(leaders.map((leader) => leader?.id).sort()).toEqual([0, 1, 2]);
      return { journal: opened, silent: leaders[0]! };
    }, SLOWLY);
    for (const each of [0, 1, 2]) await journal.append(name(each), Buffer.from("a"), 0);
    silent.pause();
    onTestFinished(() => silent.resume());
    const order: unknown[] = [];
    const append = async (each: number) =>
      order.push(await journal.append(name(each), Buffer.from("b"), 1).catch(codeOf));
    await Promise.all([0, 1, 2].map(append));
    // The silent broker may be the active controller. On a busy machine, replacing it takes longer than `open` waits.
    await until(() => open("meanwhile", 1), SLOWLY);
    silent.resume();
    await inSync("meanwhile", [0]);
    expect(order).toEqual([1, 1, "CONCORD_OUTCOME_UNKNOWN"]);

    // If the next record had the sequence number of the unknown one, Kafka would drop it as a repetition.
    await expect.poll(() => journal.end(name(0))).toBeGreaterThan(0);
    const next = await journal.append(name(0), Buffer.from("c"));
    expect((await recover(journal, 0)).get(next)).toBe("c");
  });

  test("offsets fence two owners while partition leaders are killed and paused", async () => {
    const [contested, alone] = [
      [0, 1, 2],
      [3, 4, 5],
    ];
    const partitions = [...contested, ...alone];
    const [first, second, stale] = [await open("fenced", 6), await open("fenced", 6), await open("fenced", 6)];
    const appends: Append[] = [];
    const stopping = new AbortController();
    onTestFinished(() => stopping.abort());
    const owners = [
      ...partitions.map((each) => own(first, each, appends, stopping.signal)),
      ...contested.map((each) => own(second, each, appends, stopping.signal)),
    ];
    const lastOf = (partition: number) =>
      Number(
        appends.findLast((each) => each.partition === partition && typeof each.outcome === "number")?.outcome ?? 0,
      );
    const progress = () =>
      Promise.all(partitions.map((each) => expect.poll(() => lastOf(each)).toBeGreaterThan(lastOf(each) + 50)));
    await inSync("fenced", partitions);
    await progress();

    const killed = (await leaderOf("fenced", 3))!;
    await killed.kill();
    // A new leader learns the high watermark later than the old one acknowledged entries.
    const acknowledged = lastOf(3);
    const end = await until(() => second.end(name(3)));
    expect(end).toBeGreaterThan(acknowledged);
    await progress();
    await killed.start();
    await inSync("fenced", partitions);

    // This owner knows only the paused leader, whose log ends near the number that the owner wants.
    const paused = (await leaderOf("fenced", 0))!;
    const fence = await stale.append(name(0), Buffer.from("stale fence"));
    paused.pause();
    await expect
      .poll(async () => others(paused).includes((await leaderOf("fenced", 0, others(paused)))!), { interval: 50 })
      .toBe(true);
    await progress();
    const late = stale.append(name(0), Buffer.from("stale late"), fence + 1).catch(codeOf);
    paused.resume();
    appends.push({ partition: 0, text: "stale fence", isFence: true, outcome: fence });
    appends.push({ partition: 0, text: "stale late", isFence: false, outcome: await late });
    expect(await late).toBeTypeOf("string");
    await progress();
    stopping.abort();
    await Promise.all(owners);

    const logs = await Promise.all(partitions.map((each) => recover(second, each)));
    const stored = logs.flatMap((log) => [...log.values()]);
    const texts = new Set(stored);
    const termOf = (text?: string) => text?.split(" ")[0];
    const failed = appends.filter(
      ({ outcome }) => typeof outcome === "string" && outcome !== "CONCORD_OUTCOME_UNKNOWN",
    );
    const violations = {
      lost: appends.filter(
        ({ partition, text, outcome: at }) => typeof at === "number" && logs[partition]!.get(at) !== text,
      ).length,
      duplicated: stored.length - texts.size,
      failedButStored: failed.filter(({ text }) => texts.has(text)).length,
      afterAnotherFence: logs.flatMap((log) =>
        [...log].filter(([at, text]) => !text.endsWith("fence") && termOf(log.get(at - 1)) !== termOf(text)),
      ).length,
    };
    const outcomes: Record<string, number> = {};
    for (const { partition, isFence, outcome } of appends) {
      const key = `${alone.includes(partition) ? "one owner" : "two owners"}: ${typeof outcome === "string" ? outcome : isFence ? "fences" : "entries"}`;
      outcomes[key] = (outcomes[key] ?? 0) + 1;
    }
    console.log(outcomes, violations);
    expect(violations).toEqual({ lost: 0, duplicated: 0, failedButStored: 0, afterAnotherFence: 0 });
    expect(outcomes["two owners: CONCORD_CONDITION_FAILED"]).toBeGreaterThan(0);
  });
});
