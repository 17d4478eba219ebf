import { type Card, STAGES } from "../../../codec/card.ts";
import { hasLeader, MAJORITY_LOST_MS, type KnownCluster } from "./rivals.ts";

/** The longest that a member waits for silent addresses before it resumes. */
const RESUME_MS = 1_000;
/** A lookup that lacks a replica's own address may be out of date, so a new cluster waits this long for a newer one. */
const STALE_LOOKUP_MS = 5_000;

/** Everything that a replica with data knows before it starts to serve. */
export interface Outlook {
  readonly own: Card;
  /** The cards of the replicas that it has heard from lately, including those that have its own ID. */
  readonly heard: readonly Card[];
  readonly clusters: readonly KnownCluster[];
  /** The clusters that its data was restored from, among those that it has heard of. */
  readonly sources: readonly string[];
  /** The end of its log if it is the only voter, and otherwise Infinity. Such a voter has every committed entry. */
  readonly indexMax: number;
  /** Whether the first search, or the first call to an address, has yet to end. */
  readonly isSearching: boolean;
  /** Whether the search has found its own address. */
  readonly isListed: boolean;
  /** The number of addresses that accept connections, but do not respond. */
  readonly unresponsive: number;
  readonly waitedMs: number;
}

export type StartObstacle =
  /** Another replica with data is starting, and goes first. */
  | "preceded"
  /** This replica is the only voter, but another member has entries that it lacks, so its data is out of date. */
  | "outdated"
  /** Another cluster serves, or may be about to elect a leader. */
  | "otherCluster";

export type Start =
  | { readonly type: "start" }
  /** It stops, because `other` runs with a copy of its directory, or has started a cluster in its place. */
  | { readonly type: "refuse"; readonly other: Card }
  | { readonly type: "wait"; readonly obstacle: StartObstacle; readonly other: Card }
  | { readonly type: "search" };

/**
 * Decides whether a replica may start with its data. Every member first looks for a copy of itself. A restored or
 * standalone directory would start a cluster of its own, so it also makes sure that no other one serves or starts.
 */
export function decideStart(outlook: Outlook): Start {
  const { own, heard, indexMax, isSearching, waitedMs } = outlook;
  const twins = heard.filter(({ id }) => id === own.id);
  const original = twins.find(({ stage }) => stage === undefined);
  if (original !== undefined) return { type: "refuse", other: original };
  const first = twins.find((twin) => precedes(twin, own));
  if (first !== undefined) return { type: "wait", obstacle: "preceded", other: first };
  const ahead = heard.find(({ clusterId, index = 0 }) => clusterId === own.clusterId && index > indexMax);
  if (ahead !== undefined) return { type: "wait", obstacle: "outdated", other: ahead };
  if (own.stage === "seeding") return decideSeeding(outlook);
  return { type: isSearching && waitedMs < RESUME_MS ? "search" : "start" };
}

function decideSeeding({ own, heard, sources, ...outlook }: Outlook): Start {
  const clusters = outlook.clusters.filter(({ id }) => id !== own.clusterId);
  const serving = clusters.flatMap(({ cards }) => cards).find(hasLeader);
  // A restore is meant to replace its source, or a cluster that was founded empty, so it starts once those are gone.
  if (serving?.isSeeded === true && !sources.includes(serving.clusterId)) return { type: "refuse", other: serving };
  const first = heard.find((card) => card.clusterId !== own.clusterId && precedes(card, own));
  if (serving === undefined && first !== undefined) return { type: "wait", obstacle: "preceded", other: first };
  const other = serving ?? clusters.find(({ leaderlessMs }) => leaderlessMs < MAJORITY_LOST_MS)?.cards[0];
  if (other !== undefined) return { type: "wait", obstacle: "otherCluster", other };
  const { isSearching, isListed, unresponsive, waitedMs } = outlook;
  // If the surviving members have no majority, unresponsive processes are taken to be their lost voters, which the
  // restore replaces.
  const isUnclear = (unresponsive > 0 && clusters.length === 0) || (!isListed && waitedMs < STALE_LOOKUP_MS);
  return { type: isSearching || isUnclear ? "search" : "start" };
}

/** Orders replicas that are starting: by their stage, then the newest data first, and then arbitrarily. */
function precedes(a: Card, b: Card): boolean {
  if (a.stage === undefined || b.stage === undefined) return false;
  const order =
    STAGES.indexOf(a.stage) - STAGES.indexOf(b.stage) ||
    (b.revision ?? 0) - (a.revision ?? 0) ||
    (b.index ?? 0) - (a.index ?? 0);
  if (order !== 0) return order < 0;
  return a.clusterId === b.clusterId ? a.run < b.run : a.clusterId < b.clusterId;
}
