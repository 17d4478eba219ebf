import { Child } from "./child.ts";

/** Runs `concord snapshot ship` in a process of its own. */
export class ShipperProcess {
  readonly #child: Child;

  constructor(prefix: string, endpoints: readonly string[], more: readonly string[] = [], env: NodeJS.ProcessEnv = {}) {
    // Earlier commands in this process may have set AWS variables for buckets that no longer exist.
    const withoutAws = Object.entries(process.env).filter(([name]) => !name.startsWith("AWS_"));
    const argv = ["snapshot", "ship", prefix, "--endpoints", endpoints.join(","), ...more];
    this.#child = Child.concord(argv, { env: { ...Object.fromEntries(withoutAws), ...env } });
  }

  /** The messages that it has logged. */
  get messages(): readonly string[] {
    return this.#child.out
      .split("\n")
      .slice(0, -1)
      .map((line) => (JSON.parse(line) as { readonly message: string }).message);
  }

  /** Sends the signal and returns the exit status, which is null if the signal killed the process. */
  async end(signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
    return (await this.#child.stop(signal)).status;
  }
}
