import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { loadConfiguration } from "../../node/config/load.ts";
import { importedPath, mayImport } from "../../tools/lint/import-rule.ts";
import { MUTANTS as ACCESS_MUTANTS } from "../model/access/mutants.ts";
import { MUTANTS as QUERY_MUTANTS } from "../model/query/mutants.ts";
import { MUTANTS } from "../simulation/mutants.ts";
import { DOCUMENTS, fencedExamples } from "./documents.ts";
import { MODULES } from "../../tools/lint/import-table.ts";
import { STARTED_FILE } from "../../tools/build/bundle.ts";

/** These tests enforce the repository's rules that no compiler checks. Each failure lists the offending files. */
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const FOLDERS = [
  "common",
  "node",
  "operator",
  "hub",
  "charts",
  "crds",
  "docs",
  "examples",
  "test",
  "tools",
  ".ci",
  ".github",
];
const listed = (...flags: string[]): string[] =>
  execFileSync("git", ["ls-files", ...flags], { cwd: ROOT })
    .toString()
    .split("\n")
    .filter((path) => path !== "" && existsSync(join(ROOT, path)));
/** Untracked files count only in the project's folders, because people keep their data and scripts beside those. */
const FILES = [...listed("--cached"), ...listed("--others", "--exclude-standard", "--", ...FOLDERS)];
const TEXTS = new Map<string, string>();

function text(path: string): string {
  const known = TEXTS.get(path) ?? readFileSync(join(ROOT, path), "utf8");
  TEXTS.set(path, known);
  return known;
}

const isTest = (path: string): boolean => path.endsWith(".test.ts") || path.startsWith("test/");
const CODE = FILES.filter((path) => /\.(tsx?|js)$/.test(path));
const SOURCES = CODE.filter((path) => !isTest(path) && /^(common|node|operator|hub)\//.test(path));

/** Returns a file's static and dynamic imports, as repository paths and package names. */
function imports(path: string): { readonly to: string; readonly typeOnly: boolean; readonly later: boolean }[] {
  const from = (to: string): string => importedPath(path, to);
  const found = text(path).matchAll(/^(?:import|export)\s+(type\s+)?([^"';]*?from\s+)?"([^"]+)"/gm);
  // A worker thread or a child process is started by the URL of its source.
  const later = [/\bimport\("([^"]+)"\)/g, STARTED_FILE].flatMap((each) => [...text(path).matchAll(each)]);
  return [
    ...[...found].map(([, type, names = "", to = ""]) => ({
      to: from(to),
      typeOnly: type !== undefined || /^\{\s*type [^,}]*(,\s*type [^,}]*)*,?\s*\}/.test(names),
      later: false,
    })),
    ...later.map(([, to = ""]) => ({ to: from(to), typeOnly: false, later: true })),
  ];
}

test("the top level has only the expected folders and files", () => {
  const top = new Set(FILES.map((path) => path.split("/")[0]));
  const files = [
    "package.json",
    "package-lock.json",
    "tsconfig.json",
    "oxlint.config.ts",
    "Dockerfile",
    "README.md",
    "LICENSE",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "SECURITY.md",
  ];
  const tools = [".gitignore", ".dockerignore", ".oxfmtrc.jsonc", ".editorconfig", ".gitattributes"];
  expect([...top].sort()).toEqual([...FOLDERS, ...files, ...tools].sort());
});

test("the import table rejects upward imports, and packages that a module does not list", () => {
  expect(mayImport("node/raft/core.ts", "node/machine/machine.ts")).toBe(false);
  expect(mayImport("node/runtime/replica/replica.ts", "node/runtime/member/member.ts")).toBe(false);
  expect(mayImport("node/runtime/replica/replica.ts", "node/storage/wal/open.ts")).toBe(false);
  expect(mayImport("node/runtime/replica/replica.ts", "node/storage/log-store.ts")).toBe(true);
  expect(mayImport("operator/execute/apply.ts", "node/runtime/node.ts")).toBe(false);
  expect(mayImport("node/client/connect.ts", "express")).toBe(false);
  expect(mayImport("node/main.ts", "hub/main.ts")).toBe(false);
  expect(mayImport("hub/history/engine.ts", "hub/api/server.ts")).toBe(false);
  expect(mayImport("hub/journal/journal.ts", "hub/history/model/schema.ts")).toBe(false);
  expect(mayImport("hub/api/server.ts", "node/runtime/node.ts")).toBe(false);
});

test("common/ imports no product, and the hub only listed files of the store", () => {
  expect(mayImport("common/objects/location.ts", "node/backup/save.ts")).toBe(false);
  expect(mayImport("common/errors.ts", "node/contract/rest.ts", true)).toBe(false);
  expect(mayImport("node/raft/core.ts", "common/timers.ts")).toBe(false);
  expect(mayImport("hub/history/open.ts", "node/backup/save.ts")).toBe(false);
  expect(mayImport("hub/api/server.ts", "node/api/http/api.ts")).toBe(false);
});

test("the delivery has one entrance to the history, and not even types point back within the history", () => {
  const entrances = SOURCES.filter(
    (path) => path.startsWith("hub/delivery/") && !/^hub\/delivery\/(turn-|campaign-|status-)?schema\.ts$/.test(path),
  )
    .flatMap((path) => imports(path).map(({ to }) => to))
    .filter((to) => to.startsWith("hub/history/"));
  expect([...new Set(entrances)]).toEqual(["hub/history/internal.ts"]);
  expect(mayImport("hub/delivery/send/sender.ts", "hub/history/partition/tail.ts", true)).toBe(false);
  expect(mayImport("hub/history/partition/services.ts", "hub/history/follow/feed.ts", true)).toBe(false);
});

test("every path in the import table exists", () => {
  const paths = MODULES.flatMap(({ folder, imports, types = [] }) => [folder, ...imports, ...types]);
  expect(paths.filter((path) => !FILES.some((file) => file.startsWith(path.replace(/\*$/, ""))))).toEqual([]);
});

test("there are no import cycles", () => {
  // Type-only imports are erased, so they cannot cause a cycle at run time.
  const graph = new Map(
    SOURCES.map((path) => [path, imports(path).flatMap(({ to, typeOnly }) => (typeOnly ? [] : [to]))]),
  );
  const done = new Set<string>();
  const cycles: string[] = [];
  const visit = (path: string, trail: readonly string[]): void => {
    if (trail.includes(path)) cycles.push([...trail.slice(trail.indexOf(path)), path].join(" → "));
    if (done.has(path) || trail.includes(path)) return;
    for (const next of graph.get(path) ?? []) visit(next, [...trail, path]);
    done.add(path);
  };
  for (const path of graph.keys()) visit(path, []);
  expect(cycles).toEqual([]);
});

test("no more than five source files form a loop, counting imports of types", () => {
  const graph = new Map(SOURCES.map((path) => [path, imports(path).map(({ to }) => to)]));
  const reached = new Map(SOURCES.map((path) => [path, new Set(graph.get(path))]));
  // The iteration of a set includes what is added to it meanwhile.
  for (const found of reached.values()) for (const each of found) for (const to of graph.get(each) ?? []) found.add(to);
  const loops = [...reached].map(([path, found]) => [...found].filter((each) => reached.get(each)?.has(path)));
  expect(loops.find((loop) => loop.length > 5)).toBeUndefined();
});

test("tracing libraries are loaded only when tracing is on", () => {
  const tracing = [
    "common/observability/span-sender.ts",
    "node/observability/tracing.ts",
    "operator/runtime/tracing.ts",
    "hub/api/observability/tracing.ts",
  ];
  const wrong = SOURCES.filter((path) =>
    imports(path).some(
      ({ to, typeOnly, later }) =>
        !tracing.includes(path) && (to.startsWith("@opentelemetry/") || (tracing.includes(to) && !typeOnly && !later)),
    ),
  );
  expect(wrong).toEqual([]);
});

test("express is loaded only on demand, by code that serves pages or metrics", () => {
  // The hub's API is loaded only by `concord hub`, which always serves it.
  const wrong = SOURCES.filter((path) => !path.startsWith("hub/api/")).filter((path) =>
    imports(path).some(
      ({ to, typeOnly, later }) =>
        to === "express" && !typeOnly && (!later || !/^(operator|node\/cli\/console)\//.test(path)),
    ),
  );
  expect(wrong).toEqual([]);
});

test("every source file is used", () => {
  const roots = [
    "node/index.ts",
    "node/main.ts",
    "node/client/index.ts",
    "node/adapters/keyv.ts",
    "node/adapters/openfeature.ts",
    "node/cli/concord.js",
    "node/cli/code-cache.ts",
    "node/console/main.tsx",
    "operator/main.ts",
    "hub/main.ts",
    "hub/console/main.tsx",
    "hub/message-text/omitted.ts",
    "hub/widget/main.tsx",
    "hub/widget/omitted.ts",
    "hub/history/index.ts",
    "hub/client/index.ts",
    "hub/client/browser.ts",
    "hub/chat/index.ts",
  ];
  // Tests do not count as users, so that code cannot stay only because it has a test.
  const used = new Set(CODE.filter((path) => !isTest(path)).flatMap((path) => imports(path).map(({ to }) => to)));
  expect(SOURCES.filter((path) => !used.has(path) && !roots.includes(path))).toEqual([]);
});

test("every mutant of the simulator and the models matches its source exactly once", () => {
  const mutants = [...MUTANTS, ...QUERY_MUTANTS, ...Object.values(ACCESS_MUTANTS).flat()];
  const places = mutants.map(({ name, file, find }) => [name, text(file).split(find).length - 1]);
  expect(places.filter(([, count]) => count !== 1)).toEqual([]);
});

test("files have names in kebab-case", () => {
  const named = CODE.filter((path) => !/^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z0-9]+)+$/.test(posix.basename(path)));
  expect(named).toEqual([]);
});

test("no source file is longer than 450 lines", () => {
  expect(SOURCES.filter((path) => text(path).split("\n").length > 450)).toEqual([]);
});

test("no code has placeholders, focused tests or unexplained suppressions", () => {
  const banned = [
    /\b(?:TO[D]O|FIX[M]E|X[X]X|HA[C]K)\b/,
    /@ts-(?:ignore|nocheck)/,
    // This matches a type assertion, but not "the same as any other".
    /\bas an[y]\b(?! (?!as\b)[a-z])/,
    /(?:es|ox)lint-disable(?!.*--)/,
    /\b(?:it|test|describe)\.only\b/,
  ];
  const found = CODE.filter((path) => path !== "test/repository/tidy.test.ts").flatMap((path) =>
    text(path)
      .split("\n")
      .flatMap((line, at) => (banned.some((each) => each.test(line)) ? [`${path}:${at + 1} ${line.trim()}`] : [])),
  );
  expect(found).toEqual([]);
});

/** Packages that no source file imports, and why they are here. */
const TOOLS: Readonly<Record<string, string>> = {
  "@types/express": "types of express",
  "@types/negotiator": "types of negotiator",
  "@types/node": "types of Node.js",
  "@types/react": "types of React, for the assistant example",
  "@types/react-dom": "types of react-dom",
  "@types/ws": "types of ws",
  "@types/yauzl": "types of yauzl",
  "@vitest/coverage-v8": "measures the coverage of the hub",
  typescript: "for a generator and a test that parse TypeScript",
  "typescript-7": "builds and checks, in a fifth of the time",
  "oxlint-tsgolint": "runs the lint rules that need types",
  rolldown: "bundles the executable and the library",
  "swagger-ui-dist": "the build copies its files",
};

test("every dependency is used", () => {
  const { dependencies, devDependencies, optionalDependencies } = JSON.parse(text("package.json")) as Record<
    string,
    object
  >;
  const code = [...CODE.map(text), ...DOCUMENTS.flatMap(fencedExamples).map((example) => example.code)];
  const imported = code.flatMap((each) => each.match(/"[^"\n]+"/g) ?? []).map((each) => each.slice(1, -1));
  const unused = Object.keys({ ...dependencies, ...devDependencies, ...optionalDependencies }).filter(
    (name) => !(name in TOOLS) && !imported.some((each) => each === name || each.startsWith(`${name}/`)),
  );
  expect(unused).toEqual([]);
});

test("a member accepts the variables that configure tests, because it inherits them", () => {
  const read = CODE.filter(isTest).flatMap((path) => text(path).match(/(?<=process\.env\[")CONCORD_\w+/g) ?? []);
  expect(read).toContain("CONCORD_TEST_DEPTH");
  expect(() => loadConfiguration([], Object.fromEntries(read.map((name) => [name, "100"])))).not.toThrow();
});
