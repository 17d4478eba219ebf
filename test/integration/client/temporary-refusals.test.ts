/** Everything that runs for a long time must outlast each temporary error, and must end at a permanent one. */
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { ConcordError, ERROR_TABLE, type ErrorCode, isTemporary } from "../../../common/errors.ts";
import { ConcordProvider } from "../../../node/adapters/openfeature.ts";
import { rejectedWatch } from "../../../node/api/embed/local-watch.ts";
import type { StoreBackend } from "../../../node/client/store/backend.ts";
import { LiveMap } from "../../../node/client/store/live-map.ts";
import { KeyValueStore } from "../../../node/client/store/store.ts";
import { Concord } from "../../../node/index.ts";
import { until } from "../../support/wait.ts";
import { collectWarnings } from "../../support/warnings.ts";

/** `CONCORD_STOPPED` is temporary for a member, but a store reports it only when it is closed. */
const TEMPORARY = (Object.keys(ERROR_TABLE) as ErrorCode[]).filter(
  (code) => isTemporary(new ConcordError(code)) && code !== "CONCORD_STOPPED",
);

let real: Concord;
let backend: StoreBackend;
let warnings: Disposable;

beforeAll(async () => {
  real = await Concord.open({ memory: true });
  const open = vi.spyOn(LiveMap, "open");
  (await real.live("none/")).close();
  backend = open.mock.calls[0]![0];
  open.mockRestore();
  warnings = collectWarnings();
});
afterAll(async () => {
  warnings[Symbol.dispose]();
  await real.close();
});

/** A store that refuses its requests and watches in the order of `refusals`, each once, and passes on all others. */
class RefusingStore extends KeyValueStore {
  readonly get = (key: string) => real.get(key);
  readonly getText = (key: string) => real.getText(key);

  constructor(refusals: [request: string, code: ErrorCode][]) {
    const refusalOf = (request: string) =>
      refusals[0]?.[0] === request ? new ConcordError(refusals.shift()![1]) : undefined;
    super({
      dispatch(request, options) {
        const refusal = refusalOf(request.type);
        return refusal === undefined ? backend.dispatch(request, options) : Promise.reject(refusal);
      },
      watch(request) {
        const refusal = refusalOf("watch");
        return refusal === undefined ? backend.watch(request) : rejectedWatch(refusal);
      },
      close: () => Promise.resolve(),
    });
  }
}

interface Loop {
  readonly loop: string;
  /** The requests that it makes, in their order. */
  readonly requests: readonly string[];
  /** Resolves once the loop has done its work on keys that begin with `name`. */
  readonly run: (store: KeyValueStore, name: string, signal: AbortSignal) => Promise<unknown>;
}

const LOOPS: readonly Loop[] = [
  {
    loop: "a queue's worker",
    requests: ["range", "leaseGrant", "txn"],
    async run(store, name, signal) {
      await real.queue(name).add(1);
      const working = store.queue(name).work(() => undefined, { signal });
      await Promise.race([working, until(async () => signal.aborted || (await real.queue(name).count()) === 0)]);
    },
  },
  {
    loop: "a durable watch",
    requests: ["leaseGrant", "lock", "range", "watch", "txn"],
    async run(store, name, signal) {
      for await (const batch of store.consume(name, { key: name }, { signal })) {
        await batch.done();
        break;
      }
      expect(await real.read(`.concord/watch/${name}`)).toBeDefined();
    },
  },
  {
    loop: "a live map",
    requests: ["watch"],
    async run(store, name, signal) {
      const map = await store.live(`${name}/`, { signal });
      const changed = map.changes().next();
      await Promise.all([real.put(`${name}/key`, "1"), changed]);
      expect(map.size).toBe(1);
    },
  },
  {
    loop: "an election's observer",
    requests: ["leader", "watch"],
    async run(store, name, signal) {
      await using leader = await real.campaign(name, "first");
      const leaders = store.observe(name, { signal });
      await leaders.next();
      await leader.proclaim("second");
      expect((await leaders.next()).value?.text()).toBe("second");
      await leaders.return(undefined);
    },
  },
];

test("the temporary errors include those of space, load and leadership, and none of the request or its caller", () => {
  const codes = (...names: string[]) => names.map((name) => `CONCORD_${name}`);
  const temporary = codes("NO_SPACE", "TENANT_FULL", "TOO_MANY_LEASES", "TOO_MANY_REQUESTS", "NO_LEADER", "TIMEOUT");
  expect(TEMPORARY).toEqual(expect.arrayContaining(temporary));
  for (const code of codes("PERMISSION_DENIED", "INVALID_ARGUMENT", "CANCELLED")) expect(TEMPORARY).not.toContain(code);
});

/** Runs `each` for all temporary errors at once, so that their waits overlap. */
async function forEachError(each: (code: ErrorCode, name: string, signal: AbortSignal) => Promise<void>) {
  const stops = new Map(TEMPORARY.map((code) => [code, new AbortController()]));
  try {
    await Promise.all([...stops].map(([code, { signal }]) => each(code, crypto.randomUUID(), signal)));
  } finally {
    for (const stop of stops.values()) stop.abort();
  }
}

describe.concurrent.for(LOOPS)("$loop", ({ requests, run }) => {
  test("outlasts every temporary error of each of its requests", () =>
    forEachError(async (code, name, signal) => {
      const refusals = requests.map((request): [string, ErrorCode] => [request, code]);
      await run(new RefusingStore(refusals), name, signal);
      expect(refusals).toEqual([]);
    }));

  test.for(requests)("ends at a permanent error of its %s", async (request) => {
    const [stop, code] = [new AbortController(), "CONCORD_VALUE_INVALID"] as const;
    const running = run(new RefusingStore([[request, code]]), crypto.randomUUID(), stop.signal);
    await expect(running.finally(() => stop.abort())).rejects.toMatchObject({ code });
  });
});

test.concurrent("the OpenFeature provider loads its flags after every temporary error", () =>
  forEachError(async (code, prefix) => {
    await real.put(`${prefix}/on`, "true");
    const provider = new ConcordProvider(
      new RefusingStore([
        ["range", code],
        ["watch", code],
      ]),
      { prefix },
    );
    await expect(provider.initialize()).rejects.toMatchObject({ code });
    await until(async () => (await provider.resolveBooleanEvaluation("on", false, {})).value);
    await provider.onClose();
  }));

test.concurrent("a waiting candidate outlasts every temporary error, also after it has lost its lease", () =>
  forEachError(async (code, name, signal) => {
    const store = new RefusingStore([
      ["campaign", "CONCORD_ELECTION_HELD"],
      ["campaign", code],
      ["campaign", "CONCORD_LEASE_NOT_FOUND"],
      ["leaseGrant", code],
      ["campaign", code],
    ]);
    await (await store.campaign(name, "", { signal })).resign();
  }));

test.concurrent("a full store rejects a new candidate", async () => {
  const store = new RefusingStore([["campaign", "CONCORD_NO_SPACE"]]);
  await expect(store.campaign("new", "")).rejects.toMatchObject({ code: "CONCORD_NO_SPACE" });
});

test.concurrent("a lock is lost when its renewals are refused for as long as its TTL", async () => {
  const store = new RefusingStore(Array.from({ length: 1000 }, () => ["leaseKeepAlive", "CONCORD_NO_LEADER"]));
  const lock = await store.lock("refused", { ttlSeconds: 2 });
  expect(await lock.lost).toBeInstanceOf(ConcordError);
});

test.concurrent("done stops waiting for space when its durable watch is lost", async () => {
  const store = new RefusingStore(Array.from({ length: 1000 }, () => ["txn", "CONCORD_NO_SPACE"]));
  const batches = store.consume("lost", { key: "lost" });
  const done = (await batches.next()).value!.done();
  await real.delete({ prefix: ".concord/watch-lock/lost/" });
  await expect(done).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
  await batches.return();
});
