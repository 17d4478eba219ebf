import type { Registry } from "prom-client";
import { addSeries, type Labels } from "../../../common/observability/series.ts";
import { addTallies, Tally } from "../../../common/observability/tally.ts";

// Metrics that change with every message. Unlike prom-client's, they build no text from their labels until a scrape.

interface Node<Cell> {
  readonly below: Map<string | number, Node<Cell>>;
  cell?: Cell;
}

/** The series of one metric. */
export class Table<Cell> {
  readonly rows: [Labels, Cell][] = [];
  readonly #root: Node<Cell> = { below: new Map() };
  readonly #labelNames: readonly string[];
  readonly #create: () => Cell;

  constructor(labelNames: readonly string[], create: () => Cell) {
    this.#labelNames = labelNames;
    this.#create = create;
  }

  /** @param values - one for each label, in the order of their names */
  at(...values: readonly (string | number)[]): Cell {
    let node = this.#root;
    for (const value of values) {
      let next = node.below.get(value);
      if (next === undefined) node.below.set(value, (next = { below: new Map() }));
      node = next;
    }
    if (node.cell !== undefined) return node.cell;
    const labels = Object.fromEntries(this.#labelNames.map((name, at) => [name, String(values[at])]));
    this.rows.push([labels, (node.cell = this.#create())]);
    return node.cell;
  }
}

export type Counters = Table<{ value: number }>;

export function counters(registry: Registry, name: string, help: string, ...labelNames: string[]): Counters {
  const table = new Table(labelNames, () => ({ value: 0 }));
  addSeries([registry], { name: `concord_hub_${name}`, help, type: "counter", labelNames }, () =>
    table.rows.map(([labels, { value }]) => ({ labels, value })),
  );
  return table;
}

/** @param seconds - the ascending upper bounds of the buckets */
export function durations(
  registry: Registry,
  name: string,
  help: string,
  labelName: string,
  seconds: readonly number[],
): Table<Tally> {
  const table = new Table([labelName], () => new Tally(seconds));
  addTallies([registry], { name: `concord_hub_${name}`, help, labelNames: [labelName] }, () => table.rows);
  return table;
}
