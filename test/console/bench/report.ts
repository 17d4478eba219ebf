import { quantile } from "../../support/quantile.ts";

/** @param isWithin - undefined for a figure without a budget */
export function report(what: string, text: string, isWithin?: boolean): void {
  if (isWithin === false) process.exitCode = 1;
  console.log(`${(isWithin === undefined ? "" : isWithin ? "ok" : "MISSED").padEnd(8)}${what}: ${text}`);
}

/** `median (least to most)` */
export function spread(values: readonly number[], digits = 0): string {
  const text = (value: number): string => value.toFixed(digits);
  return `${text(quantile(values, 0.5))} (${text(Math.min(...values))} to ${text(Math.max(...values))})`;
}
