import { quantile } from "../../support/quantile.ts";

/** @param isWithin - undefined if the result has no budget */
export function report(what: string, text: string, isWithin?: boolean): void {
  if (isWithin === false) process.exitCode = 1;
  console.log(`${(isWithin === undefined ? "" : isWithin ? "ok" : "MISSED").padEnd(8)}${what}: ${text}`);
}

/** Formats values as `median (min to max)`. */
export function spread(values: readonly number[], digits = 0): string {
  const text = (value: number): string => value.toFixed(digits);
  return `${text(quantile(values, 0.5))} (${text(Math.min(...values))} to ${text(Math.max(...values))})`;
}
