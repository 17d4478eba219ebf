// Prints the summary that ends `.ci/run`: the steps with their times, the skipped tests, and the totals. The argument is
// a folder with `steps.tsv` and the JUnit reports of the test runs.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

type Outcome = "passed" | "failed" | "skipped";

interface Result {
  /** The test's file, or its suite if the runner names no file. */
  readonly file: string;
  readonly name: string;
  readonly outcome: Outcome;
}

const ENTITIES: Readonly<Record<string, string>> = { lt: "<", gt: ">", amp: "&", apos: "'", quot: '"' };
const unescaped = (text: string): string => text.replaceAll(/&(\w+);/g, (all, name: string) => ENTITIES[name] ?? all);

function resultsOf(report: string): Result[] {
  // Runners escape "<" and ">" in attributes and text, so no more of a parser is needed.
  const cases = report.matchAll(/<testcase\b([^>]*?)(?:\/>|>(.*?)<\/testcase>)/gs);
  return [...cases].map(([, attributes = "", body = ""]) => {
    const attribute = (name: string): string => unescaped(new RegExp(` ${name}="([^"]*)"`).exec(attributes)?.[1] ?? "");
    const outcome = /<(failure|error)\b/.test(body) ? "failed" : body.includes("<skipped") ? "skipped" : "passed";
    return { file: attribute("classname"), name: attribute("name"), outcome };
  });
}

/**
 * Returns the lines of the summary.
 *
 * @param steps - a line for each step, with its outcome, seconds and name, separated by tabs
 */
export function summary(steps: string, reports: readonly string[]): string[] {
  const rows = steps.split("\n").flatMap((line) => (line === "" ? [] : [line.split("\t")]));
  const results = reports.flatMap(resultsOf);
  const countSteps = (outcome: Outcome): number => rows.filter(([each]) => each === outcome).length;
  const count = (outcome: Outcome): number => results.filter((result) => result.outcome === outcome).length;
  // A test that one run skips counts as skipped only if no other run has it.
  const idOf = ({ file, name }: Result): string => `${file}\n${name}`;
  const ran = new Set(results.filter(({ outcome }) => outcome !== "skipped").map(idOf));
  const skipped = new Map(results.filter((result) => !ran.has(idOf(result))).map((result) => [idOf(result), result]));
  // A step can fail without a failed test, as the linter does.
  const failed = Math.max(count("failed"), countSteps("failed"));
  return [
    ...[...Map.groupBy(skipped.values(), ({ file }) => file)].map(
      ([file, tests]) => `skipped ${tests.length} in ${file}, such as: ${tests[0]?.name ?? ""}`,
    ),
    "",
    ...rows.map(([outcome = "", seconds = "", name = ""]) => `${outcome.padEnd(8)}${seconds.padStart(5)} s  ${name}`),
    "",
    `${count("passed")} passed, ${failed} failed, ${skipped.size + countSteps("skipped")} skipped`,
  ];
}

if (import.meta.main) {
  const [folder = "."] = process.argv.slice(2);
  const read = (name: string): string => readFileSync(join(folder, name), "utf8");
  const reports = readdirSync(folder).filter((name) => name.endsWith(".xml"));
  console.log(summary(read("steps.tsv"), reports.map(read)).join("\n"));
}
