import { useEffect, useMemo, useState } from "preact/hooks";
import { isRejection } from "../../client/rejections.ts";
import { pause } from "../../client/store/timers.ts";
import type { ConcordError } from "../../contract/errors.ts";
import { failureOf } from "./api.ts";
import { clusterTime } from "./clock.ts";
import { generation, permissionsVersion, rejections } from "./connection.ts";
import { attention } from "./visibility.ts";

const RETRY_MS = 2000;

/** Pages read from the memory of the member, so that they work without a majority. */
export const LOCAL = { consistency: "eventual" } as const;

export interface Loaded<T> {
  /** Stays when a later attempt fails, unless that was refused. */
  readonly data: T | undefined;
  /** When `data` came. */
  readonly at: number;
  /** Of the latest attempt. */
  readonly error: ConcordError | undefined;
  readonly reload: () => void;
}

/**
 * Loads something now, and again after a failure that may pass, a lost connection, a sign-in or a change of permissions.
 *
 * @param inputs - texts and numbers that say what is loaded. When they change, the old data is gone at once.
 * @param everyMs - repeats it while the tab is visible
 */
export function useLoad<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: readonly (string | number | boolean | undefined)[],
  everyMs?: number,
): Loaded<T> {
  const state = useMemo<{ data?: T | undefined; at: number; error?: ConcordError | undefined }>(
    () => ({ at: 0 }),
    inputs,
  );
  const [round, setRound] = useState(0);
  const [, draw] = useState({});
  const isPaused = everyMs !== undefined && attention.value !== "visible";
  useEffect(() => {
    const stop = new AbortController();
    const attempt = async (): Promise<number | undefined> => {
      try {
        const data = await load(stop.signal);
        if (!stop.signal.aborted) Object.assign(state, { data, at: clusterTime(), error: undefined });
        return everyMs;
      } catch (thrown) {
        if (stop.signal.aborted) return undefined;
        const error = failureOf(thrown);
        state.error = error;
        if (!isRejection(error.code)) return everyMs ?? (error.retryable ? RETRY_MS : undefined);
        // Whoever has lost a permission should not go on seeing what it showed.
        if (error.code === "CONCORD_PERMISSION_DENIED") state.data = undefined;
        rejections.value += 1;
        return undefined;
      }
    };
    const repeat = async (): Promise<void> => {
      for (;;) {
        const waitMs = await attempt();
        if (!stop.signal.aborted) draw({});
        if (waitMs === undefined || isPaused || !(await pause(waitMs, stop.signal))) return;
      }
    };
    if (!isPaused || state.at === 0) void repeat();
    return () => stop.abort();
  }, [state, round, generation.value, permissionsVersion.value, isPaused, everyMs]);
  return { data: state.data, at: state.at, error: state.error, reload: () => setRound((last) => last + 1) };
}
