import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { jsonLogger } from "../../../common/observability/log.ts";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { runCommand } from "../../support/command.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { rewritingProxy } from "../../support/network/rewriting-proxy.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { etcdClient } from "../../support/test-server.ts";
import { until } from "../../support/wait.ts";
import { allocate, initialCluster, memberAt, storeForTest } from "../fixtures.ts";

const TIMEOUT_MS = 120_000;
const [A, B, C] = [0, 1, 2];
const snapshot = (endpoints: string, ...argv: string[]) =>
  runCommand(["snapshot", ...argv, "-o", "json"], { endpoints });

/** Imitates a member of 0.7.0, which rejects the parameter `stale`, and never asks a quorum for a snapshot. */
async function asLastRelease(url: string): Promise<string> {
  const proxy = await rewritingProxy(Number(new URL(url).port), (path, query) => {
    if (path !== "/admin/v1/snapshot") return path + query;
    return query === "" ? `${path}?stale=true` : `${path}?unknown=true`;
  });
  onTestFinished(() => proxy[Symbol.asyncDispose]());
  return proxy.url;
}

// The tests continue one another: c misses a write, runs alone, and then the others return.
describe("a member that has missed a write", { timeout: TIMEOUT_MS }, () => {
  let cluster: ServerCluster;
  let folder: string;
  let revision: number;
  const at = (member: number): string => cluster.urls[member]!;
  const put = (key: string) =>
    until(async () => (await fetch(`${at(A)}/api/v1/kv/${key}`, { method: "PUT", body: "v" })).ok, { intervalMs: 50 });

  beforeAll(async () => {
    folder = temporaryFolder();
    cluster = await ServerCluster.start(jsonLogger({ level: "fatal", stream: process.stderr }));
    await cluster.servers[C]!.stop();
    await put("missed");
    ({ revision } = JSON.parse((await snapshot(at(B), "save", join(folder, "good.snap"))).out) as { revision: number });
    await Promise.all([A, B].map((member) => cluster.servers[member]!.stop()));
    await cluster.restart(C);
  }, TIMEOUT_MS);
  afterAll(() => cluster.stop());

  test("gives no backup, and the error names the way to rescue its data", async () => {
    const [alone, among, older, rest] = await Promise.all([
      snapshot(at(C), "save", join(folder, "alone.snap"), "--timeout=60s"),
      snapshot(cluster.urls.join(), "save", join(folder, "among.snap"), "--timeout=60s"),
      snapshot(await asLastRelease(at(C)), "save", join(folder, "older.snap"), "--timeout=60s"),
      fetch(`${at(C)}/admin/v1/snapshot`),
    ]);
    for (const result of [alone, among, older])
      expect(result).toMatchObject({ status: 69, err: expect.stringContaining("--stale") });
    expect(await rest.json()).toMatchObject({ code: "CONCORD_NO_LEADER" });
    expect(readdirSync(folder)).toEqual(["good.snap"]);
  });

  test("still answers etcd's Snapshot call", async () => {
    const etcd = etcdClient(new URL(at(C)).host);
    onTestFinished(() => etcd.close());
    expect(await etcd.serverStream("Maintenance", "Snapshot", {}).next()).toHaveProperty("blob");
  });

  test("gives a stale backup on request, which says so", async () => {
    const own = temporaryFolder();
    const file = join(own, "rescued.snap");
    expect((await snapshot(at(C), "save", file, "--stale")).err).toContain("is stale");
    for (const argv of [
      ["save", file, "--stale"],
      ["verify", file],
      ["drill", file],
    ])
      expect(JSON.parse((await snapshot(at(C), ...argv)).out)).toMatchObject({ stale: true, revision: 1 });
    expect(JSON.parse((await snapshot("", "list", own)).out)).toMatchObject({ clusters: [{ stale: true }] });
  });

  test("never replaces a current backup with it", async () => {
    const file = join(folder, "good.snap");
    const before = readFileSync(file);
    for (const flags of [["--stale"], ["--stale", "--overwrite"], ["--diverged"]])
      expect(await snapshot(at(C), "save", file, ...flags)).toMatchObject({ status: 74 });
    expect(readFileSync(file)).toEqual(before);
  });

  test("catches up before a backup once there is a quorum", async () => {
    await Promise.all([A, B].map((member) => cluster.restart(member)));
    await put("later");
    for (const url of [at(C), await asLastRelease(at(C))]) {
      const saved = JSON.parse((await snapshot(url, "save", join(temporaryFolder(), "current.snap"))).out) as {
        revision: number;
      };
      expect(saved.revision).toBeGreaterThan(revision);
    }
  });

  test("does not count a stale backup as the newest, even one with later writes", async () => {
    expect(await snapshot(at(C), "save", join(folder, "later.snap"), "--stale")).toMatchObject({ status: 0 });
    expect(JSON.parse((await snapshot("", "list", folder)).out)).toMatchObject({ clusters: [{ path: "good.snap" }] });
  });
});

test("a store that is full can be backed up", async () => {
  const store = await storeForTest({ memory: true, quotaBytes: 1 << 20 });
  let keys = 0;
  const fill = async (): Promise<void> => {
    for (; ; keys += 1) await store.put(`k${keys}`, crypto.getRandomValues(new Uint8Array(60_000)));
  };
  await expect(fill()).rejects.toMatchObject({ code: "CONCORD_NO_SPACE" });
  expect(await store.backup(join(temporaryFolder(), "full.snap"))).toMatchObject({ revision: keys + 1 });
});

test(
  "a learner gives a current backup, and a command passes over a member that cannot",
  { timeout: TIMEOUT_MS },
  async () => {
    const directory = temporaryFolder();
    const [a, b, lone, absent] = [await allocate("a"), await allocate("b"), await allocate("c"), await allocate("d")];
    const voter = memberAt(directory, a, [initialCluster([a])]);
    const learner = memberAt(directory, b, ["--start-mode=wait"]);
    const waiting = memberAt(directory, lone, [initialCluster([lone, absent])]);
    onTestFinished(async () => {
      await Promise.all([voter, learner, waiting].map((member) => member.stop()));
    });
    await Promise.all([voter.start(), learner.start(), waiting.start()]);
    await voter.ready();
    await using admin = new AdminClient(a.client);
    await admin.addLearner({ name: "b", peerUrls: [b.peer] });
    await learner.ready();
    await runCommand(["put", "key", "value"], { endpoints: a.client });
    const { out } = await snapshot(`${lone.client},${b.client}`, "save", join(directory, "learner.snap"));
    expect(JSON.parse(out)).toMatchObject({ revision: 2 });
    expect((await admin.status()).members).toContainEqual(expect.objectContaining({ name: "b", learner: true }));
  },
);

test("a user with only the backup capability can rescue data without a quorum", { timeout: TIMEOUT_MS }, async () => {
  const cluster = await ServerCluster.start(jsonLogger({ level: "fatal", stream: process.stderr }), [], ["a", "b"]);
  onTestFinished(() => cluster.stop());
  const endpoints = cluster.urls[A]!;
  await using admin = new AdminClient(endpoints);
  await admin.access.putRole("saver", { permissions: [], capabilities: ["backup"] });
  await admin.access.putUser("saver", { roles: ["saver"] });
  const { token } = await admin.access.tokens.create({ user: "saver" });
  await admin.access.putUser("root", { roles: ["root"] });
  await admin.access.tokens.create({ user: "root" });
  await admin.access.setAuth({ mode: "on" });
  const save = (...flags: string[]) =>
    runCommand(["snapshot", "save", join(temporaryFolder(), "b.snap"), "--timeout=60s", ...flags], {
      endpoints,
      env: { CONCORD_TOKEN: token },
    });
  expect(await save()).toMatchObject({ status: 0 });
  await cluster.servers[B]!.stop();
  expect(await save("--stale")).toMatchObject({ status: 0 });
});
