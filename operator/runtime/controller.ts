import { CHANNELS, traced } from "./channels.ts";
import { NotLeaderError, TerminalError } from "./errors.ts";
import { splitKey } from "./kubernetes-object.ts";
import type { Logger } from "./logger.ts";
import type { OperatorMetrics } from "./metrics.ts";
import { WorkQueue } from "./work-queue.ts";

/** If `requeueAfterMs` is undefined, there is nothing to do until something changes. */
export interface ReconcileResult {
  readonly requeueAfterMs?: number | undefined;
}

/**
 * Moves one object towards its spec. It is level-triggered: it receives only the key and must read all state again. Any
 * error except TerminalError is retried with exponential backoff.
 */
export type Reconcile = (key: string, signal: AbortSignal) => Promise<ReconcileResult>;

export interface ControllerOptions {
  readonly name: string;
  /** Returns the generation of the cached object, for traces. */
  readonly generationOf: (key: string) => number | undefined;
  /** Maximum concurrent reconciles. @default 4 */
  readonly concurrency?: number;
  /** Timeout of one reconcile in milliseconds, after which its signal is aborted. @default 120000 */
  readonly timeoutMs?: number;
  /** Maximum retry delay for a failing key, in milliseconds. @default 300000 */
  readonly retryMsMax?: number;
}

/** Takes keys from a queue and reconciles them. */
export class Controller {
  readonly queue: WorkQueue;
  readonly #options: ControllerOptions;
  readonly #reconcile: Reconcile;
  readonly #metrics: OperatorMetrics;
  readonly #log: Logger;
  readonly #abort = new AbortController();
  #workers: Promise<unknown> | undefined;

  constructor(reconcile: Reconcile, metrics: OperatorMetrics, log: Logger, options: ControllerOptions) {
    this.#reconcile = reconcile;
    this.#metrics = metrics;
    this.#log = log.child({ controller: options.name });
    this.#options = options;
    this.queue = new WorkQueue({
      metrics: metrics.workQueue(options.name),
      ...(options.retryMsMax === undefined ? {} : { itemMaxMs: options.retryMsMax }),
    });
    metrics.watchQueue(options.name, this.queue);
  }

  /** Starts the workers. Keys that were added earlier wait in the queue until then. */
  start(): void {
    const count = this.#options.concurrency ?? 4;
    this.#metrics.maxConcurrentReconciles.set({ controller: this.#options.name }, count);
    this.#workers ??= Promise.all(Array.from({ length: count }, () => this.#work()));
  }

  /** Aborts the running reconciles and waits for them. */
  async close(): Promise<void> {
    const closed = this.queue.close();
    this.#abort.abort();
    await closed;
    await this.#workers;
  }

  async #work(): Promise<void> {
    for (;;) {
      const key = await this.queue.get();
      if (key === undefined) return;
      try {
        await this.#one(key);
      } finally {
        this.queue.done(key);
      }
    }
  }

  async #one(key: string): Promise<void> {
    const controller = this.#options.name;
    this.#metrics.activeWorkers.inc({ controller });
    const startedMs = performance.now();
    const timeout = AbortSignal.timeout(this.#options.timeoutMs ?? 120_000);
    let result: "success" | "requeue_after" | "error" = "success";
    try {
      const { requeueAfterMs } = await traced(
        CHANNELS.reconcile,
        () => ({ controller, ...splitKey(key), generation: this.#options.generationOf(key) }),
        () => this.#reconcile(key, AbortSignal.any([timeout, this.#abort.signal])),
      );
      this.queue.forget(key);
      if (requeueAfterMs !== undefined) {
        result = "requeue_after";
        this.queue.addAfter(key, requeueAfterMs);
      }
    } catch (error) {
      result = "error";
      this.#onError(key, error);
    } finally {
      this.#metrics.activeWorkers.dec({ controller });
      this.#metrics.reconcileSeconds.observe({ controller }, (performance.now() - startedMs) / 1000);
      this.#metrics.reconciles.inc({ controller, result });
    }
  }

  #onError(key: string, error: unknown): void {
    const controller = this.#options.name;
    if (this.#abort.signal.aborted || error instanceof NotLeaderError) return;
    this.#metrics.reconcileErrors.inc({ controller });
    if (error instanceof TerminalError) {
      this.#metrics.terminalErrors.inc({ controller });
      this.queue.forget(key);
      this.#log.error({ event: "reconcile.abandoned", key, err: error }, "Reconcile failed with a terminal error");
      return;
    }
    const waitMs = this.queue.addRateLimited(key);
    this.#log.warn({ event: "reconcile.failed", key, err: error, retryInMs: Math.round(waitMs) }, "Reconcile failed");
  }
}
