import { setTimeout as delay } from "node:timers/promises";

export interface WaitOptions {
  /** Describes the condition in the error. The default is the source text of the function. */
  readonly what?: string;
  readonly timeoutMs?: number;
  readonly intervalMs?: number;
}

/** The settings of `until` and of `expect.poll`. The timeout only catches hangs, since a busy machine is slow. */
export const POLL = { timeout: Number(process.env["CONCORD_TEST_WAIT_MS"] ?? 60_000), interval: 5 } as const;

/**
 * Calls `find` until it returns something other than `false`, `undefined` or `null`, and returns that. A call that
 * throws is repeated too. Use `expect.poll` instead to wait for a value that a test asserts.
 */
export async function until<T>(
  find: () => T | false | undefined | null | Promise<T | false | undefined | null>,
  { what = String(find), timeoutMs = POLL.timeout, intervalMs = POLL.interval }: WaitOptions = {},
): Promise<T> {
  for (const deadline = performance.now() + timeoutMs; ;) {
    // The last attempt begins after the deadline, so that a pause of this process cannot cause a timeout.
    const isLast = performance.now() > deadline;
    let cause: unknown;
    try {
      const found = await find();
      if (found !== false && found !== undefined && found !== null) return found;
    } catch (error) {
      cause = error;
    }
    const reason = cause instanceof Error ? `: ${cause.message}` : "";
    if (isLast) throw new Error(`Timed out after ${timeoutMs} ms waiting for ${what}${reason}`, { cause });
    await delay(intervalMs);
  }
}
