import { clearTimeout, setImmediate, setTimeout } from "node:timers";

// Divides the time of the event loop. A flow is the work of one caller or person. Work runs at once while the current
// iteration is short, and otherwise waits in its flow. Flows are served in rotation, so a long queue in one delays the
// others by a single step.
//
// A request needs many iterations, and could meet a long step in each. So a flow that has taken long steps is "heavy"
// for a while: it is served after the others, and all heavy flows rest after each long step.
//
// A flow's short requests are resumed in groups. They then pass each stage together, while its code is in the
// processor's caches, which saves a quarter of their time.

const SLICE_MS = 5;
const LONG_STEP_MS = 2 * SLICE_MS;
/** The longest rest. It lets the requests that arrived during a long step finish. */
const REST_MS_MAX = 40;
/** A flow is heavy once its long steps add up to this. A single one can be a pause of the garbage collector. */
const HEAVY_MS = 50;
/** A flow's long steps are forgotten this long after the last one. */
const FORGET_MS = 3000;
/** While connections are being accepted, waiting flows get a slice only this often. */
const ACCEPT_PAUSE_MS = { light: 10, heavy: 100 } as const;

/** The most short requests in one step. */
const GROUP = 32;
/**
 * The threshold for a long step of grouped short requests. It is higher, so that busy ordinary callers are not slowed.
 */
const LONG_GROUP_MS = 4 * LONG_STEP_MS;

/** Work that yields wherever it may be interrupted. */
export type Steps<Result> = Generator<undefined, Result>;

/**
 * The size class of work. `short` work may share a step with other short work. `gathered` is short work that always
 * waits, so that a group can form.
 */
export type Size = "any" | "short" | "gathered";

const SHORT_BYTES = 2048;

/** Classifies work by the size of its input. */
export const sizeOf = (bytes: number): Size => (bytes <= SHORT_BYTES ? "short" : "any");

/** The waiting work of each flow, in the order in which the flows are served. */
type Flows = Map<string, Map<() => void, Size>>;

/**
 * Serves flows in rotation. All people's flows together get every second step, because one caller can start work for
 * many people.
 */
class Rotation {
  readonly callers: Flows = new Map();
  readonly people: Flows = new Map();
  readonly pauseMs: number;
  readonly #group: number;
  servedMs = -Infinity;
  #isPeopleNext = false;

  constructor(pauseMs: number, group: number) {
    this.pauseMs = pauseMs;
    this.#group = group;
  }

  get isEmpty(): boolean {
    return this.callers.size + this.people.size === 0;
  }

  resumeNext(): void {
    this.#isPeopleNext = this.callers.size === 0 || (this.people.size > 0 && !this.#isPeopleNext);
    const flows = this.#isPeopleNext ? this.people : this.callers;
    for (const [flow, waiting] of flows) {
      let count = 0;
      for (const [resume, size] of waiting) {
        if (count > 0 && size === "any") break;
        waiting.delete(resume);
        resume();
        if (size === "any" || ++count === this.#group) break;
      }
      flows.delete(flow);
      if (waiting.size > 0) flows.set(flow, waiting);
      beginStep(flow, count > 1);
      return;
    }
  }
}

const LIGHT = new Rotation(ACCEPT_PAUSE_MS.light, GROUP);
const HEAVY = new Rotation(ACCEPT_PAUSE_MS.heavy, 1);
const LONG_STEPS = new Map<string, { readonly totalMs: number; readonly lastMs: number }>();
let sliceStartMs: number | undefined;
let stepFlow: string | undefined;
let stepStartMs = 0;
let longStepMs = LONG_STEP_MS;
/** The processor time of this thread, at most one slice before the current step began. */
let sample = { atMs: -Infinity, cpu: process.threadCpuUsage() };
let isStepTimed = false;
let rest: NodeJS.Timeout | undefined;
let isServing = false;
let hasAccepted = false;

/**
 * Keeps the next event loop iteration short after a new connection. Node.js accepts one connection per iteration, so a
 * connection behind a thousand others would otherwise wait for a thousand steps.
 */
export function noteConnection(): void {
  hasAccepted = true;
}

/** Returns a promise if a caller's work must let other work run first. */
export const callerSlice = (caller: string, size?: Size): Promise<void> | undefined =>
  waitForSlice("callers", caller, size);

/** Like `callerSlice`, for work that has begun. It does not wait behind the caller's new requests. */
export const stepSlice = (caller: string): Promise<void> | undefined => waitForSlice("callers", `${caller}\n`);

/** Returns a promise if the work on a person's history must let other work run first. */
export const personSlice = (person: string, size?: Size): Promise<void> | undefined =>
  waitForSlice("people", person, size);

export async function inSlices<Result>(caller: string, steps: Steps<Result>): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await stepSlice(caller);
  }
}

function waitForSlice(kind: "callers" | "people", flow: string, size: Size = "any"): Promise<void> | undefined {
  const nowMs = performance.now();
  endStep(nowMs);
  // A flow stays in its queue until that is empty, so that its work keeps its order.
  const waiting = LIGHT[kind].get(flow) ?? HEAVY[kind].get(flow);
  if (waiting !== undefined) return new Promise((resolve) => waiting.set(resolve, size));
  const isHeavy = longStepsMs(flow, nowMs) >= HEAVY_MS;
  if (size !== "gathered" && !(isHeavy && (rest !== undefined || hasAccepted)) && hasTime()) {
    beginStep(flow, size !== "any");
    return undefined;
  }
  const waited = new Promise<void>((resolve) => (isHeavy ? HEAVY : LIGHT)[kind].set(flow, new Map([[resolve, size]])));
  serveSoon();
  return waited;
}

function longStepsMs(flow: string, nowMs: number): number {
  const steps = LONG_STEPS.get(flow);
  return steps === undefined || nowMs - steps.lastMs > FORGET_MS ? 0 : steps.totalMs;
}

function hasTime(): boolean {
  if (sliceStartMs !== undefined) return performance.now() - sliceStartMs < SLICE_MS;
  sliceStartMs = performance.now();
  setImmediate(() => (sliceStartMs = undefined));
  return true;
}

/**
 * Runs a callback after the current step. This tick follows all promise callbacks, and so all work before the next I/O.
 */
const afterStep = (callback: () => void): void => queueMicrotask(() => process.nextTick(callback));

function beginStep(flow: string, mayBeGroup: boolean): void {
  stepFlow = flow;
  stepStartMs = performance.now();
  if (stepStartMs - sample.atMs > SLICE_MS) sample = { atMs: stepStartMs, cpu: process.threadCpuUsage() };
  longStepMs = mayBeGroup ? LONG_GROUP_MS : LONG_STEP_MS;
  if (isStepTimed) return;
  isStepTimed = true;
  afterStep(() => {
    isStepTimed = false;
    endStep(performance.now());
  });
}

function endStep(nowMs: number): void {
  const flow = stepFlow;
  stepFlow = undefined;
  if (flow === undefined || nowMs - stepStartMs < longStepMs) return;
  // A step is not long because the process had no processor, as when it has used up the quota of its container.
  const { user, system } = process.threadCpuUsage(sample.cpu);
  const stepMs = Math.min(nowMs - stepStartMs, (user + system) / 1000);
  if (stepMs < longStepMs) return;
  const totalMs = longStepsMs(flow, nowMs) + stepMs;
  LONG_STEPS.set(flow, { totalMs, lastMs: nowMs });
  for (const each of LONG_STEPS.keys()) if (longStepsMs(each, nowMs) === 0) LONG_STEPS.delete(each);
  if (totalMs < HEAVY_MS) return;
  for (const kind of ["callers", "people"] as const) {
    const waiting = LIGHT[kind].get(flow);
    if (waiting !== undefined && LIGHT[kind].delete(flow)) HEAVY[kind].set(flow, waiting);
  }
  clearTimeout(rest);
  rest = setTimeout(
    () => {
      rest = undefined;
      serveSoon();
    },
    Math.min(REST_MS_MAX, (stepMs - SLICE_MS) / 2),
  );
}

const isHeavyReady = (): boolean => rest === undefined && !HEAVY.isEmpty;

function serveSoon(): void {
  if (isServing || (LIGHT.isEmpty && !isHeavyReady())) return;
  isServing = true;
  setImmediate(() => void serve());
}

/** Gives a slice to the light flows, and then one to the heavy flows, which could otherwise starve. */
async function serve(): Promise<void> {
  const isAccepting = hasAccepted;
  hasAccepted = false;
  for (const rotation of [LIGHT, HEAVY]) {
    sliceStartMs = performance.now();
    if (isAccepting && sliceStartMs - rotation.servedMs < rotation.pauseMs) continue;
    while (hasTime() && (rotation === HEAVY ? isHeavyReady() : !LIGHT.isEmpty)) {
      rotation.resumeNext();
      await new Promise<void>(afterStep);
      rotation.servedMs = performance.now();
    }
  }
  sliceStartMs = undefined;
  isServing = false;
  serveSoon();
}
