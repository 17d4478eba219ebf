import { ConcordError } from "../../../common/errors.ts";
import type { KeyValue } from "../../contract/operations.ts";
import type {
  DiffReply,
  DiffRequest,
  FolderReply,
  FolderRequest,
  QueryReply,
  RowDifference,
} from "../../contract/wire/query-types.ts";
import type { Sliced } from "../../machine/budget.ts";
import type { ReplyMeter } from "../../machine/reply-meter.ts";
import { ByteArena } from "../../machine/tables/byte-arena.ts";
import type { Where } from "../../query/where.ts";
import type { Environment } from "../environment.ts";
import type { FolderOptions, QueryOptions } from "../node-api.ts";
import { FIRST_UNITS } from "../read-scheduler.ts";
import { MemoryDenied, withMemory } from "../response-memory.ts";
import { folderPage } from "./folder.ts";
import { Indexes, type IndexHost, type OwnedIndexStatus } from "./indexes.ts";
import { bytesOfRow, Reading } from "./reading.ts";
import type { Parsed, Query } from "./requests.ts";
import { select } from "./select.ts";

/** The most that one wait for a slice counts against a query's timeout, so a process pause does not use it up. */
const WAIT_MAX_MS = 1_000;
/** Longest time that readiness waits for the indexes after startup. */
const WARM_UP_MS = 60_000;

export interface QueryHost extends IndexHost {
  readonly environment: Pick<Environment, "now">;
}

/** `timeoutMs` is the time remaining for the request. */
export type RunOptions = QueryOptions & { readonly timeoutMs: number };

export interface Queried<R> {
  /** Revision of the store when the read began. */
  readonly revision: number;
  readonly reply: R;
}

export interface QueryActivity {
  /** Rows examined since the member started. */
  readonly looked: number;
  readonly unread: number;
  readonly waiting: number;
  readonly indexes: readonly {
    readonly name: string;
    readonly entries: number;
    readonly bytes: number;
    readonly lag: number;
  }[];
}

/** Runs the queries and diffs of one replica in shared time slices, and owns its indexes. */
export class Queries {
  readonly #host: QueryHost;
  readonly #limits: { readonly quotaBytes: number };
  readonly #arena = new ByteArena();
  readonly #now = (): number => this.#host.environment.now();
  #indexes: Indexes;
  #warmUntil: number;
  #examined = 0;
  #skipped = 0;

  constructor(host: QueryHost, limits: { readonly quotaBytes: number }) {
    this.#host = host;
    this.#limits = limits;
    this.#indexes = new Indexes(host, limits);
    this.#warmUntil = this.#now() + WARM_UP_MS;
  }

  get activity(): QueryActivity {
    const indexes = this.#indexes.live.map(({ fullName, entries, lag }) => ({
      name: fullName,
      entries: entries.size,
      bytes: entries.bytes,
      lag,
    }));
    return { looked: this.#examined, unread: this.#skipped, waiting: this.#host.scheduler.waiting, indexes };
  }

  query(query: Query, options: RunOptions): Promise<Queried<QueryReply>> {
    const begin = (reading: Reading): Sliced<QueryReply> =>
      select(reading, query, { indexes: this.#indexes.live, mayRead: options.mayRead }, this.#now);
    return this.#run(begin, query.isPaged, options);
  }

  diff(parsed: Parsed<DiffRequest>, options: RunOptions): Promise<Queried<DiffReply>> {
    return this.#run((reading) => diff(reading, parsed), parsed.isPaged, options);
  }

  folder(request: FolderRequest, options: FolderOptions): Queried<FolderReply> {
    const revision = this.#revisionFor(options);
    return { revision, reply: folderPage(this.#host.machine.rows, request, options.readable()) };
  }

  indexes(): Promise<OwnedIndexStatus[]> {
    return this.#indexes.statuses();
  }

  /** See `NodeApi.isWarmingUp`. */
  isWarmingUp(): boolean {
    if (!this.#indexes.isBuilding) this.#warmUntil = -Infinity;
    return this.#now() < this.#warmUntil;
  }

  /** Must be called at startup and whenever entries have been applied. */
  advanced(): void {
    this.#indexes.advanced();
  }

  /** Called when a snapshot has replaced the machine. Reads in progress finish on the old one. */
  replaced(): void {
    this.#indexes.close();
    this.#indexes = new Indexes(this.#host, this.#limits);
    this.advanced();
  }

  stop(): void {
    this.#indexes.close();
  }

  #revisionFor({ minRevision = 0 }: QueryOptions): number {
    const { revision, compactRevision } = this.#host.machine;
    if (minRevision <= revision) return revision;
    throw new ConcordError("CONCORD_FUTURE_REVISION", undefined, { details: { revision, compactRevision } });
  }

  async #run<R>(begin: (reading: Reading) => Sliced<R>, isPaged: boolean, options: RunOptions): Promise<Queried<R>> {
    return withMemory(options.memory, (meter) => this.#attempt(begin, isPaged, options, meter));
  }

  /** A page ends after half of the timeout, so that the response arrives while the client is still waiting. */
  async #attempt<R>(
    begin: (reading: Reading) => Sliced<R>,
    isPaged: boolean,
    options: RunOptions,
    meter: ReplyMeter,
  ): Promise<Queried<R> | MemoryDenied> {
    const { machine, scheduler } = this.#host;
    const revision = this.#revisionFor(options);
    const { timeoutMs, signal } = options;
    let checkedAt = this.#now();
    let leftMs = isPaged ? timeoutMs / 2 : timeoutMs;
    const reading = new Reading(machine, options.arena ?? this.#arena, options.valueBytesMax, meter);
    const work = begin(reading);
    const advance = (units: number): R | MemoryDenied | undefined => {
      if (signal?.aborted === true || options.memory?.isClosed === true) throw new ConcordError("CONCORD_CANCELLED");
      reading.budget.fill(units);
      const { value } = work.next();
      if (meter.isIncomplete) return new MemoryDenied(meter, value !== undefined);
      if (value !== undefined) return value;
      const now = this.#now();
      leftMs -= Math.min(now - checkedAt, WAIT_MAX_MS);
      checkedAt = now;
      reading.isLate = leftMs <= 0;
      if (reading.isLate && !isPaged) throw timedOut();
      return undefined;
    };
    try {
      const reply = advance(FIRST_UNITS) ?? (await scheduler.finish(advance));
      return reply instanceof MemoryDenied ? reply : { revision, reply };
    } finally {
      reading.close();
      this.#examined += reading.looked;
      this.#skipped += reading.unread;
    }
  }
}

function timedOut(): ConcordError {
  const message = "The sort or count did not finish in time; add an index, narrow the range or allow a longer timeout";
  return new ConcordError("CONCORD_TIMEOUT", message);
}

/** Returns a page of the keys whose value or content type differs between two revisions and that match at either. */
function* diff(reading: Reading, { request, where, span }: Parsed<DiffRequest>): Sliced<DiffReply> {
  const { rows } = reading;
  const from = reading.open(request.fromRevision);
  const to = reading.open(request.toRevision);
  const { items, cursor } = yield* reading.page<RowDifference>({
    view: to,
    span,
    next: rows.walk(to, span),
    limit: request.limit,
    concerns: (slot) => rows.versionOf(from, slot) !== rows.versionOf(to, slot),
    itemOf: (slot) => differenceOf(reading, where, [rows.versionOf(from, slot), rows.versionOf(to, slot)]),
    bytesOf: ({ before, after }) => bytesOfRow(before) + bytesOfRow(after),
  });
  return { type: "diff", differences: items, toRevision: to.revision, cursor, unread: reading.unread };
}

function differenceOf(reading: Reading, where: Where, versions: readonly [number, number]): RowDifference | undefined {
  reading.looked += 1;
  const both = versions.map((version) => (version === 0 ? undefined : reading.plainRow(version)));
  const [before, after] = both;
  if (before !== undefined && after !== undefined && haveSameContent(before, after)) return undefined;
  const results = both.map((row) => row !== undefined && reading.test(where, row));
  if (results.every((decision) => decision === false)) return undefined;
  if (results.includes(true) && both.every((row) => !row?.compressed))
    return { before: before && reading.kept(before), after: after && reading.kept(after) };
  reading.unread += 1;
  return undefined;
}

function haveSameContent(a: KeyValue, b: KeyValue): boolean {
  return a.contentType === b.contentType && a.compressed === b.compressed && Buffer.compare(a.value, b.value) === 0;
}
