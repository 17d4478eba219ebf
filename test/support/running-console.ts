import { onTestFinished } from "vitest";
import type { CommandOptions, CommandResult } from "./command.ts";

export interface RunningConsole {
  /** The URL of the page. */
  readonly url: string;
  /** The part of an API URL before `/api/v1/`. */
  readonly base: string;
  stop(): Promise<CommandResult>;
}

/** Runs `concord console` until the test ends. Rejects with its output if it exits without printing an address. */
export async function runningConsole(
  run: (options: CommandOptions) => Promise<CommandResult>,
): Promise<RunningConsole> {
  const interrupt = new AbortController();
  let onOut: CommandOptions["onOut"];
  const printed = new Promise<string>((resolve) => (onOut = resolve));
  const ended = run({ interrupted: interrupt.signal, onOut });
  const stop = (): Promise<CommandResult> => {
    interrupt.abort();
    return ended;
  };
  onTestFinished(async () => {
    await stop();
  });
  const first = await Promise.race([printed, ended]);
  if (typeof first !== "string") throw new Error(`Status ${first.status}: ${first.err}`);
  const [url = ""] = /http:\S+/.exec(first) ?? [];
  return { url, base: url.replace(/\/console\/$/, ""), stop };
}
