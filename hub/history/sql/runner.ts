import { ConcordError } from "../../../common/errors.ts";
import type { SqlFormat } from "../model/backend.ts";
import { LIMITS } from "../model/limits.ts";
import { type Hold, Pool } from "../../load/pool.ts";
import type { SqlQuery } from "../model/schema.ts";
import type { MessageSource } from "../parquet/message-source.ts";
import type { JointSource } from "./joint.ts";
import { SqlWorker, type WorkerLimits } from "./worker.ts";

export const DEFAULT_LIMITS: WorkerLimits = { queryMs: LIMITS.sqlMs, keepMs: 60_000, historyBytes: 2 ** 30 };

/**
 * Runs SQL in child processes. Each process runs one query at a time, so a query that must be stopped, or that crashes
 * DuckDB, takes no other query with it.
 */
export class SqlRunner {
  readonly #limits: WorkerLimits;
  readonly #workers = new Set<SqlWorker>();
  readonly #slots = new Pool(LIMITS.queries, "SQL queries");
  #closed = false;

  constructor(limits: Partial<WorkerLimits> = {}) {
    this.#limits = { ...DEFAULT_LIMITS, ...limits };
  }

  /**
   * Runs a query, and returns the JSON of a `SqlResult` or an Arrow IPC stream.
   *
   * @param caller - when all slots are taken, this caller's query may be evicted for a caller with fewer queries
   */
  async query(
    source: MessageSource | JointSource,
    query: SqlQuery,
    format: SqlFormat,
    signal?: AbortSignal,
    caller = "library",
  ): Promise<Uint8Array> {
    const cancelled = (): ConcordError => new ConcordError("CONCORD_CANCELLED", "The query was cancelled");
    if (this.#closed) throw closedError();
    if (signal?.aborted) throw cancelled();
    const slot: Hold = { caller, amount: 0, evict: (reason) => worker.stop(reason) };
    if (!this.#slots.take(slot, 1))
      throw new ConcordError(
        "CONCORD_TOO_MANY_REQUESTS",
        `${LIMITS.queries} SQL queries are running, which is the limit. Retry when one has finished`,
      );
    using _slot = { [Symbol.dispose]: () => this.#slots.release(slot) };
    const worker = this.#idleWorker(source.cacheKey);
    const cancel = (): void => worker.stop(cancelled());
    signal?.addEventListener("abort", cancel);
    try {
      return await worker.query(source, query, format);
    } finally {
      signal?.removeEventListener("abort", cancel);
    }
  }

  /** Drops every cached database whose key starts with this. */
  forget(prefix: string): void {
    for (const worker of this.#workers) worker.forget(prefix);
  }

  /** Rejects the running queries, and resolves when all processes have exited. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const worker of this.#workers) worker.stop(closedError());
    await Promise.all([...this.#workers].map(({ exited }) => exited));
  }

  #idleWorker(cacheKey: string): SqlWorker {
    const idle = [...this.#workers].filter(({ stopped, busy }) => !stopped && !busy);
    const found = idle.find((worker) => worker.has(cacheKey)) ?? idle[0];
    if (found !== undefined) return found;
    const worker = new SqlWorker(this.#limits);
    this.#workers.add(worker);
    void worker.exited.then(() => this.#workers.delete(worker));
    return worker;
  }
}

function closedError(): ConcordError {
  return new ConcordError("CONCORD_STOPPED", "The history is closed");
}
