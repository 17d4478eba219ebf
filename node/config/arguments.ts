import type { Command, Option } from "commander";
import { EXPERIMENTAL, FLAGS_WITHOUT_EFFECT } from "./etcd-flags.ts";
import { readBoolean } from "./values.ts";

/** Flags as etcd's users write them: one dash or two, two letters at least. One letter is an option of the command itself. */
const FLAG = /^--?([A-Za-z][\w.-]+)(?:=(.*))?$/s;

/**
 * The arguments of a command with configuration flags, read as Go reads those of etcd, and written as commander wants them:
 * `-name a` becomes `--name=a`. So a value may begin with a dash, and a switch takes none but `=value`, or a plain
 * `true` or `false` behind it.
 */
export function readFlags(args: readonly string[], command: Command): string[] {
  const read: string[] = [];
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] ?? "";
    if (arg === "--") return [...read, ...args.slice(at)];
    const [, written = "", value] = FLAG.exec(arg) ?? [];
    const option = written === "" ? undefined : optionOf(command, written);
    if (option === undefined) {
      read.push(written === "" || isGroup(command, arg) ? arg : `--${written}`);
    } else if (!option.required && !option.optional) {
      if (readBoolean(value ?? true) !== false) read.push(`${option.long}`);
    } else if (value !== undefined) {
      read.push(`${option.long}=${value}`);
    } else if (FLAGS_WITHOUT_EFFECT.includes(option.name())) {
      if (isValueWithoutEffect(args[at + 1], option, command)) at += 1;
      read.push(`${option.long}=true`);
    } else if (option.optional) {
      const next = args[at + 1];
      const isValue = next !== undefined && readBoolean(next) !== undefined;
      if (isValue) at += 1;
      read.push(`${option.long}=${isValue ? next : "true"}`);
    } else if (at + 1 < args.length) {
      at += 1;
      read.push(`${option.long}=${args[at]}`);
    } else {
      read.push(`${option.long}`);
    }
  }
  return read;
}

/** Version 0.1.0 took each flag without effect with or without a value. */
function isValueWithoutEffect(next: string | undefined, option: Option, command: Command): boolean {
  if (next === undefined) return false;
  if (!option.optional) return optionOf(command, FLAG.exec(next)?.[1] ?? "") === undefined;
  // After a switch, a word may be the file of `concord config check`.
  return readBoolean(next) !== undefined || (command.registeredArguments.length === 0 && !next.startsWith("-"));
}

function optionOf({ options }: Command, written: string): Option | undefined {
  const find = (name: string): Option | undefined => options.find(({ long }) => long === `--${name}`);
  return find(written) ?? (written.startsWith(EXPERIMENTAL) ? find(written.slice(EXPERIMENTAL.length)) : undefined);
}

/** `-ojson`: an option of one letter with its value. */
function isGroup({ options }: Command, arg: string): boolean {
  return !arg.startsWith("--") && options.some(({ short }) => short === arg.slice(0, 2));
}
