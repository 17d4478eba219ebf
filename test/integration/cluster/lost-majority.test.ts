import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import { jsonLogger } from "../../../common/observability/log.ts";
import { runCommand } from "../../support/command.ts";
import { ServerCluster } from "../../support/server-cluster.ts";

// Two of three members stop and later return. These tests check what the remaining member reports in its log, to
// clients and on the command line.

const TIMEOUT_MS = 120_000;
const MISSING = "No leader: 1 of 3 voters is responding, 2 are needed; missing b, c";

interface Line {
  readonly level: string;
  readonly message: string;
  readonly code?: string;
}

const lines: Line[] = [];
const reported = (code: string): readonly Line[] => lines.filter((line) => line.code === code);
let cluster: ServerCluster;

beforeAll(async () => {
  const stream = { write: (line: string) => void lines.push(JSON.parse(line) as Line) };
  cluster = await ServerCluster.start(jsonLogger({ level: "info", stream }));
  lines.length = 0;
  await Promise.all([1, 2].map(async (position) => cluster.servers[position]!.stop()));
}, TIMEOUT_MS);

afterAll(async () => cluster.stop(), TIMEOUT_MS);

test("the loss is logged once, as an error that names the missing members", { timeout: TIMEOUT_MS }, async () => {
  await expect.poll(() => reported("noLeader").at(-1)?.message).toBe(MISSING);
  const [first, ...others] = reported("noLeader").filter(({ message }) => message === MISSING);
  expect(first).toMatchObject({ level: "error", missing: ["b", "c"] });
  expect(others).toEqual([]);
});

test("a write and a read both fail definitively, and name the missing members", { timeout: TIMEOUT_MS }, async () => {
  const url = cluster.urls[0]!;
  const put = await fetch(`${url}/api/v1/kv/a`, { method: "PUT", body: "1" });
  expect(put.status).toBe(503);
  expect(await put.json()).toMatchObject({ code: "CONCORD_NO_LEADER", detail: MISSING, outcome: "failed" });
  // For a few seconds after a stall a member rejects nothing, so a request with a short timeout may get no response.
  for (const transport of ["session", "rest"] as const) {
    await using client = await connect({ endpoints: cluster.urls, transport, timeoutMs: 1_500 });
    const expected = { code: "CONCORD_NO_LEADER", message: MISSING, retryable: true, outcome: "failed" };
    await expect.poll(() => client.put("a", "1").catch((error: unknown) => error)).toMatchObject(expected);
    await expect.poll(() => client.list({ key: "a" }).catch((error: unknown) => error)).toMatchObject(expected);
    const message = `${MISSING}. To accept a value that may be stale, pass consistency: "eventual"`;
    await expect.poll(() => client.get("a").catch((error: unknown) => error)).toMatchObject({ ...expected, message });
    expect(await client.getText("a", { consistency: "eventual" })).toBeUndefined();
  }
  const argv = ["txn", "--timeout=1500"];
  const stdin = Buffer.from('{"success":[{"put":{"keyText":"a","valueText":"1"}}]}');
  await expect
    .poll(() => runCommand(argv, { endpoints: url, stdin }))
    .toMatchObject({
      status: 69,
      err: `Failed: ${MISSING} (CONCORD_NO_LEADER)\nNext: find the missing members: concord status\n`,
    });
});

test("waiting for a leader is not logged as a slow request", () => {
  expect(lines.filter(({ message }) => message === "Slow request")).toEqual([]);
});

test("the log reports when there is a leader again", { timeout: TIMEOUT_MS }, async () => {
  await cluster.restart(1);
  await expect.poll(() => reported("leader")).toHaveLength(1);
  expect(reported("leader")).toMatchObject([{ level: "info", message: "The cluster has a leader again" }]);
  await using client = await connect({ endpoints: cluster.urls });
  await client.put("a", "2");
});
