import { basename } from "node:path";
import { Prng } from "../../support/prng.ts";
import { flipBit } from "./image.ts";
import { BEGIN, type Finding, type Lab } from "./lab.ts";
import { Model } from "./model.ts";
import { type CrashState, crashStates } from "./states.ts";
import { killedAfter, type Trace } from "./trace.ts";
import { type Workload, type WorkloadName, WORKLOADS } from "./workloads.ts";

export interface Tally {
  cuts: number;
  exhaustiveCuts: number;
  /** The digests of the states that were opened. */
  readonly states: Set<string>;
  readonly violations: string[];
}

export const newTally = (): Tally => ({ cuts: 0, exhaustiveCuts: 0, states: new Set(), violations: [] });

export interface Cuts {
  readonly name: WorkloadName;
  readonly seed: string;
  readonly perCut: number;
  /** Opens only about this many of the states, for workloads that take long to check. */
  readonly most?: number;
  /** Stops at the first violation. */
  readonly isHunt?: boolean;
}

/** Opens the states that power cuts leave in a trace. */
export async function cut(lab: Lab, trace: Trace, options: Cuts, tally: Tally = newTally()): Promise<Tally> {
  const { name, seed, perCut, most = Infinity, isHunt = false } = options;
  const { damages = false }: Workload = WORKLOADS[name];
  const { cuts, exhaustiveCuts, count, states } = crashStates(trace, { seed, perCut, from: BEGIN });
  tally.cuts += cuts;
  if (count <= most) tally.exhaustiveCuts += exhaustiveCuts;
  const prng = new Prng(seed);
  for (const { image, marks, digest, description } of states) {
    if (!prng.chance(most / count)) continue;
    const { outcome, detail } = await lab.open(name, image, marks);
    tally.states.add(digest);
    if (outcome === "right" || (outcome === "repaired" && damages)) continue;
    tally.violations.push(`${detail} (${name}, seed ${seed}, ${description})`);
    if (isHunt) break;
  }
  return tally;
}

/** Returns the situations in which a second run starts: kills just before a sync returns, half of them of directories. */
export function kills(trace: Trace, count: number, prng: Prng): Trace[] {
  const begins = trace.events.findLastIndex((event) => event.type === "mark" && event.text === BEGIN);
  const before = (kind: string): number[] =>
    prng.shuffle(
      trace.events.flatMap((event, at) => (at > begins && event.type === "sync" && event.kind === kind ? [at] : [])),
    );
  const points = [...before("directory").slice(0, Math.ceil(count / 2)), ...before("file").slice(0, count / 2)];
  return points.map((at) => killedAfter(trace, at));
}

/** Returns the situations in which a second run starts: random states after a power cut. */
export function restarts(trace: Trace, count: number, prng: Prng): Trace[] {
  const states: CrashState[] = prng.shuffle([...crashStates(trace, { seed: prng.seed, perCut: 4 }).states]);
  return states
    .slice(0, count)
    .map(({ image, marks }) => ({ initial: image, events: marks.map((text) => ({ type: "mark", text })) }));
}

export interface Flips {
  readonly name: WorkloadName;
  readonly seed: string;
  /** The number of flips for each kind of file. */
  readonly perKind: number;
  /** Matches the paths to flip. */
  readonly files: RegExp;
  /** The outcomes that are not violations. */
  readonly allowed: readonly Finding["outcome"][];
}

export type FlipResults = Map<string, { readonly outcomes: string[]; readonly violations: string[] }>;

/** Flips single bits in the files that a trace leaves, and counts the outcomes for each kind of file. */
export async function flip(lab: Lab, trace: Trace, options: Flips): Promise<FlipResults> {
  const { name, seed, perKind, files, allowed } = options;
  const [model, prng] = [new Model(trace), new Prng(seed)];
  const whole = model.visible();
  const paths = [...whole].flatMap(([path, bytes]) => (bytes !== "directory" && bytes.length > 0 ? [path] : []));
  const kindOf = (path: string): string => basename(path).replace(/\d+/, "*");
  const results: FlipResults = new Map();
  for (const [kind, ofKind] of Map.groupBy(
    paths.filter((path) => files.test(path)),
    kindOf,
  )) {
    const [outcomes, violations]: [string[], string[]] = [[], []];
    results.set(kind, { outcomes, violations });
    const tried = new Set<string>();
    for (let round = 0; round < perKind; round += 1) {
      // Headers are a small part of a file, but say the most about it.
      const { path, offset, bit, image } = flipBit(whole, prng.pick(ofKind), prng, round % 8 === 0 ? 512 : Infinity);
      const what = `bit ${bit} of byte ${offset} of ${path}`;
      if (tried.has(what)) continue;
      tried.add(what);
      const { outcome, detail } = await lab.open(name, image, model.marks);
      outcomes.push(outcome);
      if (!allowed.includes(outcome)) violations.push(`${detail} (${name}, seed ${seed}, ${what})`);
    }
  }
  return results;
}
