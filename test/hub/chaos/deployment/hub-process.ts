import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePort } from "../../../support/free-port.ts";

export const COMMAND = join(import.meta.dirname, "../../../../node/cli/concord.js");

export interface ProcessOptions {
  /** A file descriptor for the output. */
  readonly log?: number | undefined;
  /** Variables in addition to those of this process. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** The executable, if it is not that of this checkout. */
  readonly command?: string | undefined;
}

/** Runs a `concord` server on loopback. It can be stopped and started again, with the same port and data. */
export class ServerProcess implements AsyncDisposable {
  readonly port: number;
  readonly url: string;
  /** The command line of the next start. */
  readonly words: string[];
  /** The executable of the next start. */
  command: string;
  readonly #options: ProcessOptions;
  #child: ChildProcess | undefined;
  #exited: Promise<unknown> | undefined;

  constructor(port: number, words: readonly string[], options: ProcessOptions) {
    this.port = port;
    this.url = `http://127.0.0.1:${port}`;
    this.words = [...words];
    this.command = options.command ?? COMMAND;
    this.#options = options;
  }

  get pid(): number {
    return this.#child!.pid!;
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  async isReady(): Promise<boolean> {
    return (await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok === true;
  }

  /** Resolves when the server is ready. */
  async start(): Promise<void> {
    const { log = "ignore", env } = this.#options;
    const child = spawn(process.execPath, [this.command, ...this.words], {
      stdio: ["ignore", log, log],
      env: { ...process.env, ...env },
    });
    const kill = (): void => void child.kill("SIGKILL");
    process.once("exit", kill);
    this.#child = child;
    this.#exited = once(child, "exit").finally(() => process.off("exit", kill));
    while (!(await this.isReady())) {
      assert.ok(this.isRunning, `concord ${this.words[0]} exited before it was ready`);
      await delay(20);
    }
  }

  /** Returns the exit status, or null if the signal ended the process. */
  async stop(signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
    this.#child?.kill(signal);
    await this.#exited;
    return this.#child?.exitCode ?? null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop("SIGKILL");
  }
}

export class HubProcess extends ServerProcess {
  authorization = "";

  constructor(port: number, dataDir: string, flags: readonly string[], options: ProcessOptions) {
    super(port, ["hub", `--data-dir=${dataDir}`, `--listen=127.0.0.1:${port}`, ...flags], options);
  }

  /** Starts a hub with its own store. */
  static async open(dataDir: string, flags: readonly string[] = [], options: ProcessOptions = {}): Promise<HubProcess> {
    const hub = new HubProcess(await freePort(), dataDir, flags, options);
    await hub.start();
    hub.authorization = `Bearer ${readFileSync(join(dataDir, "store/root-token"), "utf8").trim()}`;
    return hub;
  }

  /** Sends a request below `/v1/` as root, and rejects unless it succeeds. */
  async json<Result>(method: string, path: string, body?: unknown): Promise<Result> {
    const headers = { authorization: this.authorization, "content-type": "application/json" };
    const response = await fetch(`${this.url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return (await response.json()) as Result;
  }
}
