import type { ChildProcess } from "node:child_process";
import { type LocalMember, startMember } from "./local-cluster.ts";

const RESTART_DELAY_MS = 1_000;
/** A member that has not exited after this time is killed. */
const STOP_TIMEOUT_MS = 10_000;

/**
 * Supervises the processes of a local cluster. A killed member is restarted, as an init system would do. A failed
 * member is not, because the cause would persist. Any exit before the cluster is ready stops the whole cluster.
 */
export class LocalSupervisor {
  readonly #members: readonly LocalMember[];
  readonly #defaults: NodeJS.ProcessEnv;
  readonly #report: (line: string) => void;
  readonly #running = new Map<LocalMember, ChildProcess>();
  readonly #waiting = new Set<NodeJS.Timeout>();
  #begun = false;
  #stopping = false;
  #failed: LocalMember | undefined;
  #onEnded: () => void = () => undefined;
  /** Resolves when all processes have exited and none will be restarted. */
  readonly ended = new Promise<void>((resolve) => {
    this.#onEnded = resolve;
  });

  constructor(members: readonly LocalMember[], defaults: NodeJS.ProcessEnv, report: (line: string) => void) {
    this.#members = members;
    this.#defaults = defaults;
    this.#report = report;
  }

  /** The member whose failure stopped the cluster. */
  get failed(): LocalMember | undefined {
    return this.#failed;
  }

  start(): void {
    for (const member of this.#members) this.#start(member);
  }

  /** Marks the cluster as ready. From now on, it keeps running when a member exits. */
  begin(): void {
    this.#begun = true;
  }

  /** Stops the members gracefully, and kills those that do not exit in time. */
  stop(): void {
    if (this.#stopping) return;
    this.#stopping = true;
    for (const timer of this.#waiting) clearTimeout(timer);
    this.#waiting.clear();
    for (const child of this.#running.values()) child.kill("SIGTERM");
    setTimeout(() => {
      for (const child of this.#running.values()) child.kill("SIGKILL");
    }, STOP_TIMEOUT_MS).unref();
    if (this.#running.size === 0) this.#onEnded();
  }

  #start(member: LocalMember): void {
    const child = startMember(member, this.#members, this.#defaults);
    this.#running.set(member, child);
    child.once("error", () => this.#ended(member, "failed", "could not be started"));
    child.once("exit", (code, signal) => {
      if (signal !== null) this.#ended(member, "killed", `was killed by ${signal}`);
      else this.#ended(member, code === 0 ? "killed" : "failed", `exited with status ${code}`);
    });
  }

  #ended(member: LocalMember, kind: "killed" | "failed", how: string): void {
    if (!this.#running.delete(member)) return;
    const last = this.#running.size === 0 && this.#waiting.size === 0;
    if (this.#stopping) {
      if (last) this.#onEnded();
    } else if (!this.#begun || (kind === "failed" && last)) {
      this.#failed = member;
      this.stop();
    } else if (kind === "failed") {
      this.#report(`Member ${member.name} ${how}. See its log: ${member.logFile}`);
    } else {
      this.#report(`Member ${member.name} ${how}; restarting it`);
      const timer = setTimeout(() => {
        this.#waiting.delete(timer);
        this.#start(member);
      }, RESTART_DELAY_MS);
      this.#waiting.add(timer);
    }
  }
}
