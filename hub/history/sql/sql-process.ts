import { flushCompileCache } from "node:module";
import { ConcordError } from "../../../common/errors.ts";
import { LIMITS } from "../model/limits.ts";
import { Database } from "./database.ts";
import { changeJoint, jointTables, planJoint } from "./joint-tables.ts";
import { MemoryGuard } from "./memory-guard.ts";
import type { Planned, SqlPiece, SqlRequest, SqlResponse } from "./protocol.ts";

// The entry file of a SQL process. It handles the requests of its parent in order, and never writes a log.

/** A result travels in pieces, so that neither process holds a second copy of it. */
const PIECE_BYTES = 256 * 1024;
const databases = new Map<string, Database>();
const guard = new MemoryGuard();

async function handle(request: SqlRequest): Promise<void> {
  if (request.kind === "drop") {
    databases.get(request.key)?.close();
    databases.delete(request.key);
    return;
  }
  try {
    const tables = request.kind === "view" ? jointTables(request.view) : undefined;
    const database = databases.get(request.key) ?? (await Database.create(tables));
    databases.set(request.key, database);
    if (request.kind === "load") await database.load(request.batch, request.replace);
    if (request.kind === "change") await changeJoint(database, request.change);
    if (request.kind === "query") await run(database, request);
    const isPlan = request.kind === "plan" || request.kind === "view";
    respond(isPlan ? { kind: "done", planned: await plan(database, request) } : { kind: "done" });
  } catch (error) {
    // Other errors can quote messages, and the text of an internal error may be logged.
    const { code, message } = ConcordError.is(error)
      ? error
      : new ConcordError("CONCORD_INTERNAL", `DuckDB failed during a ${request.kind}. Retry the query`);
    respond({ kind: "failed", code, message });
  }
}

/** Limits the memory of this process until the result is disposed. */
function guarded({ size }: Database): Disposable {
  // Sorting or returning a whole history takes a copy of it, however simple the query is.
  guard.limitGrowth(LIMITS.sqlBytes + 2 * size);
  return { [Symbol.dispose]: () => guard.limitGrowth(Infinity) };
}

async function plan(database: Database, request: SqlRequest & { kind: "plan" | "view" }): Promise<Planned> {
  using _limit = guarded(database);
  const startMs = performance.now();
  if (request.kind === "plan") await database.plan(request.query);
  const reads = request.kind === "view" ? await planJoint(database, request.query, request.view) : undefined;
  return { isEmpty: database.size === 0, columns: database.filled, reads, ms: performance.now() - startMs };
}

async function run(database: Database, { query, format, missing }: SqlRequest & { kind: "query" }): Promise<void> {
  await database.commit();
  using _limit = guarded(database);
  for await (const part of database.query(query, format, missing)) {
    // A part of the result also leaves garbage behind.
    guard.allow(3 * part.length);
    for (let at = 0; at < part.length; at += PIECE_BYTES) {
      const piece: SqlPiece = { kind: "piece", bytes: part.subarray(at, at + PIECE_BYTES) };
      await new Promise((resolve) => process.send?.(piece, resolve));
    }
  }
}

function respond(response: SqlResponse): void {
  process.send?.(response);
}

// DuckDB's client decodes strings with a TextDecoder, which would remove a byte order mark at their start.
TextDecoder.prototype.decode = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();

// These signals often go to a whole process group, whose leader then finishes its running queries.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => undefined);
// An ordinary exit would wait for the running query.
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));

let queue = Promise.resolve();
process.on("message", (request: SqlRequest) => {
  queue = queue.then(() => handle(request));
});
// Node.js would save the cache at an ordinary exit, but this process is always killed.
flushCompileCache();
respond({ kind: "done" });
