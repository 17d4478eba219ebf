import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ignore } from "../../common/concurrency.ts";
import { isStoreFull, isTemporary } from "../../common/errors.ts";
import type { Engine } from "../history/internal.ts";
import type { Times } from "./times.ts";

/**
 * The kind of rejected request. `writes` may have included an opt-out. `workers` are other calls that a bot may have
 * needed.
 */
type Kind = "writes" | "workers";

/** A rejected poll is retried within a minute, unless its account has changed or its channel is down. */
const POLL_WAIT_MS = 120_000;

/** Tracks when any hub in the cluster last rejected work because of its own state, such as a full store (ADR 20). */
export class Refusals {
  readonly #engine: Engine;
  readonly #times: Times;
  readonly #store: KeyValueStore;
  /** This key exists while bulk messages wait, so that a restart does not end the wait. */
  readonly #key: string;
  #isSaved = false;
  readonly #lastMs: Record<Kind, number> = { writes: -Infinity, workers: -Infinity };
  readonly #toldMs = { ...this.#lastMs };
  /** The time at which each account's poll was refused, until it has stored a batch again. */
  readonly #polls = new Map<string, number>();
  readonly #tellAll: (kind: Kind) => Promise<void>[];

  constructor(engine: Engine, times: Times, store: KeyValueStore, prefix: string) {
    [this.#engine, this.#times, this.#store, this.#key] = [engine, times, store, `${prefix}refused`];
    this.#tellAll = engine.hubs.atEach("refused", (kind: Kind) => {
      this.#lastMs[kind] = performance.now();
      return Promise.resolve();
    });
  }

  async load(): Promise<void> {
    this.#isSaved = (await this.#store.read(this.#key)) !== undefined;
    if (this.#isSaved) this.#lastMs.writes = performance.now();
  }

  /** The remaining time that bulk messages must wait, so that the channel can first redeliver a rejected opt-out. */
  get bulkWaitMs(): number {
    return Math.max(0, this.#times.catchUpMs - this.msSince("writes"));
  }

  /**
   * The clock for the expiry of bulk messages. It stops after a rejected write, until they have had time to be sent.
   */
  get bulkClockMs(): number {
    const sinceMs = this.msSince("writes");
    return Date.now() - (sinceMs < 2 * this.#times.catchUpMs ? sinceMs : 0);
  }

  msSince(...kinds: Kind[]): number {
    if (kinds.includes("writes") && this.#engine.space.isRefusingWrites) return 0;
    return performance.now() - Math.max(...kinds.map((kind) => this.#lastMs[kind]));
  }

  /**
   * Renews the record of ongoing rejections, and saves whether bulk messages must wait. It runs with each checkpoint.
   */
  async update(): Promise<void> {
    for (const [name, atMs] of this.#polls) if (atMs < performance.now() - POLL_WAIT_MS) this.#polls.delete(name);
    if (this.#engine.space.isRefusingWrites || this.#polls.size > 0) this.#note("writes");
    const isWaiting = this.bulkWaitMs > 0;
    if (isWaiting === this.#isSaved) return;
    const saved = isWaiting ? this.#store.put(this.#key, "") : this.#store.delete(this.#key);
    await saved.then(() => (this.#isSaved = isWaiting), ignore);
  }

  /**
   * Records a failed API request if the hub was at fault. One caller's rate limit does not count.
   *
   * @param neededBy - who depends on the request's route
   */
  noteFailure(neededBy: "channels" | "workers" | undefined, error: unknown): void {
    if (isStoreFull(error)) this.#note(neededBy === "channels" ? "writes" : "workers");
    else if (neededBy === "workers" && isTemporary(error) && error.code !== "CONCORD_TOO_MANY_REQUESTS")
      this.#note("workers");
  }

  /** Waits until the events of a poll are stored, and records whether the hub has refused them. */
  async watchPoll(account: string, stored: Promise<void>): Promise<void> {
    await stored.catch((error: unknown) => {
      if (isStoreFull(error) || this.#engine.space.isRefusingWrites) {
        this.#polls.set(account, performance.now());
        this.#note("writes");
      }
      throw error;
    });
    if (this.#polls.delete(account)) this.#note("writes");
  }

  /** Records a rejection and notifies all hubs. */
  #note(kind: Kind): void {
    const nowMs = (this.#lastMs[kind] = performance.now());
    if (nowMs - this.#toldMs[kind] < this.#times.retryMs / 10) return;
    this.#toldMs[kind] = nowMs;
    for (const told of this.#tellAll(kind)) told.catch(ignore);
  }
}
