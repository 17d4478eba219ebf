import { monitorEventLoopDelay } from "node:perf_hooks";
import { CHANNELS } from "./channels.ts";
import type { ApiRequest, NodeHandle } from "./events.ts";
import { listen } from "./listen.ts";
import { Tally } from "../../common/observability/tally.ts";

/** From 0.1 ms to about 17 s in steps of 30%. The buckets of the metrics are too wide for a chart. */
const BUCKETS = Array.from({ length: 47 }, (_, at) => 0.0001 * 1.3 ** at);
const LOOP_RESOLUTION_MS = 100;
/** Operation names of key reads. In REST, a read is a `kv` request that wrote nothing. */
const READS: ReadonlySet<string> = new Set(["Range", "range", "kv"]);

/** The measurements of one interval. */
export interface Stretch {
  readonly writes: Tally;
  readonly reads: Tally;
  readonly syncs: Tally;
  readonly loopDelayMs: number;
}

const begin = () => ({ writes: new Tally(BUCKETS), reads: new Tally(BUCKETS), syncs: new Tally(BUCKETS) });

/** Measures the durations of writes, reads and syncs. It reuses the metrics' events, at one addition each. */
export class LoadMeter {
  readonly #loop = monitorEventLoopDelay({ resolution: LOOP_RESOLUTION_MS });
  readonly #ends: readonly (() => void)[];
  #tallies = begin();

  constructor(node: NodeHandle) {
    const wroteOverRest = new WeakSet<ApiRequest>();
    this.#loop.enable();
    this.#ends = [
      listen(CHANNELS.synced, node, ({ durationMs }) => this.#tallies.syncs.add(durationMs)),
      listen(CHANNELS.answered, node, ({ request, outcome, durationMs }) => {
        if (request === undefined) return;
        if (request.door === "http") wroteOverRest.add(request);
        if (outcome === "ok") this.#tallies.writes.add(durationMs);
      }),
      listen(CHANNELS.finished, node, ({ request, durationMs }) => {
        if (!READS.has(request.operation) || (request.door === "http" && wroteOverRest.has(request))) return;
        this.#tallies.reads.add(durationMs);
      }),
    ];
  }

  /** The measurements since the last `restart`. */
  get stretch(): Stretch {
    return { ...this.#tallies, loopDelayMs: Math.max(0, this.#loop.percentile(99) / 1e6 - LOOP_RESOLUTION_MS) };
  }

  restart(): void {
    this.#tallies = begin();
    this.#loop.reset();
  }

  close(): void {
    for (const end of this.#ends) end();
    this.#loop.disable();
  }
}
