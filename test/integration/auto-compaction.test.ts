import { expect, test } from "vitest";
import { historyLimitName } from "../../node/machine/access/tenants.ts";
import { tenant } from "../model/access/fixture.ts";
import { named, put } from "../model/machine-fixture.ts";
import { QUOTA_BYTES } from "../support/simulated/member.ts";
import { Simulated } from "./simulated.ts";

const MINUTE_MS = 60_000;

function started() {
  const simulated = new Simulated();
  const member = simulated.alone();
  /** Writes once per simulated second. */
  const write = (seconds: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      member.replica.propose(put("k", String(second)), 5_000, () => undefined);
      simulated.runFor(1_000);
    }
  };
  const history = (): number => member.replica.machine.revision - member.replica.machine.compactRevision;
  return { member, write, history };
}

test("history is compacted according to the current policy, which can change at runtime", () => {
  const { member, write, history } = started();
  write(130);
  expect(history()).toBeGreaterThan(129);
  member.autoCompaction = { mode: "revision", revisions: 50 };
  write(61);
  // The history exceeds the limit by at most the writes since the last check, one minute ago.
  expect(history()).toBeGreaterThanOrEqual(50);
  expect(history()).toBeLessThan(50 + 62);
  member.autoCompaction = { mode: "periodic", retentionMs: 2 * MINUTE_MS };
  write(300);
  // Checks run at intervals of a tenth of the retention period.
  expect(history()).toBeGreaterThanOrEqual(119);
  expect(history()).toBeLessThan(120 + 15);
  member.autoCompaction = { mode: "off" };
  const { compactRevision } = member.replica.machine;
  write(130);
  expect(member.replica.machine.compactRevision).toBe(compactRevision);
});

test("history is kept for durable watches until their positions expire or the store is nearly full", () => {
  const { member, write, history } = started();
  const { machine } = member.replica;
  const save = (name: string, revision: unknown, ttlMs: number): void => {
    const position = { ...put(`.concord/watch/${name}`, JSON.stringify({ revision, of: "" })), ttlMs };
    member.replica.propose(position, 5_000, () => undefined);
  };
  // These keys exceed one read slice, and none of them holds a valid position.
  for (let count = 0; count < 50; count += 1) save(String(count), "1", 60 * MINUTE_MS);
  save("brief", 10, 1.5 * MINUTE_MS);
  save("lasting", 20, 60 * MINUTE_MS);
  member.autoCompaction = { mode: "revision", revisions: 5 };
  write(62);
  expect(machine.compactRevision).toBe(10);
  save("overtaken", 3, 60 * MINUTE_MS);
  write(62);
  expect(machine.compactRevision).toBe(20);
  while (machine.stats().bytes < 0.8 * QUOTA_BYTES) {
    member.replica.propose(put("k", "x".repeat(QUOTA_BYTES / 64)), 5_000, () => undefined);
    write(1);
  }
  write(62);
  expect(history()).toBeLessThan(70);
});

test("the write that fills a tenant is not rejected when it is retried before it is applied", () => {
  const { member, write } = started();
  const { replica } = member;
  replica.propose({ type: "raiseVersion", version: 2 }, 5_000, () => undefined);
  write(1);
  const { epoch } = replica.machine.access;
  const limit = { kind: "setting", name: historyLimitName("shop"), value: String(QUOTA_BYTES) } as const;
  replica.propose(
    { type: "access", epoch, puts: [tenant("shop", "shop/"), limit], deletes: [] },
    5_000,
    () => undefined,
  );
  const large = put("shop/k", "x".repeat(QUOTA_BYTES / 64));
  while (replica.machine.stats().bytes < (0.9 - 1 / 64) * QUOTA_BYTES) {
    replica.propose(large, 5_000, () => undefined);
    write(1);
  }
  const results: unknown[] = [];
  for (const name of [1, 1, 2])
    replica.propose(large, 5_000, (result) => results.push(result.ok && result.value), { idempotency: named(name) });
  write(1);
  expect(results).toHaveLength(3);
  expect(results).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ ok: true, replayed: true }),
      expect.objectContaining({ ok: false, reason: "tenantFull" }),
    ]),
  );
});
