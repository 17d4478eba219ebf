import { createHistogram } from "node:perf_hooks";
import { setTimeout as delay } from "node:timers/promises";
import { type Api, type Caller, OPEN_CALLER, type Operation, type Target } from "./callers.ts";

export interface Load extends Target {
  /** `fill` puts every key in order, and repeats the puts that fail. */
  readonly kind: Operation | "fill";
  /** The default is gRPC. */
  readonly api?: Api | undefined;
  readonly connections: number;
  readonly inFlight: number;
  readonly keys: number;
  /** The number of the key at which a fill begins. The default is 0. */
  readonly firstKey?: number;
  /** The load runs this long before the measurement begins. */
  readonly warmUpMs: number;
  readonly measureMs: number;
}

export interface LoadResult {
  readonly operations: number;
  /** The number of operations that were completed in each full second. */
  readonly perSecond: readonly number[];
  /** The number of failed operations, including those of the warm-up. */
  readonly failed: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The generator sends this to its parent, which then reads the CPU time of the servers. */
export interface Boundary {
  readonly type: "begin" | "end";
}

/** A fill stops after this many failures for each call in flight. A change of leader causes one or two. */
const FILL_FAILURES_MAX = 20;
/** More connections at once would overflow a server's listen queue. */
const OPENED_AT_ONCE = 200;

export async function openMany<T>(count: number, open: () => Promise<T>): Promise<T[]> {
  const opened: T[] = [];
  while (opened.length < count)
    opened.push(...(await Promise.all(Array.from({ length: Math.min(OPENED_AT_ONCE, count - opened.length) }, open))));
  return opened;
}

/** Keeps `inFlight` calls in flight. The calls use the connections in rotation if there are more connections. */
export async function runLoad(load: Load, onBoundary: (boundary: Boundary) => void): Promise<LoadResult> {
  const open = OPEN_CALLER[load.api ?? "grpc"];
  const callers = await openMany(load.connections, async () => open(load.kind === "fill" ? "put" : load.kind, load));
  const run = new Run(load);
  const workers = Array.from({ length: load.inFlight }, async (_, worker) =>
    run.work(callers.filter((_, at) => at % load.inFlight === worker % callers.length)),
  );
  try {
    if (load.kind !== "fill") {
      await delay(load.warmUpMs);
      run.begin();
      onBoundary({ type: "begin" });
      await delay(load.measureMs);
      onBoundary({ type: "end" });
      run.end();
    }
    await Promise.all(workers);
    return run.result();
  } finally {
    await Promise.all(callers.map((caller) => caller.close()));
  }
}

class Run {
  readonly #load: Load;
  readonly #latenciesUs = createHistogram();
  readonly #perSecond: number[] = [];
  readonly #unfilled: number[] = [];
  #from = performance.now();
  #to: number | undefined;
  #stopping = false;
  #failed = 0;
  #filled: number;
  /** This is the state of xorshift32, so every system gets the same keys in the same order. */
  #random = 0x9e3779b9;

  constructor(load: Load) {
    this.#load = load;
    this.#filled = load.firstKey ?? 0;
  }

  begin(): void {
    this.#latenciesUs.reset();
    this.#perSecond.length = 0;
    this.#from = performance.now();
  }

  end(): void {
    this.#to = performance.now();
    this.#stopping = true;
  }

  async work(callers: readonly Caller[]): Promise<void> {
    await new Promise<void>((resolve) => {
      let calls = 0;
      const next = (startedMs: number): void => {
        const number = this.#stopping ? undefined : this.#nextKey();
        if (number === undefined) resolve();
        else
          callers[calls++ % callers.length]?.call(number, (ok) => {
            const nowMs = performance.now();
            if (ok) this.#count(startedMs, nowMs);
            else this.#fail(number);
            next(nowMs);
          });
      };
      next(performance.now());
    });
  }

  result(): LoadResult {
    const seconds = ((this.#to ?? performance.now()) - this.#from) / 1000;
    return {
      operations: this.#latenciesUs.count,
      perSecond: Array.from({ length: Math.floor(seconds) }, (_, second) => this.#perSecond[second] ?? 0),
      failed: this.#failed,
      seconds,
      p50Ms: this.#latenciesUs.percentile(50) / 1000,
      p99Ms: this.#latenciesUs.percentile(99) / 1000,
    };
  }

  #count(startedMs: number, nowMs: number): void {
    if (this.#stopping) return;
    this.#latenciesUs.record(Math.floor((nowMs - startedMs) * 1000) + 1);
    const second = Math.floor((nowMs - this.#from) / 1000);
    this.#perSecond[second] = (this.#perSecond[second] ?? 0) + 1;
  }

  #fail(number: number): void {
    const { kind, inFlight } = this.#load;
    this.#failed += 1;
    if (kind === "fill") this.#unfilled.push(number);
    // A server that returns only errors would otherwise keep the generator in a busy loop.
    if (this.#failed > inFlight * (kind === "fill" ? FILL_FAILURES_MAX : 1)) this.#stopping = true;
  }

  /** Returns undefined when a fill has put all keys. */
  #nextKey(): number | undefined {
    const { kind, keys } = this.#load;
    if (kind === "fill") return this.#unfilled.pop() ?? (this.#filled === keys ? undefined : this.#filled++);
    this.#random ^= this.#random << 13;
    this.#random ^= this.#random >>> 17;
    this.#random ^= this.#random << 5;
    return (this.#random >>> 0) % keys;
  }
}
