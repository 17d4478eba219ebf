import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { fileURLToPath } from "node:url";

/** The `concord` command of this checkout. */
export const EXECUTABLE = fileURLToPath(new URL("../../node/cli/concord.js", import.meta.url));
/** Each of the two outputs keeps at least this many of its last characters. */
const OUTPUT_MAX = 1 << 24;

export interface ChildOptions extends SpawnOptions {
  /** Is written to the standard input, which is then closed. Without it, the input stays open. */
  readonly input?: string | Uint8Array;
  /** Adds a channel for `process.send` and `message`. */
  readonly ipc?: boolean;
}

export interface Exit {
  /** Is null if a signal has ended the process. */
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly out: string;
  readonly err: string;
}

const running = new Set<Child>();

/** A child process with its output. It is killed when it is disposed of, or when the test file or this process ends. */
export class Child implements AsyncDisposable {
  readonly process: ChildProcess;
  /** Resolves when the process has ended and its output is complete. */
  readonly exited: Promise<Exit>;
  out = "";
  err = "";
  readonly #messages: unknown[] = [];
  readonly #changes = new EventEmitter().setMaxListeners(0);

  constructor(command: string, args: readonly string[] = [], { input, ipc = false, ...options }: ChildOptions = {}) {
    const child = spawn(command, args, { stdio: ipc ? ["pipe", "pipe", "pipe", "ipc"] : "pipe", ...options });
    this.process = child;
    running.add(this);
    child.stdout?.setEncoding("utf8").on("data", (text: string) => this.#append("out", text));
    child.stderr?.setEncoding("utf8").on("data", (text: string) => this.#append("err", text));
    child.on("error", (error) => this.#append("err", `${error.message}\n`));
    child.on("message", (message) => {
      this.#messages.push(message);
      this.#changes.emit("change");
    });
    // A process may exit without reading its input.
    child.stdin?.on("error", () => undefined);
    if (input !== undefined) child.stdin?.end(input);
    this.exited = new Promise((resolve) => {
      child.once("close", (status, signal) => {
        running.delete(this);
        this.#changes.emit("change");
        resolve({ status, signal, out: this.out, err: this.err });
      });
    });
  }

  /** Starts Node.js with these arguments. */
  static node(args: readonly string[], options?: ChildOptions): Child {
    return new Child(process.execPath, args, options);
  }

  /** Starts `concord`. Prefer `runCommand` unless the test is about the process, because a start is expensive. */
  static concord(args: readonly string[], options?: ChildOptions): Child {
    return Child.node([EXECUTABLE, ...args], options);
  }

  get pid(): number {
    return this.process.pid ?? 0;
  }

  get isRunning(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null;
  }

  /** Resolves with the first match in the standard output or the standard error, and rejects if the process ends. */
  printed(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#waitFor(`printed ${pattern}`, () => pattern.exec(this.out) ?? pattern.exec(this.err) ?? undefined);
  }

  /** Resolves with the oldest message that has not been taken yet, and rejects if the process ends. */
  message<Message>(): Promise<Message> {
    return this.#waitFor("sent a message", () => this.#messages.shift() as Message | undefined);
  }

  /** Resolves with the standard output, and rejects unless the process exits with status 0. */
  async output(): Promise<string> {
    const { status, out } = await this.exited;
    if (status !== 0) throw this.#failure("succeeded");
    return out;
  }

  /** Sends the signal, and waits for the process to end. */
  stop(signal: NodeJS.Signals = "SIGKILL"): Promise<Exit> {
    this.process.kill(signal);
    return this.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A grandchild may keep the pipes open, so this does not wait for the output.
    if (this.process.kill("SIGKILL")) await once(this.process, "exit");
    running.delete(this);
  }

  #append(stream: "out" | "err", text: string): void {
    this[stream] = (this[stream].length > 2 * OUTPUT_MAX ? this[stream].slice(-OUTPUT_MAX) : this[stream]) + text;
    this.#changes.emit("change");
  }

  async #waitFor<T>(what: string, find: () => T | undefined): Promise<T> {
    for (; ; await once(this.#changes, "change")) {
      const found = find();
      if (found !== undefined) return found;
      if (!running.has(this)) throw this.#failure(what);
    }
  }

  #failure(what: string): Error {
    const { spawnargs, signalCode, exitCode } = this.process;
    const output = `${this.out.slice(-4000)}${this.err.slice(-4000)}`;
    return new Error(`"${spawnargs.join(" ")}" ended with ${signalCode ?? exitCode} and has not ${what}:\n${output}`);
  }
}

export async function killChildren(): Promise<void> {
  await Promise.all([...running].map((child) => child[Symbol.asyncDispose]()));
}

// This runs before the temporary folders are removed.
process.prependListener("exit", () => void killChildren());
