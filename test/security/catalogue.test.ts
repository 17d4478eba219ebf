import { expect, test } from "vitest";
import { mismatches, taggedTests } from "../../tools/generate/cases.ts";
import { CASES } from "./catalogue.ts";

test("every case has a test or a reason, and every tag names a case", () => {
  expect(mismatches(CASES, taggedTests())).toEqual([]);
});

test("case numbers have no gaps or duplicates", () => {
  const numbers = Object.values(CASES).flatMap((cases) => Object.keys(cases).map(Number));
  expect(numbers).toEqual(numbers.map((_, at) => at + 1));
});

test("reports an unknown tag, an untested case and an outdated reason", () => {
  const catalogue = { all: { 1: { what: "a" }, 2: { what: "b", reason: "c" } } };
  expect(mismatches(catalogue, [{ path: "a.ts", title: "", tags: ["A1", "C2"] }])).toEqual([
    "A1 in a.ts is not in the catalogue",
    "C1 has neither a test nor a reason",
    "C2 has both a test and a reason for having none",
  ]);
});
