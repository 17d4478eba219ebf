import { randomInt } from "node:crypto";
import type { Findings } from "./findings.ts";

// The flags and the report that `npm run chaos -- hub` and `npm run chaos -- hub-power-cuts` share.

const VIOLATIONS_DISPLAYED = 30;
const HEADINGS: Readonly<Record<string, string>> = {
  client: "Clients",
  gap: "Longest gap in ms",
  memory: "Resident memory of a hub in MB",
};

export const TEXT = { type: "string" } as const;
export const SEED = { type: "string", default: String(randomInt(1, 1e6)) } as const;

export function rejectFlag(message: string): never {
  console.error(message);
  process.exit(64);
}

export function integerOf(flag: string, text: string, least = 1): number {
  if (/^\d+$/.test(text) && Number(text) >= least) return Number(text);
  return rejectFlag(`--${flag} is "${text}". Pass an integer of at least ${least}`);
}

/** Prints the figures under their headings, and then the violations, which set the exit status. */
export function report({ figures, violations }: Findings): void {
  const rows = Object.keys(figures)
    .sort()
    .map((label) => {
      const [, first = "", rest] = /^(\S+) (.*)/.exec(label) ?? [];
      const heading = /\d/.test(first) ? `Rule ${first}` : HEADINGS[first];
      return { heading: heading ?? "Run", line: `${String(figures[label]).padStart(9)}  ${heading ? rest : label}` };
    });
  for (const [heading, lines] of Map.groupBy(rows, (row) => row.heading))
    console.log(`\n${heading}\n${lines.map(({ line }) => line).join("\n")}`);
  console.log(`\n${violations.length} violations`);
  for (const violation of violations.slice(0, VIOLATIONS_DISPLAYED)) console.log(violation);
  if (violations.length > 0) process.exitCode = 1;
}
