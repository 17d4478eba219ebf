import { execFile } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { EtcdClient, fateOf } from "./etcd-client.ts";

/** This only detects hangs, so it is long enough for a machine that is paused. */
const REQUEST_TIMEOUT_MS = 60_000;

/** Makes one request, and throws if the client's user would see a failure. */
export type Request = () => Promise<void>;

/** Makes sequential requests and records every failure. */
export class RequestLoop {
  readonly failures: string[] = [];
  requests = 0;
  slowestMs = 0;
  readonly #running: Promise<void>;
  #stopping = false;

  constructor(request: Request) {
    this.#running = this.#run(request);
  }

  /** Waits until `count` more requests have finished. */
  async advance(count: number): Promise<void> {
    for (const target = this.requests + count; this.requests < target;) await delay(5);
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#running;
  }

  async #run(request: Request): Promise<void> {
    while (!this.#stopping) {
      const at = performance.now();
      try {
        await request();
      } catch (error) {
        this.failures.push(error instanceof Error ? error.message : String(error));
      }
      this.slowestMs = Math.max(this.slowestMs, performance.now() - at);
      this.requests += 1;
    }
  }
}

/** Runs `etcdctl put` as a script does, with a new process and new connections for every request. */
export function etcdctlPut(etcdctl: string, endpoints: readonly string[]): Request {
  const execute = promisify(execFile);
  return async () => {
    await execute(etcdctl, ["--endpoints", endpoints.join(","), "put", "k", "v"], {
      env: { PATH: process.env["PATH"] },
    });
  };
}

/**
 * A gRPC client with persistent connections. Like etcd's balancer, it retries at the next endpoint only after an error
 * that guarantees that nothing was written.
 */
export function grpcPut(endpoints: readonly string[]): Request {
  const clients = endpoints.map((url) => new EtcdClient(url));
  let at = 0;
  return async () => {
    for (let tries = 1; ; tries += 1) {
      try {
        await clients[at % clients.length]?.put("k", "v", REQUEST_TIMEOUT_MS);
        return;
      } catch (error) {
        if (fateOf(error) === "unknown" || tries === clients.length) throw error;
      } finally {
        at += 1;
      }
    }
  };
}
