import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { LOGGER_OFF } from "../../../node/api/embed/options.ts";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { connect } from "../../../node/client/connect.ts";
import { systemEnvironment } from "../../../node/runtime/system-environment.ts";
import type { NodeServer } from "../../../node/server.ts";
import { EtcdClient } from "../../chaos/etcd-client.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { allocate, initialCluster, type MemberAddress, memberAt, memberForTest } from "../fixtures.ts";

// These tests show how clients see a cluster that was bootstrapped for two members and has only one so far.

const CLUSTER = { clusterId: "00000000000000ab", clusterUid: "", size: 2 };
const WAIT_MS = 60_000;
let directory: string;

beforeEach(() => {
  directory = temporaryFolder();
});

const start = (name: string) => memberForTest(join(directory, name), `--name=${name}`, "--start-mode=wait");

test("a write waits for the bootstrap to complete, on every API", async () => {
  const [first, second] = [await start("a"), await start("b")];
  await using admin = new AdminClient(first.client);
  await admin.grant({ memberName: "a", ...CLUSTER });
  await using session = await connect({ endpoints: [first.client] });
  await using rest = await connect({ endpoints: [first.client], transport: "rest" });
  const bootstrap = {
    code: "CONCORD_FOUNDING",
    message: "the cluster is bootstrapping: not all initial members are voters yet (1 of 2)",
  };
  // If the timeout expires while an attempt is in flight, the outcome is unknown instead.
  await expect
    .poll(() => session.put("session", "v", { timeoutMs: 2_000 }).catch((error: unknown) => error))
    .toMatchObject(bootstrap);
  const etcd = new EtcdClient(first.client);
  const gateway = (method: string, body: object): Promise<unknown> =>
    fetch(`${first.client}/v3/kv/${method}`, { method: "POST", body: JSON.stringify(body) }).then((it) => it.json());
  const responded: unknown[] = [];
  const writes = [
    session.put("session", "v", { timeoutMs: WAIT_MS }),
    rest.put("rest", "v", { timeoutMs: WAIT_MS }),
    etcd.put("etcd", "v", WAIT_MS),
    gateway("put", { key: btoa("gateway"), value: btoa("v") }),
  ].map(async (write) => responded.push(await write));
  // Later reads get their responses, so only the writes are waiting.
  await Promise.all([session.read("k"), rest.read("k"), etcd.list("k", WAIT_MS), gateway("range", { key: btoa("k") })]);
  expect(responded).toEqual([]);
  // The members see this clock jump as a stall of their machine.
  const paused = vi.spyOn(systemEnvironment, "now").mockImplementation(() => performance.now() + 10_000);
  onTestFinished(() => paused.mockRestore());
  // The bootstrapping member promotes the learner that completes the cluster.
  await admin.addLearner({ name: "b", peerUrls: [second.peer] });
  await Promise.all(writes);
  etcd.close();
  const rows = await session.list({ prefix: "" });
  expect(rows.map(({ key }) => key)).toEqual(["etcd", "gateway", "rest", "session"]);
});

test("a member that stops ends the requests that are waiting for the bootstrap", async () => {
  const { client, server } = await start("a");
  await using admin = new AdminClient(client);
  await admin.grant({ memberName: "a", ...CLUSTER });
  await using store = await connect({ endpoints: [client] });
  const written = fetch(`${client}/api/v1/kv/k`, { method: "PUT", body: "v" }).then((response) => response.json());
  expect(await store.read("k")).toBeUndefined();
  await server.drain();
  expect(await written).toMatchObject({ code: "CONCORD_STOPPED", outcome: "failed" });
});

test("with two of three members running, the log names the missing one once and suggests a list without it", async () => {
  const [a, b, c] = [await allocate("a"), await allocate("b"), await allocate("c")];
  const warnings: unknown[] = [];
  const warn = (_message: string, fields: object = {}): void => {
    // On a slow machine, a and c may also briefly report each other as missing.
    if ("missing" in fields && String(fields.missing) === "b") warnings.push(fields);
  };
  const run = async (at: MemberAddress, flag: string): Promise<NodeServer> => {
    const server = memberAt(directory, at, [flag], { ...LOGGER_OFF, warn });
    onTestFinished(() => server.stop());
    await server.start();
    return server;
  };
  const first = [await run(a, initialCluster([a, b, c])), await run(c, initialCluster([a, b, c]))];
  await expect.poll(() => warnings).toHaveLength(2);
  const withoutThem = initialCluster([a, c]);
  expect(warnings).toEqual([
    { event: "bootstrap.members_missing", missing: ["b"], withoutThem },
    { event: "bootstrap.members_missing", missing: ["b"], withoutThem },
  ]);
  await Promise.all(first.map((server) => server.stop()));
  await Promise.all((await Promise.all([a, c].map((at) => run(at, withoutThem)))).map((it) => it.ready()));
  expect(warnings).toHaveLength(2);
});
