import type { Card } from "../../../node/codec/card.ts";
import { decodeDeparture } from "../../../node/codec/command.ts";
import type { Machine } from "../../../node/machine/machine.ts";
import { applyChange } from "../../../node/raft/membership.ts";
import { quorumOf } from "../../../node/raft/quorum.ts";
import type { Entry, MemberId } from "../../../node/raft/types.ts";
import { InvariantViolation } from "../invariants.ts";
import type { SimNode } from "../node.ts";

/** A leader must have noticed a voter that has been down for this long. */
const DEAD_MS = 500;

/** The history of one disk, kept outside the member so that it does not depend on the member's own records. */
interface Past {
  /** The first cluster with a complete founding that it belonged to or heard from. */
  seen: string;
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
  readonly #nodes: readonly SimNode[];
  readonly #reached: (state: string) => void;
  readonly #pasts = new Map<SimNode["disk"], Past>();
  /** The clusters on the cards that each process has received. */
  readonly #memberships = new WeakMap<object, Map<MemberId, string>>();
  /** The replicas whose promise has reached the proposer of each cluster. */
  readonly #promises = new Map<string, Set<MemberId>>();

  constructor(nodes: readonly SimNode[], reached: (state: string) => void) {
    this.#nodes = nodes;
    this.#reached = reached;
  }

  pastOf({ disk }: SimNode): Past {
    const past = this.#pasts.get(disk) ?? { seen: "", clusterId: "", isExpelled: false };
    this.#pasts.set(disk, past);
    return past;
  }

  received(node: SimNode, card: Card): void {
    const { member } = node;
    if (member !== undefined && card.clusterId !== "") {
      const known = this.#memberships.get(member) ?? new Map<MemberId, string>();
      this.#memberships.set(member, known.set(card.id, card.clusterId));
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
    const promises = this.#promises.get(id)?.size ?? 0;
    if (promises + 1 < size) fail(`Founding: ${node.name} founds a cluster of ${size} with ${promises} promises`);
    const found = new Set(this.#nodes.filter((each) => each === node || (each.up && foundUrls.includes(each.address))));
    for (const other of isUndisturbed ? this.clusters.values() : [])
      if ([...found].some((each) => other.found.has(each) || each.member?.clusterId === other.id))
        fail(`Founding: ${node.name} founds a second cluster although it could reach ${other.id}`);
    if (this.clusters.size > 0) this.#reached("a second founding");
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

  /** Checks a change when its leader proposes it. */
  appended({ replica, member, name }: SimNode, entry: Entry, now: number): void {
    if (entry.type !== "configuration" || replica?.core.role !== "leader" || entry.term !== replica.core.term) return;
    const theirs = member && this.#memberships.get(member)?.get(entry.change.member);
    if (entry.change.type === "addLearner" && theirs !== undefined && theirs !== member?.clusterId)
      fail(`Two clusters: ${name} adds a member of ${theirs}`);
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
      this.#nodes.some((each) => each.memberId === id && !each.up && now - each.killedAt > DEAD_MS);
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
    if (this.main !== undefined)
      this.#reached(`two complete clusters, as the rules allow: size ${machine.founding.size}`);
    this.main ??= cluster;
  }

  #changed(cluster: Cluster, entry: Extract<Entry, { type: "configuration" }>): void {
    const { type, member: id } = entry.change;
    const node = this.#nodes.find(({ memberId }) => memberId === id);
    const past = node && this.pastOf(node);
    if (type === "remove" && [...cluster.voters, ...cluster.learners].includes(id)) {
      const reason = decodeDeparture(entry.data);
      this.#reached(`a ${cluster.voters.includes(id) ? "voter" : "learner"} removed: ${reason ?? "administrator"}`);
      cluster.removed.add(id);
      if (past !== undefined && reason === undefined && node?.damagedIn === undefined) past.isExpelled = true;
    } else if (type === "addLearner") {
      if (cluster.removed.has(id)) fail(`Membership: the removed ID ${id} is added again`);
      if (past?.isExpelled === true) fail(`Membership: ${node?.name} returns after an administrator has removed it`);
    } else if (type === "promote" && past !== undefined && past.clusterId !== cluster.id)
      fail(`Two clusters: ${node?.name} of ${past.clusterId} becomes a voter of ${cluster.id}`);
    Object.assign(cluster, applyChange({ voters: cluster.voters, learners: cluster.learners }, entry.change));
  }
}
