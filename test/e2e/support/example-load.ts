import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const REQUEST_MS = 10_000;
const READERS = 8;

export interface Reply {
  readonly status: number;
  readonly body: string;
}

/** Sends one request, and never retries it. Without an agent, it uses a new connection. */
export function send(url: string, method = "GET", body = "", agent: Agent | false = false): Promise<Reply> {
  return new Promise((resolve, reject) => {
    request(url, { method, agent, signal: AbortSignal.timeout(REQUEST_MS) }, (response) => {
      text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
    })
      .on("error", reject)
      .end(body);
  });
}

/** Writes unique keys to the application in examples/cluster, over both new and kept connections. */
export class ExampleLoad {
  /** The number of failed requests for each cause. */
  readonly errors: Record<string, number> = {};
  readonly #url: string;
  readonly #written: string[] = [];
  readonly #agent = new Agent({ keepAlive: true });
  readonly #workers: Promise<void>[];
  #isStopping = false;
  #acknowledgedAt: number | undefined;
  #longestGapMs = 0;

  /** @param pauseMs - the time that each of the four workers waits between its requests */
  constructor(url: string, pauseMs: number) {
    this.#url = url;
    this.#workers = [0, 1, 2, 3].map((worker) => this.#work(worker, pauseMs));
  }

  get figures(): { acknowledged: number; failed: number; longestGapMs: number } {
    const failed = Object.values(this.errors).reduce((sum, count) => sum + count, 0);
    return { acknowledged: this.#written.length, failed, longestGapMs: Math.round(this.#longestGapMs) };
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#workers);
    this.#agent.destroy();
  }

  /** Returns the acknowledged keys that do not have their value. */
  async lost(): Promise<string[]> {
    const agent = new Agent({ keepAlive: true });
    const [unread, lost] = [[...this.#written], [] as string[]];
    const read = async (): Promise<void> => {
      for (let key = unread.pop(); key !== undefined; key = unread.pop())
        if ((await send(this.#url + key, "GET", "", agent)).body !== key) lost.push(key);
    };
    await Promise.all(Array.from({ length: READERS }, read)).finally(() => agent.destroy());
    return lost;
  }

  async #work(worker: number, pauseMs: number): Promise<void> {
    const prefix = `/load/${process.hrtime.bigint()}/${worker}`;
    for (let sequence = 0; !this.#isStopping; sequence += 1) {
      const key = `${prefix}/${sequence}`;
      const { status, body } = await send(this.#url + key, "PUT", key, worker % 2 === 0 && this.#agent).catch(
        (error: unknown) => ({ status: 0, body: String(error) }),
      );
      if (status === 204) this.#acknowledge(key);
      else this.errors[body] = (this.errors[body] ?? 0) + 1;
      await sleep(pauseMs);
    }
  }

  #acknowledge(key: string): void {
    const now = performance.now();
    this.#longestGapMs = Math.max(this.#longestGapMs, now - (this.#acknowledgedAt ?? now));
    this.#acknowledgedAt = now;
    this.#written.push(key);
  }
}
