/** @param isWithin - undefined for a figure without a budget */
export function report(what: string, text: string, isWithin?: boolean): void {
  if (isWithin === false) process.exitCode = 1;
  console.log(`${(isWithin === undefined ? "" : isWithin ? "ok" : "MISSED").padEnd(8)}${what}: ${text}`);
}

export function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)] ?? NaN;
}

/** `median (least to most)` */
export function spread(values: readonly number[], digits = 0): string {
  const text = (value: number): string => value.toFixed(digits);
  return `${text(quantile(values, 0.5))} (${text(Math.min(...values))} to ${text(Math.max(...values))})`;
}
