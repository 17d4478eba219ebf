import { setTimeout as sleep } from "node:timers/promises";
import { ignore } from "../../common/concurrency.ts";
import type { Logger } from "../../common/observability/log.ts";

/** Runs the delivery's background jobs, and logs their failures. */
export class Jobs {
  readonly #logger: Logger;
  readonly #stopping = new AbortController();
  readonly #loops: Promise<void>[] = [];

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Aborts when the jobs should stop. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Runs a job now, and again after each pause. */
  repeat(pauseMs: number, job: () => Promise<void>): void {
    const loop = async (): Promise<void> => {
      while (!this.signal.aborted) {
        await job();
        await this.pause(pauseMs);
      }
    };
    this.#loops.push(loop());
  }

  /** Resolves early if the jobs are stopped. */
  pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.signal }).catch(ignore);
  }

  /** Runs a job once. If it fails, this logs the error and returns its message. */
  async run(name: string, job: () => Promise<void>): Promise<string | undefined> {
    try {
      await job();
      return undefined;
    } catch (error) {
      const detail = (error as Error).message;
      this.#logger.error(`The ${name} failed`, { event: "delivery.job_failed", job: name, detail });
      return detail;
    }
  }

  /** Resolves when the repeated jobs have ended. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#loops);
  }
}
