import type { Card } from "../../../node/codec/card.ts";
import { decodeDeparture } from "../../../node/codec/command.ts";
import type { Machine } from "../../../node/machine/machine.ts";
import { applyChange } from "../../../node/raft/membership.ts";
import { quorumOf } from "../../../node/raft/quorum.ts";
import type { Entry, MemberId } from "../../../node/raft/types.ts";
import { InvariantViolation } from "../invariants.ts";
import type { SimNode } from "../node.ts";
import type { Simulation } from "../simulation.ts";

/** A leader must have noticed a voter that has been down for this long. */
const DEAD_MS = 500;

/** Without faults, an entry reaches the log within this time after the leader's decision. */
const APPEND_MS = 100;

interface Heard {
  readonly clusterId: string;
  readonly departsSince: number;
}

/** The history of one disk, kept outside the member so that it does not depend on the member's own records. */
interface Past {
  /** The first cluster with a complete founding that it belonged to or heard from. */
  seen: string;
  /** The cluster that it has entered. This stays empty if the process exited between its record and its report. */
  clusterId: string;
  isExpelled: boolean;
}

export interface Cluster {
  readonly id: string;
  /** The running nodes that the founder's last search had found, and the founder. */
  readonly found: ReadonlySet<SimNode>;
  /** The latest membership that any member has applied. */
  voters: readonly MemberId[];
  learners: readonly MemberId[];
  appliedIndex: number;
  isComplete: boolean;
  readonly removed: Set<MemberId>;
}

function fail(message: string): never {
  throw new InvariantViolation(message);
}

/** Checks the rules of joining, from the cards that replicas receive and the entries that they append and apply. */
export class Referee {
  readonly clusters = new Map<string, Cluster>();
  /** The first cluster to complete its founding. Clients use only this one. */
  main: Cluster | undefined;
  readonly #simulation: Simulation;
  readonly #isGraceful: boolean;
  readonly #pasts = new Map<SimNode["disk"], Past>();
  readonly #formerIds = new Set<MemberId>();
  /** The facts on the cards that each process has received. */
  readonly #heard = new WeakMap<object, Map<MemberId, Heard>>();
  /** The replicas whose promise has reached the proposer of each cluster. */
  readonly #promises = new Map<string, Set<MemberId>>();

  constructor(simulation: Simulation, isGraceful: boolean) {
    this.#simulation = simulation;
    this.#isGraceful = isGraceful;
  }

  pastOf({ disk }: SimNode): Past {
    const past = this.#pasts.get(disk) ?? { seen: "", clusterId: "", isExpelled: false };
    this.#pasts.set(disk, past);
    return past;
  }

  received(node: SimNode, card: Card): void {
    const { member } = node;
    if (member !== undefined && card.clusterId !== "") {
      const heard = this.#heard.get(member) ?? new Map<MemberId, Heard>();
      const { departsSince = Infinity } = heard.get(card.id) ?? {};
      const since = card.intent === "staying" ? Infinity : Math.min(departsSince, this.#simulation.clock.now);
      this.#heard.set(member, heard.set(card.id, { clusterId: card.clusterId, departsSince: since }));
    }
    if (card.clusterId !== "" && !card.isFounding && member?.clusterId === "")
      this.pastOf(node).seen ||= card.clusterId;
    if (card.founder === node.memberId && card.id !== node.memberId)
      this.#promises.set(card.wants, (this.#promises.get(card.wants) ?? new Set<MemberId>()).add(card.id));
  }

  /** @param isUndisturbed - no fault has occurred yet, so the founder could reach every replica that it found */
  founded(node: SimNode, id: string, foundUrls: readonly string[], isUndisturbed: boolean): void {
    const { size = 0, mayFound } = node.member?.options.join ?? {};
    const { seen } = this.pastOf(node);
    if (seen !== "") fail(`Founding: ${node.name} founds a cluster although it has seen ${seen}`);
    if (mayFound !== true) fail(`Founding: ${node.name} founds a cluster although that is forbidden`);
    if (foundUrls.length === 0) fail(`Founding: ${node.name} founds a cluster although no search has succeeded`);
    const promises = this.#promises.get(id)?.size ?? 0;
    if (promises + 1 < size) fail(`Founding: ${node.name} founds a cluster of ${size} with ${promises} promises`);
    const found = new Set(
      this.#simulation.nodes.filter((each) => each === node || (each.up && foundUrls.includes(each.address))),
    );
    for (const other of isUndisturbed ? this.clusters.values() : [])
      if ([...found].some((each) => other.found.has(each) || each.member?.clusterId === other.id))
        fail(`Founding: ${node.name} founds a second cluster although it could reach ${other.id}`);
    if (this.clusters.size > 0) this.#simulation.count("a second founding");
    const membership = { voters: [node.memberId], learners: [], removed: new Set<MemberId>() };
    this.clusters.set(id, { id, found, ...membership, appliedIndex: 0, isComplete: false });
    this.entered(node, id);
  }

  entered(node: SimNode, clusterId: string): void {
    const past = this.pastOf(node);
    if (past.seen !== "" && past.seen !== clusterId)
      fail(`Two clusters: ${node.name} has seen ${past.seen}, and enters ${clusterId}`);
    past.clusterId = clusterId;
  }

  returned({ name }: SimNode, formerId: MemberId, memberId: MemberId): void {
    if (this.#formerIds.has(formerId)) fail(`Membership: ${name} has used the ID ${formerId} after giving it up`);
    if (this.#formerIds.add(formerId).has(memberId)) fail(`Membership: ${name} returns under a removed ID`);
  }

  /** Checks a change when its leader proposes it. */
  appended({ replica, member, name }: SimNode, entry: Entry): void {
    if (entry.type !== "configuration" || replica?.core.role !== "leader" || entry.term !== replica.core.term) return;
    const { now } = this.#simulation.clock;
    const heard = member && this.#heard.get(member)?.get(entry.change.member);
    if (entry.change.type === "addLearner" && heard !== undefined && heard.clusterId !== member?.clusterId)
      fail(`Two clusters: ${name} adds a member of ${heard.clusterId}`);
    if (entry.change.type === "promote" && this.#isGraceful && now > (heard?.departsSince ?? Infinity) + APPEND_MS)
      fail(`Membership: ${name} promotes a spare that it knows to be departing`);
    const { configuration, peers } = replica.status;
    const { voters } = applyChange(configuration, entry.change);
    if (voters.length === configuration.voters.length) return;
    const size = Math.max(
      member?.joining?.size ?? 0,
      replica.machine.founding.complete ? 0 : replica.machine.founding.size,
    );
    if (entry.change.type === "promote" && voters.length > size + 1)
      fail(`Membership: ${name} raises the voters to ${voters.length} with size ${size}`);
    const isDead = (id: MemberId): boolean =>
      peers.some((peer) => peer.id === id && !peer.active) &&
      this.#simulation.nodes.some((each) => each.memberId === id && !each.up && now - each.killedAt > DEAD_MS);
    const live = voters.filter((id) => !isDead(id)).length;
    if (live < quorumOf(voters.length)) fail(`Membership: ${name} leaves ${voters.length} voters with ${live} alive`);
  }

  applied(node: SimNode, entry: Entry, machine: Machine): void {
    const cluster = this.clusters.get(machine.clusterId);
    if (cluster === undefined) return;
    if (machine.founding.complete) this.pastOf(node).seen ||= cluster.id;
    if (entry.index <= cluster.appliedIndex) return;
    cluster.appliedIndex = entry.index;
    if (entry.type === "configuration") this.#changed(cluster, entry);
    if (cluster.isComplete || !machine.founding.complete) return;
    cluster.isComplete = true;
    if (cluster.voters.length < machine.founding.size) fail(`Founding: ${cluster.id} is complete with too few voters`);
    if (this.main !== undefined) this.#simulation.count("two complete clusters, as the rules allow");
    this.main ??= cluster;
  }

  #changed(cluster: Cluster, entry: Extract<Entry, { type: "configuration" }>): void {
    const { type, member: id } = entry.change;
    const node = this.#simulation.nodes.find(({ memberId }) => memberId === id);
    const past = node && this.pastOf(node);
    if (type === "remove" && [...cluster.voters, ...cluster.learners].includes(id)) {
      const reason = decodeDeparture(entry.data);
      this.#simulation.count(
        cluster.voters.includes(id) ? `a voter removed: ${reason ?? "administrator"}` : "a learner removed",
      );
      cluster.removed.add(id);
      if (past !== undefined && reason === undefined && node?.damagedIn === undefined) past.isExpelled = true;
    } else if (type === "addLearner") {
      if (cluster.removed.has(id)) fail(`Membership: the removed ID ${id} is added again`);
      if (past?.isExpelled === true) fail(`Membership: ${node?.name} returns after an administrator has removed it`);
    } else if (type === "promote" && past !== undefined && ![cluster.id, ""].includes(past.clusterId))
      fail(`Two clusters: ${node?.name} of ${past.clusterId} becomes a voter of ${cluster.id}`);
    Object.assign(cluster, applyChange({ voters: cluster.voters, learners: cluster.learners }, entry.change));
  }
}
