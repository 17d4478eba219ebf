import { monitorEventLoopDelay } from "node:perf_hooks";
import { CHANNELS } from "./channels.ts";
import type { NodeHandle } from "./events.ts";
import { listen } from "./listen.ts";
import type { Logger } from "../../common/observability/log.ts";

/** The maximum is kept for the current and the previous minute. */
const MINUTE_MS = 60_000;
const RESOLUTION_MS = 20;
/** A slower log write is logged, at most once a minute. */
const SLOW_SYNC_MS = 500;

export interface LongestDelays {
  readonly slowestSyncMs: number;
  readonly longestPauseMs: number;
}

/** Tracks the slowest log write and the longest process stall of the last one to two minutes. */
export class Delays {
  readonly #loop = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  readonly #now: () => number;
  readonly #logger: Logger;
  readonly #end: () => void;
  #minute = { since: 0, syncMs: 0 };
  #before: LongestDelays = { slowestSyncMs: 0, longestPauseMs: 0 };
  #reportedAt = Number.NEGATIVE_INFINITY;

  /** @param now - a monotonic clock in milliseconds */
  constructor(node: NodeHandle, logger: Logger, now: () => number = () => performance.now()) {
    this.#now = now;
    this.#logger = logger;
    this.#minute.since = now();
    this.#loop.enable();
    this.#end = listen(CHANNELS.synced, node, ({ durationMs }) => this.#synced(durationMs));
  }

  longest(): LongestDelays {
    this.#turnOver();
    return {
      slowestSyncMs: Math.max(this.#before.slowestSyncMs, this.#minute.syncMs),
      longestPauseMs: Math.max(this.#before.longestPauseMs, this.#pauseMs()),
    };
  }

  close(): void {
    this.#end();
    this.#loop.disable();
  }

  #synced(durationMs: number): void {
    this.#turnOver();
    this.#minute.syncMs = Math.max(this.#minute.syncMs, Math.round(durationMs));
    if (durationMs < SLOW_SYNC_MS || this.#now() - this.#reportedAt < MINUTE_MS) return;
    this.#reportedAt = this.#now();
    this.#logger.warn("The disk is slow, which can delay writes: each one waits for the disks of a majority", {
      event: "disk.slow",
      code: "slowDisk",
      syncMs: Math.round(durationMs),
    });
  }

  #pauseMs(): number {
    return Math.max(0, Math.round(this.#loop.max / 1e6) - RESOLUTION_MS);
  }

  #turnOver(): void {
    const forMs = this.#now() - this.#minute.since;
    if (forMs < MINUTE_MS) return;
    const ended = { slowestSyncMs: this.#minute.syncMs, longestPauseMs: this.#pauseMs() };
    this.#before = forMs < 2 * MINUTE_MS ? ended : { slowestSyncMs: 0, longestPauseMs: 0 };
    this.#minute = { since: this.#now(), syncMs: 0 };
    this.#loop.reset();
  }
}
