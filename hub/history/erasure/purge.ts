import { setTimeout as sleep } from "node:timers/promises";
import { op } from "../../../node/client/store/operations.ts";
import type { DeleteOperation } from "../../../node/contract/operations.ts";
import type { Concord } from "../../../node/index.ts";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Logger } from "../../../common/observability/log.ts";

/** How long a purge is delayed, so that paginated reads can finish before their revision is compacted. */
const GRACE_MS = 2000;
/** The pause between purges. Each purge rewrites the whole store, so the erasures in this period share the next one. */
const PAUSE_MS = 30_000;

/**
 * Purges erased data from the revision history and the disk of a store that the hub or the library owns.
 *
 * A marker key exists while the disk is known to be clean. An erasure deletes the marker, which works even in a full
 * store. If the marker is missing on startup, after a crash or an upgrade from a release that never purged, a purge
 * runs.
 */
export class Purge {
  readonly #store: Concord;
  readonly #key: string;
  readonly #logger: Logger | undefined;
  readonly #closing = new AbortController();
  /** The revision up to which a purge is due, or undefined if the disk is clean. */
  #due: number | undefined;
  #writes = 0;
  #running: Promise<void> | undefined;

  private constructor(store: Concord, key: string, logger: Logger | undefined) {
    this.#store = store;
    this.#key = key;
    this.#logger = logger;
  }

  /** Opens the purger. `isNew` means that the history has just been created, so there is nothing to purge. */
  static async open(store: Concord, key: string, isNew: boolean, logger: Logger | undefined): Promise<Purge> {
    const purge = new Purge(store, key, logger);
    if (isNew) await store.put(key, "");
    else if ((await store.read(key)) === undefined) purge.#request(0);
    return purge;
  }

  /** Runs a transaction that deletes personal data, and schedules a purge. The transaction must include `reminder`. */
  async after(write: (reminder: DeleteOperation) => Promise<unknown>): Promise<void> {
    this.#writes += 1;
    try {
      await write(op.delete(this.#key));
    } finally {
      this.#writes -= 1;
      this.#request(GRACE_MS);
    }
  }

  /** Discards the store's history up to the last erasure, so that a snapshot has no trace of it. */
  async compactErased(): Promise<void> {
    if (this.#due !== undefined) await this.compact(this.#due);
  }

  async compact(revision: number = this.#store.status().revision): Promise<void> {
    await this.#store.compact(revision).catch((error: unknown) => {
      if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
    });
  }

  /** Runs any pending purge immediately, because a closed store would keep the erased data on its disk. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
    if (this.#due !== undefined) await this.#purge(this.#due);
  }

  #request(delayMs: number): void {
    this.#due = this.#store.status().revision;
    this.#running ??= this.#run(delayMs);
  }

  async #run(delayMs: number): Promise<void> {
    const { signal } = this.#closing;
    const pause = (ms: number): Promise<boolean> => sleep(ms, true, { signal, ref: false }).catch(() => false);
    for (let due = this.#due; due !== undefined && (await pause(delayMs)); due = this.#due) {
      await this.#purge(due);
      await pause(PAUSE_MS);
      delayMs = GRACE_MS;
    }
    this.#running = undefined;
  }

  async #purge(revision: number): Promise<void> {
    try {
      await this.compact(revision);
      await this.#store.purge();
    } catch (error) {
      const detail = (error as Error).message;
      this.#logger?.error("Erased keys are still on the disk", { event: "erasure.purge_failed", detail });
      return;
    }
    if (this.#due !== revision || this.#writes > 0) return;
    this.#due = undefined;
    // If the marker cannot be written, the only cost is another purge on the next start.
    await this.#store.put(this.#key, "").catch(ignore);
  }
}
