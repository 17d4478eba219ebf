import { createInterface } from "node:readline";
import { ProcessCluster } from "../chaos/cluster.ts";
import { Child } from "../support/child.ts";

/** Kills leaders on request. A killed member restarts immediately, and the next kill waits for a healthy cluster. */
export class LeaderKills {
  readonly #cluster: ProcessCluster;
  #healthy: Promise<void>;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
    this.#healthy = cluster.healthy();
  }

  async healthy(): Promise<void> {
    await this.#healthy;
  }

  async kill(): Promise<void> {
    await this.#healthy;
    const leader = await this.#cluster.leader();
    await this.#cluster.end(leader, "SIGKILL");
    this.#cluster.run(leader);
    this.#healthy = this.#cluster.healthy();
    // The next caller gets the error.
    this.#healthy.catch(() => undefined);
  }

  /** Restarts every member gracefully, one at a time. */
  async restart(): Promise<void> {
    for (const member of this.#cluster.members) {
      await this.#healthy;
      await this.#cluster.end(member, "SIGTERM");
      this.#cluster.run(member);
      this.#healthy = this.#cluster.healthy();
    }
    await this.#healthy;
  }
}

/**
 * Runs a client program against three members. The program sends commands on its standard output: "HEALTHY" waits for a
 * healthy cluster, "KILL" kills the leader, and "RESTART" does a rolling restart. A line on its standard input confirms
 * each.
 *
 * @returns its other output lines and its exit status
 */
export async function runWithKills(
  program: string,
  args: (endpoints: readonly string[]) => readonly string[],
): Promise<{ readonly output: readonly string[]; readonly status: number | null }> {
  const cluster = await ProcessCluster.start();
  const kills = new LeaderKills(cluster);
  const child = new Child(program, args(cluster.endpoints), { stdio: ["pipe", "pipe", "inherit"] });
  const output: string[] = [];
  try {
    for await (const line of createInterface(child.process.stdout!)) {
      if (line === "HEALTHY") await kills.healthy();
      else if (line === "KILL") await kills.kill();
      else if (line === "RESTART") await kills.restart();
      else {
        output.push(line);
        continue;
      }
      child.process.stdin!.write("\n");
    }
    return { output, status: (await child.exited).status };
  } finally {
    await child[Symbol.asyncDispose]();
    await cluster.stop();
  }
}
