import { expect, test } from "vitest";
import type { Card } from "../../codec/card.ts";
import { Contacts } from "./contacts.ts";
import { contactProblems, joiningProblem } from "./problems.ts";

const memberOf = (clusterId: string, leaderUrls: string[] = []) => ({ clusterId, leaderUrls }) as unknown as Card;

test("a replica advises a restore only after it has reached members, and none of them has a leader", () => {
  const advice = (heard: Card[]) => joiningProblem("shop", heard).text.includes("snapshot restore");
  expect(advice([])).toBe(false);
  expect(advice([memberOf("another")])).toBe(false);
  expect(advice([memberOf("shop"), memberOf("shop", ["https://a:2380"])])).toBe(false);
  expect(advice([memberOf("shop")])).toBe(true);
});

test("an address is named while its first meeting hangs", () => {
  const own = memberOf("");
  const events = { ownCard: () => own, onMeeting: () => undefined };
  const contacts = new Contacts({ meet: () => undefined }, { now: () => 0 }, events);
  contacts.call(new Map([["https://a:2380", 1_000]]), () => false);
  expect(contactProblems(own, contacts)).toMatchObject([{ text: "No replica has responded at https://a:2380 yet" }]);
});
