import type { Member } from "../../machine/commands.ts";
import type { MemberId } from "../../raft/types.ts";
import { checkPeriodically } from "./periodic.ts";
import type { Replica } from "../replica/replica.ts";

/** Interval between probes of unresponsive members. */
const PERIOD_MS = 1_000;
const REQUEST_TIMEOUT_MS = 5_000;

/**
 * The leader's side of recovering from a damaged log. A member whose log is damaged gives up its ID and waits, empty,
 * under the same name, reporting its former ID. The leader probes unreachable voters; one that reports this is removed
 * and re-added as a learner. Both changes are rejected while the rest lacks a healthy majority.
 */
export class Repair {
  readonly #replica: Replica;
  readonly stop: () => void;
  #busy = false;

  constructor(replica: Replica) {
    this.#replica = replica;
    this.stop = checkPeriodically(replica, PERIOD_MS, () => this.#check());
  }

  #check(): void {
    const { inOffice, status, machine, memberId } = this.#replica;
    if (!inOffice || this.#busy) return;
    for (const peer of status.peers) {
      const member = machine.members().find(({ id }) => id === peer.id);
      if (peer.id === memberId || peer.learner || peer.active || member === undefined) continue;
      this.#request(member);
    }
  }

  #request({ id, name, peerUrls }: Member): void {
    this.#replica.transport.probe(peerUrls, (_error, response) => {
      if (this.#replica.stopped || this.#busy || response?.state !== "empty") return;
      if (response.memberName === name && response.formerId === id) this.#replace(id, name, peerUrls);
    });
  }

  #replace(formerId: MemberId, name: string, peerUrls: readonly string[]): void {
    const { membership, logger } = this.#replica;
    logger.warn("A member discarded its damaged log; removing it and adding it again", {
      event: "repair.started",
      name,
      formerId,
    });
    this.#busy = true;
    membership.request({ type: "remove", id: formerId }, REQUEST_TIMEOUT_MS, (removed) => {
      if (!removed.ok) {
        this.#busy = false;
        logger.warn("Cannot remove the member yet", {
          event: "repair.removal_failed",
          name,
          reason: removed.error.message,
        });
        return;
      }
      membership.request({ type: "addLearner", name, peerUrls }, REQUEST_TIMEOUT_MS, (added) => {
        this.#busy = false;
        if (!added.ok)
          logger.warn("Cannot add the member yet", {
            event: "repair.addition_failed",
            name,
            reason: added.error.message,
          });
      });
    });
  }
}

/**
 * The member's side of the repair: as a learner, it requests promotion until it is a voter again. The leader rejects
 * the request until the member has caught up.
 */
export class Rejoin {
  readonly #replica: Replica;
  readonly #done: () => void;
  #cancel: () => void = () => undefined;

  /** @param done - called once the member is a voter, when its former ID can be forgotten */
  constructor(replica: Replica, done: () => void) {
    this.#replica = replica;
    this.#done = done;
    this.#schedule();
  }

  stop(): void {
    this.#cancel();
  }

  #schedule(): void {
    this.#cancel = this.#replica.environment.timer(PERIOD_MS, () => {
      if (!this.#replica.stopped) this.#request();
    });
  }

  #request(): void {
    const { machine, memberId, membership } = this.#replica;
    const own = machine.members().find(({ id }) => id === memberId);
    if (own?.learner === false) {
      this.#done();
    } else if (own === undefined) {
      this.#schedule();
    } else {
      membership.request({ type: "promote", id: memberId }, REQUEST_TIMEOUT_MS, () => {
        if (!this.#replica.stopped) this.#schedule();
      });
    }
  }
}
