import type { Prng } from "../support/prng.ts";
import type { ClientOperation, ClientResult } from "../../node/verify/calls.ts";
import { MEMBER } from "../../node/machine/access/objects.ts";
import type { Outcome } from "../../node/machine/commands.ts";
import { WriteSession } from "../../node/client/session/write-session.ts";
import type { Idempotency } from "../../node/machine/machine.ts";
import { KEY_DIGEST_BYTES, REQUEST_DIGEST_BYTES } from "../../node/machine/tables/write-records.ts";
import type { Settled } from "../../node/runtime/settled.ts";
import type { SimNode } from "./node.ts";
import type { Simulation } from "./simulation.ts";

const TIMEOUT_MS = 1_000;
/** This is longer than any run, so no idempotency key expires while its write may still be retried. */
const IDEMPOTENCY_TTL_MS = 3_600_000;
const IDEMPOTENCY_BUDGET_BYTES = 64 * 1024 * 1024;
/** Mean time after which a client that numbers its writes retries one at another node. */
const GRACE_PERIOD_MS = 50;
/** The number of puts that such a client has in flight at once. */
const LANES = 2;
const EMPTY = new Uint8Array(0);
const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

type PutOperation = Extract<ClientOperation, { type: "put" }>;

/** A client that calls random nodes and records its calls in the history. Every value is written only once. */
export class Client {
  readonly #simulation: Simulation;
  readonly #name: string;
  readonly #random: Prng;
  readonly #retries: "never" | "keyed" | "numbered";
  readonly #session: WriteSession;
  #running = false;
  #serial = 0;

  /** @param options.retries - whether and how the client retries each put until it gets a response */
  constructor(
    simulation: Simulation,
    name: string,
    options: { readonly retries: "never" | "keyed" | "numbered"; readonly random: Prng },
  ) {
    this.#simulation = simulation;
    this.#name = name;
    this.#retries = options.retries;
    this.#session = new WriteSession(digestOf(name));
    this.#random = options.random;
  }

  start(): void {
    this.#running = true;
    for (let lane = this.#retries === "numbered" ? LANES : 1; lane > 0; lane -= 1) this.#later(() => this.#next());
  }

  stop(): void {
    this.#running = false;
  }

  writeUntilAcknowledged(done: () => void): void {
    this.#call(this.#put(), (result) => {
      if (result.type === "ok") done();
      else this.#simulation.clock.schedule(100, () => this.writeUntilAcknowledged(done));
    });
  }

  #next(): void {
    if (!this.#running) return;
    const kind = this.#random.below(10);
    const operation: ClientOperation =
      kind < 5
        ? this.#put()
        : kind < 9
          ? { type: "get", key: this.#key() }
          : { type: "delete", key: this.#key(), id: `${this.#name}-${this.#serial++}` };
    this.#call(operation, () => this.#later(() => this.#next()));
  }

  #put(): PutOperation {
    const value = `${this.#name}-${this.#serial++}`.padEnd(this.#simulation.settings.valueBytes, ".");
    return { type: "put", key: this.#key(), value };
  }

  #key(): string {
    return `k${this.#random.below(this.#simulation.settings.keys)}`;
  }

  #later(run: () => void): void {
    const pause = this.#simulation.settings.thinkMs * this.#random.float() * 2 + 0.05;
    this.#simulation.clock.schedule(pause, run);
  }

  #call(operation: ClientOperation, done: (result: ClientResult) => void): void {
    const end = this.#simulation.history.begin(operation);
    const finish = (result: ClientResult): void => {
      end(result);
      done(result);
    };
    if (operation.type !== "put" || this.#retries === "never") this.#attempt(operation, undefined, finish);
    else if (this.#retries === "keyed") this.#attemptKeyed(operation, idempotencyOf(operation.value), false, finish);
    else this.#putNumbered(operation, finish);
  }

  /**
   * Sends a put to one node after another until one responds. Attempts therefore overlap, and late ones arrive after
   * the session has acknowledged their write.
   */
  #putNumbered(operation: PutOperation, finish: (result: ClientResult) => void): void {
    const sequence = this.#session.begin();
    const idempotency = idempotencyOf(operation.value);
    let open = true;
    const end = (result: ClientResult): void => {
      open = false;
      this.#session.end(sequence);
      finish(result);
    };
    const attempt = (): void => {
      if (!open) return;
      if (!this.#running) {
        end({ type: "unknown" });
        return;
      }
      const { session, ...inSession } = this.#session.attempt(sequence);
      this.#attempt(operation, { ...idempotency, key: session, inSession }, (result) => {
        if (open && result.type === "ok") end(result);
      });
      this.#simulation.clock.schedule(GRACE_PERIOD_MS * 2 * this.#random.float(), attempt);
    };
    attempt();
  }

  /** Retries until it gets a response. The write must be applied once, and report the revision of that time. */
  #attemptKeyed(
    operation: ClientOperation,
    idempotency: Idempotency,
    maybeDone: boolean,
    finish: (result: ClientResult) => void,
  ): void {
    this.#attempt(operation, idempotency, (result) => {
      const mayBeDone = maybeDone || result.type === "unknown";
      if (result.type === "ok") finish(result);
      else if (!this.#running) finish({ type: mayBeDone ? "unknown" : "failed" });
      else this.#later(() => this.#attemptKeyed(operation, idempotency, mayBeDone, finish));
    });
  }

  /** Sends one attempt to one node. */
  #attempt(
    operation: ClientOperation,
    idempotency: Idempotency | undefined,
    done: (result: ClientResult) => void,
  ): void {
    const up = this.#simulation.serving.filter((node) => node.replica !== undefined && !node.replica.stopped);
    const node = up.length === 0 ? undefined : this.#random.pick(up);
    let open = true;
    const finish = (result: ClientResult): void => {
      if (!open) return;
      open = false;
      if (result.type !== "ok" && idempotency?.inSession === undefined) this.#simulation.requestFailed(node, operation);
      done(result);
    };
    if (node === undefined) {
      this.#simulation.clock.schedule(50, () => finish({ type: "failed" }));
      return;
    }
    // A killed process never responds, so the client times out with an unknown outcome.
    this.#simulation.clock.schedule(TIMEOUT_MS * 2, () => finish({ type: "unknown" }));
    if (operation.type === "get") this.#read(node, operation.key, finish);
    else this.#write(node, operation, idempotency, finish);
  }

  #write(
    node: SimNode,
    operation: Exclude<ClientOperation, { type: "get" }>,
    idempotency: Idempotency | undefined,
    finish: (result: ClientResult) => void,
  ): void {
    const command =
      operation.type === "put"
        ? ({
            type: "put",
            key: bytes(operation.key),
            value: bytes(operation.value),
            lease: 0n,
            previous: false,
            ignoreValue: false,
            ignoreLease: false,
          } as const)
        : ({ type: "delete", key: bytes(operation.key), rangeEnd: EMPTY, previous: false } as const);
    const responded = (settled: Settled<Outcome>): void => {
      const result = writeResult(settled);
      if (result.type !== "ok")
        this.#simulation.count(result.type === "failed" ? "a write fails" : "a write has an unknown outcome");
      else if (settled.ok && settled.value.ok && settled.value.replayed === true)
        this.#simulation.count("a retry gets the response of an earlier attempt");
      finish(result);
    };
    node.replica?.propose(command, TIMEOUT_MS, responded, { idempotency, actor: MEMBER });
  }

  #read(node: SimNode, key: string, finish: (result: ClientResult) => void): void {
    const { replica } = node;
    replica?.barrier(TIMEOUT_MS, (confirmed) => {
      if (!confirmed.ok) {
        finish({ type: "failed" });
        return;
      }
      const result = replica.machine.get(bytes(key));
      if (!result.ok || result.reply.type !== "range") throw new Error("A read of one key must not fail");
      const row = result.reply.rows[0];
      finish({
        type: "ok",
        revision: result.revision,
        value: row === undefined ? undefined : Buffer.from(row.value).toString("latin1"),
      });
    });
  }
}

/** Every value is unique, so it serves as the idempotency key of its own write. */
export function idempotencyOf(value: string): Idempotency {
  const digest = digestOf(value);
  return {
    key: digest,
    request: digest.subarray(0, REQUEST_DIGEST_BYTES),
    ttlMs: IDEMPOTENCY_TTL_MS,
    budgetBytes: IDEMPOTENCY_BUDGET_BYTES,
  };
}

function digestOf(text: string): Uint8Array {
  return bytes(text.padEnd(KEY_DIGEST_BYTES, ".")).subarray(0, KEY_DIGEST_BYTES);
}

function writeResult(result: Settled<Outcome>): ClientResult {
  if (!result.ok) return { type: result.error.outcome };
  if (!result.value.ok) return { type: "failed" };
  const { revision, reply } = result.value;
  // A delete that removes nothing creates no revision.
  if (reply.type === "delete" && reply.deleted === 0) return { type: "ok", revision, modRevision: 0 };
  return { type: "ok", revision };
}
