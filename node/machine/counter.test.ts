import { beforeEach, expect, test } from "vitest";
import {
  add,
  bytes,
  count,
  Fixture,
  BOOTSTRAP_NEWEST,
  memberOf,
  named,
  OPTIONS,
  put,
  range,
  remove,
  txn,
} from "../../test/model/machine-fixture.ts";
import { plain } from "../../test/model/naive-machine.ts";

const MAX = 2n ** 63n - 1n;
const MIN = -(2n ** 63n);
let at: Fixture;

beforeEach(() => {
  at = new Fixture(OPTIONS, BOOTSTRAP_NEWEST);
});

test.each(["", "-", "-0", "+1", "01", " 1", "1\n", "1.0", "1e3", "0x10", '"1"', String(MAX + 1n), String(MIN - 1n)])(
  "%j is not a counter, and a txn that adds to it changes nothing",
  (value) => {
    at.apply(put("n", value));
    const hash = at.hash();
    expect(at.say(txn([], [put("a", "1"), add("b", 1n), txn([], [add("n", 0n)])]))).toBe("notCounter");
    expect(at.hash()).toBe(hash);
    expect(at.say(txn([], [], [add("n", 0n)]))).toMatchObject({ succeeded: true });
  },
);

test.each([
  [MAX, 1n],
  [MIN, -1n],
])("a counter reaches %s and does not wrap", (end, step) => {
  expect(at.say(add("n", end + step))).toBe("numberInvalid");
  expect(at.say(add("n", end))).toEqual({ type: "add", sum: end });
  expect(at.say(add("n", step))).toBe("counterOverflow");
  expect(at.say(add("n", -step))).toEqual({ type: "add", sum: end - step });
});

test("an add is rejected in the same cases as a put", () => {
  expect(at.say(add("", 1n))).toBe("keyEmpty");
  expect(at.machine.check(add("k".repeat(OPTIONS.limits.keyBytesMax + 1), 1n))).toMatchObject({ reason: "keyTooLong" });
  for (const other of [add("n", 1n), put("n", "1"), remove("a", "z")])
    expect(at.say(txn([], [other, txn([], [add("n", 1n)])]))).toBe("duplicateKey");
  at.apply({ type: "alarm", action: "set", alarm: "noSpace", member: memberOf(1).id });
  expect([at.say(add("n", 1n)), at.say(txn([], [add("n", 1n)]))]).toEqual(["noSpace", "noSpace"]);
  expect(new Fixture(OPTIONS, { ...BOOTSTRAP_NEWEST, size: 3 }).say(add("n", 1n))).toBe("founding");
});

test.each([add("n", 1n), put("n", "2", { keepTtl: true })])(
  "$type keeps a key's expiry time, including one set in the same txn",
  (write) => {
    const ends = (): number[] => at.machine.endedRows(Infinity, 9).map(({ endMs }) => endMs);
    at.apply(put("n", "1", { ttlMs: 5000 }));
    const before = ends();
    at.apply(write);
    expect(ends()).toEqual(before);
    at.apply(txn([], [{ type: "touch", key: bytes("n"), ttlMs: 70 }, write]));
    expect(at.read(range("n"))).toMatchObject({ rows: [{ ttlMs: 70 }] });
    at.apply(remove("n"));
    at.apply(write);
    expect(ends()).toEqual([]);
  },
);

test("a put cannot both keep and set the time to live", () => {
  expect(at.say(put("n", "", { keepTtl: true, ttlMs: 1 }))).toBe("ttlProvided");
});

test.each([
  ["an idempotency key", named(1), range("a", "z")],
  // A session's retry fails if the rows that it read were compacted.
  ["a write session", named(1, 0, { inSession: { sequence: 1, acknowledgedBelow: 1 } }), put("c", "")],
])("a retry with %s returns the original sums, even after a compaction and a restart", (_, idempotency, between) => {
  const write = txn([], [add("a", MIN), between, remove("x"), add("b", 2n)]);
  const first = at.once(write, idempotency);
  at.apply(put("a", "no counter"));
  expect(plain(at.once(write, idempotency))).toEqual(plain({ ...first, replayed: true }));
  at.apply({ type: "compact", revision: at.machine.revision });
  at.reload();
  expect(at.once(write, idempotency)).toMatchObject({ reply: { replies: [{ sum: MIN }, {}, {}, { sum: 2n }] } });
  expect(at.say(add("b", 0n))).toMatchObject({ sum: 2n });
});

test("a count compare excludes deleted keys and does not scan its range", () => {
  for (let key = 1000; key < 2000; key += 1) at.apply(put(String(key), ""));
  at.apply(remove("15", "16"));
  const compares = [count("11", "19", "equal", 700), count("1000", "", "equal", 1), count("1500", "", "equal", 0)];
  expect(at.machine.read(txn(compares, [])).advance(10)).toMatchObject({ reply: { succeeded: true } });
});
