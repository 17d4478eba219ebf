import { compare, type Row, type Starts, type Timing } from "./comparison.ts";
import { compareEmbedded } from "./embedded-comparison.ts";
import type { Median } from "./measurement.ts";
import type { Panel, Point } from "./plot.ts";

/** Maps each value of the varied parameter to the results, by the name of the system. */
type Sweep<Result> = Map<number, ReadonlyMap<string, Result>>;

const CLIENTS = [1, 10, 100, 1000, 10_000];
const DISPLAY_NAMES: Record<string, string> = {
  concord: "Concord",
  lmdb: "lmdb-js",
};

/** Each function measures one figure of the manual, and returns its panels. */
export const CURVES: Record<string, (starts: Starts, timing: Timing) => Promise<Panel[]>> = {
  async latency(starts, timing) {
    const panels: Panel[] = [];
    for (const kind of ["put", "get"] as const) {
      const results = await sweep(starts, timing, [1, 4, 16, 64, 256, 1024], (inFlight) => ({
        label: `${kind} ${inFlight}`,
        kind,
        connections: Math.min(inFlight, 16),
        inFlight,
      }));
      panels.push({
        title: `${kind === "put" ? "Puts" : "Linearizable gets"}, 1 to 1,024 in flight`,
        x: { label: "operations per second" },
        y: { label: "p99 latency (ms)", log: true },
        series: seriesOf(results, (_, { perSecond, p99Ms }) => [perSecond, p99Ms]),
      });
    }
    return panels;
  },

  async clients(starts, timing) {
    const connections = await sweep(starts, timing, CLIENTS, (count) => ({
      label: `connections ${count}`,
      kind: "get",
      connections: count,
      inFlight: 256,
    }));
    const watchers = await sweep(starts, timing, CLIENTS, (count) => ({
      label: `watchers ${count}`,
      kind: "put",
      connections: 16,
      inFlight: 16,
      watchers: count,
    }));
    const panel = (title: string, x: string, y: string, results: Sweep<Median>): Panel => ({
      title,
      x: { label: x, log: true },
      y: { label: y },
      series: seriesOf(results, (count, { perSecond }) => [count, perSecond]),
    });
    return [
      panel("Linearizable gets, 256 in flight", "connections", "gets per second", connections),
      panel("Watches, 16 writers", "watchers", "delivered events per second", watchers),
    ];
  },

  async keys(_, timing) {
    const loads = new Map<string, Sweep<number>>();
    for (const keys of [1e4, 1e5, 1e6, 1e7]) {
      // The text and pooled variants are left out, because each would have to be filled with ten million keys too.
      const options = { keys, ...timing, only: /^get$|^put, 256/, stores: /^\S+$/ };
      for (const [label, rates] of await compareEmbedded(options))
        loads.set(label, (loads.get(label) ?? (new Map() as Sweep<number>)).set(keys, rates));
    }
    return [...loads].map(([label, results]) => ({
      title: `Embedded ${label}`,
      x: { label: "keys", log: true },
      y: { label: "operations per second" },
      series: seriesOf(results, (keys, perSecond) => [keys, perSecond]),
    }));
  },
};

async function sweep(
  starts: Starts,
  timing: Timing,
  values: readonly number[],
  rowOf: (value: number) => Row,
): Promise<Sweep<Median>> {
  const results = await compare(starts, values.map(rowOf), timing);
  return new Map(values.map((value, at) => [value, results[at]!]));
}

function seriesOf<Result>(results: Sweep<Result>, pointOf: (value: number, result: Result) => Point): Panel["series"] {
  const points = new Map<string, Point[]>();
  for (const [value, systems] of results)
    for (const [name, result] of systems) points.set(name, [...(points.get(name) ?? []), pointOf(value, result)]);
  return [...points].map(([name, each]) => ({ name: DISPLAY_NAMES[name] ?? name, points: each }));
}
