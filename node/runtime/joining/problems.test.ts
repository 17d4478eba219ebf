import { expect, test } from "vitest";
import type { Card } from "../../codec/card.ts";
import { joiningProblem } from "./problems.ts";

const memberOf = (clusterId: string, leaderUrls: string[] = []) => ({ clusterId, leaderUrls }) as unknown as Card;

test("a replica advises a restore only after it has reached members, and none of them has a leader", () => {
  const advice = (heard: Card[]) => joiningProblem("shop", heard).text.includes("snapshot restore");
  expect(advice([])).toBe(false);
  expect(advice([memberOf("another")])).toBe(false);
  expect(advice([memberOf("shop"), memberOf("shop", ["https://a:2380"])])).toBe(false);
  expect(advice([memberOf("shop")])).toBe(true);
});
