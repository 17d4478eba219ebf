import { parentPort } from "node:worker_threads";
import { type Conversion, convert, type Rewrite, rewrite } from "./rewrite.ts";
import { type Select, select } from "./select.ts";

// The entry point of the worker threads that encode and decode files, so that this work does not block requests.

export type Job = { readonly rewrite: Rewrite } | { readonly convert: Conversion } | { readonly select: Select };

export interface WorkerRequest {
  readonly number: number;
  readonly job: Job;
}

export type WorkerResponse = { readonly number: number } & ({ readonly result: unknown } | { readonly error: string });

parentPort?.on("message", ({ number, job }: WorkerRequest) => {
  const respond = (response: WorkerResponse): void => parentPort?.postMessage(response);
  ("rewrite" in job ? rewrite(job.rewrite) : "convert" in job ? convert(job.convert) : select(job.select)).then(
    (result) => respond({ number, result }),
    (error: unknown) => respond({ number, error: error instanceof Error ? error.message : String(error) }),
  );
});
