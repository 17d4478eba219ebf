import { Worker } from "node:worker_threads";
import { OUT_OF_MEMORY } from "./protocol.ts";

const WATCH = `
  const ceiling = require("node:worker_threads").workerData;
  setInterval(() => {
    if (ceiling[0] < Infinity && process.memoryUsage.rss() > ceiling[0]) process.kill(process.pid, "${OUT_OF_MEMORY}");
  }, 20);`;

/**
 * Ends this process when its resident memory passes a ceiling. DuckDB's `memory_limit` counts neither large strings and
 * lists nor their JavaScript copies. The guard has its own thread, because converting a value blocks the main thread.
 */
export class MemoryGuard {
  readonly #ceiling = new Float64Array(new SharedArrayBuffer(8)).fill(Infinity);

  constructor() {
    new Worker(WATCH, { eval: true, workerData: this.#ceiling }).unref();
  }

  limitGrowth(bytes: number): void {
    this.#ceiling[0] = process.memoryUsage.rss() + bytes;
  }

  allow(moreBytes: number): void {
    this.#ceiling[0] = (this.#ceiling[0] ?? 0) + moreBytes;
  }
}
