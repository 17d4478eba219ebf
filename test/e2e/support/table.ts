import type { Reporter, TestModule } from "vitest/node";
import type { Figures } from "./scenario.ts";

const COLUMNS = [
  ...["lostWrites", "writes", "failed", "longestGapMs", "elections", "restarts"],
  ...["tookMs", "reportedAfterMs", "reported"],
] as const satisfies readonly (keyof Figures)[];

/** Prints each scenario's result and its effect on the cluster's clients. */
export default class ScenarioTable implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const rows = modules.flatMap((module) =>
      [...module.children.allTests()].map((each) => {
        const { figures = {}, skipReason = "" } = each.meta();
        const result = each.result();
        const state = result.state === "skipped" ? `skipped ${result.note ?? skipReason}` : result.state;
        const seconds = ((each.diagnostic()?.duration ?? 0) / 1000).toFixed(0);
        return [each.name, state, seconds, ...COLUMNS.map((column) => String(figures[column] ?? ""))];
      }),
    );
    const table = [["scenario", "result", "seconds", ...COLUMNS], ...rows];
    const widths = table[0]?.map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0))) ?? [];
    for (const row of table)
      process.stdout.write(`${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("  ")}\n`);
  }
}
