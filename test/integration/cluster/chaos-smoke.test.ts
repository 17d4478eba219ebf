import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import { ProcessCluster } from "../../chaos/cluster.ts";
import { blackouts, keyedWrites, killLeaders } from "../../chaos/rounds.ts";
import {
  balancedClient,
  etcd3Client,
  grpcClient,
  keepAliveClient,
  sessionClient,
  type SteadyClient,
  SteadyWriter,
} from "../../chaos/steady-writers.ts";
import { sized } from "../../support/depth.ts";

// This is a short version of `npm run chaos`, with real processes, disks and signals.

const CLIENTS = 8;
const LANES = 4;
const WRITES_BETWEEN = 50;
/** Writers slow down while a member starts, because they would take the processor from it. */
const STARTING_PAUSE_MS = 200;

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
  await cluster.healthy();
});

afterAll(async () => {
  await cluster.stop();
});

test("killing the leader loses no acknowledged write", async () => {
  // The length of the write outage is measured by `npm run chaos`.
  const { result } = await killLeaders(cluster, sized(1, 5), CLIENTS);
  expect(result).toMatchObject({ lost: [], resurrected: [] });
  expect(result.acknowledged).toBeGreaterThan(400);
});

// Members are stopped as Kubernetes stops them, while clients of every kind write through all of them.
test("no request fails and no watch has a gap during a rolling restart", async () => {
  await cluster.healthy();
  const { endpoints } = cluster;
  const clients = [
    grpcClient(endpoints),
    etcd3Client(endpoints),
    await sessionClient(endpoints),
    keepAliveClient(endpoints),
  ];
  await using watcher = await connect({ endpoints });
  const watch = watcher.watch({ prefix: "w/" });
  await watch.started;
  let isStarting = false;
  const paced = (client: SteadyClient): SteadyClient => ({
    ...client,
    put: (key, value) => client.put(key, value).then(() => (isStarting ? delay(STARTING_PAUSE_MS) : undefined)),
  });
  const concurrent = clients.map((client) => new SteadyWriter(paced(client), "w/", LANES));
  // This client has one cursor over the endpoints, so its requests must be sequential.
  const sequential = new SteadyWriter(paced(balancedClient(endpoints)), "w/");
  const writers = [...concurrent, sequential];
  const progress = (): Promise<unknown> =>
    Promise.all([...concurrent.map((writer) => writer.advance(WRITES_BETWEEN)), sequential.advance(3)]);
  const ends = [];
  const restarted = sized([await cluster.leader()], cluster.members);
  for (const member of restarted) {
    await progress();
    ends.push(await cluster.end(member, "SIGTERM"));
    await progress();
    isStarting = true;
    cluster.run(member);
    await cluster.healthy();
    isStarting = false;
  }
  await progress();
  await Promise.all(writers.map(async (writer) => writer.stop()));

  expect(writers.flatMap(({ name, failures }) => failures.map((failure) => `${name}: ${failure}`))).toEqual([]);
  expect(ends).toMatchObject(restarted.map(() => ({ status: 0, signal: null })));
  const acknowledged = new Map(writers.flatMap((writer) => [...writer.acknowledged]));
  const seen = new Map<string, string>();
  for await (const { key, value } of watch) {
    expect(seen.has(key)).toBe(false);
    seen.set(key, value?.text() ?? "");
    if (seen.size === acknowledged.size) break;
  }
  expect(seen).toEqual(acknowledged);
});

test("retried writes with an idempotency key or a sequence number are applied once", async () => {
  const { writes, retries, wrong, differing } = await keyedWrites(cluster, 1, CLIENTS);
  expect({ wrong, differing }).toEqual({ wrong: [], differing: [] });
  expect(writes).toBeGreaterThan(400);
  // The deliberate retries alone exceed this number.
  expect(retries).toBeGreaterThan(10);
});

test("killing all members at once loses no acknowledged write", async () => {
  const { result } = await blackouts(cluster, 1, CLIENTS);
  expect(result).toMatchObject({ lost: [], resurrected: [] });
});
