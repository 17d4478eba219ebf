import type { Environment } from "../environment.ts";

interface Group {
  readonly ready: number;
  durable: boolean;
  readonly whenDurable: () => void;
}

/**
 * Preserves the order of the core's `Ready` batches while they are written to the log. A batch counts as persisted only
 * when all earlier ones are, even if it had nothing to write.
 */
export class PersistQueue {
  readonly #environment: Pick<Environment, "now">;
  #groups: Group[] = [];
  #lastWriteMs = Infinity;

  constructor(environment: Pick<Environment, "now">) {
    this.#environment = environment;
  }

  /** The duration of the last write if the disk is idle, and otherwise Infinity. */
  get nextWriteMs(): number {
    return this.#groups.length === 0 ? this.#lastWriteMs : Infinity;
  }

  get length(): number {
    return this.#groups.length;
  }

  /** Adds a batch with nothing to write. It is durable once its predecessors are. */
  nothing(ready: number, whenDurable: () => void): void {
    this.#groups.push({ ready, durable: true, whenDurable });
    this.#flush();
  }

  /** Adds a batch that is being written. Call the returned function once it is durable. */
  writing(ready: number, whenDurable: () => void): () => void {
    const group: Group = { ready, durable: false, whenDurable };
    this.#groups.push(group);
    const beganAt = this.#environment.now();
    return () => {
      this.#lastWriteMs = this.#environment.now() - beganAt;
      group.durable = true;
      this.#flush();
    };
  }

  #flush(): void {
    while (this.#groups[0]?.durable === true) {
      const group = this.#groups.shift();
      group?.whenDurable();
    }
  }
}
