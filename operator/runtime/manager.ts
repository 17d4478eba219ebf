import type { Controller } from "./controller.ts";
import type { HealthServer } from "./health.ts";
import type { LeaderElector } from "./leader-election.ts";
import type { Logger } from "./logger.ts";

/** A source that fills caches. */
export interface Source {
  start(): void;
  readonly hasSynced: boolean;
  waitForSync(): Promise<void>;
  close(): Promise<void>;
}

export interface ManagerParts {
  readonly source: Source;
  readonly controllers: readonly Controller[];
  /** If undefined, this is the only process and it is the leader. */
  readonly elector: LeaderElector | undefined;
  readonly health: HealthServer | undefined;
  readonly log: Logger;
  /** Called when this process has become the leader. */
  readonly onLeading?: () => void;
}

/** Time that running reconciles get to finish during shutdown. */
const SHUTDOWN_MS_MAX = 20_000;

/** Starts the operator's components in order, and stops them in reverse order. */
export class Manager {
  readonly #parts: ManagerParts;

  constructor(parts: ManagerParts) {
    this.#parts = parts;
  }

  /**
   * Runs until the signal is aborted or leadership is lost. A standby keeps its caches warm, so that it can take over
   * immediately.
   *
   * @returns `lost` if another process may now be the leader, in which case this one must exit without further writes
   */
  async run(signal: AbortSignal): Promise<"stopped" | "lost"> {
    const { source, controllers, elector, health, log } = this.#parts;
    const stopped = new Promise<"stopped">((resolve) => {
      if (signal.aborted) resolve("stopped");
      signal.addEventListener("abort", () => resolve("stopped"), { once: true });
    });
    await health?.open();
    source.start();
    let outcome: "stopped" | "lost" = "stopped";
    try {
      const leading = Promise.all([source.waitForSync(), elector?.acquire()]).then(() => "leading" as const);
      // After a stop, closing the components rejects this promise, and nothing awaits it.
      leading.catch(() => undefined);
      if ((await Promise.race([leading, stopped])) === "stopped") return outcome;
      log.info({ event: "operator.started" }, "Caches synced, starting controllers");
      this.#parts.onLeading?.();
      for (const controller of controllers) controller.start();
      const lost = elector?.lost.then(() => "lost" as const);
      outcome = await Promise.race(lost === undefined ? [stopped] : [stopped, lost]);
      return outcome;
    } finally {
      await this.#close(outcome);
    }
  }

  async #close(outcome: "stopped" | "lost"): Promise<void> {
    const { source, controllers, elector, health, log } = this.#parts;
    const closing = (async () => {
      await Promise.all(controllers.map((controller) => controller.close()));
      // The lease is released only after all controllers have stopped.
      if (outcome === "stopped") await elector?.close();
      await source.close();
      await health?.close();
    })();
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<"late">((resolve) => {
      timer = setTimeout(() => resolve("late"), SHUTDOWN_MS_MAX);
    });
    if ((await Promise.race([closing, late])) === "late")
      log.warn({ event: "process.shutdown_timed_out" }, "Shutdown timed out");
    clearTimeout(timer);
  }
}
