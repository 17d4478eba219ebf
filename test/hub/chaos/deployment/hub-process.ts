import assert from "node:assert/strict";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { devNull } from "node:os";
import { join } from "node:path";
import type { MemoryGroup } from "../../../chaos/memory-group.ts";
import { Child, EXECUTABLE } from "../../../support/child.ts";
import { freePort } from "../../../support/free-port.ts";
import { until } from "../../../support/wait.ts";

/** A start with much data on a busy machine can take minutes. */
const START_MAX_MS = 600_000;

export interface ProcessOptions {
  /** The file to which the output is appended. */
  readonly log?: string | undefined;
  /** Variables in addition to those of this process. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** The executable, if it is not that of this checkout. */
  readonly command?: string | undefined;
  /** The cgroup that limits the memory of the process. */
  readonly group?: MemoryGroup | undefined;
}

/** Starts Node.js with these arguments. */
export function startLogged(args: readonly string[], { log = devNull, env, group }: ProcessOptions): Child {
  const output = openSync(log, "a");
  const child = (group ?? Child).node(args, { stdio: ["ignore", output, output], env: { ...process.env, ...env } });
  closeSync(output);
  return child;
}

function accepts(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  return once(socket, "connect")
    .then(Boolean, () => false)
    .finally(() => socket.destroy());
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
  #child: Child | undefined;
  #hasListened = false;

  constructor(port: number, words: readonly string[], options: ProcessOptions) {
    this.port = port;
    this.url = `http://127.0.0.1:${port}`;
    this.words = [...words];
    this.command = options.command ?? EXECUTABLE;
    this.#options = options;
  }

  get pid(): number {
    return this.#child!.pid;
  }

  get isRunning(): boolean {
    return this.#child?.isRunning === true;
  }

  /** Returns the output of the server, including that of earlier starts. */
  get log(): string {
    return readFileSync(this.#options.log ?? devNull, "utf8");
  }

  /** Whether its port is open. A request before that would only be refused by the kernel, at a high cost in `fetch`. */
  get isListening(): boolean {
    return this.isRunning && this.#hasListened;
  }

  async isReady(): Promise<boolean> {
    return (await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok === true;
  }

  /** Resolves when the server is ready. */
  async start(): Promise<void> {
    this.#hasListened = false;
    this.#child = startLogged([this.command, ...this.words], this.#options);
    const waiting = { intervalMs: 25, timeoutMs: START_MAX_MS };
    this.#hasListened = await until(() => !this.isRunning || accepts(this.port), waiting);
    await until(() => !this.isRunning || this.isReady(), waiting);
    if (!this.isRunning) assert.fail(`concord ${this.words[0]} exited before it was ready:\n${this.log.slice(-2000)}`);
  }

  /** Returns the exit status, or null if the signal ended the process. */
  async stop(signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
    return (await this.#child?.stop(signal))?.status ?? null;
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
