import { expect, test } from "vitest";
import { LONG_SUITES, longSuitesFor, matching, ordinaryTests, QUICK } from "../../tools/test/suites.ts";
import { Child } from "../support/child.ts";
import { FILES, ROOT, textOf } from "./documents.ts";

test("every test file runs in .ci/run or in .ci/long", () => {
  const run = new Set([ordinaryTests, ...Object.values(LONG_SUITES)].flatMap((files) => files()));
  expect(FILES.filter((path) => /\.test\.tsx?$/.test(path) && !run.has(path))).toEqual([]);
  const steps = /^STEPS=\((.*)\)$/m.exec(textOf(".ci/long"))![1]!.split(" ");
  expect(steps).toEqual(expect.arrayContaining(Object.keys(LONG_SUITES)));
});

test("the GitHub workflow runs all three tiers, with every step of the third", () => {
  const workflow = textOf(".github/workflows/ci.yml");
  const steps = /^STEPS=\((.*)\)$/m.exec(textOf(".ci/long"))![1]!.split(" ");
  const commands = ["npm test", ".ci/run", ...steps.map((step) => `.ci/long ${step}`)];
  expect(
    commands.filter((command) => !new RegExp(`${RegExp.escape(command)}( --shard\\S+)?$`, "m").test(workflow)),
  ).toEqual([]);
});

test("each pattern of the quick tests matches a file, and all of them are ordinary tests", () => {
  expect(QUICK.filter((pattern) => matching(pattern).length === 0)).toEqual([]);
  expect(new Set(matching(...QUICK)).difference(new Set(ordinaryTests()))).toEqual(new Set());
});

test.for([
  [["test/simulation"], ["deep"]],
  [
    ["test/e2e/create", "test/compat/etcdctl"],
    ["compat", "e2e"],
  ],
  [["Widget.test"], ["console"]],
])("the paths %j select the long suites %j", ([paths, suites]) => {
  expect(longSuitesFor(paths!)).toEqual(suites);
});

test(".ci/long rejects a path that selects nothing, before it runs anything", async () => {
  const env = { PATH: process.env["PATH"], LAB: "" };
  const { status, out, err } = await new Child("bash", [".ci/long", "test/raft", "tset/hub"], { cwd: ROOT, env })
    .exited;
  expect({ status, out }).toEqual({ status: 64, out: "" });
  expect(err).toContain('No long test has "tset/hub" in its path');
});
