import { expect, test } from "vitest";
import { sized } from "../support/depth.ts";
import { verified } from "../support/mutant.ts";
import { MUTANTS } from "./mutants.ts";
import { hunt } from "./mutation.ts";

/** Every change to the product shifts the seeds a little, so the search only starts at the known one. */
const SEEDS_MAX = 40;
/** This mutant is detected fastest, and shows that the search works. The deep tests run all mutants. */
const QUICK = "installed-snapshot-without-log";

// Mutants without a known seed run only with `npm run simulate -- --mutants`.
const known = verified(MUTANTS).filter(({ seed }) => seed !== undefined);

test.each(known.filter(({ name }) => sized(name === QUICK, true)))("mutant $name is detected: $why", async (mutant) => {
  const { violation } = await hunt(mutant, mutant.seed ?? 1, SEEDS_MAX);
  expect(violation).not.toBe("");
});
