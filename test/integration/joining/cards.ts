import type { Card } from "../../../node/codec/card.ts";
import { NONE } from "../../../node/raft/types.ts";
import { hasLeader, MAJORITY_LOST_MS, type KnownCluster } from "../../../node/runtime/joining/rules/rivals.ts";

/** Returns the card of an empty replica, with other values for `fields`. */
export function card(id: string, fields: Partial<Card> = {}): Card {
  return {
    id,
    name: id,
    urls: [`https://${id}:2380`],
    run: id,
    sequence: 1,
    sizes: [3],
    versionMax: 1,
    clusterId: "",
    isFounding: false,
    seen: "",
    mayFound: true,
    founder: NONE,
    wants: "",
    intent: "staying",
    leaderUrls: [],
    others: [],
    ...fields,
  };
}

/** Groups cards by cluster. A cluster without a leader has lost its majority. */
export function knownClusters(heard: readonly Card[]): KnownCluster[] {
  const members = heard.filter(({ clusterId, isFounding }) => clusterId !== "" && !isFounding);
  return [...Map.groupBy(members, ({ clusterId }) => clusterId)].map(([id, cards]) => ({
    id,
    cards,
    leaderlessMs: cards.some(hasLeader) ? 0 : MAJORITY_LOST_MS,
  }));
}
