import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePort } from "../../support/free-port.ts";

const COMMAND = join(import.meta.dirname, "../../../node/cli/concord.js");

/** Runs `concord hub` on loopback. It can be stopped and started again, with the same port and data. */
export class HubProcess implements AsyncDisposable {
  readonly port: number;
  readonly url: string;
  readonly #dataDir: string;
  readonly #flags: readonly string[];
  readonly #log: number | "ignore";
  #child!: ChildProcess;
  #exited!: Promise<unknown>;
  authorization = "";

  private constructor(port: number, dataDir: string, flags: readonly string[], log: number | "ignore") {
    this.port = port;
    this.url = `http://127.0.0.1:${port}`;
    this.#dataDir = dataDir;
    this.#flags = [`--data-dir=${dataDir}`, `--listen=127.0.0.1:${port}`, ...flags];
    this.#log = log;
  }

  /** @param log - a file descriptor for the hub's output */
  static async open(dataDir: string, flags: readonly string[] = [], log?: number): Promise<HubProcess> {
    const hub = new HubProcess(await freePort(), dataDir, flags, log ?? "ignore");
    await hub.start();
    return hub;
  }

  get pid(): number {
    return this.#child.pid!;
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Resolves when the hub is ready. */
  async start(): Promise<void> {
    this.#child = spawn(process.execPath, [COMMAND, "hub", ...this.#flags], {
      stdio: ["ignore", this.#log, this.#log],
    });
    this.#exited = once(this.#child, "exit");
    while (!(await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok) {
      assert.ok(this.isRunning, "The hub exited before it was ready");
      await delay(20);
    }
    this.authorization = `Bearer ${readFileSync(join(this.#dataDir, "store/root-token"), "utf8").trim()}`;
  }

  /** Returns the exit status, or null if the signal ended the process. */
  async stop(signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
    this.#child.kill(signal);
    await this.#exited;
    return this.#child.exitCode;
  }

  /** Sends a request below `/v1/` as root, and rejects unless it succeeds. */
  async json<Result>(method: string, path: string, body?: unknown): Promise<Result> {
    const headers = { authorization: this.authorization, "content-type": "application/json" };
    const response = await fetch(`${this.url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return (await response.json()) as Result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop("SIGKILL");
  }
}
