import { jobIs, jobSteps } from "../../../node/client/store/queue-txns.ts";
import type { JobClaim } from "../../../node/contract/operations.ts";
import { keysOfJob } from "../../../node/contract/queue-layout.ts";
import type { Command, Outcome } from "../../../node/machine/commands.ts";
import { bytes, put, remove, txn } from "../../model/machine-fixture.ts";
import { text } from "../../model/naive-machine.ts";
import type { Prng } from "../../support/prng.ts";
import { idempotencyOf } from "../client.ts";
import type { Simulation } from "../simulation.ts";
import { QUEUE_PREFIX } from "./model.ts";

const TIMEOUT_MS = 300;
const THINK_MS = 60;
const MAX_ATTEMPTS = 3;

type Done = Extract<Outcome, { ok: true }>;

/** A producer, and workers that complete, delay, release and abandon their jobs. One of them claims in txns. */
export class QueueClients {
  readonly #simulation: Simulation;
  readonly #random: Prng;
  #running = false;
  #serial = 0;
  #added = 0;

  constructor(simulation: Simulation, random: Prng) {
    this.#simulation = simulation;
    this.#random = random;
  }

  start(): void {
    this.#running = true;
    this.#repeat(THINK_MS / 2, () => this.#add());
    this.#repeat(4 * THINK_MS, () => this.#claimByTxn());
    for (let count = this.#simulation.settings.queueWorkers; count > 0; count -= 1) this.#startWorker();
  }

  stop(): void {
    this.#running = false;
  }

  #add(): void {
    const operations = Array.from({ length: this.#random.between(1, 3) }, () => {
      // The IDs do not sort in the order of their jobs.
      const keys = keysOfJob(QUEUE_PREFIX, `${this.#added % 7}-${this.#added++}`);
      const delay = this.#random.chance(0.2) ? jobSteps.delay(keys, this.#random.between(50, 500), 3) : [];
      return [put(keys.value, keys.value), put(keys.job, "0"), ...delay];
    });
    this.#send(txn([], operations.flat()));
  }

  #claimByTxn(): void {
    const at = this.#random.below(this.#added + 1);
    const keys = keysOfJob(QUEUE_PREFIX, `${at % 7}-${at}`);
    const found = this.#simulation.serving[0]?.replica?.machine.get(bytes(keys.job));
    const row = found?.ok === true && found.reply.type === "range" ? found.reply.rows[0] : undefined;
    if (row === undefined) return;
    this.#send(txn(jobIs.unclaimed(keys, row.modRevision), jobSteps.claim(keys, 1, 0n)), ({ revision, reply }) => {
      if (reply.type === "txn" && reply.succeeded) this.#send(txn(jobIs.claimed(keys, revision), [remove(keys.claim)]));
    });
  }

  #startWorker(): void {
    const random = this.#random;
    const finished: JobClaim[] = [];
    let lease = 0n;
    this.#repeat(THINK_MS, () => {
      if (lease === 0n || random.chance(0.05)) {
        if (lease !== 0n && random.chance(0.7)) this.#send({ type: "leaseRevoke", id: lease });
        lease = BigInt(1_000_000 + this.#serial);
        this.#send({ type: "leaseGrant", id: lease, ttlSeconds: 2 });
      }
      const leases = Array.from({ length: random.below(4) }, () => lease);
      const request = {
        prefix: bytes(QUEUE_PREFIX),
        completed: finished.splice(0, random.below(5)),
        leases,
        skipsRepeats: false,
      };
      let isAnswered = false;
      this.#send({ type: "claimJobs", ...request, maxAttempts: MAX_ATTEMPTS }, ({ revision, reply }) => {
        if (isAnswered || reply.type !== "claimJobs") return;
        isAnswered = true;
        for (const { id, isClaimed, attempts, revision: before } of reply.jobs) {
          const keys = keysOfJob(QUEUE_PREFIX, text(id));
          const release = random.pick([[remove(keys.claim)], jobSteps.delay(keys, 100, 3)]);
          const fate = isClaimed ? random.below(10) : Infinity;
          if (attempts >= MAX_ATTEMPTS)
            this.#send(txn(jobIs.unclaimed(keys, before), jobSteps.fail(keys, bytes("{}"))));
          // Some jobs are both released and completed, in either order.
          if (fate < 7) finished.push({ id, revision });
          if (fate >= 6 && fate < 9) this.#send(txn(jobIs.claimed(keys, revision), release));
        }
      });
    });
  }

  /** Sends a request to any member, and sometimes again without waiting for the response. */
  #send(command: Command, done?: (outcome: Done) => void): void {
    const simulation = this.#simulation;
    const idempotency = idempotencyOf(`q${this.#serial++}`);
    const responded = (outcome: Done): void => {
      if (command.type === "claimJobs") simulation.queue?.responded(text(idempotency.key), outcome);
      if (this.#running) done?.(outcome);
    };
    const attempt = (): void => {
      const up = simulation.serving.flatMap(({ replica }) => (replica?.stopped === false ? replica : []));
      if (up.length === 0) return;
      this.#random.pick(up).propose(
        command,
        TIMEOUT_MS,
        (result) => {
          const outcome = result.ok ? result.value : undefined;
          // A violation that is thrown in a callback of the member would end only that member.
          if (outcome?.ok === true) simulation.clock.schedule(0, () => responded(outcome));
        },
        { idempotency },
      );
    };
    attempt();
    if (this.#random.chance(0.3)) this.#later(this.#random.pick([1, THINK_MS, TIMEOUT_MS]), attempt);
  }

  #repeat(meanMs: number, run: () => void): void {
    this.#later(meanMs, () => {
      this.#repeat(meanMs, run);
      run();
    });
  }

  #later(meanMs: number, run: () => void): void {
    this.#simulation.clock.schedule(2 * meanMs * this.#random.float(), () => {
      if (this.#running) run();
    });
  }
}
