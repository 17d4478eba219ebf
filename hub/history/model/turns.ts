import { setImmediate, setTimeout } from "node:timers";

// Divides the time of the event loop. Work runs at once while the current iteration is short, and otherwise waits in
// its lane. Lanes are served in rotation, so a long queue in one delays the others by a single step.

const SLICE_MS = 5;
/** The longest pause after a step that overran its slice. It lets the requests that arrived meanwhile finish. */
const REST_MS_MAX = 25;

/** Work that yields wherever it may be interrupted. */
export type Steps<Result> = Generator<undefined, Result>;

/** The waiting work of each lane, in the order in which the lanes are served. */
type Lanes = Map<string, Set<() => void>>;

/** One caller can start work for many people, so all people together get only every second turn. */
const CALLERS: Lanes = new Map();
const PEOPLE: Lanes = new Map();
let sliceStartMs: number | undefined;
let isServing = false;
let isPeopleNext = false;

/** Returns a promise if a caller's work must let other work run first. */
export const callerTurn = (caller: string): Promise<void> | undefined => turn(CALLERS, caller);

/** Like `callerTurn`, for work that has begun. It does not wait behind the caller's new requests. */
export const stepTurn = (caller: string): Promise<void> | undefined => turn(CALLERS, `${caller}\n`);

/** Returns a promise if the work on a person's history must let other work run first. */
export const personTurn = (person: string): Promise<void> | undefined => turn(PEOPLE, person);

export async function inTurns<Result>(caller: string, steps: Steps<Result>): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await stepTurn(caller);
  }
}

function turn(lanes: Lanes, lane: string): Promise<void> | undefined {
  const waiting = lanes.get(lane);
  if (waiting === undefined && hasTime()) return undefined;
  if (!isServing) setImmediate(() => void serve());
  isServing = true;
  return new Promise((resolve) => lanes.set(lane, (waiting ?? new Set<() => void>()).add(resolve)));
}

function hasTime(): boolean {
  if (sliceStartMs !== undefined) return performance.now() - sliceStartMs < SLICE_MS;
  sliceStartMs = performance.now();
  setImmediate(() => (sliceStartMs = undefined));
  return true;
}

async function serve(): Promise<void> {
  const startMs = (sliceStartMs = performance.now());
  // A tick comes after all promise callbacks, so the time of each step is known before the next one starts.
  while (hasTime() && resumeNext()) await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
  sliceStartMs = undefined;
  const overrunMs = performance.now() - startMs - 2 * SLICE_MS;
  if (CALLERS.size + PEOPLE.size === 0) isServing = false;
  else if (overrunMs > 0) setTimeout(() => void serve(), Math.min(REST_MS_MAX, overrunMs / 2));
  else setImmediate(() => void serve());
}

function resumeNext(): boolean {
  isPeopleNext = CALLERS.size === 0 || (PEOPLE.size > 0 && !isPeopleNext);
  const lanes = isPeopleNext ? PEOPLE : CALLERS;
  for (const [lane, waiting] of lanes)
    for (const resume of waiting) {
      waiting.delete(resume);
      lanes.delete(lane);
      if (waiting.size > 0) lanes.set(lane, waiting);
      resume();
      return true;
    }
  return false;
}
