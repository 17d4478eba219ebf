import {
  type Call,
  type Change,
  type Client,
  type ClientResult,
  intendedWrites,
  isLock,
  type Operation,
  revisionOf,
  rowsOf,
  type Watch,
} from "./calls.ts";
import { checkKeys, lateness } from "./check-keys.ts";
import { checkWatch } from "./check-watches.ts";
import { isLinearizable, type RegisterCall } from "./linearizability.ts";
import { type Violation, Violations } from "./violations.ts";
import { WriteLog } from "./write-log.ts";

const ANONYMOUS: Client = { name: "a client", endpoint: "" };

/** The number of calls of each key that are also checked by a search. */
const SAMPLE_CALLS = 40;

/** Records the calls and watches of a cluster's clients, and checks them. All keys are absent at first. */
export class History {
  /** In the order of their start. */
  readonly calls: Call[] = [];
  readonly watches: Watch[] = [];
  readonly #clock: (() => number) | undefined;
  #ticks = 0;
  /** The call with the highest revision so far. A call that begins later must not see an older one. */
  #newest: Call | undefined;

  /**
   * @param clock - a monotonic clock. A simulation omits it: events are then numbered, and a response with an outdated
   * revision throws immediately, so that the simulation stops at the cause.
   */
  constructor(clock?: () => number) {
    this.#clock = clock;
  }

  now(): number {
    return this.#clock?.() ?? this.#ticks++;
  }

  count(type: ClientResult["type"]): number {
    return this.calls.filter((call) => call.result?.type === type).length;
  }

  /** Records the start of a call. Pass the result to the returned function; without one, the outcome is unknown. */
  begin(operation: Operation, client = ANONYMOUS): (result: ClientResult) => void {
    const floor = this.#newest;
    const call: Call = { client, operation, startedAt: this.now(), floor, endedAt: Infinity, result: undefined };
    this.calls.push(call);
    return (result) => {
      call.result = result;
      call.endedAt = this.now();
      if (result.type !== "ok" || isLock(operation)) return;
      const late = this.#clock === undefined ? lateness(call) : undefined;
      if (late !== undefined) throw new Error(`Not linearizable: ${late}`);
      if (result.revision > revisionOf(this.#newest)) this.#newest = call;
    };
  }

  /** Records the start of a watch. Pass the returned function the changes that arrive together. */
  watch(fromRevision: number, client = ANONYMOUS): (changes: readonly Change[]) => void {
    const watch: Watch = { client, fromRevision, startedAt: this.now(), deliveries: [] };
    this.watches.push(watch);
    return (changes) => {
      const at = this.now();
      for (let start = 0, end = 1; start < changes.length; end += 1) {
        const { revision } = changes[start] as Change;
        if (changes[end]?.revision === revision) continue;
        watch.deliveries.push({ at, revision, changes: changes.slice(start, end) });
        start = end;
      }
    };
  }

  /** Returns the first violation of each rule, with the most direct proof first. */
  violations(): Violation[] {
    const found = this.#replay(undefined);
    this.#search(SAMPLE_CALLS, found);
    return found.list();
  }

  /** Checks every response against the cluster's complete history, and throws the first violation. */
  check(changes: readonly Change[]): void {
    this.watch(0, { name: "the cluster's history", endpoint: "" })(changes);
    const found = this.#replay(this.watches.at(-1));
    this.watches.pop();
    found.throwFirst();
  }

  /** Throws unless a search finds a valid order of the first `count` calls of each key. */
  checkSamples(count: number): void {
    const found = new Violations();
    this.#search(count, found);
    found.throwFirst();
  }

  /** @param complete - a watch that must have delivered every write */
  #replay(complete: Watch | undefined): Violations {
    const { calls, watches } = this;
    const found = new Violations();
    const log = new WriteLog(calls, watches, found);
    checkKeys(calls, watches, log, found);
    for (const watch of watches) checkWatch(watch, log.writes, found, watch === complete);
    const locks = Map.groupBy(calls, ({ operation }) => (isLock(operation) ? operation.key : undefined));
    for (const [name, ofLock] of locks) if (name !== undefined) checkLock(ofLock, found);
    return found;
  }

  /** The search uses no revisions, so it also checks the replay. */
  #search(count: number, found: Violations): void {
    const samples = new Map<string, Call[]>();
    for (const call of this.calls)
      for (const { key } of [...rowsOf(call), ...intendedWrites(call.operation)]) {
        const sample = samples.get(key) ?? [];
        if (sample.length < count && sample.at(-1) !== call) samples.set(key, [...sample, call]);
      }
    for (const [key, calls] of samples) {
      // A call that ended after the sample's last call began may have been overtaken by calls outside the sample.
      const cut = calls.length < count ? Infinity : (calls.at(-1)?.startedAt ?? 0);
      if (isLinearizable(calls.flatMap((call) => registerCalls(call, key, cut))) === false)
        found.add("noOrder", `the first ${calls.length} calls of ${key} cannot be explained`, calls);
    }
  }
}

function registerCalls(call: Call, key: string, cut: number): RegisterCall[] {
  const { operation, startedAt, result } = call;
  if (result?.type === "failed") return [];
  const endedAt = result?.type === "ok" && call.endedAt <= cut ? call.endedAt : Infinity;
  const reads = endedAt === Infinity ? [] : rowsOf(call);
  const writes = result?.type === "ok" && result.succeeded === false ? [] : intendedWrites(operation);
  return [
    ...reads.map((row) => ({ ...row, type: "read" as const })),
    ...writes.map((row) => ({ ...row, type: "write" as const })),
  ]
    .filter((each) => each.key === key)
    .map(({ type, value }) => ({ startedAt, endedAt, operation: { type, value } }));
}

/**
 * Checks the calls of one lock. A holder can lose the lock unnoticed when its lease expires, so only a successful
 * unlock proves that it held the lock until then. Fencing tokens must rise in any case.
 */
function checkLock(calls: readonly Call[], found: Violations): void {
  const succeeded = (type: string): Call[] =>
    calls.filter(({ operation, result }) => operation.type === type && result?.type === "ok");
  const unlocks = new Map(succeeded("unlock").map((call) => [revisionOf(call), call]));
  // Among the holders with lower tokens, these are the last one to request the lock and the last one to release it.
  let requested: Call | undefined;
  let released: { readonly lock: Call; readonly unlock: Call } | undefined;
  let previous: Call | undefined;
  for (const lock of succeeded("lock").sort((a, b) => revisionOf(a) - revisionOf(b))) {
    const token = revisionOf(lock);
    if (previous !== undefined && revisionOf(previous) === token)
      found.add("fencing", `two holders got the token ${token}`, [previous, lock]);
    else if (requested !== undefined && lock.endedAt < requested.startedAt)
      found.add("fencing", `the token ${revisionOf(requested)} was granted after ${token}`, [lock, requested]);
    else if (released !== undefined && lock.endedAt < released.unlock.startedAt) {
      const message = `${lock.client.name} acquired the lock before ${released.lock.client.name} released it`;
      found.add("exclusion", message, [released.lock, lock, released.unlock]);
    }
    const unlock = unlocks.get(token);
    if (unlock !== undefined && unlock.startedAt > (released?.unlock.startedAt ?? -1)) released = { lock, unlock };
    if (lock.startedAt > (requested?.startedAt ?? -1)) requested = lock;
    previous = lock;
  }
}
