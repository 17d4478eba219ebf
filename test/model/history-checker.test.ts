import { describe, expect, test } from "vitest";
import type { ClientResult, Success, Transaction } from "../../node/verify/calls.ts";
import { History } from "../../node/verify/history.ts";
import { timelinePage } from "../../node/verify/timeline.ts";
import type { Rule } from "../../node/verify/violations.ts";
import { sized } from "../support/depth.ts";
import { RandomHistory } from "./random-history.ts";

const seeds = (count: number): number[] => Array.from({ length: count }, (_, seed) => seed);
const rulesOf = (history: History): Rule[] => history.violations().map(({ rule }) => rule);

const GET = { type: "get", key: "a" } as const;
const pair = (store: RandomHistory): Transaction => ({
  type: "txn",
  reads: [],
  puts: [store.put("a"), store.put("b")],
});

/** Reads a key, overwrites it, and reads it again with the given result. */
function readAfterWrite(store: RandomHistory, falsify: (old: Success, current: Success) => Success): void {
  store.call(store.put("a"));
  const old = store.apply(GET);
  store.call(store.put("a"));
  store.flush();
  store.call(GET, () => falsify(old, store.apply(GET)));
}

/** Writes twice and reads the result, and lets the watch deliver the two events in the given order. */
function deliverAs(store: RandomHistory, order: readonly number[]): void {
  store.flush();
  for (const key of ["a", "b"]) store.call(store.put(key));
  store.call(GET);
  const events = store.backlog.splice(0);
  for (const at of order) store.deliver(events[at]!);
}

const DEFECTS: Record<string, readonly [Rule, (store: RandomHistory) => void]> = {
  "loses a write": [
    "lost",
    (store) => {
      store.call(store.put("a"));
      store.call(store.put("a"), () => ({ type: "ok", revision: store.write([{ key: "elsewhere", value: "" }]) }));
      store.backlog.pop();
      store.call(GET);
    },
  ],
  "uses a revision again": [
    "sameRevision",
    (store) => {
      const result = store.call(store.put("a"));
      store.call(store.put("b"), () => result);
    },
  ],
  "returns an old value": ["stale", (store) => readAfterWrite(store, (old) => old)],
  "returns an old value with the current revision": [
    "stale",
    (store) => readAfterWrite(store, (old, { revision }) => ({ ...old, revision })),
  ],
  "returns the current value with an old revision": [
    "wrongRead",
    (store) => readAfterWrite(store, ({ revision }, current) => ({ ...current, revision })),
  ],
  "invents a value": ["unwritten", (store) => readAfterWrite(store, (_, current) => ({ ...current, value: "x" }))],
  "applies a write twice": [
    "twice",
    (store) => {
      const put = store.put("a");
      store.call(put);
      store.apply(put);
      store.call(GET);
    },
  ],
  "applies a failed write": [
    "notFailed",
    (store) => {
      const put = store.put("a");
      store.call(put, () => ({ ...store.apply(put), type: "failed" }));
      store.call(GET);
    },
  ],
  "ignores a condition": [
    "condition",
    (store) => {
      const cas = { type: "cas", reads: ["a"], puts: [store.put("a")] } as const;
      store.call({ ...cas, condition: { key: "a", value: "x" } }, () => store.apply(cas));
    },
  ],
  "ignores the condition of a call that times out": [
    "stale",
    (store) => {
      store.call(store.put("d"));
      const cas = { type: "cas", reads: ["d"], puts: [store.put("d")] } as const;
      store.call({ ...cas, condition: { key: "d", value: undefined } }, () => ({
        ...store.apply(cas),
        type: "unknown",
      }));
      store.flush();
    },
  ],
  "shows half of a transaction": [
    "torn",
    (store) => {
      const read = { type: "txn", reads: ["a", "b"], puts: [] } as const;
      store.call(pair(store));
      const old = store.rows.get("b")!;
      store.call(pair(store));
      store.call(read, () => ({ ...store.apply(read), rows: [store.rows.get("a")!, old] }));
    },
  ],
  "drops a key": [
    "stale",
    (store) => {
      store.call(store.put("d"));
      store.flush();
      store.rows.delete("d");
      store.call({ type: "get", key: "d" });
    },
  ],
  "applies a delete that timed out twice, unseen by the watch": [
    "lost",
    (store) => {
      store.call({ type: "delete", key: "d" }, () => ({ type: "unknown" }));
      for (let round = 0; round < 2; round += 1) {
        store.call(store.put("d"));
        const revision = store.write([{ key: "d", value: undefined }]);
        store.call({ type: "get", key: "d" });
        store.backlog.length = 0;
        store.deliver = store.history.watch(revision + 1);
      }
    },
  ],
  "deletes a key by itself": [
    "unwritten",
    (store) => {
      store.call(store.put("d"));
      store.write([{ key: "d", value: undefined }]);
      store.flush();
    },
  ],
  "skips an event": ["skipped", (store) => deliverAs(store, [1])],
  "repeats an event": ["watchOrder", (store) => deliverAs(store, [0, 1, 1])],
  "swaps two events": ["watchOrder", (store) => deliverAs(store, [1, 0])],
  "splits an event": [
    "watchOrder",
    (store) => {
      store.call(pair(store));
      for (const change of store.backlog.splice(0).flat()) store.deliver([change]);
    },
  ],
  "delivers half of an event": [
    "watchSplit",
    (store) => {
      store.call(pair(store));
      store.backlog.at(-1)!.pop();
      store.flush();
    },
  ],
};

describe("random histories", () => {
  test("those of a correct store pass", () => {
    for (const seed of seeds(sized(150, 5_000)))
      expect(new RandomHistory(seed).run(200).run(200).history.violations(), `seed ${seed}`).toEqual([]);
  });

  test.each(Object.entries(DEFECTS))("a store that %s is caught, with a short proof", (_, [rule, misbehave]) => {
    for (const seed of seeds(sized(10, 300))) {
      const store = new RandomHistory(seed).run(100);
      misbehave(store);
      const [first] = store.run(100).history.violations();
      expect(first?.rule, `seed ${seed}`).toBe(rule);
      expect(first!.proof.length).toBeLessThanOrEqual(4);
    }
  });

  test("false revisions never hide a history that the search rejects", () => {
    let rejected = 0;
    for (const seed of seeds(sized(300, 10_000))) {
      const store = new RandomHistory(seed);
      const results: Success[] = [];
      store.edit = (result) => {
        results.push(result);
        if (!store.random.chance(0.1)) return result;
        const { value, modRevision, revision } = store.random.pick(results);
        return { ...result, value, modRevision, revision: store.random.pick([revision, result.revision]) };
      };
      const rules = rulesOf(store.run(90).history);
      expect(rules, `seed ${seed}`).not.toEqual(["noOrder"]);
      if (rules.includes("noOrder")) rejected += 1;
    }
    expect(rejected).toBeGreaterThan(20);
  });

  test("a long history is checked without a search", () => {
    expect(new RandomHistory(1).run(sized(20_000, 1_000_000)).history.violations()).toEqual([]);
  });
});

describe("locks", () => {
  /** Each event is `+` for the start of a lock call, `=` and the token for its end, or `-` or `!` for an unlock. */
  function check(events: string): Rule[] {
    let time = 0;
    const history = new History(() => (time += 1));
    const ends = new Map<string, (result: ClientResult) => void>();
    const tokens = new Map<string, number>();
    for (const [name = "", action, token] of events.split(" ").map((event) => event.split(""))) {
      if (action === "=") tokens.set(name, Number(token));
      else ends.set(name, history.begin({ type: action === "+" ? "lock" : "unlock", key: "mutex" }));
      if (action !== "+")
        ends.get(name)!(action === "!" ? { type: "failed" } : { type: "ok", revision: tokens.get(name)! });
    }
    return rulesOf(history);
  }

  test.each<[string, string, Rule[]]>([
    ["holders that take turns", "a+ b+ a=1 a- b=2 b-", []],
    ["a holder whose lease expired", "a+ a=1 b+ b=2 a! b-", []],
    ["a response that arrives after the lease expired", "a+ b+ b=2 a=1 a! b-", []],
    ["two holders", "a+ a=1 b+ b=2 a- b-", ["exclusion"]],
    ["a holder that a later one hides", "a+ a=1 b+ c+ b=2 b! c=3 a-", ["exclusion"]],
    ["a falling token", "a+ a=2 a- b+ b=1 b-", ["fencing"]],
    ["a repeated token", "a+ a=1 a! b+ b=1 b!", ["fencing"]],
  ])("%s", (_, events, rules) => {
    expect(check(events)).toEqual(rules);
  });
});

test("a value from the cluster stays text in the message and the timeline", () => {
  const store = new RandomHistory(1).run(100);
  readAfterWrite(store, (_, current) => ({ ...current, value: `<script>\u001b[2J\n${"x".repeat(1000)}` }));
  const violations = store.history.violations();
  expect(violations[0]!.message).toMatch(/^Never written: no client wrote a="<script>\\u001b\[2J\\nx{10,80}…"$/);
  const page = timelinePage(violations, store.history.calls);
  expect(page).toContain("&#60;script&#62;");
  expect(page).not.toContain("<script");
});
