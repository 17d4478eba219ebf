import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { localMembers, type LocalMember, PORT_STEP, startMember } from "../../node/cli/local-cluster.ts";
import { temporaryFolder } from "../support/folder.ts";
import { reservePort } from "../support/free-port.ts";
import { until } from "../support/wait.ts";
import { EtcdClient, type EndpointStatus } from "./etcd-client.ts";

/** `fetch` blocks some ports below 7,000, and port 10,080, as browsers do. */
const PORT_MIN = 7_000;
const PORT_RANGE = 3_000;
const PORT_TRIES = 20;
const POLL_TIMEOUT_MS = 1_000;
/** This only detects hangs, so it is long enough for a machine that is paused. */
export const PATIENCE_MS = 180_000;
const WAIT = { timeoutMs: PATIENCE_MS, intervalMs: 40 };

/** How a process exited. */
export interface Ended {
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
  /** Time from the signal to the exit. */
  readonly afterMs: number;
}

/** A cluster of `concord node` processes on this machine, each with its own data directory and ports. */
export class ProcessCluster {
  readonly directory: string;
  readonly members: readonly LocalMember[];
  readonly #processes = new Map<string, ChildProcess>();
  readonly #clients = new Map<string, EtcdClient>();

  private constructor(directory: string, members: readonly LocalMember[]) {
    this.directory = directory;
    this.members = members;
    for (const { name, clientUrl } of members) this.#clients.set(name, new EtcdClient(clientUrl));
  }

  /**
   * Finds free ports and starts every member. Call `healthy` to wait until they have formed a cluster.
   *
   * @param prepare - prepares the data directories before the members start
   */
  static async start(
    size = 3,
    prepare: (members: readonly LocalMember[]) => Promise<void> = () => Promise.resolve(),
  ): Promise<ProcessCluster> {
    const directory = temporaryFolder();
    const cluster = new ProcessCluster(directory, await freeMembers(directory, size));
    await prepare(cluster.members);
    for (const member of cluster.members) cluster.run(member);
    return cluster;
  }

  get endpoints(): string[] {
    return this.members.map(({ clientUrl }) => clientUrl);
  }

  run(member: LocalMember): ChildProcess {
    const child = startMember(member, this.members);
    this.#processes.set(member.name, child);
    return child;
  }

  processOf(member: LocalMember): ChildProcess {
    const child = this.#processes.get(member.name);
    if (child === undefined) throw new Error(`${member.name} was not started`);
    return child;
  }

  /** Sends a signal and waits for the process to exit. */
  async end(member: LocalMember, signal: "SIGKILL" | "SIGTERM"): Promise<Ended> {
    const child = this.processOf(member);
    const at = performance.now();
    if (child.exitCode === null && child.signalCode === null) {
      const exit = once(child, "exit");
      child.kill(signal);
      await exit;
    }
    return { status: child.exitCode, signal: child.signalCode, afterMs: performance.now() - at };
  }

  async status(member: LocalMember): Promise<EndpointStatus | undefined> {
    return this.#clients
      .get(member.name)
      ?.status(POLL_TIMEOUT_MS)
      .catch(() => undefined);
  }

  /** Waits for a member that reports itself as the leader. */
  async leader(): Promise<LocalMember> {
    const find = async (): Promise<LocalMember | undefined> => {
      for (const member of this.members) {
        const status = await this.status(member);
        if (status !== undefined && status.leader === status.memberId) return member;
      }
      return undefined;
    };
    return until(find, { ...WAIT, what: `a leader in ${this.directory}` });
  }

  /** Waits until every member votes, follows the same leader, has caught up, and accepts writes. */
  async healthy(): Promise<void> {
    const check = async (): Promise<boolean> => {
      const all = await Promise.all(this.members.map(async (member) => this.status(member)));
      const leader = all[0]?.leader ?? "0";
      const furthest = Math.max(...all.map((status) => status?.appliedIndex ?? 0));
      const agree = (status: EndpointStatus | undefined): boolean =>
        status !== undefined && status.leader === leader && !status.learner && status.appliedIndex > furthest - 5_000;
      if (leader !== "0" && all.every(agree) && (await this.#writable())) return true;
      throw new Error(JSON.stringify(all.map((status) => status ?? "no response")));
    };
    await until(check, { ...WAIT, what: `a healthy cluster in ${this.directory}` });
  }

  async #writable(): Promise<boolean> {
    const writes = [...this.#clients.values()].map(async (client) => client.put("healthy", "", POLL_TIMEOUT_MS));
    return (await Promise.allSettled(writes)).every(({ status }) => status === "fulfilled");
  }

  async killAll(): Promise<void> {
    const started = this.members.filter(({ name }) => this.#processes.has(name));
    await Promise.all(started.map((member) => this.end(member, "SIGKILL")));
  }

  /** Kills every process and, unless `keep` is set, removes the data. */
  async stop(keep = false): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    await this.killAll();
    if (!keep) rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Picks ports below the ephemeral range. Another process may hold some, so it tries several ranges. */
export async function freeMembers(directory: string, size: number, portStep = PORT_STEP): Promise<LocalMember[]> {
  for (let tries = 1; ; tries += 1) {
    const port = PORT_MIN + 2 * Math.floor((Math.random() * PORT_RANGE) / 2);
    const members = localMembers({ directory, members: size, port, portStep });
    const urls = members.flatMap(({ clientUrl, peerUrl }) => [clientUrl, peerUrl]);
    const reserved = await Promise.all(urls.map(async (url) => reservePort(Number(new URL(url).port))));
    if (!reserved.includes(false)) return members;
    if (tries >= PORT_TRIES) throw new Error(`Found no free ports for ${size} members in ${PORT_TRIES} attempts`);
  }
}
