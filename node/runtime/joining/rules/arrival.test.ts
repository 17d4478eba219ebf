import { expect, test } from "vitest";
import type { Card } from "../../../codec/card.ts";
import { NONE } from "../../../raft/types.ts";
import { agreeOnSize, type Arrival, decideArrival, type Obstacle, type Surroundings } from "./arrival.ts";

function card(id: string, fields: Partial<Card> = {}): Card {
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

function among(own: Card, heard: readonly Card[], rest: Partial<Surroundings> = {}): Surroundings {
  return { own, heard, reached: heard, isSearching: false, declined: 0, untrusted: 0, ...rest };
}

const PROMISE = { founder: "a", wants: "new" };
const [A, B, C] = [card("a"), card("b"), card("c")];
const PROPOSER = card("a", PROMISE);
const PROMISED = [card("b", PROMISE), card("c", PROMISE)];
const wait = (obstacle: Obstacle): Arrival => ({ type: "wait", obstacle });
const join = (clusterId: string): Arrival => ({ type: "join", clusterId });

test.each<[string, Surroundings, Arrival]>([
  ["the lowest ID proposes", among(A, [B, C]), { type: "propose" }],
  ["the others wait for its proposal", among(B, [A, C]), wait("noProposal")],
  ["and then promise", among(B, [PROPOSER, C]), { type: "promise", founder: PROPOSER }],
  ["it founds once all have promised", among(PROPOSER, PROMISED), { type: "found" }],
  ["a further replica must promise too", among(PROPOSER, [...PROMISED, card("d")]), { type: "propose" }],
  [
    "a promise to an earlier proposal does not count",
    among(card("a", { founder: "a", wants: "newer" }), PROMISED),
    { type: "propose" },
  ],
  [
    "a promise outlasts the arrival of a lower ID",
    among(card("b", PROMISE), [card("0", { founder: "0", wants: "other" }), PROPOSER]),
    { type: "promise", founder: PROPOSER },
  ],
  ["a withdrawal ends a promise", among(card("b", PROMISE), [A, C]), wait("noProposal")],
  ["too few replicas wait", among(A, [B]), wait("tooFew")],
  ["a replica that cannot be called back does not count", among(A, [B, C], { reached: [B] }), wait("tooFew")],
  ["nor does one with another size", among(A, [B, card("c", { sizes: [5] })]), wait("tooFew")],
  ["an unfinished search prevents founding", among(PROPOSER, PROMISED, { isSearching: true }), wait("searching")],
  ["so does a member with a fixed list", among(PROPOSER, PROMISED, { declined: 1 }), wait("refused")],
  ["so does a majority with another secret", among(PROPOSER, PROMISED, { untrusted: 2 }), wait("refused")],
  ["one process with another secret does not", among(PROPOSER, PROMISED, { untrusted: 1 }), { type: "found" }],
  ["a replica that may not found waits", among(card("a", { mayFound: false }), [B, C]), wait("forbidden")],
  ["and stops the others", among(A, [B, C, card("d", { mayFound: false })]), wait("vetoed")],
  ["a replica that has seen a cluster waits", among(card("a", { seen: "x" }), [B, C]), wait("lostCluster")],
  ["and stops the others too", among(A, [B, C, card("d", { seen: "x" })]), wait("vetoed")],
  ["it joins no other cluster", among(card("a", { seen: "x" }), [card("b", { clusterId: "y" })]), wait("lostCluster")],
  ["a cluster ends a proposal", among(PROPOSER, [...PROMISED, card("d", { clusterId: "x" })]), join("x")],
  [
    "of two clusters, the lower ID wins",
    among(A, [card("b", { clusterId: "y" }), card("c", { clusterId: "x" })]),
    join("x"),
  ],
  [
    "unless only the other can have data",
    among(A, [card("b", { clusterId: "x", isFounding: true }), card("c", { clusterId: "y" })]),
    join("y"),
  ],
])("%s", (_name, surroundings, arrival) => {
  expect(decideArrival(surroundings)).toEqual(arrival);
});

test.each([
  [[3], [3], true],
  [[3], [5], false],
  [[3], [5, 3], true],
  [[1, 3], [5, 3], false],
])("sizes %j and %j agree: %s", (a, b, agree) => {
  const [first, second] = [card("a", { sizes: a }), card("b", { sizes: b })];
  expect([agreeOnSize(first, second), agreeOnSize(second, first)]).toEqual([agree, agree]);
});
