import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const EXECUTABLE = fileURLToPath(new URL("../../node/cli/concord.js", import.meta.url));

/** Runs `concord snapshot ship` in a process of its own. */
export class ShipperProcess {
  readonly #child: ChildProcess;
  readonly #lines: string[] = [];

  constructor(prefix: string, endpoints: readonly string[], more: readonly string[] = [], env: NodeJS.ProcessEnv = {}) {
    // Earlier commands in this process may have set AWS variables for buckets that no longer exist.
    const withoutAws = Object.entries(process.env).filter(([name]) => !name.startsWith("AWS_"));
    const argv = ["snapshot", "ship", prefix, "--endpoints", endpoints.join(","), ...more];
    this.#child = spawn(process.execPath, [EXECUTABLE, ...argv], {
      stdio: ["ignore", "pipe", "inherit"],
      env: { ...Object.fromEntries(withoutAws), ...env },
    });
    createInterface({ input: this.#child.stdout! }).on("line", (line) => this.#lines.push(line));
  }

  /** The messages that it has logged. */
  get messages(): readonly string[] {
    return this.#lines.map((line) => (JSON.parse(line) as { readonly message: string }).message);
  }

  /** Sends the signal and returns the exit status, which is null if the signal killed the process. */
  async end(signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return this.#child.exitCode;
    const exit = once(this.#child, "exit");
    this.#child.kill(signal);
    await exit;
    return this.#child.exitCode;
  }
}
