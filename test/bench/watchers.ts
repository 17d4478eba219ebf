import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Credentials } from "./grpc-connection.ts";
import { openMany } from "./load.ts";
import { WatchConnection } from "./watch-connection.ts";

/** Clients that each watch all keys of the load over a connection of their own, in one process beside the writers'. */
export class Watchers {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** @param host - host:port of a member. Resolves when all watches have begun. */
  static async start(host: string, count: number, credentials: Credentials = {}): Promise<Watchers> {
    const child = fork(fileURLToPath(import.meta.url), [host, String(count), JSON.stringify(credentials)], {
      execArgv: [],
    });
    const watchers = new Watchers(child);
    await watchers.take();
    return watchers;
  }

  /** Events that came to each of them since it began. */
  async take(): Promise<readonly number[]> {
    this.#child.send("take");
    const [events] = (await once(this.#child, "message")) as [readonly number[]];
    return events;
  }

  async stop(): Promise<void> {
    const exit = once(this.#child, "exit");
    this.#child.disconnect();
    await exit;
  }
}

if (import.meta.main) {
  const [host = "", count, credentials = ""] = process.argv.slice(2);
  const connections = await openMany(Number(count), async () =>
    WatchConnection.open(host, "bench/", "bench0", JSON.parse(credentials) as Credentials),
  );
  process.on("message", () => process.send?.(connections.map(({ events }) => events)));
  process.on("disconnect", () => process.exit());
}
