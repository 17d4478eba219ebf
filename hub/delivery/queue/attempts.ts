import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { InFlight } from "../../../node/contract/in-flight.ts";
import { Mutex } from "../../../common/concurrency.ts";
import type { Claim } from "../../cluster/ownership.ts";
import type { Task } from "./backlog.ts";
import { keysBelow, saveWrites, type Writes } from "./rows.ts";

type Target = Pick<Task, "personId" | "position">;

/**
 * Marks the waiting messages of one partition that may have reached their channel, so that they are never reported as
 * cancelled (adr/0043). A mark that ends before the next `save` costs no write.
 */
export class Attempts {
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #claim: Claim;
  /** The value says whether the store may have the mark's row. */
  readonly #marks = new InFlight<string, boolean>();
  readonly #running = new InFlight<string, true>();
  readonly #writes: Writes = new Map();
  readonly #saving = new Mutex();
  /** The next write, which serves all who wait for it. */
  #nextSave: Promise<void> | undefined;

  constructor(store: KeyValueStore, prefix: string, claim: Claim) {
    this.#store = store;
    this.#prefix = prefix;
    this.#claim = claim;
  }

  async load(): Promise<void> {
    for await (const keys of keysBelow(this.#store, this.#prefix)) for (const key of keys) this.#marks.set(key, true);
  }

  has(target: Target): boolean {
    return this.#marks.has(this.#keyOf(target));
  }

  isRunning(target: Target): boolean {
    return this.#running.has(this.#keyOf(target));
  }

  setRunning(target: Target, isRunning: boolean): void {
    if (isRunning) this.#running.set(this.#keyOf(target), true);
    else this.#running.delete(this.#keyOf(target));
  }

  /** Marks a message, and returns whether its mark still has to be saved. */
  add(task: Task): boolean {
    const key = this.#keyOf(task);
    if (this.#marks.has(key)) return this.#writes.has(key);
    this.#marks.set(key, this.#writes.has(key));
    this.#writes.set(key, `{"pseudonym":"${task.pseudonym}"}`);
    return true;
  }

  /** Marks a message only in memory, for a reason that every later owner will see too. */
  assume(target: Target): void {
    if (!this.has(target)) this.#marks.set(this.#keyOf(target), false);
  }

  clear(target: Target): void {
    if (this.#marks.size > 0) this.#clear(this.#keyOf(target));
  }

  forget(personId: string): void {
    for (const key of this.#marks.keys()) if (key.startsWith(personId, this.#prefix.length)) this.#clear(key);
  }

  /** Resolves when the present marks are durable. */
  save(): Promise<void> {
    const save = (): Promise<void> => {
      this.#nextSave = undefined;
      for (const [key, value] of this.#writes) if (value !== undefined) this.#marks.set(key, true);
      return saveWrites(this.#store, this.#claim, this.#writes);
    };
    return (this.#nextSave ??= this.#saving.run(save));
  }

  #clear(key: string): void {
    const isStored = this.#marks.get(key);
    this.#marks.delete(key);
    if (isStored === true) this.#writes.set(key, undefined);
    else if (isStored === false) this.#writes.delete(key);
  }

  #keyOf({ personId, position }: Target): string {
    return `${this.#prefix}${personId}/${position}`;
  }
}
