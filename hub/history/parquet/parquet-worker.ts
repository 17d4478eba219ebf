import { parentPort } from "node:worker_threads";
import { type Rewrite, rewrite, type Rewritten } from "./rewrite.ts";

// The entry point of the worker thread that encodes files, so that flushes and merges do not block requests.

export interface WorkerRequest {
  readonly number: number;
  readonly job: Rewrite;
}

export type WorkerResponse = { readonly number: number } & (
  { readonly result: Rewritten } | { readonly error: string }
);

parentPort?.on("message", ({ number, job }: WorkerRequest) => {
  const respond = (response: WorkerResponse): void => parentPort?.postMessage(response);
  rewrite(job).then(
    (result) => respond({ number, result }),
    (error: unknown) => respond({ number, error: error instanceof Error ? error.message : String(error) }),
  );
});
