// Prints the summary that ends `.ci/run`: the skipped tests, the steps with their times, what could not run, and the
// totals. The argument is a folder with `steps.tsv`, `not-run.tsv` and the JUnit reports of the test runs.
import { existsSync, readdirSync, readFileSync } from "node:fs";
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

const rowsOf = (table: string): string[][] =>
  table.split("\n").flatMap((line) => (line === "" ? [] : [line.split("\t")]));

function notRunLines(notRun: string): string[] {
  const lines = [...Map.groupBy(rowsOf(notRun), ([, advice = ""]) => advice)].flatMap(([advice, rows]) => [
    `not run: ${[...new Set(rows.map(([what]) => what))].join(", ")}`,
    `  ${advice}`,
  ]);
  return lines.length === 0 ? [] : [...lines, ""];
}

/**
 * Returns the lines of the summary.
 *
 * @param steps - a line for each step, with its outcome, seconds and name, separated by tabs
 * @param notRun - a line for each missing prerequisite, with what needs it and how to get it, separated by a tab
 */
export function summary(steps: string, reports: readonly string[], notRun = ""): string[] {
  const rows = rowsOf(steps);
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
    ...notRunLines(notRun),
    `${count("passed")} passed, ${failed} failed, ${skipped.size + countSteps("skipped")} skipped`,
  ];
}

if (import.meta.main) {
  const [folder = "."] = process.argv.slice(2);
  const read = (name: string): string => readFileSync(join(folder, name), "utf8");
  const reports = readdirSync(folder).filter((name) => name.endsWith(".xml"));
  const notRun = existsSync(join(folder, "not-run.tsv")) ? read("not-run.tsv") : "";
  console.log(summary(read("steps.tsv"), reports.map(read), notRun).join("\n"));
}
