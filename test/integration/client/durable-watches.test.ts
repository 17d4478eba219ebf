import { expect, test } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import { Concord, type ConsumedBatch, type KeyValueStore } from "../../../node/index.ts";
import { evaluateMutant, verified } from "../../support/mutant.ts";
import { sized } from "../../support/depth.ts";
import { serverForTest } from "../fixtures.ts";

const APIS = ["embedded", "session", "rest"] as const;

async function storeAt(api: (typeof APIS)[number]): Promise<KeyValueStore> {
  if (api === "embedded") return Concord.open({ memory: true });
  const server = await serverForTest();
  return connect({ endpoints: [server.url], transport: api, timeoutMs: 60_000 });
}

test.each(APIS)("an idle position advances, but not past a batch that is not done: %s", async (api) => {
  await using store = await storeAt(api);
  const stop = new AbortController();
  const positionOf = async (name: string): Promise<number> =>
    ((await store.read(`.concord/watch/${name}`))?.json() as { revision: number } | undefined)?.revision ?? 0;
  const loops = ["tidy", "careless"].map(async (name) => {
    for await (const batch of store.consume(
      name,
      { key: "a" },
      { keepSeconds: 1, ttlSeconds: 600, signal: stop.signal },
    ))
      if (batch.resync || name === "tidy") await batch.done();
  });
  for (const name of ["tidy", "careless"]) await expect.poll(() => positionOf(name)).toBeGreaterThan(0);
  const unfinished = await store.put("a", "1");
  for (const key of ["b", "c"]) {
    const { revision } = await store.put(key, "1");
    await expect.poll(() => positionOf("tidy")).toBeGreaterThanOrEqual(revision);
  }
  expect(await positionOf("careless")).toBeLessThan(unfinished.revision);
  stop.abort();
  await Promise.all(loops);
});

test("each holder renews the position at once, however briefly it runs", async () => {
  await using store = await Concord.open({ memory: true });
  const first = store.consume("cron", { key: "a" }, { ttlSeconds: 600 });
  await ((await first.next()).value as ConsumedBatch).done();
  await first.return();
  const stop = new AbortController();
  const end = store.consume("cron", { key: "a" }, { ttlSeconds: 600, signal: stop.signal }).next();
  await expect.poll(() => store.get(".concord/watch/cron")?.version).toBe(2);
  stop.abort();
  await end;
});

test("a holder is notified when it loses its lease, and closing the store ends the loop", async () => {
  const store = await Concord.open({ memory: true });
  const lost = store.consume("lost", { key: "a" }, { ttlSeconds: 600, keepSeconds: 1 });
  await ((await lost.next()).value as ConsumedBatch).done();
  for (const id of await store.leases()) await store.leaseOf(id, 600).revoke();
  await expect(lost.next()).rejects.toThrow('no longer holds the durable watch "lost"');
  const closed = store.consume("closed", { key: "a" }, { ttlSeconds: 600 });
  await closed.next();
  const [end] = await Promise.all([closed.next(), store.close()]);
  expect(end.done).toBe(true);
});

const EDITS = [
  ["a position is written before done()", "saved-position", "this.#given = revision;", "void this.#save(revision);"],
  ["done() needs no lock", "saved-position", "compares: [stillHolds(this.#lock)]", "compares: []"],
  ["a position serves any where", "saved-position", "position?.of === of", "position"],
  ["a batch ends within a revision", "backend", "!watch.isPartial && ", ""],
] as const;
const MUTANTS = EDITS.map(([name, file, find, replace]) => ({
  name,
  file: `node/client/store/${file}.ts`,
  find,
  replace,
}));

test.each(sized([], verified(MUTANTS)))("finds the mutant in which $name", async (mutant) => {
  const program = `import { Concord } from "./node/index.ts";
    import { CASES } from "./test/conformance/durable-watch-cases.ts";
    const store = await Concord.open({ memory: true });
    for (const [at, run] of Object.values(CASES).entries()) await run(store, String(at));
    await store.close();`;
  expect(await evaluateMutant(mutant, program)).toContain("AssertionError");
});
