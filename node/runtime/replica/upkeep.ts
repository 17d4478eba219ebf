import { NONE } from "../../raft/types.ts";
import { TICK_MS } from "../constants.ts";
import type { CatchUp } from "./catch-up.ts";
import type { Checkpointer } from "./checkpoints/checkpointer.ts";
import type { DataComparison } from "./data-comparison.ts";
import { Expiry } from "./expiry.ts";
import type { MembershipRequests } from "./membership-requests.ts";
import type { QuorumWatch } from "./quorum-watch.ts";
import type { ReadRequests } from "./read-requests.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { StallGrace } from "./stall-grace.ts";
import { Sweeper } from "./sweeper.ts";
import type { Tick } from "./ticker.ts";
import { PROMPT_MS } from "./outbox.ts";
import type { WatchHub } from "../watches/watch-hub.ts";

/** A replica may rest once it has logged nothing for this long. */
const QUIET_MS = 100;
/** The longest rest, which only a member without peers reaches. */
const REST_MS_MAX = 500;

interface UpkeepHost extends Pick<
  ReplicaHost,
  "core" | "machine" | "events" | "proposals" | "clusterTimeMs" | "propose"
> {
  readonly unresolved: number;
  readonly reads: Pick<ReadRequests, "expire">;
  readonly catchUp: Pick<CatchUp, "tick">;
  readonly checkpointer: Pick<Checkpointer, "load" | "reads">;
  readonly comparison: Pick<DataComparison, "tick">;
  readonly membership: Pick<MembershipRequests, "expire">;
  readonly quorum: Pick<QuorumWatch, "look">;
  readonly watches: Pick<WatchHub, "tick" | "count">;
  barrier(timeoutMs: number, done: () => void): void;
}

/** Does a replica's regular work at each tick, and knows how long that work can wait. */
export class Upkeep {
  readonly #replica: UpkeepHost;
  readonly #expiry: Expiry;
  readonly #sweeper = new Sweeper();
  readonly #gracePeriod = new StallGrace();
  #promptedAt = -Infinity;

  constructor(replica: UpkeepHost) {
    this.#replica = replica;
    this.#expiry = new Expiry(replica);
  }

  /** The number of ticks for which neither this work nor the core needs one. It is at least 1. */
  get restTicks(): number {
    const { unresolved, checkpointer, machine, core } = this.#replica;
    if (unresolved > 0 || checkpointer.reads.level > 0 || checkpointer.load.idleMs < QUIET_MS) return 1;
    if (machine.needsSweep) return 1;
    const restMs = this.#expiry.quietMs(Math.min(core.quietTicks * TICK_MS, REST_MS_MAX));
    return Math.max(1, Math.floor(restMs / TICK_MS));
  }

  tick({ now, count, lateMs }: Tick): void {
    const { core, machine, events, catchUp, watches, checkpointer, comparison } = this.#replica;
    events.ticked(lateMs, core);
    catchUp.tick(now);
    const isPatient = this.#gracePeriod.lasts(now, now - lateMs);
    watches.tick({ isPatient });
    checkpointer.reads.tick(events.activity.ranges, count);
    this.#sweeper.tick(machine, checkpointer.load, checkpointer.reads.level);
    if (!isPatient) this.#expireRequests(now);
    this.#expiry.tick();
    comparison.tick(now);
    this.#stayPrompt(now);
  }

  #expireRequests(now: number): void {
    const { quorum, proposals, reads, membership } = this.#replica;
    const situation = quorum.look(now);
    if (proposals.unresolved > 0) proposals.expire(now, situation);
    reads.expire(now, situation);
    membership.expire(now, situation);
  }

  /**
   * A leader holds back no message from a member that has forwarded a read. A follower with watches therefore
   * sends empty reads, except under a load at which merged messages matter more.
   */
  #stayPrompt(now: number): void {
    const { watches, core, checkpointer } = this.#replica;
    if (watches.count === 0 || now < this.#promptedAt + PROMPT_MS / 2) return;
    if (core.role !== "follower" || core.leader === NONE || checkpointer.load.isHeavy) return;
    this.#promptedAt = now;
    this.#replica.barrier(PROMPT_MS / 2, () => undefined);
  }
}
