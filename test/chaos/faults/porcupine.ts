import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { History } from "../../../node/verify/history.ts";
import { Child } from "../../support/child.ts";

const LIMIT_PER_KEY = "30s";

export interface PorcupineResult {
  /** The keys whose calls are not linearizable. */
  readonly illegal: readonly string[];
  /** The keys for which the search timed out. */
  readonly undecided: readonly string[];
}

/** Builds the checker into a directory. The first build downloads Porcupine, so it must run outside the namespaces. */
export function buildPorcupine(directory: string): void {
  const sources = join(import.meta.dirname, "porcupine");
  execFileSync("go", ["build", "-C", sources, "-o", join(directory, "porcupine"), "."], { stdio: "inherit" });
}

/** Saves each history in `directory`, and checks it with the checker that was built into `built`. */
export async function runPorcupine(
  built: string,
  histories: readonly History[],
  directory: string,
): Promise<PorcupineResult> {
  const [illegal, undecided]: [string[], string[]] = [[], []];
  for (const [at, { calls }] of histories.entries()) {
    const file = join(directory, `history-${at}.jsonl`);
    writeFileSync(file, calls.map(({ floor: _floor, ...call }) => `${JSON.stringify(call)}\n`).join(""));
    const stdout = await new Child(join(built, "porcupine"), [file, LIMIT_PER_KEY]).output();
    for (const [key, result] of Object.entries(JSON.parse(stdout) as Record<string, "Ok" | "Illegal" | "Unknown">))
      if (result !== "Ok") (result === "Illegal" ? illegal : undecided).push(`${at}/${key}`);
  }
  return { illegal, undecided };
}
