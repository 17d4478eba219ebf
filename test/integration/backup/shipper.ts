import { type CommandOptions, type CommandResult, runCommand } from "../../support/command.ts";

export type StopShipper = () => Promise<CommandResult>;

/** Runs `concord snapshot ship` in this process, until the returned function is called. */
export function startShipper(
  argv: readonly string[],
  options: CommandOptions,
): StopShipper {
  const interrupt = new AbortController();
  const ended = runCommand(["snapshot", "ship", ...argv], { ...options, interrupted: interrupt.signal });
  return () => (interrupt.abort(), ended);
}
