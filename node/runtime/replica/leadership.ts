import { NONE } from "../../raft/types.ts";
import type { MembershipRequests } from "./membership-requests.ts";
import type { Seen } from "./replica-events.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { LeaderClock } from "./stamps.ts";

/**
 * Time allowed for a former leader to respond to forwarded writes. After a transfer it responds within a round trip, or
 * somewhat later on a busy host; a partitioned leader never does.
 */
const FORMER_LEADER_MS = 1_000;

interface LeadershipHost extends Pick<
  ReplicaHost,
  "environment" | "logger" | "proposals" | "events" | "memberId" | "core" | "machine"
> {
  readonly membership: Pick<MembershipRequests, "lost">;
}

/** Observes role, term and leader once per loop iteration, and tracks whether this member is in office. */
export class Leadership {
  readonly #replica: LeadershipHost;
  readonly #onLost: () => void;
  readonly #listeners = new Set<() => void>();
  /** State at the last observation. */
  #seen: Seen;
  #clock: LeaderClock | undefined;

  /** @param onLost - called when this member loses leadership */
  constructor(replica: LeadershipHost, onLost: () => void) {
    this.#replica = replica;
    this.#onLost = onLost;
    const { role, term, leader } = replica.core;
    this.#seen = { role, term, leader };
  }

  /** The clock that stamps entries. Defined only for a leader in office. */
  get clock(): LeaderClock | undefined {
    return this.#clock;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  observe(): void {
    const { core, machine, environment, logger, events } = this.#replica;
    const before = this.#seen;
    const { role, term, leader } = core;
    const changed = role !== before.role || term !== before.term || leader !== before.leader;
    if (changed) {
      this.#seen = { role, term, leader };
      events.leadership(before, this.#seen);
    }
    if (role !== "leader") this.#clock = undefined;
    else if (this.#clock === undefined && core.termAt(machine.appliedIndex) === term) {
      const { clusterTimeMs, wallTimeMs } = machine;
      this.#clock = new LeaderClock(environment, { clusterTimeMs, wallTimeMs });
      logger.info("Became the leader", { event: "leader.elected", term, appliedIndex: core.applied });
      events.election("office", term);
      this.#notify();
    }
    if (!changed) return;
    if (before.leader !== leader) this.#leaderChanged(before);
    this.#notify();
  }

  #leaderChanged(before: Seen): void {
    const { memberId, proposals, membership, environment, logger } = this.#replica;
    if (before.leader !== NONE && before.leader !== memberId) {
      proposals.leaderChanged(before.leader, environment.now() + FORMER_LEADER_MS);
      membership.lost(before.leader);
    }
    if (before.role === "leader") this.#onLost();
    logger.info("Leader changed", { event: "leader.changed", ...this.#seen });
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}
