import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

// Runs the tests while periodically stopping all of their processes for ten seconds, as happens on a machine that is
// paused, migrated or overloaded. Arguments after `--` go to vitest.

const PAUSE_MS = 10_000;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    /** Seconds from one pause to the next. */
    every: { type: "string", default: "40" },
  },
});

const vitest = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url));
const config = fileURLToPath(new URL("vitest.config.ts", import.meta.url));
// The child leads its own process group, so that one signal reaches every process that the tests start.
const child = spawn(process.execPath, [vitest, "run", "--config", config, ...positionals], {
  stdio: "inherit",
  detached: true,
});
const ended = once(child, "exit");
const group = -(child.pid ?? 0);
const signal = (name: NodeJS.Signals): boolean => child.exitCode === null && process.kill(group, name);
for (const name of ["SIGINT", "SIGTERM"] as const)
  process.once(name, () => {
    signal("SIGCONT");
    signal(name);
  });

function hasStoppedProcess(): boolean {
  const table = execFileSync("ps", ["-A", "-o", "pgid=", "-o", "stat="], { encoding: "utf8" });
  return new RegExp(`^ *${-group} +T`, "m").test(table);
}

let pauses = 0;
const over = ended.then(() => true);
while (!(await Promise.race([over, delay(Number(values.every) * 1000, false)]))) {
  // The end of a pause would also resume a process that a test has stopped.
  if (hasStoppedProcess()) continue;
  signal("SIGSTOP");
  await delay(PAUSE_MS);
  signal("SIGCONT");
  pauses += 1;
}
process.stdout.write(`${pauses} pauses of ${PAUSE_MS / 1000} s\n`);
process.exitCode = child.exitCode ?? 1;
