import type { RaftCore } from "../../raft/core.ts";
import { NONE, type Term } from "../../raft/types.ts";
import type { Environment } from "../environment.ts";

/** Delay between campaigns, plus jitter that is long compared to an election so that members do not collide again. */
const PAUSE_MS = 50;
const SPREAD_MS = 100;
const TRIES = 4;

/**
 * Retries a follower's campaign after the connection to its leader closes. Its first pre-vote (sent by the core 0-50 ms
 * later) fails if the others have not noticed the loss yet or have a longer log, and simultaneous campaigns split the
 * vote. Both cases are retried soon, unless another member leads or campaigns by then, so that a failover does not have
 * to wait for an election timeout.
 *
 * A member also searches when it starts, because all members may have restarted. If there is a leader, the others ignore
 * the pre-votes.
 */
export class LeaderSearch {
  readonly #core: RaftCore;
  readonly #environment: Environment;
  readonly #campaign: () => void;
  #cancel: () => void = () => undefined;

  constructor(core: RaftCore, environment: Environment, campaign: () => void) {
    this.#core = core;
    this.#environment = environment;
    this.#campaign = campaign;
  }

  start(): void {
    this.#next(TRIES, this.#core.term);
  }

  stop(): void {
    this.#cancel();
  }

  #next(tries: number, term: Term): void {
    this.#cancel();
    this.#cancel = this.#environment.timer(PAUSE_MS + this.#environment.random(SPREAD_MS), () => {
      if (tries === 0 || this.#core.leader !== NONE) return;
      // A new term means that a candidate, possibly this member, is requesting votes. Give it time to win.
      if (this.#core.term === term) this.#campaign();
      this.#next(tries - 1, this.#core.term);
    });
  }
}
