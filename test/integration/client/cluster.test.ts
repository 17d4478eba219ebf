import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Client, connect, op, when } from "../../../node/client/index.ts";
import { ProcessCluster } from "../../chaos/cluster.ts";
import { sized } from "../../support/depth.ts";
import { until } from "../../support/wait.ts";

// These tests run a client against three real processes, whose leader is killed repeatedly.

const KILLS = sized(1, 4);
const WRITERS = 4;

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
  await cluster.healthy();
});

afterAll(async () => {
  await cluster.stop();
});

describe.each(sized(["session"] as const, ["session", "rest"] as const))("over %s", (transport) => {
  const open = (): Promise<Client> => connect({ endpoints: cluster.endpoints, timeoutMs: 60_000, transport });
  let client: Client;
  beforeAll(async () => {
    client = await open();
  });
  afterAll(async () => client.close());

  test("every write is applied once and reported by a watch while leaders are killed", async () => {
    const watch = client.watch({ prefix: `${transport}/` });
    await watch.started;
    let running = true;
    let isStarting = false;
    const written = new Map<number, string>();
    const write = async (name: string): Promise<number> => {
      let count = 0;
      for (; running; count += 1) {
        const { revision } = await client.put(`${transport}/${name}`, String(count));
        expect(written.has(revision)).toBe(false);
        written.set(revision, `${name} ${count}`);
        // Writers at full speed would take the processor from the member that starts.
        if (isStarting) await delay(100);
      }
      return count;
    };
    const writers = Promise.all(Array.from({ length: WRITERS }, (_, at) => write(String(at))));
    for (let kill = 0; kill < KILLS; kill += 1) {
      const before = written.size;
      await until(() => written.size >= before + 50);
      const leader = await cluster.leader();
      await cluster.end(leader, "SIGKILL");
      const after = written.size;
      await until(() => written.size >= after + 50);
      isStarting = true;
      cluster.run(leader);
      await cluster.healthy();
      isStarting = false;
    }
    running = false;
    const counts = await writers;
    const total = counts.reduce((sum, each) => sum + each, 0);
    const last = Math.max(...written.keys());
    const reported: string[] = [];
    for await (const { key, value, revision } of watch) {
      const line = `${key.slice(transport.length + 1)} ${value?.text() ?? ""}`;
      expect(written.get(revision)).toBe(line);
      reported.push(line);
      if (revision === last) break;
    }
    expect(reported).toHaveLength(total);
    // A write that was applied twice would show as an extra version.
    const rows = await client.list({ prefix: `${transport}/` });
    expect(rows.map(({ version }) => version)).toEqual(counts);
  });

  test("a counter guarded by a txn neither loses nor duplicates an increment", async () => {
    await client.put("n", "0");
    const add = async (): Promise<void> => {
      for (;;) {
        const row = (await client.read("n"))!;
        const next = op.put("n", String(Number(row.text()) + 1));
        if ((await client.txn({ if: [when.modRevision("n", row.modRevision)], then: [next] })).succeeded) return;
      }
    };
    const adding = (async () => {
      for (let at = 0; at < 60; at += 1) await add();
    })();
    const leader = await cluster.leader();
    await cluster.end(leader, "SIGKILL");
    await adding;
    expect((await client.read("n"))?.text()).toBe("60");
    cluster.run(leader);
    await cluster.healthy();
  });

  test("an election has one leader at a time, each with a greater token", async () => {
    const tokens: number[] = [];
    let leading = 0;
    const lead = async (candidate: Client, name: string): Promise<void> => {
      for (let at = 0; at < 8; at += 1) {
        await using leadership = await candidate.campaign("e", name);
        leading += 1;
        tokens.push(leadership.fencingToken);
        await candidate.put("led", `${name} ${leadership.fencingToken}`);
        expect(leading).toBe(1);
        leading -= 1;
      }
    };
    await using other = await open();
    const leads = Promise.all([lead(client, "a"), lead(other, "b"), lead(other, "c")]);
    await until(() => tokens.length >= 4, { intervalMs: 1 });
    const leader = await cluster.leader();
    await cluster.end(leader, "SIGKILL");
    await leads;
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    expect(await client.leader("e")).toBeUndefined();
    cluster.run(leader);
    await cluster.healthy();
  });
});
