import { EventEmitter, on } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Child } from "../support/child.ts";
import { freePort } from "../support/free-port.ts";
import { until } from "../support/wait.ts";
import { PATIENCE_MS, type ProcessCluster } from "./cluster.ts";
import { clientAt } from "./etcd-client.ts";
import type { WatchApi, WatchMessage } from "./watch-apis.ts";

const REQUEST_TIMEOUT_MS = 5_000;

/** A message to the embedding program. */
export type EmbeddedCommand =
  | { readonly type: "watch"; readonly watch: number; readonly from: number }
  /** Acknowledges the previous message. */
  | { readonly type: "next"; readonly watch: number }
  | { readonly type: "cancel"; readonly watch: number };

/** A message from the embedding program. Without `message`, the watch has ended. */
export interface EmbeddedReport {
  readonly watch: number;
  readonly message?: WatchMessage;
  readonly failure?: string;
}

/**
 * A program that embeds a learner and watches in process. It has its own process, so that it can be killed like the
 * other members. It forwards each watch message when the previous one has been consumed.
 */
export class EmbeddedMember implements WatchApi {
  readonly name = "in process";
  readonly #arguments: readonly string[];
  readonly #reports = new EventEmitter();
  #child: Child | undefined;
  #watches = 0;

  private constructor(programArguments: readonly string[]) {
    this.#arguments = programArguments;
    this.#reports.setMaxListeners(0);
  }

  /** Adds a learner to a healthy cluster, and starts it. */
  static async join(cluster: ProcessCluster): Promise<EmbeddedMember> {
    const directory = join(cluster.directory, "embedded");
    mkdirSync(directory);
    const peerUrl = `http://127.0.0.1:${await freePort()}`;
    const members = cluster.members.map(({ name, peerUrl: url }) => ({ name, peerUrls: [url] }));
    const all = [...members, { name: "embedded", peerUrls: [peerUrl] }];
    const member = new EmbeddedMember([directory, JSON.stringify(all)]);
    member.run();
    using client = clientAt(cluster.endpoints, 0);
    // A cluster adds only a reachable member, so this retries until the program has opened its member.
    const add = (): Promise<boolean> => client.addLearner(peerUrl, REQUEST_TIMEOUT_MS).then(() => true);
    await until(add, { timeoutMs: PATIENCE_MS, intervalMs: 100 });
    return member;
  }

  run(): void {
    const args = [join(import.meta.dirname, "embedded-program.ts"), ...this.#arguments];
    this.#child = Child.node(args, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    this.#child.process.on("message", (report: EmbeddedReport) => this.#reports.emit(String(report.watch), report));
    this.#child.process.once("exit", () => this.#reports.emit("end"));
    // The listener has handled the messages, so they need not be kept.
    void (async (child) => {
      for (;;) await child.message();
    })(this.#child).catch(() => undefined);
  }

  async kill(): Promise<void> {
    await this.#child?.stop();
  }

  async *open(from: number): AsyncIterable<WatchMessage> {
    if (this.#child?.process.connected !== true) throw new Error("The program that embeds the member is not running");
    const watch = this.#watches++;
    const ended = new AbortController();
    const end = (): void => ended.abort(new Error("The program that embeds the member exited"));
    this.#reports.once("end", end);
    try {
      const reports = on(this.#reports, String(watch), { signal: ended.signal });
      this.#send({ type: "watch", watch, from });
      for await (const [report] of reports as AsyncIterable<[EmbeddedReport]>) {
        if (report.message === undefined) throw new Error(`The in-process watch ended: ${report.failure ?? ""}`);
        yield report.message;
        this.#send({ type: "next", watch });
      }
    } finally {
      this.#reports.off("end", end);
      this.#send({ type: "cancel", watch });
    }
  }

  #send(order: EmbeddedCommand): void {
    if (this.#child?.process.connected === true) this.#child.process.send(order, () => undefined);
  }
}
