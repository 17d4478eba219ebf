import { readFileSync, writeFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";

declare module "vitest" {
  interface TaskMeta {
    /** The processor time of a test file. */
    cpuSeconds?: number;
  }
}

const SHOWN = 10;

/** Returns the processor time of this process. On Linux, it includes the children that have ended. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  if (process.platform !== "linux") return (user + system) / 1e6;
  // Fields 16 and 17 are the children's times, in hundredths of a second. The name in field 2 may contain spaces.
  const [childUser, childSystem] = readFileSync("/proc/self/stat", "latin1").split(") ").at(-1)!.split(" ").slice(13);
  return (user + system) / 1e6 + (Number(childUser) + Number(childSystem)) / 100;
}

/** Prints the files that took the most processor time. `CONCORD_TEST_TIMES` names a file for the times of all. */
export default class FileTimes implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const secondsOf = (module: TestModule): number => module.meta().cpuSeconds ?? 0;
    const row = (cpu: string, elapsed: string, name: string): string =>
      `${cpu.padStart(8)}${elapsed.padStart(9)}  ${name}\n`;
    const rows = modules
      .toSorted((a, b) => secondsOf(b) - secondsOf(a))
      .map((each) =>
        row(secondsOf(each).toFixed(1), (each.diagnostic().duration / 1000).toFixed(1), each.relativeModuleId),
      );
    const total = modules.reduce((sum, module) => sum + secondsOf(module), 0);
    const head = row("CPU s", "Elapsed", "File") + row(total.toFixed(1), "", "all");
    process.stdout.write(`${head}${rows.slice(0, SHOWN).join("")}\n`);
    const path = process.env["CONCORD_TEST_TIMES"];
    if (path !== undefined) writeFileSync(path, head + rows.join(""));
  }
}
