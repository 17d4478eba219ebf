import { expect, test } from "vitest";
import { sized } from "../support/depth.ts";
import { MUTANTS } from "./mutants.ts";
import { hunt } from "./mutation.ts";

/** Seeds move a little with every change of the product: the known one is where the hunt begins. */
const SEEDS_MAX = 40;
/** This one is found soonest, and shows that the hunt works. The deep tests hunt all of them. */
const QUICK = "installed-snapshot-without-log";

// Those without a known seed are hunted with `npm run simulate -- --mutants` only.
const known = MUTANTS.filter(({ seed }) => seed !== undefined);

test.each(known.filter(({ name }) => sized(name === QUICK, true)))("mutant $name is detected: $why", async (mutant) => {
  const { violation } = await hunt(mutant, mutant.seed ?? 1, SEEDS_MAX);
  expect(violation).not.toBe("");
});
