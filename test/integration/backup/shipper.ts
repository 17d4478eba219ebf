import { onTestFinished } from "vitest";
import { type CommandOptions, type CommandResult, runCommand } from "../../support/command.ts";

export type StopShipper = () => Promise<CommandResult>;

/** Runs `concord snapshot ship` in this process until it is stopped, or the test ends, or as long as `defer` decides. */
export function startShipper(
  argv: readonly string[],
  options: CommandOptions,
  defer: (cleanUp: () => Promise<void>) => void = onTestFinished,
): StopShipper {
  const interrupt = new AbortController();
  const ended = runCommand(["snapshot", "ship", ...argv], { ...options, interrupted: interrupt.signal });
  const stop: StopShipper = () => (interrupt.abort(), ended);
  defer(async () => {
    await stop();
  });
  return stop;
}
