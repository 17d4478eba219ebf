import type { ErrorCode } from "../../../common/errors.ts";
import type { Outcome } from "../../machine/commands.ts";
import { LEASE_RENEWALS_MAX } from "../../machine/machine.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { type Done, failed, succeeded } from "../settled.ts";

interface Renewal {
  readonly id: bigint;
  readonly timeoutMs: number;
  readonly done: Done<Outcome>;
}

/** Limit on renewals per event loop iteration. Further ones fail with too many requests. */
const WAITING_MAX = 100_000;
const LOST_WITH_LEADER: ReadonlySet<ErrorCode> = new Set(["CONCORD_OUTCOME_UNKNOWN", "CONCORD_LEADER_CHANGED"]);

type RenewalHost = Pick<ReplicaHost, "environment" | "stopped" | "propose">;

/** Batches the lease renewals of one iteration into an entry. They are writes, so they survive a leader change. */
export class LeaseRenewals {
  readonly #replica: RenewalHost;
  #waiting: Renewal[] = [];

  constructor(replica: RenewalHost) {
    this.#replica = replica;
  }

  /** The reply in the outcome contains only this lease's TTL. */
  renew(id: bigint, timeoutMs: number, done: Done<Outcome>): void {
    if (this.#waiting.length >= WAITING_MAX) {
      done(failed("CONCORD_TOO_MANY_REQUESTS"));
      return;
    }
    if (this.#waiting.length === 0) this.#replica.environment.defer(() => this.#propose());
    this.#waiting.push({ id, timeoutMs, done });
  }

  #propose(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (let start = 0; start < waiting.length; start += LEASE_RENEWALS_MAX) {
      const renewals = waiting.slice(start, start + LEASE_RENEWALS_MAX);
      const timeoutMs = Math.min(...renewals.map((renewal) => renewal.timeoutMs));
      this.#commit(renewals, this.#replica.environment.now() + timeoutMs);
    }
  }

  /** Renewing twice is harmless, so renewals that were lost with their leader go to the next one. */
  #commit(renewals: readonly Renewal[], deadline: number): void {
    const replica = this.#replica;
    const leftMs = (): number => deadline - replica.environment.now();
    replica.propose({ type: "leaseKeepAlive", ids: renewals.map(({ id }) => id) }, leftMs(), (result) => {
      if (!result.ok && LOST_WITH_LEADER.has(result.error.code) && !replica.stopped && leftMs() > 0) {
        this.#commit(renewals, deadline);
        return;
      }
      for (const [position, { done }] of renewals.entries())
        done(result.ok ? succeeded(outcomeOf(result.value, position)) : result);
    });
  }
}

function outcomeOf(outcome: Outcome, position: number): Outcome {
  if (!outcome.ok || outcome.reply.type !== "leaseKeepAlive") return outcome;
  return { ...outcome, reply: { type: "leaseKeepAlive", ttls: outcome.reply.ttls.slice(position, position + 1) } };
}
