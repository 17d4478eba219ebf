import { once } from "node:events";
import { MessageChannel, Worker } from "node:worker_threads";
import type { Command } from "./proxies.ts";

/** A process, which gets another pid with each start. */
export interface Host {
  readonly pid: number | undefined;
}

/**
 * Loopback proxies that can cut a process off from all others, in both directions. As in a real network, a cut closes
 * nothing: the bytes wait, and arrive late when it heals. It needs Linux, to find the process that opened a connection.
 */
export class Network implements AsyncDisposable {
  readonly #hosts = new Map<number, () => Host>();
  /** The proxies have their own thread, so that the work of a test does not delay the members' heartbeats. */
  #worker: Worker | undefined;

  /** Returns the port at which other processes reach the `port` of `host`. */
  async expose(port: number, host: () => Host): Promise<number> {
    this.#hosts.set(port, host);
    return (await this.#run({ expose: port })) as number;
  }

  async cut(hosts: readonly Host[]): Promise<void> {
    const ports = [...this.#hosts].flatMap(([port, host]) => (hosts.includes(host()) ? port : []));
    await this.#run({ cut: { ports, pids: hosts.flatMap(({ pid }) => pid ?? []) } });
  }

  async heal(): Promise<void> {
    await this.#run({ cut: undefined });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker?.terminate();
  }

  async #run(command: Command): Promise<unknown> {
    this.#worker ??= new Worker(new URL("proxies.ts", import.meta.url), { execArgv: [] });
    const { port1, port2: reply } = new MessageChannel();
    this.#worker.postMessage({ command, reply }, [reply]);
    const [result] = (await once(port1, "message")) as unknown[];
    port1.close();
    return result;
  }
}
