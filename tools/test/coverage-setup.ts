/** Lets the SQL process save its coverage. The history ends it with SIGKILL, which leaves it no time for that. */
import childProcess, { type ForkOptions } from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import { afterAll, expect } from "vitest";

const SAVE_AND_DIE = `process.on("SIGUSR2", () => {
  process.getBuiltinModule("node:v8").takeCoverage();
  process.kill(process.pid, "SIGKILL");
});`;
/** A process whose event loop is blocked cannot handle the signal. */
const SAVE_MAX_MS = 2000;
const { fork } = childProcess;

childProcess.fork = ((file: URL, options: ForkOptions) => {
  // These tests depend on how quickly a process dies.
  if (expect.getState().testPath?.endsWith("sql-processes.test.ts") === true) return fork(file, options);
  const execArgv = [...(options.execArgv ?? []), `--import=data:text/javascript,${encodeURIComponent(SAVE_AND_DIE)}`];
  const child = fork(file, { ...options, execArgv });
  const kill = child.kill.bind(child);
  child.kill = (signal) => {
    setTimeout(kill, SAVE_MAX_MS, signal).unref();
    return kill("SIGUSR2");
  };
  return child;
}) as typeof fork;
syncBuiltinESMExports();

afterAll(() => {
  childProcess.fork = fork;
  syncBuiltinESMExports();
});
