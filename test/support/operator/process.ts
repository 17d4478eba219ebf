import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Child, EXECUTABLE } from "../child.ts";
import type { FakeCluster } from "../fake-apiserver/index.ts";
import { temporaryFolder } from "../folder.ts";

/** Runs an operator in a process of its own, as in production. It expects the members' APIs on port 2379. */
export class OperatorProcess {
  readonly #child: Child;

  /** @param options - Node.js options */
  constructor(fake: FakeCluster, flags: readonly string[] = [], options: readonly string[] = []) {
    const kubeconfig = join(temporaryFolder(), "kubeconfig");
    writeFileSync(kubeconfig, fake.kubeconfig);
    const always = ["--image=concord:test", "--leader-election=false", "--metrics-address=127.0.0.1:0"];
    this.#child = Child.node([...options, EXECUTABLE, "operator", ...always, ...flags], {
      env: { ...process.env, KUBECONFIG: kubeconfig },
      stdio: ["ignore", "ignore", "inherit"],
    });
  }

  get pid(): number {
    return this.#child.pid;
  }

  async stop(): Promise<void> {
    await this.#child.stop("SIGTERM");
  }
}
