import assert from "node:assert/strict";
import { type ConsumedBatch, type ConsumeOptions, type KeyValueStore, op } from "../../node/index.ts";

const PATIENT = { timeoutMs: 60_000 };
const OPTIONS: ConsumeOptions = { where: { "": { gt: 0 } }, ttlSeconds: 600, ...PATIENT };

type Batches = ReturnType<KeyValueStore["consume"]>;

const open = (store: KeyValueStore, name: string, options?: ConsumeOptions): Batches =>
  store.consume(name, { prefix: `${name}/` }, { ...OPTIONS, ...options });

async function next(batches: Batches): Promise<ConsumedBatch> {
  const result = await batches.next();
  assert(!result.done, "the watch has ended");
  return result.value;
}

/** Consumes the initial resync, so that the watch has a position. */
async function begun(batches: Batches): Promise<Batches> {
  const { resync, changes, done } = await next(batches);
  assert.deepEqual([resync, changes], [true, []]);
  await done();
  return batches;
}

/** Each case uses the watch `name` and the keys below it. They need no test runner, so mutants run them too. */
export const CASES = {
  async "the next holder waits, and gets all changes since the last done()"(store, name) {
    const first = await begun(open(store, name));
    await using second = open(store, name);
    const taken = next(second);
    await store.put(`${name}/done`, "1");
    await (await next(first)).done();
    await store.put(`${name}/unfit`, "0");
    await store.put(`${name}/open`, "1");
    const { done } = await next(first);
    await first.return();
    await store.put(`${name}/later`, "1");
    const [change] = (await taken).changes;
    assert.deepEqual([change?.key, change?.match], [`${name}/open`, "enter"]);
    await assert.rejects(done, { code: "CONCORD_CONDITION_FAILED" });
  },

  async "a batch contains only complete revisions"(store, name) {
    for (const part of "abc")
      await store.txn({ then: Array.from({ length: 400 }, (_, n) => op.put(`${name}/${part}${n}`, "1")) }, PATIENT);
    await using batches = await begun(open(store, name));
    await store.delete({ prefix: `${name}/` }, PATIENT);
    assert.equal((await next(batches)).changes.length, 1200);
  },

  async "resyncs after a compaction, a changed where, or a corrupt position"(store, name) {
    await (await begun(open(store, name))).return();
    await store.compact((await store.put(`${name}/a`, "1")).revision);
    await (await begun(open(store, name))).return();
    await store.put(`${name}/a`, "2");
    await (await begun(open(store, name, { where: {} }))).return();
    await store.put(`.concord/watch/${name}`, "null");
    await (await begun(open(store, name, { where: {} }))).return();
  },

  async "a watch on all keys does not see its own keys, and ends when its signal aborts"(store, name) {
    const stop = new AbortController();
    const batches = await begun(store.consume(name, { prefix: "" }, { ...OPTIONS, where: {}, signal: stop.signal }));
    await store.put(name, "1");
    assert.deepEqual(
      (await next(batches)).changes.map(({ key }) => key),
      [name],
    );
    const end = batches.next();
    stop.abort();
    assert((await end).done);
    assert.equal(await store.count({ prefix: `.concord/watch-lock/${name}/` }), 0);
  },

  async "rejects an invalid name, where or option before the first batch"(store, name) {
    for (const batches of [
      open(store, "a/b"),
      open(store, name, { where: "[]" }),
      open(store, name, { keepSeconds: 0 }),
    ])
      await assert.rejects(batches.next(), { code: "CONCORD_INVALID_ARGUMENT" });
  },
} satisfies Record<string, (store: KeyValueStore, name: string) => Promise<void>>;
