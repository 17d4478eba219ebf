/** What a run has counted, and the rules that it has seen broken. */
export class Findings {
  /** Counts and latencies by their label. A label that starts with a number belongs to that rule. */
  readonly figures: Record<string, number> = {};
  readonly violations: string[] = [];

  count(label: string, amount = 1): void {
    this.figures[label] = (this.figures[label] ?? 0) + amount;
  }

  peak(label: string, value: number): void {
    this.figures[label] = Math.max(this.figures[label] ?? 0, Math.round(value));
  }

  require(holds: boolean, rule: number, violation: string): void {
    if (!holds) this.violations.push(`Rule ${rule}: ${violation}`);
  }
}
