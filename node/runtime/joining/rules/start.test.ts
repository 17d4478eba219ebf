import { expect, test } from "vitest";
import { card, knownClusters } from "../../../../test/integration/joining/cards.ts";
import type { Card } from "../../../codec/card.ts";
import { decideStart, type Outlook } from "./start.ts";

const SEED = card("a", { clusterId: "m", isFounding: true, stage: "seeding", revision: 5 });
const MEMBER = card("a", { clusterId: "m", stage: "resuming" });
const SURVIVOR = card("b", { clusterId: "old" });
const SERVING = { ...SURVIVOR, leaderUrls: SURVIVOR.urls };
const seed = (clusterId: string, fields: Partial<Card> = {}): Card => ({ ...SEED, id: "b", clusterId, ...fields });
const twin = (fields: Partial<Card>): Card => ({ ...SEED, run: "other", ...fields });

function decide(own: Card, heard: readonly Card[], rest: Partial<Outlook> = {}): string {
  const calm = { sources: [], indexMax: 10, isSearching: false, isListed: true, unresponsive: 0, waitedMs: 0 };
  const start = decideStart({ own, heard, clusters: knownClusters(heard), ...calm, ...rest });
  return start.type === "wait" ? start.obstacle : start.type;
}

test.each<[string, string, string]>([
  ["a seed that finds nobody starts", decide(SEED, []), "start"],
  ["it waits for every address", decide(SEED, [], { isSearching: true, waitedMs: 60_000 }), "search"],
  ["and for a process that hangs", decide(SEED, [], { unresponsive: 1, waitedMs: 60_000 }), "search"],
  ["and briefly for a lookup that lacks itself", decide(SEED, [], { isListed: false }), "search"],
  ["but only briefly", decide(SEED, [], { isListed: false, waitedMs: 5_000 }), "start"],
  ["it starts beside survivors, even if their voters hang", decide(SEED, [SURVIVOR], { unresponsive: 2 }), "start"],
  [
    "but not during their election",
    decide(SEED, [SURVIVOR], { clusters: [{ id: "old", cards: [SURVIVOR], leaderlessMs: 100 }] }),
    "otherCluster",
  ],
  ["it waits while a cluster serves", decide(SEED, [SERVING]), "otherCluster"],
  ["it refuses if that is another seed's", decide(SEED, [{ ...SERVING, isSeeded: true }]), "refuse"],
  [
    "unless it was restored from that",
    decide(SEED, [{ ...SERVING, isSeeded: true }], { sources: ["old"] }),
    "otherCluster",
  ],
  ["of two seeds, the lower cluster ID goes first", decide(SEED, [seed("a")]), "preceded"],
  ["and starts", decide(SEED, [seed("z")]), "start"],
  ["unless the other has newer data", decide(SEED, [seed("z", { revision: 6 })]), "preceded"],
  ["a member that is loading comes before both", decide(SEED, [seed("z", { stage: "loading" })]), "preceded"],
  ["of two copies, one goes first", decide(SEED, [twin({})]), "start"],
  ["and the other waits", decide(twin({}), [SEED]), "preceded"],
  ["a copy of a running member refuses", decide(MEMBER, [twin({ stage: undefined })]), "refuse"],
  ["a member resumes beside any other cluster", decide(MEMBER, [SERVING]), "start"],
  ["it does not wait long for an address", decide(MEMBER, [], { isSearching: true, waitedMs: 1_000 }), "start"],
  [
    "an only voter that lacks committed entries waits",
    decide(MEMBER, [card("b", { clusterId: "m", index: 11 })]),
    "outdated",
  ],
])("%s", (_name, decision, expected) => {
  expect(decision).toBe(expected);
});
