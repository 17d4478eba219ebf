import assert from "node:assert/strict";
import { setTimeout as delay, setImmediate as turn } from "node:timers/promises";
import { op, type Store } from "../../node/index.ts";
import { quantile } from "../support/quantile.ts";

// The loads that `data.ts` measures, on one store in this process. Each load verifies its results.

export const ROWS = { prefix: "rows/" };
/** One key in a thousand matches. */
export const RARE = { "/env": "test" };
const IN_FLIGHT = 64;
const LONG = { timeoutMs: 600_000 };
const INTERVAL_MS = 300;
/** There are enough intervals that a checkpoint, which takes about one, does not decide the result. */
const INTERVALS = 12;
const LOOKUPS = 20_000;
const INDEX = "by-id";

/** Ids have 20 bytes, and sort differently from the keys. */
const idOf = (n: number): string => (Math.imul(n, 0x9e3779b1) >>> 0).toString(16).padStart(20, "0");
export const keyOf = (n: number, prefix = ROWS.prefix): string => prefix + String(n).padStart(15, "0");
export function valueOf(n: number): string {
  const fields = `"id":"${idOf(n)}","env":"${n % 1000 === 0 ? "test" : "prod"}","port":${n % 65_536}`;
  return `${`{${fields},"tags":["web","eu"],"spec":{"image":"web:1.2","replicas":3},"note":"`.padEnd(254, "x")}"}`;
}

/** Measures operations per second until `work` ends. The time includes `settle`, which waits for deferred work. */
async function rate(
  work: Promise<unknown>,
  operate: () => Promise<unknown>,
  settle?: () => Promise<unknown>,
): Promise<number> {
  const began = performance.now();
  const state = { done: 0, isOver: false };
  const writer = async (): Promise<void> => {
    for (; !state.isOver; state.done += 1) await operate();
  };
  await Promise.all([work.finally(() => (state.isOver = true)), ...Array.from({ length: IN_FLIGHT }, writer)]);
  await settle?.();
  return (1000 * state.done) / (performance.now() - began);
}

/** Alternates short intervals of both loads, so that noise on the machine affects them equally. */
async function percentOf(plain: () => Promise<number>, other: () => Promise<number>): Promise<number> {
  let [plainSum, otherSum] = [0, 0];
  for (let interval = 0; interval < INTERVALS; interval += 1) {
    plainSum += await plain();
    otherSum += await other();
  }
  return (100 * otherSum) / plainSum;
}

/** Returns the duration of each `step` in milliseconds, for as long as `work` runs. */
async function timesDuring(work: Promise<unknown>, step: () => Promise<unknown>): Promise<number[]> {
  const times = [];
  const state = { isOver: false };
  const ended = work.finally(() => (state.isOver = true));
  while (!state.isOver) {
    const began = performance.now();
    await step();
    times.push(performance.now() - began);
  }
  await ended;
  return times;
}

export class DataLoads {
  readonly #store: Store;
  readonly #rows: number;
  #written: number;

  constructor(store: Store, rows: number) {
    this.#store = store;
    this.#rows = rows;
    this.#written = rows;
  }

  async fill(): Promise<void> {
    for (let at = 0; at < this.#rows; at += 500) {
      const then = Array.from({ length: 500 }, (_, n) => op.put(keyOf(at + n), valueOf(at + n)));
      await this.#store.txn({ then }, LONG);
    }
    await rate(delay(1000), this.#putOutside);
  }

  async scan(): Promise<{ scan: number; readDuringScan: number }> {
    const began = performance.now();
    const found = this.#store.list(ROWS, { where: RARE });
    const times = await timesDuring(found, () => this.#store.read(keyOf(1)));
    assert.equal((await found).length, this.#rows / 1000);
    return { scan: (performance.now() - began) / 1000, readDuringScan: quantile(times, 0.99) };
  }

  async idleWatches(): Promise<number> {
    return percentOf(this.#plainPuts, async () => {
      const watches = Array.from({ length: 10_000 }, (_, n) => {
        const stop = new AbortController();
        return { stop, next: this.#store.watch({ prefix: `idle/${n}/` }, { where: RARE, signal: stop.signal }).next() };
      });
      // The garbage collector first has to move the new watches out of its young generation.
      await this.#plainPuts();
      const found = await this.#plainPuts();
      for (const { stop } of watches) stop.abort();
      for (const { next } of watches) assert((await next).done);
      return found;
    });
  }

  async adds(): Promise<number> {
    return percentOf(this.#plainPuts, () => rate(delay(INTERVAL_MS), () => this.#store.add("counter", 1, LONG)));
  }

  /** Load stretches a build by design, because it gets a fixed share of each iteration of the event loop. */
  async build(): Promise<Record<"idleBuild" | "build" | "buildRatio" | "putsDuringBuild" | "entry", number>> {
    const idleBuild = await this.#buildIndex();
    await this.#store.deleteIndex(INDEX);
    const before = await rate(delay(1000), this.#putOutside);
    const building = this.#buildIndex();
    const during = await rate(building, this.#putOutside);
    const build = await building;
    const after = await rate(delay(1000), this.#putOutside);
    const [index] = await this.#store.indexes();
    assert.deepEqual([index?.state, index?.entries], ["ready", this.#rows]);
    const putsDuringBuild = (200 * during) / (before + after);
    return {
      idleBuild,
      build,
      buildRatio: build / idleBuild,
      putsDuringBuild,
      entry: (index?.bytes ?? NaN) / this.#rows,
    };
  }

  async lookups(): Promise<number> {
    const times = [];
    for (let count = 0; count < 2 * LOOKUPS; count += 1) {
      const n = (count * 7919) % this.#rows;
      const began = performance.now();
      const rows = await this.#lookUp(n);
      times.push(1000 * (performance.now() - began));
      assert.equal(rows[0]?.key, keyOf(n));
      if (count % 100 === 0) await turn();
    }
    // During the first half V8 is still compiling.
    return quantile(times.slice(LOOKUPS), 0.5);
  }

  /** Every put changes the indexed value, and the time includes waiting for the index to catch up. */
  async indexedPuts(): Promise<number> {
    const caughtUp = async (): Promise<void> => assert.equal((await this.#lookUp(this.#written)).length, 1);
    return percentOf(this.#plainPuts, () => rate(delay(INTERVAL_MS), () => this.#put(ROWS.prefix), caughtUp));
  }

  /** The watches run in this process, where 100 million events would take minutes, so 99 of them stop after 2%. */
  async deleteAll(): Promise<{ longestStall: number; turn: number }> {
    const watches = Array.from({ length: 100 }, async (_, n) => {
      let left = n === 0 ? this.#rows : this.#rows / 50;
      for await (const change of this.#store.watch(ROWS)) if (change.type === "delete" && (left -= 1) === 0) break;
    });
    const times = await timesDuring(Promise.all([this.#store.delete(ROWS, LONG), ...watches]), () => turn());
    return { longestStall: times.reduce((a, b) => Math.max(a, b)), turn: quantile(times, 0.99) };
  }

  /** Returns the seconds until the index is ready. */
  async #buildIndex(): Promise<number> {
    const began = performance.now();
    await this.#store.createIndex(INDEX, { ...ROWS, path: "/id" });
    while ((await this.#store.indexes())[0]?.state === "building") await delay(50);
    return (performance.now() - began) / 1000;
  }

  #lookUp(n: number): ReturnType<Store["list"]> {
    return this.#store.list(ROWS, { where: { "/id": idOf(n) }, consistency: "eventual" });
  }

  #put(prefix: string): Promise<unknown> {
    const n = (this.#written += 1);
    return this.#store.put(keyOf(n % (this.#rows / 50), prefix), valueOf(n), LONG);
  }

  readonly #putOutside = (): Promise<unknown> => this.#put("more/");
  readonly #plainPuts = (): Promise<number> => rate(delay(INTERVAL_MS), this.#putOutside);
}
