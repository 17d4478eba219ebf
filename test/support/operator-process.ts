import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { FakeCluster } from "./fake-apiserver/index.ts";

const EXECUTABLE = fileURLToPath(new URL("../../node/cli/concord.js", import.meta.url));

/** Runs an operator in a process of its own, as in production. It expects the members' APIs on port 2379. */
export class OperatorProcess {
  readonly #child: ChildProcess;
  readonly #directory: string;

  /** @param options - Node.js options */
  constructor(fake: FakeCluster, flags: readonly string[] = [], options: readonly string[] = []) {
    this.#directory = mkdtempSync(join(tmpdir(), "concord-operator-"));
    const kubeconfig = join(this.#directory, "kubeconfig");
    writeFileSync(kubeconfig, fake.kubeconfig);
    const always = ["--image=concord:test", "--leader-election=false", "--metrics-address=127.0.0.1:0"];
    this.#child = spawn(process.execPath, [...options, EXECUTABLE, "operator", ...always, ...flags], {
      env: { ...process.env, KUBECONFIG: kubeconfig },
      stdio: ["ignore", "ignore", "inherit"],
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      const ended = once(this.#child, "exit");
      this.#child.kill("SIGTERM");
      await ended;
    }
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
