import { expect, test } from "vitest";
import { BOOTSTRAP_NEWEST, bytes, Fixture, named, OPTIONS } from "../../test/model/machine-fixture.ts";
import { put, range, remove, txn } from "../../test/model/machine-fixture.ts";
import { plain } from "../../test/model/naive-machine.ts";
import type { Command, Outcome, OutcomeTask } from "./commands.ts";
import { completed } from "./deferred-reads.ts";
import type { EntryContext } from "./machine-types.ts";

const KEYS = 300;
const keyOf = (at: number): string => `k${String(at).padStart(3, "0")}`;
const sorted = (limit: number) => range("k", "l", { sortTarget: "value", limit });

/** Many keys share a value, so that the order of ties matters. */
function filled(): Fixture {
  const at = new Fixture(OPTIONS, BOOTSTRAP_NEWEST);
  for (let key = 0; key < KEYS; key += 1) at.apply(put(keyOf(key), String(9 - ((key * 7) % 10))));
  return at;
}

/** Applies a write in one short slice, and returns its deferred reads. */
function deferredOf({ machine }: Fixture, command: Command, more: Partial<EntryContext> = {}): OutcomeTask {
  machine.start({ index: machine.appliedIndex + 1, clusterTimeMs: 0, wallTimeMs: 0, ...more }, command);
  const outcome = machine.advance(20);
  if (outcome?.ok !== true || outcome.deferred === undefined) throw new Error("The write did not defer its ranges");
  return outcome.deferred;
}

function rowsOf(outcome: Outcome): { key: string; ttlMs?: number }[][] {
  const { replies } = plain(outcome.ok && outcome.reply) as { replies: { rows?: { key: string }[] }[] };
  return replies.flatMap(({ rows }) => (rows === undefined ? [] : [rows]));
}

test("a write's sorted ranges return what it saw, after later writes and a compaction", () => {
  const at = filled();
  const task = deferredOf(at, txn([], [sorted(1), put("k007", "z"), put("kk", "!"), sorted(2)]));
  at.apply(remove("k", "l"));
  at.apply({ type: "compact", revision: at.machine.revision });
  at.machine.sweep(1e9);
  expect(rowsOf(completed(task))).toMatchObject([[{ key: "k007" }], [{ key: "kk" }, { key: "k017" }]]);
  expect(at.machine.sweep(1e9)).toBe(true);
});

test("a retry defers its ranges too", () => {
  const at = filled();
  const write = txn([], [put("kk", "!"), sorted(1)]);
  const first = at.once(write, named(1));
  expect(completed(deferredOf(at, write, { idempotency: named(1) }))).toEqual({ ...first, replayed: true });
});

test("each range reports the times to live that it saw", () => {
  const at = filled();
  at.apply(put("t1", "", { ttlMs: 1000 }));
  const all = range("t", "u");
  const before = range("t", "u", { revision: at.machine.revision });
  const touch = { type: "touch", key: bytes("t1"), ttlMs: 7000 } as const;
  const write = txn([], [put("t2", "", { ttlMs: 3000 }), all, touch, all, put("t1", ""), all, before]);
  const ttls = rowsOf(at.apply(write)).map((rows) => rows.map(({ ttlMs }) => ttlMs));
  expect(ttls).toEqual([[999, 3000], [7000, 3000], [undefined, 3000], [999]]);
});

test.each([1, 5, 100, KEYS - 1, KEYS])("a sorted range with the limit %i is the start of the whole order", (limit) => {
  const at = filled();
  for (const sortOrder of ["ascend", "descend"] as const) {
    const whole = at.keys({ ...sorted(0), sortOrder });
    expect(at.keys({ ...sorted(limit), sortOrder })).toEqual(whole.slice(0, limit));
    expect(at.read({ ...sorted(limit), sortOrder })).toMatchObject({ count: KEYS, more: limit < KEYS });
  }
});
