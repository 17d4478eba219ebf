import { invariant } from "../../../common/assert.ts";
import type { Index } from "../../raft/types.ts";
import { LogState } from "../log-state.ts";
import type { LogGroup, LogIdentity, LogStats, LogStore } from "../log-store.ts";

type Done = (error: Error | undefined) => void;

/**
 * A log that stores nothing, for in-memory nodes. It enforces the same rules and completion order as the durable log.
 * The Raft core keeps the entries.
 */
export class MemoryLogStore implements LogStore {
  readonly #state: LogState;
  readonly #defer: (action: () => void) => void;
  readonly full = false;
  readonly mayEndSegment = true;
  #waiting: Done[] = [];
  #closing = false;
  #groups = 0;
  #format = 1;

  /**
   * @param defer runs an action after the present call has returned. A simulator injects its own.
   * @default setImmediate
   */
  constructor(identity: LogIdentity, defer: (action: () => void) => void = setImmediate) {
    this.#state = new LogState(identity);
    this.#defer = defer;
  }

  append(group: LogGroup, done: Done): void {
    invariant(!this.#closing, "The log was used after close");
    this.#state.check(group);
    this.#state.apply(group);
    this.#groups += 1;
    this.#complete(done);
  }

  raiseFormat(format: number): void {
    this.#format = Math.max(this.#format, format);
  }

  get format(): number {
    return this.#format;
  }

  release(index: Index): void {
    invariant(index >= 0, "An index must not be negative");
  }

  exceedLimit(): void {
    // The log has no limit.
  }

  prepareSegment(): void {
    // There are no segments.
  }

  endSegment(done: Done): void {
    this.append({}, done);
  }

  removeReleased(): boolean {
    return true;
  }

  stats(): LogStats {
    return { segments: 0, bytes: 0, syncs: 0, groups: this.#groups };
  }

  close(done: Done): void {
    invariant(!this.#closing, "The log was closed twice");
    this.#closing = true;
    this.#complete(done);
  }

  /** Completes all calls from one event loop iteration together, in order. */
  #complete(done: Done): void {
    this.#waiting.push(done);
    if (this.#waiting.length > 1) return;
    this.#defer(() => {
      const completed = this.#waiting;
      this.#waiting = [];
      for (const each of completed) each(undefined);
    });
  }
}
