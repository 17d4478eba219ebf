import { majorityOf, noLeaderSentence, RECOVERY_ADVICE, type Voter } from "../../contract/health/no-leader.ts";
import { NONE } from "../../raft/types.ts";
import { TICK_MS } from "../constants.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Situation } from "./situation.ts";

/** Upper estimate of an election's duration. Requests made meanwhile wait for it. */
const ELECTION_MS = 2_000;
/** Like etcd, a member allows an election three election timeouts, and never less than etcd's default. */
const OVERDUE_TIMEOUTS = 3;
const OVERDUE_MIN_MS = 3_000;
/** Having no leader for this long is logged even if a majority is reachable. */
const UNDECIDED_MS = 10_000;
/** Delay before the first reminder in the log. It doubles each time, up to an hour. */
const REMINDER_MS = 30_000;
const REMINDER_MAX_MS = 3_600_000;

const LED: Situation = { noLeader: undefined, isLost: false };

export type QuorumHost = Pick<ReplicaHost, "logger" | "transport" | "memberId" | "core" | "machine">;

/**
 * Monitors whether there is a leader. Logs its loss, periodic reminders, and the recovery.
 *
 * An election is not an outage. A follower forgets its leader as soon as the connection closes, and etcd's client never
 * resumes a watch or a lease after a "no leader" error. Calls are therefore rejected only once the member is cut off.
 */
export class QuorumWatch {
  readonly #replica: QuorumHost;
  /** Monotonic ms; undefined while there is a leader. */
  #leaderlessSince: number | undefined;
  #isOverdue = false;
  #reportAt = 0;
  #pauseMs = 0;

  constructor(replica: QuorumHost) {
    this.#replica = replica;
  }

  /** Whether this member has had no leader for longer than an election takes. */
  get isCutOff(): boolean {
    return this.#isOverdue && this.#replica.core.leader === NONE;
  }

  look(now: number): Situation {
    const { core, transport } = this.#replica;
    const { voters } = core.configuration;
    if (core.leader !== NONE || voters.length === 0) {
      this.#led(now);
      return LED;
    }
    this.#leaderlessSince ??= now;
    const forMs = now - this.#leaderlessSince;
    const seen = this.#voters(voters);
    const refusals = transport.refusals?.().slice(0, 1) ?? [];
    const noLeader = [noLeaderSentence(seen), ...refusals].join(". ");
    const isLost = forMs >= ELECTION_MS && seen.filter(({ answers }) => answers).length < majorityOf(seen.length);
    const allowedMs = Math.max(OVERDUE_MIN_MS, OVERDUE_TIMEOUTS * core.electionTimeoutTicks * TICK_MS);
    this.#isOverdue = isLost || forMs >= allowedMs;
    // A conflict is logged with its own cause and remedy.
    if ((isLost || forMs >= UNDECIDED_MS) && !core.hasConflicts)
      this.#report(now, noLeader, seen, isLost && refusals.length === 0);
    return { noLeader, isLost };
  }

  #voters(ids: readonly string[]): readonly Voter[] {
    const { machine, memberId, transport } = this.#replica;
    const members = machine.members();
    return ids.map((id) => ({
      name: members.find((member) => member.id === id)?.name ?? id,
      answers: id === memberId || transport.connected(id),
    }));
  }

  /** @param mayNeedRecovery - false if the missing voters are running, but were refused */
  #report(now: number, noLeader: string, voters: readonly Voter[], mayNeedRecovery: boolean): void {
    if (this.#pauseMs > 0 && now < this.#reportAt) return;
    this.#pauseMs = this.#pauseMs === 0 ? REMINDER_MS : Math.min(2 * this.#pauseMs, REMINDER_MAX_MS);
    this.#reportAt = now + this.#pauseMs;
    const missing = voters.filter(({ answers }) => !answers).map(({ name }) => name);
    this.#replica.logger.error(noLeader, {
      event: "leader.missing",
      code: "noLeader",
      missing,
      next: "concord status",
      ...(mayNeedRecovery && { recovery: RECOVERY_ADVICE }),
    });
  }

  #led(now: number): void {
    if (this.#leaderlessSince === undefined) return;
    const seconds = Math.round((now - this.#leaderlessSince) / 1000);
    if (this.#pauseMs > 0)
      this.#replica.logger.info("The cluster has a leader again", {
        event: "leader.recovered",
        code: "leader",
        seconds,
      });
    this.#leaderlessSince = undefined;
    this.#isOverdue = false;
    this.#pauseMs = 0;
  }
}
