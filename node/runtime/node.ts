import { ConcordError } from "../../common/errors.ts";
import type { LeaseFlags } from "../contract/operations.ts";
import { hasWorkerMark } from "../contract/version2/queue-marks.ts";
import type { DiffReply, DiffRequest, QueryReply, QueryRequest } from "../contract/wire/query-types.ts";
import type { Command, Member as MemberRow, Outcome, ReadOperation } from "../machine/commands.ts";
import { isClientWrite } from "../machine/command-kind.ts";
import { type Lease, Machine, type ReadResult } from "../machine/machine.ts";
import type { ByteArena } from "../machine/tables/byte-arena.ts";
import type { ValueReader } from "../machine/tables/key-hints.ts";
import { TYPED_STATE_VERSION } from "../machine/versions.ts";
import { currentRequest } from "../observability/channels.ts";
import type { NodeHandle } from "../observability/events.ts";
import type { NodeActivity } from "./node-activity.ts";
import { activityOf } from "./replica/activity-report.ts";
import { committedLog, fullLog } from "./committed-log.ts";
import { after, completion, type Eventually } from "./eventually.ts";
import { BootstrapGate } from "./member/bootstrap-gate.ts";
import { FreshnessTracker } from "./freshness.ts";
import { Inspector } from "./inspection/inspector.ts";
import { restoredMachine } from "./restored-machine.ts";
import type { Member } from "./member/member.ts";
import { untilReady } from "./member/readiness.ts";
import { headerOf, infoOf } from "./node-info.ts";
import type { MembershipResponse } from "./replica/membership-changes.ts";
import type {
  AccessState,
  NodeApi,
  NodeHeader,
  NodeInfo,
  ProposeOptions,
  QueryResponse,
  QueryOptions,
  ReadResponse,
  ReadLevel,
  ReadOptions,
  RequestOptions,
  SnapshotMode,
  Watch,
  WatchRequest,
} from "./node-api.ts";
import { requireSpace } from "./space/no-space.ts";
import type { OwnedIndexStatus } from "./queries/indexes.ts";
import type { Queried, Queries, RunOptions } from "./queries/queries.ts";
import { parseDiff, parseQuery } from "./queries/requests.ts";
import type { Replica } from "./replica/replica.ts";
import { admitWrite, readWithinMemory } from "./response-memory.ts";
import type { Done } from "./settled.ts";
import { RunningWatch } from "./watches/running-watch.ts";
import { unconfirmedBackup } from "../contract/unconfirmed-backup.ts";
import { backupChunks } from "./replica/snapshot-chunks.ts";
import { decompressRow, type ValueCompression } from "./value-compression.ts";

const TIMEOUT_MS = 5_000;
/** This is less than a client's timeout, so that the client gets the reason of a failure. */
const BACKUP_TIMEOUT_MS = 4_000;

/** Promise-based facade over the callback-based member, for the APIs and embedding programs. */
export class ConcordNode implements NodeApi {
  readonly inspector = new Inspector(() => this.#member.replica, this.#queried.bind(this));
  readonly #freshness = new FreshnessTracker();
  readonly #bootstrap: BootstrapGate;
  readonly #member: Member;
  readonly #values: ValueCompression;

  constructor(member: Member, values: ValueCompression) {
    this.#bootstrap = new BootstrapGate(member);
    this.#member = member;
    this.#values = values;
  }

  get handle(): NodeHandle {
    return this.#member.handle;
  }

  info(): NodeInfo {
    return infoOf(this.#member);
  }

  activity(): NodeActivity {
    return activityOf(this.#member.replica);
  }

  header(): NodeHeader {
    return headerOf(this.#member);
  }

  accessState(): AccessState | undefined {
    return this.#member.replica?.machine;
  }

  async raiseVersion(options: RequestOptions = {}, version = Machine.versionMax): Promise<number> {
    if (this.#replica().machine.version < version) {
      await this.#membership({ type: "raiseVersion", version }, options);
      await this.barrier(options).catch((cause: unknown) => {
        const message = "The machine version was raised, but this member has not applied the change yet";
        throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", message, { cause });
      });
    }
    return this.#replica().machine.version;
  }

  async propose(command: Command, options: ProposeOptions = {}): Promise<Outcome> {
    const { environment } = this.#member.options;
    let beganAt = environment.now();
    const packed = this.#values.pack(command, options.compress);
    const proposed = packed instanceof Promise ? await packed : packed;
    const admitted = options.memory && admitWrite(this.#replica(), proposed, options);
    if (admitted !== undefined) {
      await admitted;
      // Time spent waiting for memory does not count, or the write would be proposed with no time left.
      beganAt = environment.now();
    }
    const outcome = await this.#write(command, options, beganAt, (replica, leftMs, done) =>
      replica.propose(proposed, leftMs, done, originOf(options)),
    );
    options.memory?.applied();
    if (!outcome.ok) return requireSpace(outcome, () => this.info(), this.#member.options.spaceAdvice);
    try {
      const reply = this.#values.plain(outcome.reply);
      return reply instanceof Promise ? { ...outcome, reply: await reply } : outcome;
    } catch (cause) {
      if (!ConcordError.is(cause)) throw cause;
      throw new ConcordError(
        "CONCORD_OUTCOME_UNKNOWN",
        `The write was applied, but its response was lost: ${cause.message}`,
        {
          cause,
        },
      );
    }
  }

  async grantLease(
    id: bigint,
    ttlSeconds: number,
    options: ProposeOptions = {},
    given: LeaseFlags = {},
  ): Promise<Outcome> {
    const { environment } = this.#member.options;
    const hasFlags = (this.#member.replica?.machine.version ?? 0) >= TYPED_STATE_VERSION;
    const flags = hasFlags && {
      isWorker: given.isWorker === true || hasWorkerMark(id),
      endsWithRun: given.endsWithRun,
    };
    for (;;) {
      const chosen = id === 0n ? BigInt(`0x${environment.randomId()}`) : id;
      const outcome = await this.propose({ type: "leaseGrant", id: chosen, ttlSeconds, ...flags }, options);
      const taken = !outcome.ok && outcome.reason === "leaseExists";
      if (id !== 0n || !taken) return outcome;
    }
  }

  async renewLease(id: bigint, options: RequestOptions = {}): Promise<Outcome> {
    const command = { type: "leaseKeepAlive", ids: [id] } as const;
    return this.#write(command, options, this.#member.options.environment.now(), (replica, leftMs, done) =>
      replica.renewals.renew(id, leftMs, done),
    );
  }

  leases(): readonly Lease[] {
    return this.#withData().machine.leases.list();
  }

  writeRevision(key: Uint8Array): number | undefined {
    return this.#serving().machine.writeRevision(key);
  }

  async barrier(options: RequestOptions = {}): Promise<void> {
    await this.#confirm(options, () => undefined);
  }

  read(operation: ReadOperation, level: ReadLevel, options: ReadOptions = {}): Eventually<ReadResponse> {
    return this.#freshness.mustConfirm(this.#serving(), level, options)
      ? this.#confirmKeys(options, () => this.#readHere(operation, true, options))
      : this.#readHere(operation, false, options);
  }

  async query(request: QueryRequest, level: ReadLevel, options: QueryOptions = {}): Promise<QueryResponse<QueryReply>> {
    const query = parseQuery(request, this.#replica().machine);
    return this.#queried(level, options, (queries, left) => queries.query(query, left));
  }

  async diff(request: DiffRequest, level: ReadLevel, options: ReadOptions = {}): Promise<QueryResponse<DiffReply>> {
    const parsed = parseDiff(request, this.#replica().machine);
    return this.#queried(level, options, (queries, left) => queries.diff(parsed, left));
  }

  async folder(...[request, level, options]: Parameters<NodeApi["folder"]>): ReturnType<NodeApi["folder"]> {
    return this.#queried(level, options, (queries) => Promise.resolve(queries.folder(request, options)));
  }

  async indexes(options: RequestOptions = {}): Promise<readonly OwnedIndexStatus[]> {
    await this.barrier(options);
    return this.#replica().queries.indexes();
  }

  isWarmingUp(): boolean {
    return this.#member.replica?.queries.isWarmingUp() ?? false;
  }

  getLocal(key: Uint8Array, revision?: number, arena?: ByteArena): ReadResult {
    const result = this.#withData().machine.get(key, revision, arena);
    if (!result.ok || result.reply.type !== "range") return result;
    const row = result.reply.rows[0];
    if (row?.compressed !== true) return result;
    return { ...result, reply: { ...result.reply, rows: [decompressRow(row)] } };
  }

  peekLocal<T>(key: Uint8Array, read: ValueReader<T>): T | undefined {
    return this.#withData().machine.rows.peek(key, read);
  }

  watch(request: WatchRequest, onWake?: () => void): Watch {
    return new RunningWatch(this.#serving().watches, request, this.#values, onWake);
  }

  endWatches(): void {
    this.#bootstrap.stop();
    this.#member.replica?.watches.stop();
  }

  async grant(request: Parameters<NodeApi["grant"]>[0]): Promise<void> {
    await bootstrapped((done) => this.#member.bootstrap({ ...request, awaited: [] }, done));
  }

  async restore(
    request: Parameters<NodeApi["restore"]>[0],
    snapshot: Parameters<NodeApi["restore"]>[1],
  ): Promise<void> {
    const { cannotBootstrap, founder, options } = this.#member;
    if (cannotBootstrap !== undefined) throw cannotBootstrap;
    const restoration = { ...request, members: [founder], restoredAtMs: Math.floor(options.environment.wallTime()) };
    const machine = await restoredMachine(snapshot, options.machine, restoration);
    await bootstrapped((done) => this.#member.bootstrapWith(machine, done));
  }

  async addLearner(
    request: { readonly name: string; readonly peerUrls: readonly string[] },
    options: RequestOptions = {},
  ): Promise<readonly MemberRow[]> {
    return (await this.#membership({ type: "addLearner", ...request }, options)).members;
  }

  async addMember(
    { learner, peerUrls }: { readonly learner: boolean; readonly peerUrls: readonly string[] },
    options: RequestOptions = {},
  ): Promise<readonly MemberRow[]> {
    const request = learner
      ? ({ type: "addLearner", name: "", peerUrls } as const)
      : ({ type: "addVoter", peerUrls } as const);
    return (await this.#membership(request, options)).members;
  }

  async expectAt(id: string, peerUrls: readonly string[], options: RequestOptions = {}): Promise<readonly MemberRow[]> {
    return (await this.#membership({ type: "expectAt", id, peerUrls }, options)).members;
  }

  async promote(id: string, options: RequestOptions = {}): Promise<readonly MemberRow[]> {
    return (await this.#membership({ type: "promote", id }, options)).members;
  }

  async remove(id: string, options: RequestOptions = {}): Promise<readonly MemberRow[]> {
    return (await this.#membership({ type: "remove", id }, options)).members;
  }

  async transfer(to: string, options: RequestOptions = {}): Promise<string> {
    return (await this.#membership({ type: "transfer", to }, options)).leader;
  }

  async hash(
    revision: number,
    options: Parameters<NodeApi["hash"]>[1] = {},
  ): Promise<{ revision: number; compactRevision: number; hash: string }> {
    const { machine, scheduler } = this.#replica();
    if (revision !== 0 && revision < machine.compactRevision) throw new ConcordError("CONCORD_COMPACTED");
    if (revision > machine.revision) throw new ConcordError("CONCORD_FUTURE_REVISION");
    const task = machine.hash(revision, { history: options.history === true });
    try {
      return await scheduler.finish(untilAborted(task, options), "background");
    } finally {
      task.close();
    }
  }

  async *snapshot(mode: SnapshotMode = "current"): AsyncIterable<Uint8Array> {
    if (mode === "current")
      await this.barrier({ timeoutMs: BACKUP_TIMEOUT_MS }).catch((error: unknown) => {
        const isUnconfirmed = ConcordError.is(error) && ["CONCORD_NO_LEADER", "CONCORD_TIMEOUT"].includes(error.code);
        throw isUnconfirmed ? unconfirmedBackup(error) : error;
      });
    const replica = mode === "diverged" ? this.#replica() : this.#serving();
    while (!replica.betweenEntries) await this.#turn();
    const { machine, core } = replica;
    const term = core.termAt(machine.appliedIndex);
    if (term === undefined || machine.clusterId === "") throw withoutData();
    replica.events.snapshot("taken", "", machine.appliedIndex);
    yield* backupChunks(replica, term, mode === "stale" || mode === "diverged");
  }

  log(after: number, { uncommitted, readings }: Parameters<NodeApi["log"]>[1]): AsyncIterable<Uint8Array> {
    return uncommitted ? fullLog(this.#replica(), after) : committedLog(this.#serving(), after, readings);
  }

  async ready(options: RequestOptions = {}): Promise<void> {
    const { timeoutMs = TIMEOUT_MS } = options;
    await untilReady(this.#member, (left) => this.barrier(left), { ...options, timeoutMs });
  }

  #replica(): Replica {
    const { replica, closed } = this.#member;
    if (closed) throw new ConcordError("CONCORD_STOPPED");
    if (replica === undefined) throw new ConcordError("CONCORD_WAITING");
    return replica;
  }

  /** Returns the replica for a local read. A member whose data is in dispute does not serve even a stale one. */
  #serving(): Replica {
    const replica = this.#replica();
    if (!replica.divergence.isServing) throw replica.divergence.error;
    return replica;
  }

  /** A member that has set its data aside, or is new, has an empty machine until its snapshot arrives. */
  #withData(): Replica {
    const replica = this.#serving();
    if (replica.machine.clusterId === "") throw withoutData();
    return replica;
  }

  /** Calls `next` when a read of this member's machine is linearizable. */
  #confirm<T>({ signal, timeoutMs = TIMEOUT_MS }: RequestOptions, next: () => Eventually<T>): Promise<T> {
    const replica = this.#replica();
    const beganAt = replica.environment.now();
    return completion<undefined>(signal, "CONCORD_CANCELLED", (done) => replica.barrier(timeoutMs, done)).then(() => {
      this.#freshness.confirmed(replica, beganAt);
      return next();
    });
  }

  /** Like `#confirm`. A restored cluster knows which keys have expired only once its initial members vote. */
  #confirmKeys<T>(options: RequestOptions, next: () => Eventually<T>): Promise<T> {
    return this.#confirm(options, () => {
      const { rowsWithEnd, downtime } = this.#replica().machine;
      if (rowsWithEnd === 0 || downtime.epochMs === 0 || !this.#bootstrap.isShut) return next();
      return this.#bootstrap.opened(options.timeoutMs ?? TIMEOUT_MS, options).then(() => this.#confirm(options, next));
    });
  }

  #readHere(operation: ReadOperation, isConfirmed: boolean, options: ReadOptions): Eventually<ReadResponse> {
    const replica = this.#replica();
    const { machine } = replica;
    const freshness = this.#freshness.of(replica, isConfirmed);
    if ((options.minRevision ?? 0) > machine.revision) {
      const { revision, compactRevision } = machine;
      return { ok: false, revision, reason: "futureRevision", compactRevision, freshness };
    }
    return after(readWithinMemory(replica, operation, options), (result): Eventually<ReadResponse> => {
      if (!result.ok) return { ...result, freshness };
      const { revision } = result;
      replica.events.activity.done(result.reply);
      const plain = this.#values.plain(result.reply, options.valueBytesMax);
      return after(plain, (reply) => ({ ok: true, revision, reply, freshness }));
    });
  }

  async #queried<R>(
    level: ReadLevel,
    options: QueryOptions,
    run: (queries: Queries, options: RunOptions) => Promise<Queried<R>>,
  ): Promise<QueryResponse<R>> {
    const { environment } = this.#member.options;
    const { timeoutMs = TIMEOUT_MS } = options;
    const deadline = environment.now() + timeoutMs;
    const confirm = this.#freshness.mustConfirm(this.#serving(), level, options);
    if (confirm) await this.#confirmKeys(options, () => undefined);
    const replica = this.#replica();
    const freshness = this.#freshness.of(replica, confirm);
    // A confirmation that is late but did not time out spanned a process pause, which does not count.
    const leftMs = deadline - environment.now();
    const { revision, reply } = await run(replica.queries, { ...options, timeoutMs: leftMs > 0 ? leftMs : timeoutMs });
    return { revision, reply, freshness };
  }

  /** Starts a write. A client write waits for bootstrap, and one that was rejected during bootstrap is retried. */
  #write(
    command: Command,
    options: RequestOptions,
    beganAt: number,
    begin: (replica: Replica, leftMs: number, done: Done<Outcome>) => void,
    waits = this.#bootstrap.isShut && isClientWrite(command),
  ): Promise<Outcome> {
    const { signal, timeoutMs = TIMEOUT_MS } = options;
    const leftMs = Math.max(1, beganAt + timeoutMs - this.#member.options.environment.now());
    if (waits)
      return this.#bootstrap
        .opened(leftMs, options)
        .then((pausedMs) => this.#write(command, options, beganAt + pausedMs, begin, false));
    return completion<Outcome>(signal, "CONCORD_OUTCOME_UNKNOWN", (done) => begin(this.#replica(), leftMs, done)).then(
      (outcome) =>
        outcome.ok || outcome.reason !== "founding" ? outcome : this.#write(command, options, beganAt, begin, true),
    );
  }

  #membership(
    request: Parameters<Replica["membership"]["request"]>[0],
    { signal, timeoutMs = TIMEOUT_MS }: RequestOptions,
  ): Promise<MembershipResponse> {
    const { membership } = this.#replica();
    return completion(signal, "CONCORD_OUTCOME_UNKNOWN", (done) => membership.request(request, timeoutMs, done));
  }

  async #turn(): Promise<void> {
    return new Promise((resolve) => this.#member.options.environment.defer(resolve));
  }
}

function untilAborted<T>(task: { advance(units: number): T }, { signal }: RequestOptions): (units: number) => T {
  return (units) => {
    if (signal?.aborted === true) throw new ConcordError("CONCORD_CANCELLED");
    return task.advance(units);
  };
}

const withoutData = (): ConcordError =>
  new ConcordError("CONCORD_UNHEALTHY", "This member does not have a complete state yet; retry later");

/** Captured in the request's async context, because the loop runs outside it. */
function originOf({ idempotency, actor }: ProposeOptions): Parameters<Replica["propose"]>[3] {
  const request = currentRequest.getStore();
  return request === undefined ? { idempotency, actor } : { idempotency, actor, request, trace: request.trace };
}

function bootstrapped(found: (done: (error: Error | undefined) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    found((error) => {
      if (error === undefined) resolve();
      else reject(ConcordError.is(error) ? error : new ConcordError("CONCORD_STORAGE_FAILED", error.message));
    });
  });
}
