import { textOf, unexpected } from "./checks.ts";
import type { Selection } from "./operations.ts";

/** Workers watch only this part of a queue, so a job's value goes only to the worker that claims it. */
export const STATE = "state/";
/** Below `STATE`: one key for each unfinished job. Its value is the number of attempts so far. */
export const JOBS = "jobs/";
/**
 * Below `STATE`: while this key exists, no worker can claim the job. It is either on a worker's lease, or it has a TTL
 * that delays the job. Both expire by the cluster's clock, so the workers' clocks do not matter.
 */
export const CLAIMS = "claims/";
/** The values of a claim. */
export const RUNNING = "running";
export const DELAYED = "delayed";
export const VALUES = "values/";
export const FAILED = "failed/";

export interface JobKeys {
  readonly job: string;
  readonly claim: string;
  readonly value: string;
  readonly failed: string;
}

export function jobKeys(prefix: string, id: string): JobKeys {
  if (textOf("id", id) === "") throw unexpected("id", id, "a non-empty string");
  return {
    job: prefix + STATE + JOBS + id,
    claim: prefix + STATE + CLAIMS + id,
    value: prefix + VALUES + id,
    failed: prefix + FAILED + id,
  };
}

/** Selects the keys of one of these folders whose id sorts after `id`. "0" is the character after the slash. */
export function keysAfter(folder: string, id: string): Selection {
  return { from: `${folder}${id}\0`, to: `${folder.slice(0, -1)}0` };
}
