import type { Steps } from "../../../hub/load/time-slices.ts";

/** Runs work to its end without letting other work run in between. */
export function runSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
