import type { Card } from "../../../codec/card.ts";
import { quorumOf } from "../../../raft/quorum.ts";

/** Everything that a replica without a cluster knows. */
export interface Surroundings {
  readonly own: Card;
  /** The newest card of each replica that it has heard from lately. */
  readonly heard: readonly Card[];
  /** Those of them that also responded at their own address. */
  readonly reached: readonly Card[];
  /** Whether an address is still untried, or a source of addresses has failed. */
  readonly isSearching: boolean;
  /** The numbers of processes that refused its card: see `Meeting`. */
  readonly declined: number;
  readonly untrusted: number;
}

export type Obstacle =
  /** It has seen a cluster, and finds none or another. */
  | "lostCluster"
  /** Another waiting replica has seen a cluster, or may not found one. */
  | "vetoed"
  | "forbidden"
  | "searching"
  /** Processes that refuse its card could be a cluster. */
  | "refused"
  | "tooFew"
  | "noProposal";

export type Arrival =
  | { readonly type: "join"; readonly clusterId: string }
  /** It offers to found a cluster, or keeps its offer open. */
  | { readonly type: "propose" }
  /** It promises to join the cluster that `founder` proposes, and to support no other proposal. */
  | { readonly type: "promise"; readonly founder: Card }
  | { readonly type: "found" }
  | { readonly type: "wait"; readonly obstacle: Obstacle };

/** Whether two replicas may belong to one cluster: they have the same size, or one is changing from the other's. */
export function agreeOnSize(a: Card, b: Card): boolean {
  return a.sizes.includes(b.sizes[0] ?? 0) || b.sizes.includes(a.sizes[0] ?? 0);
}

/**
 * Decides what a replica without a cluster does next. It joins a cluster if it hears of one. Otherwise the replica with
 * the lowest ID proposes one, and founds it once every replica that it reaches has promised to join.
 */
export function decideArrival(surroundings: Surroundings): Arrival {
  const { own, heard, reached } = surroundings;
  const clusterId = chooseCluster(own, heard);
  if (clusterId !== undefined) return { type: "join", clusterId };
  // The founder may already have counted this promise, so only the founder's withdrawal or silence ends it.
  const promised = heard.find((card) => card.id === own.founder && isProposal(card) && card.wants === own.wants);
  if (promised !== undefined) return { type: "promise", founder: promised };
  const peers = reached.filter((card) => agreeOnSize(own, card));
  const obstacle = obstacleOf(surroundings, peers);
  if (obstacle !== undefined) return { type: "wait", obstacle };
  const lowest = peers.reduce((best, card) => (card.id < best.id ? card : best), own);
  if (lowest !== own)
    return isProposal(lowest) ? { type: "promise", founder: lowest } : { type: "wait", obstacle: "noProposal" };
  const isAgreed = isProposal(own) && peers.every((card) => card.founder === own.id && card.wants === own.wants);
  return { type: isAgreed ? "found" : "propose" };
}

/** A replica that has seen a cluster joins only that one. Among others, all choose the same. */
function chooseCluster({ seen }: Card, heard: readonly Card[]): string | undefined {
  const members = heard.filter(({ clusterId }) => clusterId !== "" && (seen === "" || clusterId === seen));
  return members.sort(byPrecedence)[0]?.clusterId;
}

/** Orders members by their clusters: one that can have data comes first, and then the lower ID. */
export function byPrecedence(a: Card, b: Card): number {
  if (a.isFounding !== b.isFounding) return a.isFounding ? 1 : -1;
  return a.clusterId < b.clusterId ? -1 : Number(a.clusterId > b.clusterId);
}

function obstacleOf(
  { own, heard, isSearching, declined, untrusted }: Surroundings,
  peers: readonly Card[],
): Obstacle | undefined {
  const [size = 1] = own.sizes;
  if (own.seen !== "") return "lostCluster";
  if (!own.mayFound) return "forbidden";
  if (heard.some((card) => card.seen !== "" || !card.mayFound)) return "vetoed";
  // Fewer processes than a majority cannot be a working cluster, so one replica with a wrong secret stops nothing.
  if (declined > 0 || untrusted >= quorumOf(size)) return "refused";
  if (isSearching) return "searching";
  return peers.length + 1 < size ? "tooFew" : undefined;
}

function isProposal(card: Card): boolean {
  return card.founder === card.id;
}
