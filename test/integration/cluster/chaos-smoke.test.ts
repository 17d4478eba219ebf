import { afterAll, beforeAll, expect, test } from "vitest";
import { ProcessCluster } from "../../chaos/cluster.ts";
import { blackouts, keyedWrites, killLeaders, terminateLeaders } from "../../chaos/rounds.ts";
import { balancedClient } from "../../chaos/steady-writers.ts";
import { sized } from "../../support/depth.ts";

// This is a short version of `npm run chaos`, with real processes, disks and signals.

const CLIENTS = 8;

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

test("a leader that shuts down transfers leadership, and no request fails", async () => {
  const { ends, failures } = await terminateLeaders(cluster, 1, balancedClient(cluster.endpoints));
  expect(failures).toEqual([]);
  expect(ends).toMatchObject([{ status: 0, signal: null }]);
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
