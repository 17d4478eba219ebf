import { join } from "node:path";
import { expect, test } from "vitest";
import { PAUSE_MS } from "../../node/contract/health/member-findings.ts";
import { EtcdClient } from "../chaos/etcd-client.ts";
import { Child, EXECUTABLE } from "../support/child.ts";
import { sized } from "../support/depth.ts";
import { temporaryFolder } from "../support/folder.ts";
import { freeUrl } from "../support/free-port.ts";
import { until } from "../support/wait.ts";

const KEYS = sized(200_000, 1_000_000);
const TXN_KEYS = 1000;
const TIMEOUT_MS = 120_000;

// Other tests hide stalls, because a busy machine causes them. This one measures the processor time of each iteration of
// the member's event loop, which is the part of a stall that Concord causes.
test("checkpoints, compactions, hashes, snapshots and expiries cause no stall that a member would report", async () => {
  const url = await freeUrl();
  const flags = [
    `--data-dir=${temporaryFolder()}`,
    `--listen-client-urls=${url}`,
    `--listen-peer-urls=${await freeUrl()}`,
    // As in etcd, a request may take five seconds and two election timeouts. Deleting all keys can need more.
    "--election-timeout=50000",
  ];
  const probe = ["--import", join(import.meta.dirname, "../../tools/test/longest-step.ts")];
  await using member = Child.node([...probe, EXECUTABLE, "node", ...flags, `--max-txn-ops=${TXN_KEYS}`], { ipc: true });
  using client = new EtcdClient(url);
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^${name} (\\S+)$`, "m").exec(await (await fetch(`${url}/metrics`)).text())?.[1]);
  const longestStepMs = (): Promise<number> => {
    member.process.send("report");
    return member.message<number>();
  };
  const steps: Record<string, number> = {};
  const measure = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    await work();
    steps[name] = await longestStepMs();
  };
  const putAll = async (lease = 0n): Promise<number> => {
    let revision = 0;
    for (let first = 0; first < KEYS; first += TXN_KEYS) {
      const put = (_: unknown, at: number) => ({ put: `key/${first + at}`, value: "v".repeat(256), lease });
      revision = await client.txn(Array.from({ length: TXN_KEYS }, put), TIMEOUT_MS);
    }
    return revision;
  };
  await until(() => client.put("ready", "", TIMEOUT_MS).catch(() => false));
  await longestStepMs();

  let revision = 0;
  await measure("checkpoint", async () => {
    await putAll();
    const written = await metric("concord_checkpoint_commit_seconds_count");
    await client.grantLease(1n, 3600, TIMEOUT_MS);
    revision = await putAll(1n);
    await until(async () => (await metric("concord_checkpoint_commit_seconds_count")) > written);
  });
  await measure("compaction", () =>
    client.unary("KV", "Compact", { revision: String(revision), physical: true }, TIMEOUT_MS),
  );
  await measure("hash", () => client.hash(TIMEOUT_MS));
  await measure("snapshot", () => client.snapshot());
  await measure("end of a lease", async () => {
    await client.unary("Lease", "LeaseRevoke", { ID: "1" }, TIMEOUT_MS);
    expect(await client.count("key/", TIMEOUT_MS)).toBe(0);
  });

  expect(Math.min(...Object.values(steps))).toBeGreaterThan(0);
  expect(Object.entries(steps).filter(([, ms]) => ms >= PAUSE_MS)).toEqual([]);
});
