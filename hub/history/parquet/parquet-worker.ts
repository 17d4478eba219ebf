import { parentPort } from "node:worker_threads";
import { selectMatches } from "./matches.ts";
import { type Conversion, convert, type Rewrite, rewrite } from "./rewrite.ts";
import { type Select, select } from "./select.ts";

// The entry point of the worker threads that encode and decode files, so that this work does not block requests.

export type Job = { readonly rewrite: Rewrite } | { readonly convert: Conversion } | { readonly select: Select };

export interface WorkerRequest {
  readonly number: number;
  readonly job: Job;
}

export type WorkerResponse = { readonly number: number } & ({ readonly result: unknown } | { readonly error: string });

function run(job: Job): Promise<unknown> {
  if ("rewrite" in job) return rewrite(job.rewrite);
  if ("convert" in job) return convert(job.convert);
  return job.select.selection.search === undefined ? select(job.select) : selectMatches(job.select);
}

parentPort?.on("message", ({ number, job }: WorkerRequest) => {
  const respond = (response: WorkerResponse): void => parentPort?.postMessage(response);
  run(job).then(
    (result) => respond({ number, result }),
    (error: unknown) => respond({ number, error: error instanceof Error ? error.message : String(error) }),
  );
});
