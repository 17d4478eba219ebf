import { afterAll, beforeAll, expect, test } from "vitest";
import { ProcessCluster } from "../../chaos/cluster.ts";
import { watchThroughFaults } from "../../chaos/watch-rounds.ts";
import { sized } from "../../support/depth.ts";

// This is a short version of `npm run chaos -- watches`.

const EVENTS = sized(2_000, 30_000);
const KILLS = sized(1, 4);
const NO_FAULTS = { gaps: 0, duplicates: 0, reorderings: 0, torn: 0, wrongLists: 0, examples: [] };

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
});

afterAll(async () => {
  await cluster.stop();
});

test("every API delivers every change once, in order and with its complete txn, despite kills and compactions", async () => {
  const { events, readers } = await watchThroughFaults(cluster, EVENTS, KILLS);
  expect(events).toBeGreaterThanOrEqual(EVENTS);
  expect(readers.map(({ api }) => api)).toEqual(
    ["etcd gRPC", "JSON gateway", "REST events", "WebSocket session", "in process"].flatMap((api) => [api, api]),
  );
  for (const reader of readers) expect(reader).toMatchObject({ api: reader.api, result: NO_FAULTS });
  // At least one reader was disconnected and resumed.
  expect(readers.some(({ result }) => result.resumed > 0)).toBe(true);
});
