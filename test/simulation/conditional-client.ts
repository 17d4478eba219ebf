import { WriteSession } from "../../node/client/session/write-session.ts";
import { ConcordError } from "../../common/errors.ts";
import type { KeyValue, RangeOperation } from "../../node/contract/operations.ts";
import type { Command, Outcome } from "../../node/machine/commands.ts";
import { type Idempotency, Machine } from "../../node/machine/machine.ts";
import { parseWhere, Subject } from "../../node/query/where.ts";
import type { Replica } from "../../node/runtime/replica/replica.ts";
import { ifUnchanged } from "../../node/service/conditional/guard.ts";
import { batchesOf, deletionOf, missedOf, txnOf } from "../../node/service/conditional/many-rows.ts";
import { attemptOn, parseRowWrite, resultOf, type RowWrite } from "../../node/service/conditional/one-row.ts";
import { responseOf } from "../../node/service/rejections.ts";
import type { Done, Settled } from "../../node/runtime/settled.ts";
import { add, bytes, named, put, range } from "../model/machine-fixture.ts";
import { text } from "../model/naive-machine.ts";
import type { Prng } from "../support/prng.ts";
import { CONDITIONAL_PREFIX, COUNTER, DONE, type Reported, type Write } from "./conditional-history.ts";
import type { Simulation } from "./simulation.ts";

const TIMEOUT_MS = 1_000;
/** Maximum time before a client retries or moves on, even if attempts are still in flight. */
const GRACE_PERIOD_MS = 100;
/** Maximum time that a member takes between reading a key and proposing its change. */
const HESITATION_MS = 20;
const RESPONSES_LOST = 0.2;
const LIMITS = { machineVersion: Machine.versionMax, valueBytesMax: 1024 };
const JOBS = `${CONDITIONAL_PREFIX}job`;
/** The states form a cycle, so a job can match a late attempt's `where` again, or change while it is being deleted. */
const HANDOVERS = [
  { from: undefined, to: "ready" },
  { from: "ready", to: "running" },
  { from: "running", to: DONE },
  { from: DONE, to: "ready" },
];

/** A member's work for one request. It yields where a service awaits, and throws where a service rejects. */
type Work<T> = Generator<(resume: () => void) => void, T, void>;
type Request = (replica: Replica, idempotency: Idempotency | undefined) => Work<Reported>;

/**
 * Counts with `add` and `update`, moves jobs between states with `merge`, and deletes finished jobs. A seed cannot
 * order the services' promises, so their loops are reimplemented here around the product's own decision functions.
 */
export class ConditionalClient {
  readonly #simulation: Simulation;
  readonly #name: string;
  readonly #random: Prng;
  readonly #session: WriteSession;
  #running = false;

  constructor(simulation: Simulation, name: string, random: Prng) {
    this.#simulation = simulation;
    this.#name = name;
    this.#random = random;
    this.#session = new WriteSession(random.bytes(16));
  }

  start(): void {
    this.#running = true;
    this.#next();
  }

  stop(): void {
    this.#running = false;
  }

  #next(): void {
    if (!this.#running) return;
    const write = this.#simulation.conditional.begin(
      this.#random.pick(["add", "update", "merge", "merge", "merge", "delete"]),
    );
    if (write.kind === "add") this.#send(write, (replica, idempotency) => adding(replica, write, idempotency));
    else if (write.kind === "update") this.#update(write);
    else if (write.kind === "merge") this.#merge(write);
    else {
      this.#serve(
        (replica) => deleting(replica, write),
        () => undefined,
      );
      this.#later(() => this.#next());
    }
  }

  /** Runs one round of `store.update`: a read, then an ordinary txn, possibly at another member. */
  #update(write: Write): void {
    let rows: readonly KeyValue[] | undefined;
    this.#serve(
      (replica) => read(replica, range(COUNTER)),
      (result) => {
        if (result.ok) rows = result.value;
      },
    );
    this.#later(() => {
      const row = rows?.[0];
      if (rows === undefined) this.#next();
      else this.#send(write, (replica, idempotency) => updating(replica, write, row, idempotency));
    });
  }

  #merge(write: Write): void {
    const { from, to } = this.#random.pick(HANDOVERS);
    const patch = { state: to, by: write.id, [this.#name]: write.id };
    write.merge = { from, patch };
    const key = bytes(`${JOBS}${this.#random.below(2)}`);
    const where = from === undefined ? "" : JSON.stringify({ "/state": from });
    const parsed = parseRowWrite({ type: "merge", key, where, patch: bytes(JSON.stringify(patch)), ttlMs: 0 }, LIMITS);
    this.#send(write, (replica, idempotency) => merging(replica, parsed, idempotency));
  }

  /** Sends a request once, or retries it with a key or number until it gets a response. Then starts the next write. */
  #send(write: Write, request: Request): void {
    const retries = this.#random.pick(["never", "keyed", "numbered"]);
    const sequence = this.#session.begin();
    let isResponded = false;
    const attempt = (): void => {
      const { session, ...inSession } = this.#session.attempt(sequence);
      const idempotency =
        retries === "never" ? undefined : named(write.id, 0, retries === "keyed" ? {} : { key: session, inSession });
      this.#serve(
        (replica) => request(replica, idempotency),
        (result) => {
          if (!result.ok && !isFinal(result.error, idempotency)) return;
          write.reported.push(result.ok ? result.value : "failed");
          isResponded ||= !this.#random.chance(RESPONSES_LOST);
        },
      );
      this.#later(() => {
        if (this.#running && !isResponded && retries !== "never") attempt();
        else {
          this.#session.end(sequence);
          this.#next();
        }
      });
    };
    attempt();
  }

  /** Runs work at a random member. If the member's process dies, the work ends without a response. */
  #serve<T>(begin: (replica: Replica) => Work<T>, done: Done<T>): void {
    const { serving } = this.#simulation;
    if (serving.length === 0) return;
    const node = this.#random.pick(serving);
    const { replica } = node;
    if (replica === undefined) return;
    const work = begin(replica);
    const resume = (): void => {
      if (node.replica !== replica) return;
      try {
        const step = work.next();
        if (step.done === true) done({ ok: true, value: step.value });
        else step.value(() => this.#later(resume, HESITATION_MS));
      } catch (error) {
        if (!ConcordError.is(error)) throw error;
        done({ ok: false, error });
      }
    };
    resume();
  }

  #later(run: () => void, withinMs = GRACE_PERIOD_MS): void {
    this.#simulation.clock.schedule(withinMs * this.#random.float(), run);
  }
}

/** Reports whether the write can never take effect. With several attempts, only a failed condition proves that. */
function isFinal({ code, outcome }: ConcordError, idempotency: Idempotency | undefined): boolean {
  return idempotency === undefined ? outcome === "failed" : code === "CONCORD_CONDITION_FAILED";
}

function* adding(replica: Replica, { id }: Write, idempotency?: Idempotency): Work<Reported> {
  const { revision, reply } = responseOf(yield* propose(replica, add(COUNTER, BigInt(id)), idempotency), "add");
  return { revision, sum: reply.sum };
}

function* updating(
  replica: Replica,
  { id }: Write,
  row: KeyValue | undefined,
  idempotency?: Idempotency,
): Work<Reported> {
  const sum = BigInt(row === undefined ? 0 : text(row.value)) + BigInt(id);
  const txn = ifUnchanged(row?.modRevision ?? 0, put(COUNTER, String(sum), { keepTtl: true }));
  const { revision, reply } = responseOf(yield* propose(replica, txn, idempotency), "txn");
  return reply.succeeded ? { revision, sum } : "failed";
}

function* merging(replica: Replica, write: RowWrite, idempotency?: Idempotency): Work<Reported> {
  for (;;) {
    const [row] = yield* read(replica, range(text(write.put.key)));
    const attempt = attemptOn(write, row, LIMITS);
    if (attempt.rejection !== undefined && idempotency === undefined) throw attempt.rejection;
    const response = resultOf(attempt, yield* propose(replica, attempt.txn, idempotency));
    if (response !== undefined) return { revision: response.revision };
  }
}

function* deleting(replica: Replica, { reported }: Write): Work<void> {
  const where = parseWhere(JSON.stringify({ "/state": DONE }));
  const rows = yield* read(replica, range(JOBS, `${JOBS}~`));
  for (const batch of batchesOf(rows.filter((row) => where.test(new Subject(row)) === true).map(deletionOf))) {
    const outcome = yield* propose(replica, txnOf(batch));
    const deleted = batch.length - missedOf(batch, outcome).length;
    reported.push(deleted === 0 ? "failed" : { revision: outcome.revision, deleted });
  }
}

function* read(replica: Replica, operation: RangeOperation): Work<readonly KeyValue[]> {
  yield* awaited<undefined>((done) => replica.barrier(TIMEOUT_MS, done));
  const result = replica.machine.read(operation).advance(Number.MAX_SAFE_INTEGER);
  if (result === undefined) throw new Error("The read did not finish");
  // Other writers get a chance to run before the result is used.
  yield (resume) => resume();
  return responseOf(result, "range").reply.rows;
}

function propose(replica: Replica, command: Command, idempotency?: Idempotency): Work<Outcome> {
  return awaited((done) => replica.propose(command, TIMEOUT_MS, done, { idempotency }));
}

function* awaited<T>(begin: (done: Done<T>) => void): Work<T> {
  let settled!: Settled<T>;
  yield (resume) =>
    begin((result) => {
      settled = result;
      resume();
    });
  if (!settled.ok) throw settled.error;
  return settled.value;
}
