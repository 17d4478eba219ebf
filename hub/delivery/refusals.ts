import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ignore } from "../../common/concurrency.ts";
import { ConcordError } from "../../common/errors.ts";
import { type Engine, isStoreFull } from "../history/internal.ts";
import type { Times } from "./times.ts";

/** `writes` may have included an opt-out, and `workers` are other calls, on which a bot may have depended. */
type Kind = "writes" | "workers";

const WORKER_OPERATIONS = new Set(["reply", "context", "extend", "confirm"]);
/** A refused poll is repeated within a minute, unless its account has changed or its channel is down. */
const POLL_WAIT_MS = 120_000;

/** Returns whether an error is about the state of the hub, and not about the request. */
export const isHubsFault = (error: unknown): error is ConcordError =>
  isStoreFull(error) || (ConcordError.is(error) && (error.retryable || error.outcome === "unknown"));

/** Knows when any hub of the cluster has last refused work for reasons of its own (adr/0054). */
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

  /** How long bulk messages have to wait at least, so that a refused opt-out can arrive first. */
  get bulkWaitMs(): number {
    return Math.max(0, this.#times.catchUpMs - this.msSince("writes"));
  }

  /** The time by which bulk messages expire. It stands still after a refusal, until they have had a chance to be sent. */
  get bulkClockMs(): number {
    const sinceMs = this.msSince("writes");
    return Date.now() - (sinceMs < 2 * this.#times.catchUpMs ? sinceMs : 0);
  }

  msSince(...kinds: Kind[]): number {
    if (kinds.includes("writes") && this.#engine.space.isRefusingWrites) return 0;
    return performance.now() - Math.max(...kinds.map((kind) => this.#lastMs[kind]));
  }

  /** Records the refusals that continue. It runs with each checkpoint. */
  async update(): Promise<void> {
    for (const [name, atMs] of this.#polls) if (atMs < performance.now() - POLL_WAIT_MS) this.#polls.delete(name);
    if (this.#engine.space.isRefusingWrites || this.#polls.size > 0) this.#note("writes");
    const isWaiting = this.bulkWaitMs > 0;
    if (isWaiting === this.#isSaved) return;
    const saved = isWaiting ? this.#store.put(this.#key, "") : this.#store.delete(this.#key);
    await saved.then(() => (this.#isSaved = isWaiting), ignore);
  }

  /** Takes the error of a request to the API. One caller's rate limit says nothing about the hub. */
  noteFailure(operation: string, error: unknown): void {
    if (isStoreFull(error)) this.#note(operation === "receiveHook" ? "writes" : "workers");
    else if (WORKER_OPERATIONS.has(operation) && isHubsFault(error) && error.code !== "CONCORD_TOO_MANY_REQUESTS")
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

  /** A hub of 0.3.0 rejects the call, and continues as it always has. */
  #note(kind: Kind): void {
    const nowMs = (this.#lastMs[kind] = performance.now());
    if (nowMs - this.#toldMs[kind] < this.#times.retryMs / 10) return;
    this.#toldMs[kind] = nowMs;
    for (const told of this.#tellAll(kind)) told.catch(ignore);
  }
}
