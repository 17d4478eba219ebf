import type { Registry } from "prom-client";
import { addSeries, type Labels, type SeriesValue } from "./series.ts";

/** Request duration buckets in seconds, from a cached read to a write across continents. */
export const DURATION_BUCKETS: readonly number[] = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** A duration histogram for one series. Recording is much cheaper than in a labelled histogram. */
export class Tally {
  readonly #bounds: readonly number[];
  /** One count per bound, plus one for +Inf. */
  readonly #counts: number[];
  #sum = 0;

  /** @param bounds ascending upper bounds in seconds */
  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.#counts = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  /** Estimates a quantile as Prometheus does. Returns undefined if there are no samples. */
  static quantileMs(tallies: readonly Tally[], share: number): number | undefined {
    const [first] = tallies;
    if (first === undefined) return undefined;
    const all = new Tally(first.#bounds);
    for (const tally of tallies) all.merge(tally);
    let rank = share * all.count;
    for (const [bucket, count] of all.#counts.entries()) {
      const lower = all.#bounds[bucket - 1] ?? 0;
      if (count > 0 && rank <= count) return 1000 * (lower + ((all.#bounds[bucket] ?? lower) - lower) * (rank / count));
      rank -= count;
    }
    return undefined;
  }

  get count(): number {
    return this.#counts.reduce((sum, count) => sum + count, 0);
  }

  add(durationMs: number): void {
    const seconds = durationMs / 1000;
    let bucket = 0;
    for (const bound of this.#bounds) {
      if (seconds <= bound) break;
      bucket += 1;
    }
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#sum += seconds;
  }

  /** Adds the samples of another tally with the same bounds. */
  merge(other: Tally): void {
    for (const [bucket, count] of other.#counts.entries()) this.#counts[bucket] = (this.#counts[bucket] ?? 0) + count;
    this.#sum += other.#sum;
  }

  /** Returns the Prometheus series, with cumulative buckets. */
  values(name: string, labels: Labels): SeriesValue[] {
    let count = 0;
    const buckets = this.#counts.map((own, position) => {
      count += own;
      const le = String(this.#bounds[position] ?? "+Inf");
      return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: count };
    });
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels, value: this.#sum },
      { metricName: `${name}_count`, labels, value: count },
    ];
  }
}

/** Registers a histogram whose series are tallies. */
export function addTallies(
  registers: readonly Registry[],
  description: { readonly name: string; readonly help: string; readonly labelNames: readonly string[] },
  series: () => Iterable<readonly [Labels, Tally]>,
): void {
  addSeries(registers, { ...description, type: "histogram" }, () =>
    [...series()].flatMap(([labels, tally]) => tally.values(description.name, labels)),
  );
}
