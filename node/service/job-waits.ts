import { ConcordError } from "../../common/errors.ts";
import { JOB_WAIT_MS, keysOfJob, STATE } from "../contract/queue-layout.ts";
import { bytesOfLatin1, folderRange, latin1 } from "../machine/key-range.ts";
import { realTimer } from "../runtime/fake-timers.ts";
import type { NodeApi, Watch } from "../runtime/node-api.ts";
import type { Authorizer } from "./access/authorizer.ts";
import type { Guard, Guards } from "./access/guards.ts";
import type { Principal } from "./principal.ts";

/** A job that is still unclaimed after this time wakes another worker, because the first one may be gone. */
const REMINDER_MS = 1_000;

/** Ends the wait of one worker. */
type Wake = (error?: Error) => void;

/** Keeps the idle workers of this member in line, and wakes one of them for each job that becomes ready (adr/0076). */
export class JobWaits {
  readonly #node: NodeApi;
  readonly #authorizer: Authorizer;
  readonly #guards: Guards;
  readonly #lines = new Map<string, Line>();

  constructor(node: NodeApi, authorizer: Authorizer, guards: Guards) {
    this.#node = node;
    this.#authorizer = authorizer;
    this.#guards = guards;
  }

  /**
   * Resolves when the worker should ask for jobs again, which includes the end of the wait and an abort.
   *
   * @param revision - the revision at which the worker found no further job
   */
  async wait(principal: Principal, prefixBytes: Uint8Array, revision: number, signal: AbortSignal): Promise<void> {
    const prefix = latin1(prefixBytes);
    const accesses = [{ type: "read", range: folderRange(prefix + STATE) }] as const;
    await this.#authorizer.authorize(principal, accesses);
    if (signal.aborted) return;
    const line = this.#lines.getOrInsertComputed(prefix, () => new Line(this.#node, prefix, revision));
    const { promise, resolve, reject } = Promise.withResolvers<undefined>();
    const wake: Wake = (error) => {
      if (line.leave(wake)) this.#lines.delete(prefix);
      if (error === undefined) resolve(undefined);
      else reject(error);
    };
    line.waiters.add(wake);
    const end = (): void => wake();
    const cancelTimer = realTimer(JOB_WAIT_MS, false, end);
    signal.addEventListener("abort", end);
    let guard: Guard | undefined;
    try {
      guard = this.#guards.add(principal, accesses, wake);
      await promise;
    } finally {
      end();
      cancelTimer();
      signal.removeEventListener("abort", end);
      guard?.release();
    }
  }
}

/** The workers that wait for one queue. They share a watch, so one who joins later has missed no job. */
class Line {
  readonly waiters = new Set<Wake>();
  readonly #node: NodeApi;
  readonly #prefix: string;
  readonly #watch: Watch;
  /** The jobs for which a worker was woken, and which may still be unclaimed. */
  readonly #announced = new Set<string>();
  #cancelReminder: (() => void) | undefined;

  constructor(node: NodeApi, prefix: string, revision: number) {
    this.#node = node;
    this.#prefix = prefix;
    const filter = { previous: false, filterPut: false, filterDelete: false };
    this.#watch = node.watch({ ...folderRange(prefix + STATE), ...filter, startRevision: revision + 1 });
    this.#follow().then(
      () => this.#wakeAll(this.#watch.end?.reason === "stopped" ? new ConcordError("CONCORD_STOPPED") : undefined),
      (error: unknown) => this.#wakeAll(error as Error),
    );
  }

  /** Returns whether the last waiter has now left, which ends the line. */
  leave(wake: Wake): boolean {
    if (!this.waiters.delete(wake) || this.waiters.size > 0) return false;
    this.#watch.cancel();
    this.#cancelReminder?.();
    return true;
  }

  async #follow(): Promise<void> {
    const folderAt = this.#prefix.length + STATE.length;
    for (let batch = await this.#watch.next(); batch !== undefined; batch = await this.#watch.next()) {
      const keys = batch.events.map(({ event }) => latin1(event.row.key));
      for (const id of new Set(keys.map((key) => key.slice(key.indexOf("/", folderAt) + 1)))) this.#announce(id);
    }
  }

  #announce(id: string): void {
    const { job, claim } = keysOfJob(this.#prefix, id);
    this.#announced.delete(id);
    if (this.waiters.size === 0 || !this.#exists(job) || this.#exists(claim)) return;
    this.#announced.add(id);
    this.#cancelReminder ??= realTimer(REMINDER_MS, true, () => {
      this.#cancelReminder = undefined;
      try {
        for (const each of [...this.#announced]) this.#announce(each);
      } catch (error) {
        this.#wakeAll(error as Error);
      }
    });
    this.waiters.values().next().value?.();
  }

  #exists(key: string): boolean {
    const found = this.#node.getLocal(bytesOfLatin1(key));
    return found.ok && found.reply.type === "range" && found.reply.count > 0;
  }

  #wakeAll(error: Error | undefined): void {
    for (const wake of this.waiters) wake(error);
  }
}
