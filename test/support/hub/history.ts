import { randomBytes } from "node:crypto";
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import { openEngine } from "../../../hub/history/open.ts";
import type { OpenOptions } from "../../../hub/history/model/options.ts";
import { ignore } from "../../../common/concurrency.ts";
import { Concord } from "../../../node/index.ts";
import { temporaryFolder } from "../folder.ts";
import { isInjected, StorageFaults } from "./faults.ts";

/** A history alone: a real engine on a store in memory and a folder, with every storage operation open to faults. */
export class TestHistory extends StorageFaults implements AsyncDisposable {
  readonly directory = temporaryFolder();
  readonly store: Concord;
  engine!: Engine;
  /** The store as the present engine sees it, with its faults. */
  engineStore!: Concord;
  readonly #options: OpenOptions;

  private constructor(store: Concord, options: OpenOptions) {
    super();
    this.store = store;
    this.#options = options;
  }

  /** Nothing is flushed by time, so the test decides what is in the journal. */
  static async open(options: OpenOptions = {}, limits: { quotaBytes?: number } = {}): Promise<TestHistory> {
    const store = await Concord.open({ memory: true, ...limits });
    const history = new TestHistory(store, { partitions: 1, flushAfterMs: Infinity, ...options });
    await history.#start();
    return history;
  }

  /** Cancels an armed fault, and waits until an earlier one has had all of its effects. */
  async calm(): Promise<void> {
    this.disarm();
    await this.settled();
    await nextIteration();
    await this.recover();
  }

  async recover(): Promise<void> {
    while (this.isCrashed)
      await this.restart().catch((error: unknown) => {
        if (!isInjected(error)) throw error;
      });
  }

  async crashAndRestart(): Promise<void> {
    this.crash();
    await this.recover();
  }

  /** Fills a store that has a quota of a few MiB, and returns the function that frees the space again. */
  async fillStore(): Promise<() => Promise<unknown>> {
    const { store } = this;
    await expect(async () => {
      for (let at = 0; at < 100; at++) await store.put(`filler/${at}`, randomBytes(2 ** 18));
    }).rejects.toMatchObject({ code: "CONCORD_NO_SPACE", outcome: "failed" });
    return async () => store.compact((await store.delete({ prefix: "filler/" })).revision);
  }

  async restart(): Promise<void> {
    await this.#stop();
    await this.#start();
  }

  /** Returns the number of the oldest entry that the journal still has. */
  async firstJournalEntry(): Promise<number | undefined> {
    const [row] = await this.store.list({ prefix: "journal/entries/" }, { keysOnly: true });
    return row && Number(row.key.split(":").at(-1));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.crash();
    // A failed test may still hold an operation, so this does not wait for the engine.
    void this.engine.close().catch(ignore);
    await this.settled();
    await this.store.close();
  }

  async #stop(): Promise<void> {
    await this.engine.close().catch((error: unknown) => {
      if (!isInjected(error)) throw error;
    });
    this.crash();
    await this.settled();
  }

  async #start(): Promise<void> {
    const storage = this.attach(this.store, "journal/");
    this.engineStore = storage.store;
    try {
      this.engine = await openEngine({ dataDir: this.directory, ...storage, ...this.#options });
    } catch (error) {
      this.crash();
      throw error;
    }
  }
}
