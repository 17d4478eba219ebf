// Assigns every test file to its suites. As a program, this prints the long suites that the given paths select.
import { globSync, readFileSync } from "node:fs";
import { join, matchesGlob } from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

const TEST_FILES: readonly string[] = globSync("{common,node,operator,hub,test}/**/*.test.ts", {
  cwd: ROOT,
  exclude: ["**/node_modules"],
})
  .map((path) => path.replaceAll("\\", "/"))
  .sort();

/** The ordinary tests that `npm test` runs. The goal is four minutes on two cores. */
export const QUICK: readonly string[] = [
  // Unit tests.
  "{common,node,operator,hub}/**",
  "test/{raft,console/units}/**",
  // Fixed seeds of the simulator and the models.
  "test/simulation/simulation.test.ts",
  "test/model/{machine-vs-model,query-vs-filter,operator-plan}.test.ts",
  "test/model/access/*",
  // The data of every release.
  "test/integration/released/{data,hub}.test.ts",
  // A journey through each product.
  "test/integration/client/client.test.ts",
  "test/hub/{client/routes,delivery/receiving,delivery/sending}.test.ts",
  "test/operator/cluster.test.ts",
  // The conventions of the repository.
  "test/repository/{tidy,manual}.test.ts",
];

export const matching = (...patterns: readonly string[]): string[] =>
  TEST_FILES.filter((path) => patterns.some((pattern) => matchesGlob(path, pattern)));

/** Returns the files of `.ci/run`'s step `test`. */
export const ordinaryTests = (): string[] =>
  TEST_FILES.filter((path) => !/^test\/(e2e|compat|console\/journeys)\//.test(path));

/** The steps of `.ci/long`, each with a function that returns its files. */
export const LONG_SUITES = {
  deep: () =>
    TEST_FILES.filter((path) => /\b(IS_DEEP|sized)\b.*support\/depth\.ts/.test(readFileSync(join(ROOT, path), "utf8"))),
  console: () => matching("test/console/journeys/**"),
  compat: () => matching("test/compat/*"),
  e2e: () => matching("test/e2e/**"),
} as const satisfies Record<string, () => string[]>;

/** Returns the long suites that have a file whose path contains one of `filters`, which is how vitest selects files. */
export function longSuitesFor(filters: readonly string[]): string[] {
  const suites = Object.entries(LONG_SUITES).map(([name, files]) => ({ name, files: files() }));
  const having = (filter: string): typeof suites =>
    suites.filter(({ files }) => files.some((path) => path.toLowerCase().includes(filter.toLowerCase())));
  const unknown = filters.find((filter) => having(filter).length === 0);
  if (unknown !== undefined)
    throw new Error(`No long test has "${unknown}" in its path. Name a step, or a path such as test/simulation`);
  const selected = new Set(filters.flatMap(having));
  return suites.filter((suite) => selected.has(suite)).map(({ name }) => name);
}

if (import.meta.main) {
  try {
    console.log(longSuitesFor(process.argv.slice(2)).join(" "));
  } catch (error) {
    console.error((error as Error).message);
    process.exitCode = 64;
  }
}
