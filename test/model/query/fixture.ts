import { zstdCompressSync } from "node:zlib";
import { compressedValue } from "../../../node/codec/value.ts";
import type { PutOperation } from "../../../node/contract/operations.ts";
import { INDEX_PREFIX } from "../../../node/contract/reserved-keys.ts";
import type { DiffReply, DiffRequest, QueryReply, QueryRequest } from "../../../node/contract/wire/query-types.ts";
import type { Command } from "../../../node/machine/commands.ts";
import { Queries, type QueryHost, type RunOptions } from "../../../node/runtime/queries/queries.ts";
import { parseDiff, parseQuery } from "../../../node/runtime/queries/requests.ts";
import { ReadScheduler } from "../../../node/runtime/read-scheduler.ts";
import { bytes, Fixture, OPTIONS, put } from "../machine-fixture.ts";

const PAGED = { key: bytes("k/"), rangeEnd: bytes("k0"), where: "", cursor: bytes(""), limit: 0 };

export function queryOf(more: Partial<QueryRequest> = {}): QueryRequest {
  const flags = { descending: false, keysOnly: false, countOnly: false, explain: true };
  return { type: "query", ...PAGED, revision: 0, sortBy: "key", ...flags, ...more };
}

export function diffOf(more: Partial<DiffRequest> = {}): DiffRequest {
  return { type: "diff", ...PAGED, fromRevision: 1, toRevision: 0, ...more };
}

export function define(name: string, prefix: string, path: string): PutOperation {
  return put(INDEX_PREFIX + name, JSON.stringify({ prefix, path }));
}

export function compressed(operation: PutOperation): PutOperation {
  const { value } = operation;
  return { ...operation, value: compressedValue(value.length, zstdCompressSync(value)), compressed: true };
}

/** A machine with queries and indexes, which run only in the iterations that the test triggers. */
export class QueryFixture extends Fixture implements QueryHost {
  readonly #deferred: (() => void)[] = [];
  #nowMs = 0;
  /** The clock is so fast that each iteration has time for only one slice. */
  readonly environment = {
    now: (): number => (this.#nowMs += 2),
    defer: (callback: () => void): void => void this.#deferred.push(callback),
  };
  readonly scheduler = new ReadScheduler(this.environment);
  readonly warnings: string[] = [];
  readonly logger = { warn: (message: string): void => void this.warnings.push(message) };
  readonly limits = { quotaBytes: OPTIONS.quotaBytes };
  readonly queries: Queries = new Queries(this, this.limits);

  fatal(error: Error): never {
    throw error;
  }

  write(command: Command): void {
    const outcome = this.apply(command);
    if (!outcome.ok) throw new Error(`The command was rejected: ${outcome.reason}`);
    this.queries.advanced();
  }

  pass(ms: number): void {
    this.#nowMs += ms;
  }

  turn(): void {
    this.#deferred.shift()?.();
  }

  /** Runs all pending work, and returns the number of iterations that it took. */
  settle(): number {
    let turns = 0;
    for (; this.#deferred.length > 0; turns += 1) this.turn();
    return turns;
  }

  async query(request: QueryRequest, options: Partial<RunOptions> = {}): Promise<QueryReply> {
    return (await this.queries.query(parseQuery(request, this.machine), { timeoutMs: Infinity, ...options })).reply;
  }

  async diff(request: DiffRequest): Promise<DiffReply> {
    return (await this.queries.diff(parseDiff(request, this.machine), { timeoutMs: Infinity })).reply;
  }
}
