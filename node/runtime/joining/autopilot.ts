import { invariant } from "../../../common/assert.ts";
import type { Card, Intent } from "../../codec/card.ts";
import { encodeAddition, encodeDeparture } from "../../codec/command.ts";
import type { MemberId } from "../../raft/types.ts";
import type { Replica } from "../replica/replica.ts";
import type { Contacts } from "./contacts.ts";
import type { JoinOptions } from "./options.ts";
import { agreeOnSize, byPrecedence } from "./rules/arrival.ts";
import { type ClusterView, isAtRest, type Observed, planStep, type Step } from "./rules/plan.ts";

/** The most that one observation counts, so that a pause of the leader is not held against the others. */
const ELAPSED_MAX_MS = 500;

type Times = Pick<Observed, "knownMs" | "silentMs">;

/** The leader's side of joining: it observes the members and the newcomers, and takes the steps of `planStep`. */
export class Autopilot {
  readonly #contacts: Contacts;
  readonly #options: JoinOptions;
  #times = new Map<MemberId, Times>();
  #term = 0;
  #observedAt = 0;

  constructor(contacts: Contacts, options: JoinOptions) {
    this.#contacts = contacts;
    this.#options = options;
  }

  /** Takes the next step if this replica leads. Returns whether more is likely to follow soon. */
  advance(replica: Replica, own: Card): boolean {
    if (!replica.inOffice) return false;
    const view = this.#observe(replica, own);
    const step = planStep(view);
    // A rejected step is planned again, from what is true by then.
    if (step !== undefined && !replica.version.rising) take(replica, step);
    return step !== undefined || view.isFounding;
  }

  /** Whether this replica leads, and a closing voter gains nothing by waiting. */
  isAtRest(replica: Replica, own: Card): boolean {
    return replica.inOffice && !replica.status.configurationPending && isAtRest(this.#observe(replica, own));
  }

  #observe(replica: Replica, own: Card): ClusterView {
    const { machine, status, transport } = replica;
    const now = replica.environment.now();
    const before = status.term === this.#term ? this.#times : new Map<MemberId, Times>();
    const elapsedMs = Math.min(now - this.#observedAt, ELAPSED_MAX_MS);
    const members = machine.members().map(({ id, name, learner }): Observed => {
      const peer = status.peers.find((each) => each.id === id);
      const isOwn = id === own.id;
      const isConnected = isOwn || transport.connected(id);
      const isActive = isOwn || (isConnected && peer?.active === true);
      const last = before.get(id);
      const intent: Intent = (isOwn ? own : this.#contacts.cardOf(id))?.intent ?? "staying";
      return {
        id,
        name,
        learner,
        intent,
        isConnected,
        isActive,
        isCaughtUp: isOwn || peer?.caughtUp === true,
        knownMs: last === undefined ? 0 : last.knownMs + elapsedMs,
        silentMs: last === undefined || isActive ? 0 : last.silentMs + elapsedMs,
      };
    });
    this.#times = new Map(members.map((member) => [member.id, member]));
    this.#term = status.term;
    this.#observedAt = now;
    const leader = members.find(({ id }) => id === own.id);
    invariant(leader !== undefined, "A leader in office is not a member");
    const { size, replaceAfterMs } = this.#options;
    const newcomers = this.#newcomers(own).filter(({ id }) => !this.#times.has(id) && !machine.isRemoved(id));
    // A restored or switched cluster may have been started for more voters, and takes no write before it has them.
    const foundingSize = own.isFounding ? machine.founding.size : 0;
    return {
      size: Math.max(size, foundingSize),
      replaceAfterMs,
      isFounding: own.isFounding,
      leader,
      members,
      newcomers,
    };
  }

  #newcomers(own: Card): Card[] {
    const { heard } = this.#contacts;
    // A cluster without data stops growing when it meets a better one, so that only one ever takes writes.
    const isRival = (card: Card): boolean => card.clusterId !== "" && card.clusterId !== own.clusterId;
    if (own.isFounding && heard.some((card) => isRival(card) && byPrecedence(card, own) < 0)) return [];
    return heard.filter(
      (card) =>
        (card.clusterId || card.wants) === own.clusterId &&
        card.intent === "staying" &&
        agreeOnSize(own, card) &&
        this.#contacts.isReached(card),
    );
  }
}

function take(replica: Replica, step: Step): void {
  const { core } = replica;
  switch (step.type) {
    case "add": {
      const { id, name, urls: peerUrls } = step.newcomer;
      const addition = encodeAddition({ id, name, peerUrls, clientUrls: [], learner: true, joined: false });
      core.proposeChange({ type: "addLearner", member: id }, addition);
      break;
    }
    case "promote":
      core.proposeChange({ type: "promote", member: step.member.id }, new Uint8Array());
      break;
    case "remove":
      core.proposeChange({ type: "remove", member: step.member.id }, encodeDeparture(step.reason));
      break;
    case "transfer":
      if (!core.transferring && !replica.status.configurationPending)
        core.step({ type: "transferLeadership", to: step.member.id });
  }
  replica.schedule();
}
