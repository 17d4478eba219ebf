import { expect, test } from "vitest";
import { evaluateMutant, verified } from "../../support/mutant.ts";
import { sized } from "../../support/depth.ts";
import { MUTANTS } from "./mutants.ts";
import { check, PROPERTIES } from "./properties.ts";

const SEEDS = {
  decisions: sized(30, 1000),
  delegation: sized(50, 2000),
  reloading: sized(2, 100),
  limits: sized(10, 500),
  delegationInTenant: sized(10, 300),
};

for (const name of ["decisions", "delegation", "reloading", "limits", "delegationInTenant"] as const) {
  const property = PROPERTIES[name];

  test(property.name, () => {
    expect([...check(property, SEEDS[name])]).toEqual(expect.arrayContaining([...property.reaches]));
  });

  test.each(sized([], verified(MUTANTS[name])))(`${name} detects the mutant in which $name`, async (mutant) => {
    const program = `import { check, PROPERTIES } from "./test/model/access/properties.ts";
      check(PROPERTIES.${name}, ${SEEDS[name]});`;
    const output = await evaluateMutant(mutant, program);
    expect(output).toMatch(/Violation with seed \d+: (AssertionError|CorruptPageError)/);
  });
}
