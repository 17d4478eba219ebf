import type { Child } from "../support/child.ts";
import { sum } from "../support/quantile.ts";
import { ask, startScript } from "./child.ts";
import type { Credentials } from "./grpc-connection.ts";
import { openMany } from "./load.ts";
import { WatchConnection } from "./watch-connection.ts";

export interface Received {
  /** The events that all watchers together have received. */
  readonly total: number;
  /** The events of each watcher that is still connected. */
  readonly counts: readonly number[];
}

/** Clients that each watch all keys of the load over their own connection. They share one separate process. */
export class Watchers {
  readonly #child: Child;
  #taken: Promise<unknown> = Promise.resolve();

  private constructor(child: Child) {
    this.#child = child;
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** @param host - host:port of a member. Resolves when all watches have begun. */
  static async start(host: string, count: number, credentials: Credentials = {}): Promise<Watchers> {
    const child = startScript(import.meta.filename, host, String(count), JSON.stringify(credentials));
    const watchers = new Watchers(child);
    await watchers.take();
    return watchers;
  }

  /** Calls are queued, so that each gets its own response. */
  async take(): Promise<Received> {
    const taken = this.#taken.then(() => ask<Received>(this.#child, "take"));
    this.#taken = taken;
    return taken;
  }

  async stop(): Promise<void> {
    await this.#child.stop();
  }
}

if (import.meta.main) {
  const [host = "", count, credentials = ""] = process.argv.slice(2);
  const connections = await openMany(Number(count), async () =>
    WatchConnection.open(host, "bench/", "bench0", JSON.parse(credentials) as Credentials),
  );
  process.on("message", () => {
    const total = sum(connections.map(({ events }) => events));
    const counts = connections.filter(({ isOpen }) => isOpen).map(({ events }) => events);
    process.send?.({ total, counts } satisfies Received);
  });
  process.on("disconnect", () => process.exit());
}
