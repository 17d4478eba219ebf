import { setTimeout as pause } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { KeyValue } from "../../node/contract/operations.ts";
import type { SessionReply } from "../../node/contract/wire/types.ts";
import { RULES as CLIENT, type Rule } from "./client.suite.ts";
import { ACQUIRE } from "./wait-queue.suite.ts";
import type { Api } from "./apis/api.ts";
import { etcdApi } from "./apis/etcd.ts";
import { restApi } from "./apis/rest.ts";
import { sessionApi } from "./apis/session.ts";
import { clientApi, embeddedApi } from "./apis/store.ts";
import { Trial } from "./trial.ts";

// Runs the same rules against every API. Each API declares the features that it lacks, with the reason.

const APIS: readonly (readonly [name: string, open: () => Promise<Api>])[] = [
  ["embedded", embeddedApi],
  ["client", () => clientApi("client", "session")],
  ["client over REST", () => clientApi("client over REST", "rest")],
  ["session", sessionApi],
  ["REST", restApi],
  ["etcd", etcdApi],
];
const RULES: readonly Rule[] = [...CLIENT, ...ACQUIRE];
/** This rule waits for the shortest lease, of two seconds, so all APIs run it at the same time. */
const SLOW_RULE = RULES.find(({ id }) => id === "LEA11")!;
const RULE_TIMEOUT_MS = 60_000;

/** Each result is `passed`, `failed`, or the missing feature. */
const results = new Map<string, string>();
const reasons = new Set<string>();
const at = (api: string, rule: Rule): string => `${api} ${rule.id}`;

afterAll(() => {
  const mark = (api: string, rule: Rule): string => {
    const result = results.get(at(api, rule)) ?? "";
    return (result === "passed" ? "✓" : result === "failed" ? "✗" : "–").padEnd(api.length);
  };
  const names = APIS.map(([name]) => name);
  const lines = RULES.map(
    (rule) => `${rule.id.padEnd(6)} ${names.map((name) => mark(name, rule)).join("  ")}  ${rule.rule}`,
  );
  process.stdout.write(
    `\n${"".padEnd(6)} ${names.join("  ")}\n${lines.join("\n")}\n${[...reasons].sort().join("\n")}\n\n`,
  );
});

test("rule ids are unique", () => {
  expect(new Set(RULES.map(({ id }) => id)).size).toBe(RULES.length);
});

/** Faulty APIs, each with the rule that must detect it. */
const FAULTY_APIS: readonly (readonly [fault: string, ruleId: string, change: (api: Api) => Partial<Api>])[] = [
  [
    "counts one key too many",
    "DEL1",
    (api) => responding(api, "delete", (reply) => ({ ...reply, deleted: reply.deleted + 1 })),
  ],
  ["drops the previous entry", "PUT5", (api) => responding(api, "put", (reply) => ({ ...reply, previous: undefined }))],
  ["returns keys in the wrong order", "RNG2", (api) => respondingGet(api, (rows) => rows.toReversed())],
  ["omits a key", "RNG6", (api) => respondingGet(api, (rows) => rows.filter(({ key }) => key.at(-1) !== 0x62))],
  [
    "reports the wrong branch",
    "TXN2",
    (api) => responding(api, "txn", (reply) => ({ ...reply, succeeded: !reply.succeeded })),
  ],
  [
    "applies a retried write again",
    "IDE1",
    (api) => ({
      execute: (request, settings) => api.execute(request, { ...settings, idempotencyKey: undefined }),
    }),
  ],
  [
    "accepts a write with a missing lease",
    "PUT11",
    (api) => ({
      execute: (request, settings) =>
        api.execute(request.type === "put" ? { ...request, lease: 0n } : request, settings),
    }),
  ],
  ["drops every seventh change", "WAT11", (api) => watching(api, (at) => (at % 7 === 6 ? 0 : 1))],
  ["delivers a change twice", "WAT11", (api) => watching(api, (at) => (at === 100 ? 2 : 1))],
  [
    "lets every candidate lead",
    "ELE2",
    (api) => ({
      execute: (request, settings) =>
        api.execute(
          request.type === "campaign" ? { ...request, name: `${request.name}${request.lease}` } : request,
          settings,
        ),
    }),
  ],
  [
    "ignores the start revision of a watch",
    "WAT2",
    (api) => ({ watch: (request) => api.watch({ ...request, startRevision: 0 }) }),
  ],
];

function responding<T extends SessionReply["type"]>(
  api: Api,
  type: T,
  change: (reply: Extract<SessionReply, { readonly type: T }>) => SessionReply,
): Partial<Api> {
  return {
    async execute(request, settings) {
      const response = await api.execute(request, settings);
      if (response.reply.type !== type) return response;
      return { ...response, reply: change(response.reply as Extract<SessionReply, { readonly type: T }>) };
    },
  };
}

function respondingGet(api: Api, change: (rows: readonly KeyValue[]) => readonly KeyValue[]): Partial<Api> {
  return responding(api, "range", (reply) => ({ ...reply, rows: change(reply.rows) }));
}

/** @param times - how often the change at this position is delivered */
function watching(api: Api, times: (at: number) => number): Partial<Api> {
  return {
    async watch(request) {
      const watch = await api.watch(request);
      let at = 0;
      return {
        cancel: () => watch.cancel(),
        next: async () => (await watch.next())?.flatMap((change) => Array.from({ length: times(at++) }, () => change)),
      };
    },
  };
}

describe("the rules detect a faulty API", () => {
  let api: Api;
  // A rule that timed out may still write, so each test gets a new store.
  beforeEach(async () => {
    api = await sessionApi();
  }, RULE_TIMEOUT_MS);
  afterEach(async () => api.close());

  test.each(FAULTY_APIS)("that %s: [%s]", async (fault, ruleId, change) => {
    const { run } = RULES.find(({ id }) => id === ruleId)!;
    await run(new Trial(api, `true ${fault}`));
    await expect(withinOneSecond(run(new Trial({ ...api, ...change(api) }, `false ${fault}`)))).rejects.toThrow();
  });
});

/** A rule that waits for a change that never arrives also counts as broken. */
async function withinOneSecond(work: Promise<void>): Promise<void> {
  await Promise.race([work, pause(1000).then(() => Promise.reject(new Error("The rule timed out")))]);
}

async function check(name: string, api: Api, rule: Rule): Promise<void> {
  const missing = (rule.needs ?? []).find((feature) => api.lacks[feature] !== undefined);
  if (missing !== undefined) {
    results.set(at(name, rule), missing);
    reasons.add(`– ${name} has no ${missing}: ${api.lacks[missing] ?? ""}`);
    return;
  }
  results.set(at(name, rule), "failed");
  await rule.run(new Trial(api, rule.id));
  results.set(at(name, rule), "passed");
}

const titleOf = ({ id, rule }: Rule): string => `[${id}] ${rule}`;

describe.each(APIS)("%s", (name, open) => {
  let api: Api;
  beforeAll(async () => {
    api = await open();
  }, RULE_TIMEOUT_MS);
  afterAll(async () => api.close());

  const rules = RULES.filter((rule) => rule !== SLOW_RULE).map((rule) => [titleOf(rule), rule] as const);
  test.each(rules)("%s", (_title, rule) => check(name, api, rule), RULE_TIMEOUT_MS);
});

test.concurrent.each(APIS)(`%s: ${titleOf(SLOW_RULE)}`, async (name, open) => {
  const api = await open();
  await check(name, api, SLOW_RULE).finally(() => api.close());
});
