import { cpSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { summary } from "../../tools/test/totals.ts";
import { Child, type Exit } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { ROOT } from "./documents.ts";

const testcase = (name: string, body = "") => `<testcase classname="a.test.ts" name="${name}">\n${body}\n</testcase>`;

test("the last line adds up all runs, and a test is skipped only if no run has it", () => {
  const quick = [testcase("one"), testcase("long", "<skipped/>"), testcase("never", "<skipped/>")];
  const deep = [testcase("long"), testcase("never", "<skipped/>"), testcase("bad", "<failure>&lt;a&gt;</failure>")];
  const contract = '<testcase name="GET /v1/people" time="1" /><testcase name="PUT /a"><error /></testcase>';
  const lines = summary("failed\t12\ttests\nskipped\t0\tKubernetes\n", [quick.join(""), deep.join(""), contract]);
  expect(lines).toEqual([
    "skipped 1 in a.test.ts, such as: never",
    "",
    "failed     12 s  tests",
    "skipped     0 s  Kubernetes",
    "",
    "3 passed, 2 failed, 2 skipped",
  ]);
});

test("a step that fails without a test counts as a failure", () => {
  expect(summary("failed\t3\tlint\n", [testcase("one")]).at(-1)).toBe("1 passed, 1 failed, 0 skipped");
});

test("what could not run is listed once for each prerequisite, before the totals", () => {
  const notRun = "step contract\tGet Python\ntests\tGet Python\nstep console\tGet Chromium\ntests\tGet Python\n";
  expect(summary("", [], notRun).slice(-6)).toEqual([
    "not run: step contract, tests",
    "  Get Python",
    "not run: step console",
    "  Get Chromium",
    "",
    "0 passed, 0 failed, 0 skipped",
  ]);
});

describe(".ci/run in a clone that has nothing beside it", () => {
  const clone = join(temporaryFolder(), "clone");
  for (const path of [".ci", "tools/test/totals.ts"]) cpSync(join(ROOT, path), join(clone, path), { recursive: true });
  const PATH = [dirname(process.execPath), process.env["PATH"]].join(delimiter);
  const run = (env: NodeJS.ProcessEnv, ...steps: string[]): Promise<Exit> =>
    new Child("bash", [".ci/run", ...steps], { cwd: clone, env: { PATH, ...env } }).exited;

  test.for([{}, { CI: "true", LAB: "" }])("lists the steps that need the lab, with %j", async (env) => {
    const { status, out } = await run(env, "kubernetes");
    expect(out).toMatch(/\nnot run: step kubernetes\n {2}Set LAB, .*\n\n0 passed, 0 failed, 1 skipped\n$/);
    expect(status).toBe(0);
  });

  test.for([
    [{ CI: "true" }, "../shared/lab/lab is not executable"],
    [{ LAB: "wrong" }, "wrong is not executable"],
    [{ CI: "true", LAB: "" }, "../shared/channels is not a folder"],
    [{ CONCORD_TEST_CHANNELS: "wrong" }, "wrong is not a folder"],
  ] as const)("fails with %j", async ([env, message]) => {
    const { status, err } = await run(env, "test");
    expect(err).toContain(message);
    expect(status).toBe(1);
  });
});
