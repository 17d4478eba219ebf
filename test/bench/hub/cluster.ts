import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { decrypt } from "../../../hub/history/keys/cipher.ts";
import { Keys } from "../../../hub/history/keys/keys.ts";
import { parseKeys } from "../../../common/objects/encryption-keys.ts";
import { connect } from "../../../node/client/connect.ts";
import { op } from "../../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { Deployment, type DeploymentOptions } from "../../hub/chaos/deployment/deployment.ts";
import { sum } from "../../support/quantile.ts";
import { followFromProcess, possibleFollowers } from "./followers.ts";
import type { Figures, Table } from "./subjects.ts";
import { inFlight, MB, percentiles, timed } from "./timing.ts";
import { type Kind, Traffic } from "./traffic.ts";
import { cpuSecondsOf, residentBytesOf } from "../system.ts";

// Measures hubs with a Concord cluster, Kafka and a bucket. Each section changes one thing at a time.

export interface ClusterSizes {
  /** Messages per second for each hub. */
  readonly rate: number;
  readonly seconds: number;
  /** The messages for each hub before the first measurement. */
  readonly warmUp: number;
  readonly people: number;
}

/** A member is idle when it uses less than this over a few seconds. */
const IDLE_CORES = 0.05;
const IDLE_CHECK_SECONDS = 5;

export const HUB_TIME = "sent: CPU time of the hubs (µs)";

const KINDS: Kind[] = ["sent", "received"];
const ACTIVE_PEOPLE = 200;
const REMOTE_BUCKET_MS = 30;
const PEOPLE_PREFIX = "hub/data/people/";
const ROWS_IN_TXN = 400;

type Services = Pick<DeploymentOptions, "members" | "kafka" | "flags">;
const REPLICATED: Services = { members: 3, kafka: { brokers: 3 } };
/**
 * Leaves CPU time for several hubs. Each partition saves its position once a second, and with 256 at one hub
 * that cost would hide the differences.
 */
const SMALL: Services = { members: 1, kafka: { brokers: 1 }, flags: ["--partitions=16"] };

/** Runs against 1 and 100 accounts, and then with a million people in the store. */
export async function growth(directory: string, sizes: ClusterSizes): Promise<Table> {
  await using cluster = await Cluster.start(directory, sizes, SMALL);
  await cluster.warmUp();
  const table: Table = { "1 account": await cluster.measureBothLoads() };
  await cluster.traffic.growAccounts(100);
  table["100 accounts"] = await cluster.measureBothLoads();
  await cluster.fill(sizes.people);
  table[`and ${sizes.people.toLocaleString("en")} people`] = await cluster.measureBothLoads();
  return table;
}

/** Sends each message to a different person, whose history is only in the bucket. */
export async function inactive(directory: string, sizes: ClusterSizes): Promise<Table> {
  await using cluster = await Cluster.start(directory, sizes, REPLICATED);
  const { traffic, deployment } = cluster;
  const perColumn = 2 * sizes.rate * sizes.seconds;
  await traffic.addPeople(ACTIVE_PEOPLE, 2.5 * perColumn);
  await traffic.flush();
  await deployment.hubs[0]!.stop("SIGTERM");
  await deployment.hubs[0]!.start();

  let next = ACTIVE_PEOPLE;
  await traffic.saturate(KINDS, perColumn / 2, () => next++);
  await cluster.warmUp();
  const table: Table = { active: await cluster.measure() };
  for (const delayMs of [0, REMOTE_BUCKET_MS]) {
    await traffic.flush();
    if (delayMs > 0) deployment.bucket!.sends = (response, body) => setTimeout(() => response.end(body), delayMs);
    const figures = await cluster.measure(() => next++);
    table[`inactive, bucket +${delayMs} ms`] = { ...figures, ...(await cluster.flush(perColumn)) };
  }
  return table;
}

/** Adds hubs, and load in proportion. Each request goes to a random hub. */
export async function hubs(directory: string, sizes: ClusterSizes): Promise<Table> {
  await using cluster = await Cluster.start(directory, sizes, SMALL);
  await cluster.warmUp();
  const table: Table = { "1 hub": await cluster.measureBothLoads() };
  await addHubs(cluster.deployment, 3);
  await cluster.warmUp();
  table["4 hubs"] = await cluster.measureBothLoads();
  return table;
}

/** Follows people who have a key. With several hubs, each has as many connections, mostly for the others' people. */
export async function clusterFollowers(directory: string, hubCount: number, expected: number): Promise<Figures> {
  await using deployment = await Deployment.start({ directory, hubs: 1, kafka: { brokers: 1 } });
  await using crowds = new AsyncDisposableStack();
  const { hubs } = deployment;
  const count = possibleFollowers(expected);
  await addHubs(deployment, hubCount - 1);
  await addKeys(deployment, count * hubCount);
  const processorSeconds = (): number => sum(hubs.map(({ pid }) => cpuSecondsOf(pid)));
  const before = { memory: meanResidentMb(hubs), seconds: processorSeconds() };
  await Promise.all(
    hubs.map(async ({ port, authorization }, at) =>
      crowds.use(await followFromProcess({ port, authorization, protocol: "SSE", first: at * count, count })),
    ),
  );
  const after = meanResidentMb(hubs);
  const kilobytes = (1000 * (after - before.memory)) / count;
  return {
    "followers at each hub": count,
    "resident memory of a hub before (MB)": before.memory,
    "resident memory of a hub (MB)": after,
    "memory per follower (KB)": kilobytes,
    "at this rate, with 50,000 (MB)": before.memory + 50 * kilobytes,
    "CPU time to connect one (µs)": (1e6 * (processorSeconds() - before.seconds)) / count / hubCount,
  };
}

async function keysOf(deployment: Deployment, store: KeyValueStore): Promise<Keys> {
  const { root } = (await store.read("hub/data/identity"))!.json() as { root: string };
  const [{ wrapping }] = parseKeys(readFileSync(deployment.keyFile), deployment.keyFile);
  const rootKey = Buffer.from(decrypt(wrapping, "root", Buffer.from(root, "base64"))!, "base64");
  return new Keys(store, "hub/data/", rootKey);
}

/** Creates people without messages, which is much faster than through the API. */
async function addKeys(deployment: Deployment, count: number): Promise<void> {
  await using store = await storeOf(deployment);
  const keys = await keysOf(deployment, store);
  await inFlight(
    256,
    (at) => at < count,
    (at) => keys.create(`p${at}`),
  );
}

const meanResidentMb = (servers: readonly { readonly pid: number }[]): number =>
  sum(servers.map(({ pid }) => residentBytesOf(pid))) / servers.length / MB;

/** Resolves when all hubs have their share of the partitions. */
export async function addHubs(deployment: Deployment, count: number): Promise<void> {
  for (let added = 0; added < count; added++) await deployment.addHub();
  for (;;) {
    await delay(100);
    const status = await deployment.hubs[0]!.json<{ partitions: number; hubs: { partitions: number }[] }>(
      "GET",
      "status",
    );
    if (status.hubs.every(({ partitions }) => partitions === status.partitions / deployment.hubs.length)) return;
  }
}

const storeOf = ({ endpoints, rootToken }: Deployment) => connect({ endpoints, credentials: { token: rootToken } });

class Cluster implements AsyncDisposable {
  readonly deployment: Deployment;
  readonly traffic: Traffic;
  readonly #sizes: ClusterSizes;
  #turn = 0;

  private constructor(deployment: Deployment, traffic: Traffic, sizes: ClusterSizes) {
    this.deployment = deployment;
    this.traffic = traffic;
    this.#sizes = sizes;
  }

  static async start(directory: string, sizes: ClusterSizes, services: Services): Promise<Cluster> {
    const deployment = await Deployment.start({ directory, hubs: 1, history: "bucket", ...services });
    return new Cluster(deployment, await Traffic.open(deployment.hubs), sizes);
  }

  readonly #nextActive = (): number => this.#turn++ % ACTIVE_PEOPLE;

  warmUp(): Promise<void> {
    return this.traffic.saturate(KINDS, this.#sizes.warmUp * this.deployment.hubs.length, this.#nextActive);
  }

  async measure(nextPerson = this.#nextActive): Promise<Figures> {
    const { hubs, members } = this.deployment;
    const { seconds } = this.#sizes;
    const rate = this.#sizes.rate * hubs.length;
    const figures: Figures = { "messages per second": rate };
    for (const kind of KINDS) {
      let times: number[] = [];
      const run = async (): Promise<unknown> => (times = await this.traffic.steady(kind, rate, seconds, nextPerson));
      const costs = await this.#costs(kind, rate * seconds, run);
      Object.assign(figures, percentiles(`${kind}: until the response`, times, 50, 99), costs);
    }
    return {
      ...figures,
      "resident memory of a hub (MB)": meanResidentMb(hubs),
      "resident memory of a member (MB)": meanResidentMb(members),
      "requests that got a 503": this.traffic.shed,
    };
  }

  /** Also keeps 32 requests in flight for each hub, so that appends and calls between hubs are batched. */
  async measureBothLoads(): Promise<Figures> {
    const figures = await this.measure();
    const count = (this.#sizes.warmUp / 2) * this.deployment.hubs.length;
    for (const kind of KINDS) Object.assign(figures, await this.#atFullLoad(kind, count));
    return figures;
  }

  async #atFullLoad(kind: Kind, count: number): Promise<Figures> {
    const label = `${kind} at full load`;
    let ms = 0;
    const run = async (): Promise<unknown> =>
      (ms = await timed(() => this.traffic.saturate([kind], count, this.#nextActive)));
    return { ...(await this.#costs(label, count, run)), [`${label}: messages per second`]: (1000 * count) / ms };
  }

  async flush(people: number): Promise<Figures> {
    let ms = 0;
    const costs = await this.#costs("flush", people, async () => (ms = await timed(() => this.traffic.flush())));
    return { ...costs, "flush: people per second": (1000 * people) / ms };
  }

  /** Adds keys with the names and size of people's keys. Their content is random, because no message goes to them. */
  async fill(people: number): Promise<void> {
    await using store = await storeOf(this.deployment);
    const { rows } = await store.page({ prefix: PEOPLE_PREFIX }, { limit: 1 });
    const row = () => op.put(PEOPLE_PREFIX + randomBytes(16).toString("hex"), randomBytes(rows[0]!.value.length));
    const write = () => store.txn({ then: Array.from({ length: ROWS_IN_TXN }, row) }, { compress: false });
    await inFlight(4, (txn) => txn * ROWS_IN_TXN < people, write);
    assert.ok((await store.count({ prefix: PEOPLE_PREFIX })) > people);
    // A member is busy for a while after a bulk write, which would count as the cost of the next messages.
    const busy = (): number => sum(this.deployment.members.map(({ pid }) => cpuSecondsOf(pid)));
    for (let before = -Infinity; busy() - before > IDLE_CORES * IDLE_CHECK_SECONDS;) {
      before = busy();
      await delay(1000 * IDLE_CHECK_SECONDS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.traffic[Symbol.dispose]();
    await this.deployment[Symbol.asyncDispose]();
  }

  /** Returns the growth of each counter, divided by `count`. Reading the counters is outside the CPU times. */
  async #costs(label: string, count: number, work: () => Promise<unknown>): Promise<Figures> {
    const before = { ...(await this.#counters()), ...this.#processorTimes() };
    await work();
    const after = { ...this.#processorTimes(), ...(await this.#counters()) };
    return Object.fromEntries(
      Object.entries(after).map(([name, value]) => [`${label}: ${name}`, (value - before[name]!) / count]),
    );
  }

  #processorTimes(): Figures {
    const { hubs, members, kafka } = this.deployment;
    const groups = { hubs, members, brokers: kafka!.brokers, "load and mocks": [process] };
    return Object.fromEntries(
      Object.entries(groups).map(([name, group]) => [
        `CPU time of the ${name} (µs)`,
        1e6 * sum(group.map(({ pid }) => cpuSecondsOf(pid!))),
      ]),
    );
  }

  async #counters(): Promise<Figures> {
    const { bucket, endpoints, kafka, rootToken } = this.deployment;
    const headers = { authorization: `Bearer ${rootToken}` };
    const metrics = await Promise.all(
      endpoints.map(async (url) => (await fetch(`${url}/metrics`, { headers })).text()),
    );
    const requests = [...metrics.join("").matchAll(/^concord_requests_total\{.*\} (\d+)$/gm)];
    const [broker] = await kafka!.admin(async (admin) => {
      const { topics } = await admin.metadata({ topics: await admin.listTopics() });
      const all = [...topics].map(([name, { partitions }]) => ({ name, partitions: [...partitions.keys()] }));
      return admin.describeLogDirs({ topics: all });
    });
    const partitions = broker!.results.flatMap(({ topics }) => topics).flatMap((topic) => topic.partitions);
    return {
      "bucket requests": bucket!.requests.length,
      "bytes in Kafka, one replica": sum(partitions.map(({ partitionSize }) => Number(partitionSize))),
      "Concord requests": sum(requests.map(([, count]) => Number(count))),
    };
  }
}
