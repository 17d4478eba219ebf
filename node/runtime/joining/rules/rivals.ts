import type { Card } from "../../../codec/card.ts";

/** A cluster that has had no leader for this long has lost its majority, and is not merely in an election. */
export const MAJORITY_LOST_MS = 3_000;
/** The margin by which a cluster must be older to count as older, since clocks run at slightly different rates. */
const LEAD_MS = 1_000;
const LEAD_SHARE = 0.02;
/** A cluster older than this never yields to another, because its application may already rely on it. */
const YOUNG_MS = 86_400_000;
/** The revision of a store that was never written to. */
const FIRST_REVISION = 1;

/** What a replica has heard lately of a cluster that can have data. */
export interface KnownCluster {
  readonly id: string;
  readonly cards: readonly Card[];
  /** For how long its members have reported no leader. */
  readonly leaderlessMs: number;
}

export const hasLeader = ({ leaderUrls }: Card): boolean => leaderUrls.length > 0;

/**
 * Whether a member must stop because of a member of another cluster: its own was founded empty while the other served,
 * and the other still does. Both durations err on the side of not stopping, so two clusters never stop each other.
 */
export function mustYield(own: Card, other: Card): boolean {
  return own.clusterId !== other.clusterId && hasLeader(other) && wasFoundedBeside(own, other);
}

/**
 * Returns the clusters that could be the right one for a new replica. One that has lost its majority counts only if
 * another was founded beside it, or if all have lost theirs.
 */
export function contenders(clusters: readonly KnownCluster[]): readonly KnownCluster[] {
  const cards = clusters.flatMap((cluster) => cluster.cards);
  const isOlder = (old: Card): boolean =>
    cards.some((card) => card.clusterId !== old.clusterId && wasFoundedBeside(card, old));
  const likely = clusters.filter((cluster) => cluster.leaderlessMs < MAJORITY_LOST_MS || cluster.cards.some(isOlder));
  return likely.length > 0 ? likely : clusters;
}

function wasFoundedBeside(young: Card, old: Card): boolean {
  const { ageMs = Infinity, revision = 0 } = young;
  // An older cluster that was never written to does not take precedence over one that has data.
  const isUnused = old.revision === FIRST_REVISION && revision > FIRST_REVISION;
  return !isUnused && ageMs < YOUNG_MS && (old.servingMs ?? 0) > ageMs * (1 + LEAD_SHARE) + LEAD_MS;
}
