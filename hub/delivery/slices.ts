import { setImmediate as nextIteration } from "node:timers/promises";

// Long jobs run in slices, so that other requests get the event loop in between.

const SLICE_MS = 10;

/** Returns a function for a loop to await in each round. It lets other work run whenever a slice has been used up. */
export function slicer(): () => Promise<void> | undefined {
  let startMs = performance.now();
  const yieldLoop = async (): Promise<void> => {
    await nextIteration();
    startMs = performance.now();
  };
  return () => (performance.now() - startMs < SLICE_MS ? undefined : yieldLoop());
}

/** Like `Promise.allSettled` over all items, but only `size` of them run at a time. */
export async function settledInSlices<Item, Result>(
  items: readonly Item[],
  size: number,
  work: (item: Item) => Promise<Result>,
): Promise<PromiseSettledResult<Result>[]> {
  const outcomes: PromiseSettledResult<Result>[] = [];
  for (let at = 0; at < items.length; at += size) {
    if (at > 0) await nextIteration();
    outcomes.push(...(await Promise.allSettled(items.slice(at, at + size).map(work))));
  }
  return outcomes;
}
