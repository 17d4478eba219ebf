import { Worker } from "node:worker_threads";
import { ConcordError } from "../../../node/contract/errors.ts";
import type { WorkerRequest, WorkerResponse } from "./parquet-worker.ts";
import type { Rewrite, Rewritten } from "./rewrite.ts";

/** Runs rewrites in a worker thread. The thread starts with the first job, and again after a crash. */
export class Encoder {
  readonly #waiting = new Map<number, (response: WorkerResponse) => void>();
  #worker: Worker | undefined;
  #jobs = 0;

  async rewrite(job: Rewrite): Promise<Rewritten> {
    const worker = (this.#worker ??= this.#start());
    const request: WorkerRequest = { number: (this.#jobs += 1), job };
    worker.ref();
    worker.postMessage(request);
    const response = await new Promise<WorkerResponse>((resolve) => this.#waiting.set(request.number, resolve));
    this.#waiting.delete(request.number);
    if (this.#waiting.size === 0) worker.unref();
    if ("result" in response) return response.result;
    throw new ConcordError("CONCORD_STORAGE_FAILED", `Cannot encode a Parquet file: ${response.error}`);
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
  }

  #start(): Worker {
    // Options of the program such as `--input-type` would stop the worker from starting.
    const worker = new Worker(new URL("./parquet-worker.ts", import.meta.url), { execArgv: [] });
    let error = "the worker thread exited";
    worker.on("message", (response: WorkerResponse) => this.#waiting.get(response.number)?.(response));
    worker.on("error", (cause: Error) => (error = cause.message));
    worker.on("exit", () => {
      this.#worker = undefined;
      for (const [number, respond] of this.#waiting) respond({ number, error });
    });
    return worker;
  }
}
