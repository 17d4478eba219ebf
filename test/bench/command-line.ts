import { programPath } from "../repository/programs.ts";

// The benchmarks read their flags and print their results with these functions.

/** Returns a flag's value as a number. */
export function positive<Name extends string>(flags: Readonly<Record<Name, string>>, name: Name): number {
  const value = Number(flags[name]);
  if (!(value > 0 && value < Infinity)) throw new Error(`--${name} is "${flags[name]}", expected a positive number`);
  return value;
}

export function optionalPositive(flags: Readonly<Record<string, unknown>>, name: string): number | undefined {
  const value = flags[name];
  return typeof value === "string" ? positive({ [name]: value }, name) : undefined;
}

export function positiveInteger<Name extends string>(flags: Readonly<Record<Name, string>>, name: Name): number {
  const value = positive(flags, name);
  if (!Number.isInteger(value)) throw new Error(`--${name} is "${flags[name]}", expected an integer`);
  return value;
}

/** Finds the etcd to compare with: the path in `--etcd`, or the one on the PATH. "none" disables it. */
export function etcdBinary(given: string | undefined): string | undefined {
  if (given === "none") return undefined;
  return given ?? programPath("etcd");
}

/**
 * Returns the label of a figure. `FAILED` means a fault or a regression, and sets the exit status to 1. `MISSED` only
 * marks a target that the product has yet to reach.
 */
export function statusLabel(passes: boolean, meetsTarget = true): "ok" | "MISSED" | "FAILED" {
  if (passes) return meetsTarget ? "ok" : "MISSED";
  process.exitCode = 1;
  return "FAILED";
}

/** Prints a figure, with its `statusLabel` if it is checked. */
export function report(what: string, text: string, passes?: boolean, meetsTarget?: boolean): void {
  console.log(`${(passes === undefined ? "" : statusLabel(passes, meetsTarget)).padEnd(8)}${what}: ${text}`);
}
