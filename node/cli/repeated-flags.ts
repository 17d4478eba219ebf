import type { Command } from "commander";
import type { CommandIo } from "./context.ts";

/** Wrapper scripts set these, and their callers override them on purpose. */
const OVERRIDABLE = ["endpoints", "cacert", "cert", "key", "user", "token-file", "timeout", "output"];

/** Makes every client command warn when a flag drops an earlier value, as in `--roles a --roles b`. */
export function warnOfRepeatedFlags(command: Command, io: CommandIo): void {
  for (const subcommand of command.commands) warnOfRepeatedFlags(subcommand, io);
  if (!command.options.some((option) => option.name() === "endpoints")) return;
  for (const option of command.options) {
    // A flag with a parser of its own collects or rejects repeated values.
    if (!option.required || option.variadic || option.parseArg !== undefined) continue;
    if (OVERRIDABLE.includes(option.name())) continue;
    let earlier: string | undefined;
    command.on(`option:${option.name()}`, (value: string) => {
      if (earlier !== undefined && earlier !== value)
        io.stderr(`Warning: --${option.name()} is given more than once, and only its last value is used\n`);
      earlier = value;
    });
  }
}
