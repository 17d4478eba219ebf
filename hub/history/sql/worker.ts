import { type ChildProcess, fork } from "node:child_process";
import { LRUCache } from "lru-cache";
import { ConcordError } from "../../../common/errors.ts";
import type { MessageSource, SqlFormat } from "../model/backend.ts";
import { LIMITS } from "../model/limits.ts";
import type { SqlQuery } from "../model/schema.ts";
import { evenBatches } from "./batches.ts";
import { HUB_OUT_OF_MEMORY, OUT_OF_MEMORY, type SqlPiece, type SqlRequest, type SqlResponse } from "./protocol.ts";
import { ResultBuffer } from "./result-buffer.ts";

export interface WorkerLimits {
  /** How long a query may run. Loading the messages does not count, or a large history could never be queried. */
  readonly queryMs: number;
  /** How long an unused database is kept. */
  readonly keepMs: number;
  /** The maximum size of one person's JSON, and of the JSON that a process caches for all people together. */
  readonly historyBytes: number;
}

/** The contents of a database in the process: all changes up to `changed`, which took `bytes` of JSON. */
interface Loaded {
  changed: number;
  bytes: number;
}

const DATABASES = 8;
const DUCKDB_PACKAGE = "@duckdb/node-api@2.0.0-r.1";

/** Controls one SQL process, and decides which databases it keeps. The process is stopped when it has none. */
export class SqlWorker {
  readonly exited: Promise<void>;
  readonly #limits: WorkerLimits;
  readonly #child: ChildProcess;
  readonly #databases: LRUCache<string, Loaded>;
  #respond: (response: SqlResponse) => void = () => undefined;
  /** Resolves with the response to the latest request, or at first when the process has started. */
  #response = new Promise<SqlResponse>((resolve) => (this.#respond = resolve));
  #started = false;
  #failure: ConcordError | undefined;
  /** The running query. Its database is out of the cache meanwhile, so that it cannot expire. */
  #active: { readonly key: string; readonly result: ResultBuffer; keep: boolean } | undefined;

  constructor(limits: WorkerLimits) {
    this.#limits = limits;
    this.#databases = new LRUCache({
      max: DATABASES,
      maxSize: limits.historyBytes,
      sizeCalculation: ({ bytes }) => Math.max(1, bytes),
      ttl: limits.keepMs,
      ttlAutopurge: true,
      disposeAfter: (_, key) => this.#drop(key),
    });
    this.#child = fork(new URL("./sql-process.ts", import.meta.url), {
      // Without the accessor, `__proto__` is an ordinary name for a column or a struct field.
      execArgv: ["--disable-proto=delete"],
      env: { TZ: "UTC", LD_LIBRARY_PATH: process.env["LD_LIBRARY_PATH"] },
      cwd: "/",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
      serialization: "advanced",
    });
    let output = "";
    this.#child.stderr?.on("data", (text: Buffer) => (output += text.toString()));
    this.#child.on("message", (response: SqlResponse | SqlPiece) => {
      // Later output could quote a query.
      this.#child.stderr?.destroy();
      this.#started = true;
      if (response.kind === "piece") this.#active?.result.add(response.bytes);
      else this.#respond(response);
    });
    this.#child.on("error", ({ message }) => this.stop(internal(`The SQL process failed: ${message}`)));
    this.exited = new Promise((resolve) => {
      this.#child.on("close", (status, signal) => {
        this.stop(exitError(signal ?? `status ${status}`, this.#started ? "" : output));
        resolve();
      });
    });
  }

  get busy(): boolean {
    return this.#active !== undefined;
  }

  get stopped(): boolean {
    return this.#failure !== undefined;
  }

  has(key: string): boolean {
    return this.#databases.has(key);
  }

  async query(source: MessageSource, query: SqlQuery, format: SqlFormat): Promise<Uint8Array> {
    const key = source.cacheKey;
    const active = { key, result: new ResultBuffer(), keep: true };
    this.#active = active;
    this.#keepProgramAlive("ref");
    const loaded = this.#databases.peek(key, { allowStale: true }) ?? { changed: 0, bytes: 0 };
    this.#databases.delete(key);
    try {
      await this.#load(source, loaded).catch((error: unknown) => {
        // A process with half a load is in an unknown state.
        this.stop(internal("The messages could not be loaded"));
        throw error;
      });
      this.#send({ kind: "query", key, query, format });
      await this.#receive();
      return active.result.bytes();
    } finally {
      this.#active = undefined;
      if (active.keep && !this.stopped) this.#databases.set(key, loaded);
      this.#drop(key);
      if (!this.stopped) this.#keepProgramAlive("unref");
    }
  }

  forget(key: string): void {
    if (this.#active?.key === key) this.#active.keep = false;
    this.#databases.delete(key);
  }

  /** Kills the process, because DuckDB cannot interrupt every query. A running query rejects with this error. */
  stop(error: ConcordError): void {
    if (this.stopped) return;
    this.#failure = error;
    this.#keepProgramAlive("ref");
    if (this.#child.pid !== undefined) this.#child.kill("SIGKILL");
    this.#databases.clear();
    this.#respond({ kind: "failed", code: error.code, message: error.message });
  }

  /** Reads the next batch while the process starts or inserts the previous one. */
  async #load(source: MessageSource, loaded: Loaded): Promise<void> {
    const replace = loaded.changed > 0;
    let waiting = !this.#started;
    if (loaded.changed < source.changed) {
      for await (const batch of evenBatches(source.read(loaded.changed))) {
        const lines = batch.join("\n");
        loaded.bytes += Buffer.byteLength(lines);
        // Updates also count replaced messages. They only remove the database from the cache.
        if (!replace && loaded.bytes > this.#limits.historyBytes) throw historyTooLarge(this.#limits.historyBytes);
        if (waiting) await this.#receive();
        this.#send({ kind: "load", key: source.cacheKey, lines, replace });
        waiting = true;
      }
      loaded.changed = source.changed;
    }
    if (waiting) await this.#receive();
  }

  #send(request: SqlRequest): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (request.kind !== "drop") this.#response = new Promise((resolve) => (this.#respond = resolve));
    // If the process has died, its exit reports the cause.
    this.#child.send(request, () => undefined);
  }

  async #receive(): Promise<void> {
    const { queryMs } = this.#limits;
    const timer = setTimeout(() => {
      const message = `The query ran for more than ${queryMs / 1000} seconds. Filter earlier or simplify its joins`;
      this.stop(new ConcordError("CONCORD_TIMEOUT", message));
    }, queryMs);
    const response = await this.#response;
    clearTimeout(timer);
    if (response.kind === "done") return;
    const error = new ConcordError(response.code, response.message);
    if (error.code === "CONCORD_INTERNAL") this.stop(error);
    throw error;
  }

  /** Frees a database that is neither cached nor in use. */
  #drop(key: string): void {
    if (this.stopped || this.#active?.key === key || this.has(key)) return;
    if (this.busy || this.#databases.size > 0) this.#send({ kind: "drop", key });
    else this.stop(internal("The SQL process was idle"));
  }

  #keepProgramAlive(method: "ref" | "unref"): void {
    this.#child[method]();
    this.#child.channel?.[method]();
  }
}

function internal(message: string): ConcordError {
  return new ConcordError("CONCORD_INTERNAL", message);
}

function historyTooLarge(bytes: number): ConcordError {
  return new ConcordError(
    "CONCORD_REQUEST_TOO_LARGE",
    `The person has more than ${bytes / 2 ** 20} MiB of messages, which is the limit for SQL. ` +
      "Export the history and query its messages.parquet",
  );
}

function exitError(ending: string, startupOutput: string): ConcordError {
  if (ending === OUT_OF_MEMORY)
    return new ConcordError(
      "CONCORD_REQUEST_TOO_LARGE",
      `The query needs more than ${LIMITS.sqlBytes / 2 ** 20} MiB of memory. Filter earlier or select less data`,
    );
  if (ending === HUB_OUT_OF_MEMORY)
    return new ConcordError(
      "CONCORD_TOO_MANY_REQUESTS",
      "The query needs more memory than the hub has free. Select less data, or retry when other queries have finished",
    );
  const cause = /^\w*Error.*/m.exec(startupOutput)?.[0];
  if (cause?.includes("@duckdb/"))
    return new ConcordError(
      "CONCORD_UNIMPLEMENTED",
      `SQL needs the package @duckdb/node-api, which could not be loaded. Install it: npm install ${DUCKDB_PACKAGE}`,
    );
  return internal(`The SQL process exited with ${ending}. ${cause ?? "The next query starts a new one"}`);
}
