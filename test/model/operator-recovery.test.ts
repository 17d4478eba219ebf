// Whatever people and tools do to a cluster, in any order, Ready never means less data than the user could have had,
// unless they asked for that or a lasting condition says so.
import { expect, test } from "vitest";
import { sized } from "../support/depth.ts";
import { playEvents } from "./operator-events.ts";

/** `CONCORD_TEST_SEEDS` selects one seed, or a range such as `0-1999`. */
const [first = 0, last = first] = (process.env["CONCORD_TEST_SEEDS"] ?? sized("0-5", "0-199")).split("-").map(Number);
/** These seeds have found faults: a volume still in use, an unreported copy, and volumes that were restored too late. */
const FOUND = [227, 1366, 1440];
const SEEDS = [...new Set([...Array.from({ length: last - first + 1 }, (_, at) => first + at), ...FOUND])];

test.each(SEEDS)("a cluster keeps the data that the user can have (seed %i)", (seed) => {
  expect(playEvents(seed).status.conditions).toContainEqual(expect.objectContaining({ type: "Ready", status: "True" }));
});
