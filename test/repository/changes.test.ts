import { execFileSync } from "node:child_process";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { expect, test } from "vitest";
import { changedFiles, changedProducts, chosen, unneededSteps } from "../../tools/test/changes.ts";
import { GUARDS, longTestFiles } from "../../tools/test/long-tests.ts";
import { projectOf, testFiles } from "../../tools/test/projects.ts";
import { temporaryFolder } from "../support/folder.ts";
import { FILES, textOf } from "./documents.ts";

const ALL = ["store", "hub", "operator"];
const KUBERNETES = ["image", "kubernetes", "e2e"];

test.each([
  [["node/raft/raft.ts", "test/simulation/simulate.ts"], ["store"]],
  [["hub/main.ts", "docs/hub/bots.md", "node/ARCHITECTURE.md"], ["hub"]],
  [["charts/concord-operator/values.yaml", "test/model/operator-world.ts"], ["operator"]],
  [["README.md"], []],
  [["common/errors.ts"], ALL],
  [["tools/build/build.ts"], ALL],
  [["package-lock.json"], ALL],
  [["test/support/child.ts"], ALL],
  [["a-new-folder/file.ts"], ALL],
  [undefined, ALL],
])("a change to %j runs the tests of %j", (changes, products) => {
  expect(changedProducts(changes)).toEqual(products);
});

test("no product's files import those of another, except the store's source", () => {
  const crossing = FILES.filter((path) => /\.tsx?$/.test(path) && projectOf(path) !== "shared").flatMap((path) =>
    [...textOf(path).matchAll(/ from "(\.[^"]+)"/g)]
      .map(([, target = ""]) => normalize(join(dirname(path), target)))
      .filter((target) => !target.startsWith("node/") && !["shared", projectOf(path)].includes(projectOf(target)))
      .map((target) => `${path} imports ${target}`),
  );
  expect(crossing).toEqual([]);
});

test.each([
  ["hub/main.ts", ["cost", "etcd-clients", ...KUBERNETES]],
  ["node/raft/raft.ts", KUBERNETES],
  ["node/runtime/joining/joining.ts", []],
  ["operator/operator.ts", ["last-release", "upgrade", "contract", "console", "cost", "etcd-clients"]],
  ["Dockerfile", []],
  ["common/errors.ts", []],
])("after a change to %s, CI leaves out %j", (path, steps) => {
  expect(unneededSteps([path])).toEqual(steps);
  for (const step of steps) expect(textOf(".ci/run")).toContain(`step_${step}()`);
});

test("the long tests follow the change, and unknown changes choose all", () => {
  const files = longTestFiles();
  expect(chosen(files, ["node/query/parser.ts"])).toEqual([
    "test/model/query-vs-filter.test.ts",
    "test/security/queries.test.ts",
  ]);
  expect(chosen(files, ["hub/main.ts"])).toEqual(files.filter((path) => projectOf(path) === "hub"));
  expect(chosen(files, ["common/errors.ts"])).toEqual(files);
  expect(chosen(files, undefined)).toEqual(files);
  expect(unneededSteps(undefined)).toEqual([]);
});

test.each(GUARDS)("%s names existing sources, and a long size guards them", (sources, tests) => {
  expect(FILES.filter((path) => sources.test(path))).not.toEqual([]);
  expect(longTestFiles().filter((path) => tests.test(path))).not.toEqual([]);
});

test("the released data is tested after every change", () => {
  const released = testFiles().filter((path) => path.startsWith("test/integration/released/"));
  expect(new Set(released.map(projectOf))).toEqual(new Set(["shared"]));
});

test("the changes include commits, edits, new files and both names of a moved file", () => {
  const root = temporaryFolder();
  const identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
  const git = (...words: string[]) => execFileSync("git", [...identity, ...words], { cwd: root, stdio: "pipe" });
  const write = (path: string, text = path): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const commit = (): void => {
    git("add", "--all");
    git("commit", "--message=Change");
  };
  expect(changedFiles(root, "main")).toBeUndefined();

  git("init", "--initial-branch=main");
  for (const path of ["hub/edited.ts", "hub/moved.ts", "node/same.ts"]) write(path);
  commit();
  expect(changedFiles(root, "main")).toBeUndefined();

  git("switch", "--create", "work");
  renameSync(join(root, "hub/moved.ts"), join(root, "node/moved.ts"));
  commit();
  git("switch", "main");
  write("operator/later.ts");
  commit();
  git("switch", "work");
  write("hub/edited.ts", "edited");
  write("hub/né.ts");
  expect(changedFiles(root, "main")).toEqual(["hub/edited.ts", "hub/moved.ts", "node/moved.ts", "hub/né.ts"]);
  expect(changedFiles(root, "")).toBeUndefined();
  expect(changedFiles(root, "no-such-branch")).toBeUndefined();
});
