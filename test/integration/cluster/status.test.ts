import { Value } from "typebox/value";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ClusterSettings } from "../../../node/contract/cluster/settings.ts";
import { ClusterStatus } from "../../../node/contract/cluster/status.ts";
import type { LeasePage } from "../../../node/contract/rest-inspection.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { until } from "../../support/wait.ts";

/** A request through a proxy does not get the permissions of a local connection. */
const PROXIED = { "x-forwarded-for": "192.0.2.1" };
let cluster: ServerCluster;

beforeAll(async () => {
  cluster = await ServerCluster.start(SILENT_LOGGER, ["--initial-cluster-token=hush-hush"]);
});
afterAll(() => cluster.stop());

const request = (path: string, init: RequestInit = {}) => fetch(`${cluster.urls[0]}${path}`, init);

async function status(query = "", headers = {}): Promise<ClusterStatus> {
  const body: unknown = await (await request(`/api/v1/cluster${query}`, { headers })).json();
  Value.Assert(ClusterStatus, body);
  return body;
}

test("one member reports on all members, and sends only new data after the first response", async () => {
  await expect.poll(async () => (await request("/api/v1/kv/k", { method: "PUT", body: "v" })).ok).toBe(true);
  await (await fetch(`${cluster.urls[1]}/admin/v1/snapshot`)).arrayBuffer();
  const { history } = await until(
    async () => {
      await (await request("/api/v1/kv/k", { method: "PUT", body: "v" })).text();
      await (await request("/api/v1/kv/k")).text();
      const all = await status();
      expect(all.members.map(({ details }) => details?.keys)).toEqual([1, 1, 1]);
      expect(Object.keys(all.members[0]?.details?.load ?? {})).toEqual(
        expect.arrayContaining(["writeP99Ms", "readP99Ms", "syncP99Ms"]),
      );
      expect(new Set(all.members.map(({ details }) => details?.settingsHash)).size).toBe(1);
      expect(all.history?.events).toContainEqual(expect.objectContaining({ type: "backupRead", member: "b" }));
      expect([all.noLeaderSinceMs, all.noMajoritySinceMs]).toEqual([undefined, undefined]);
      return all;
    },
    { intervalMs: 100 },
  );
  const next = (await status(`?since=${history?.cursor}`)).history;
  expect([history?.isComplete, next?.isComplete]).toEqual([true, false]);
  expect(next?.events.filter(({ type }) => type === "backupRead")).toEqual([]);
  expect((await status("?since=nonsense")).history?.isComplete).toBe(true);
});

test("details, history and settings require the monitor capability, and secrets are never shown", async () => {
  const seen = await status("", PROXIED);
  expect(seen.members.map(({ name }) => name)).toEqual(["a", "b", "c"]);
  expect(JSON.stringify(seen)).not.toMatch(/"(details|history|roundTripMs)"/);
  expect((await request("/api/v1/cluster/settings", { headers: PROXIED })).status).toBe(403);
  await until(
    async () => {
      const body: unknown = await (await request("/api/v1/cluster/settings")).json();
      Value.Assert(ClusterSettings, body);
      expect([body.missing, body.settings.filter(({ differs }) => differs)]).toEqual([[], []]);
      expect(JSON.stringify(body)).not.toContain("hush");
      return true;
    },
    { intervalMs: 100 },
  );
});

test("the address of a client that renews a lease requires the monitor capability, even with auth off", async () => {
  const body = JSON.stringify({ ttlSeconds: 600, id: "00000000000000a7" });
  const headers = { "content-type": "application/json" };
  expect((await request("/api/v1/leases", { method: "POST", headers, body })).ok).toBe(true);
  const renewer = async (as = {}): Promise<unknown> => {
    const response = await request("/api/v1/lease-details?id=00000000000000a7", { headers: as });
    return ((await response.json()) as LeasePage).items[0]?.renewer;
  };
  await until(
    async () => {
      await (await request("/api/v1/leases/00000000000000a7/keepalive", { method: "POST" })).text();
      expect(await renewer()).toMatchObject({ member: "a", address: "127.0.0.1" });
      return true;
    },
    { intervalMs: 100 },
  );
  expect(await renewer(PROXIED)).toEqual({ member: "a", timeMs: expect.any(Number) as number });
});

test("stopped members keep their last details, and the last member reports when it lost the majority", async () => {
  await cluster.servers[2]!.stop();
  const silentSinceMs = await until(
    async () => {
      const { members, health, history, noMajoritySinceMs } = await status();
      expect(health.findings).toContainEqual(expect.objectContaining({ code: "memberMissing", members: ["c"] }));
      expect(history?.events).toContainEqual(expect.objectContaining({ type: "stoppedResponding", member: "c" }));
      expect([members[2]?.details?.keys, noMajoritySinceMs]).toEqual([1, undefined]);
      return members[2]!.silentSinceMs!;
    },
    { intervalMs: 100 },
  );
  await cluster.servers[1]!.stop();
  await until(
    async () => {
      const { members, health, noLeaderSinceMs, noMajoritySinceMs } = await status();
      expect(health.state).toBe("unavailable");
      expect(noLeaderSinceMs).toBeDefined();
      expect(noMajoritySinceMs).toBe(members[1]?.silentSinceMs);
      expect(noMajoritySinceMs).toBeGreaterThanOrEqual(silentSinceMs);
      return true;
    },
    { intervalMs: 100 },
  );
});
