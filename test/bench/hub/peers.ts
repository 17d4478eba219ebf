import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";
import { programPath } from "../../repository/programs.ts";
import { freePort } from "../../support/free-port.ts";
import { responseOf } from "../child.ts";

// Starts the servers that the hub is compared with.

export interface Peer extends AsyncDisposable {
  /** The processes whose CPU time and memory count. */
  readonly pids: readonly number[];
  readonly port: number;
}

/** Returns what the user has to install before `startQueue` can work, or undefined if nothing is missing. */
export function missingForQueue(): string | undefined {
  if (programPath("redis-server") === undefined)
    return "redis-server is not on the PATH. Install it, for example with: apt-get install redis-server";
  try {
    createRequire(import.meta.url).resolve("bullmq");
    return undefined;
  } catch {
    return "BullMQ is not installed. Run: npm install --no-save bullmq ioredis";
  }
}

/** Starts a server that forwards each request to `target`, and stores nothing. */
export function startBaseline(target: string): Promise<Peer> {
  return startServer("baseline.ts", [target], []);
}

/** Starts a sender that is built from express, BullMQ, and a Redis that syncs each write before it responds. */
export async function startQueue(target: string, directory: string): Promise<Peer> {
  const port = String(await freePort());
  const settings = { bind: "127.0.0.1", port, dir: directory, appendonly: "yes", appendfsync: "always", save: "" };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
  const redis = endingWithUs(spawn("redis-server", flags, { stdio: ["ignore", "pipe", "inherit"] }));
  await new Promise<void>((resolve, reject) => {
    let log = "";
    redis.once("exit", () => reject(new Error(`Redis exited before it was ready:\n${log}`)));
    redis.stdout?.on("data", (chunk: Buffer) => {
      if ((log += chunk.toString()).includes("Ready to accept connections")) resolve();
    });
  });
  return startServer("peer-server.ts", [target, port], [redis]);
}

async function startServer(script: string, words: string[], helpers: readonly ChildProcess[]): Promise<Peer> {
  const server = endingWithUs(fork(join(import.meta.dirname, script), words));
  const processes = [server, ...helpers];
  return {
    pids: processes.map(({ pid }) => pid!),
    port: await responseOf<number>(server),
    async [Symbol.asyncDispose]() {
      for (const child of processes) if (child.kill("SIGKILL")) await once(child, "exit");
    },
  };
}

function endingWithUs(child: ChildProcess): ChildProcess {
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  return child.once("exit", () => process.off("exit", kill));
}
