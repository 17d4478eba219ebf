import type { Queue } from "../../../node/client/index.ts";

/** Adds jobs whose value is `{ id }` to a queue without waiting jobs, and lets a worker fail each of them. */
export async function failJobs(queue: Queue<unknown>, ids: readonly string[], message = "no luck"): Promise<void> {
  await Promise.all(ids.map((id) => queue.add({ id }, { id })));
  const stop = new AbortController();
  let left = ids.length;
  const fail = (): never => {
    left -= 1;
    if (left === 0) stop.abort();
    throw new Error(message);
  };
  const concurrency = Math.min(ids.length, 10);
  await queue.work(fail, {
    maxAttempts: 1,
    concurrency,
    ttlSeconds: 600,
    signal: stop.signal,
    onError: () => undefined,
  });
}
