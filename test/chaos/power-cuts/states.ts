import { hash } from "node:crypto";
import { Prng } from "../../support/prng.ts";
import type { Image } from "./image.ts";
import { type Choose, Model } from "./model.ts";
import type { Trace } from "./trace.ts";

export interface CrashState {
  readonly image: Image;
  /** Equal for images with equal content. */
  readonly digest: string;
  /** The marks before the latest cut that gave this state. */
  readonly marks: readonly string[];
  /** Where the power was cut, and what was lost. */
  readonly description: string;
}

export interface CrashOptions {
  readonly seed: string;
  /** A cut with more outcomes than this gets this many random ones. */
  readonly perCut: number;
  /** Skips the cuts before the last such mark. */
  readonly from?: string;
}

export interface CrashStates {
  readonly cuts: number;
  /** The cuts of which every outcome is included. */
  readonly exhaustiveCuts: number;
  /** The number of states, which all differ in content. */
  readonly count: number;
  readonly states: Iterable<CrashState>;
}

/** Returns the same sequence of choices on each call. */
type Plan = () => Choose;

/**
 * Returns the states that a power cut at any point of a trace can leave. Only the return of a sync rules states out, so
 * the cuts just before each return, and one at the end, cover all points, each with the most marks.
 */
export function crashStates(trace: Trace, { seed, perCut, from }: CrashOptions): CrashStates {
  const latest = new Map<string, { readonly position: number; readonly plan: Plan }>();
  let [cuts, exhaustiveCuts] = [0, 0];
  for (const model of cutsOf(trace, from)) {
    const { position } = model;
    const all = allPlans(model, perCut);
    cuts += 1;
    if (all !== undefined) exhaustiveCuts += 1;
    const plans = all ?? Array.from({ length: perCut }, (_, number) => randomPlan(`${seed}/${position}`, number));
    for (const plan of plans) latest.set(digestOf(model.cut(plan()).image()), { position, plan });
  }
  const byPosition = Map.groupBy(latest, ([, { position }]) => position);
  function* states(): Generator<CrashState> {
    for (const model of cutsOf(trace, from)) {
      const marks = [...model.marks];
      const next = trace.events[model.position];
      const place = next?.type === "sync" ? `during the sync of "${next.path}"` : "at the end";
      for (const [digest, { plan }] of byPosition.get(model.position) ?? []) {
        const outcome = model.cut(plan());
        const description = `cut ${place} (event ${model.position}), lost: ${outcome.lost.join("; ") || "nothing"}`;
        yield { image: outcome.image(), digest, marks, description };
      }
    }
  }
  return { cuts, exhaustiveCuts, count: latest.size, states: { [Symbol.iterator]: states } };
}

function* cutsOf(trace: Trace, from: string | undefined): Generator<Model> {
  const model = new Model({ ...trace, events: [] });
  const begins = trace.events.findLastIndex((event) => event.type === "mark" && event.text === from);
  if (from !== undefined && begins < 0) throw new Error(`The trace has no mark "${from}"`);
  for (const event of trace.events) {
    if (event.type === "sync" && model.position > begins) yield model;
    model.apply(event);
  }
  yield model;
}

/** Returns every combination of choices, or undefined if there are more than `most`. */
function allPlans(model: Model, most: number): Plan[] | undefined {
  const plans: Plan[] = [];
  const path: { chosen: number; readonly alternatives: number }[] = [];
  while (plans.length < most) {
    let depth = 0;
    model.cut((alternatives) => (path[depth++] ??= { chosen: 0, alternatives }).chosen);
    const choices = path.map(({ chosen }) => chosen);
    plans.push(() => {
      let next = 0;
      return () => choices[next++]!;
    });
    while (path.length > 0 && path.at(-1)!.chosen + 1 === path.at(-1)!.alternatives) path.pop();
    if (path.length === 0) return plans;
    path.at(-1)!.chosen += 1;
  }
  return undefined;
}

/**
 * The first plan loses everything, and the second nothing. The others give each file its own probability of loss,
 * because a fair coin for each sector would almost never leave a long write nearly complete.
 */
function randomPlan(seed: string, number: number): Plan {
  if (number < 2) return () => (alternatives) => number * (alternatives - 1);
  return () => {
    const prng = new Prng(`${seed}/${number}`);
    const losses = new Map<number, number>();
    return (alternatives, owner) => {
      if (!losses.has(owner)) losses.set(owner, prng.pick([0, 0.01, 0.1, 0.3, 0.5, 0.5, 0.9, 1]));
      return prng.chance(losses.get(owner)!) ? prng.below(alternatives - 1) : alternatives - 1;
    };
  };
}

const digests = new WeakMap<Uint8Array, string>();

function digestOf(image: Image): string {
  const lines = [...image].map(([path, content]) => {
    if (content === "directory") return path;
    if (!digests.has(content)) digests.set(content, hash("sha1", content));
    return `${path}\0${digests.get(content)}`;
  });
  return hash("sha1", lines.sort().join("\n"));
}
