import { until } from "../support/wait.ts";
import { SLOW } from "./released/program.ts";

/** Rejects if the application would see the write fail. */
export type Put = (key: string, value: string) => Promise<unknown>;

/** Applications that each put new keys sequentially, and record the outcomes. */
export class Writers {
  static readonly PREFIX = "load/";
  /** The acknowledged keys. Each key's value is the key itself. */
  readonly acknowledged: string[] = [];
  readonly failures: unknown[] = [];
  /** The figures of each finished phase. */
  readonly phases: { phase: string; acknowledged: number; failed: number; slowestMs: number }[] = [];
  readonly #running = new Set<{ count: number }>();
  #current = { acknowledged: 0, failed: 0, slowestMs: 0 };
  #nextKey = 0;

  /** Starts a writer for each function. Disposing of the result stops them after their current writes. */
  start(puts: readonly Put[]): AsyncDisposable {
    const end = new AbortController();
    const ended = Promise.all(puts.map((put) => this.#write(put, end.signal)));
    return {
      [Symbol.asyncDispose]: async () => {
        end.abort();
        await ended;
      },
    };
  }

  /** Waits for twenty more responses for every writer, so that each one exercises the cluster's current state. */
  async progress(): Promise<void> {
    const goals = [...this.#running].map((writer) => ({ writer, goal: writer.count + 20 }));
    await until(() => goals.every(({ writer, goal }) => writer.count >= goal), SLOW);
  }

  async endPhase(phase: string): Promise<void> {
    await this.progress();
    this.phases.push({ phase, ...this.#current });
    this.#current = { acknowledged: 0, failed: 0, slowestMs: 0 };
  }

  async #write(put: Put, end: AbortSignal): Promise<void> {
    const writer = { count: 0 };
    this.#running.add(writer);
    for (; !end.aborted; writer.count += 1) {
      const key = `${Writers.PREFIX}${this.#nextKey++}`;
      const at = performance.now();
      try {
        await put(key, key);
      } catch (error) {
        this.failures.push(error);
        this.#current.failed += 1;
        // One failure fails the test, and a client that fails immediately would otherwise starve the event loop.
        writer.count = Infinity;
        break;
      }
      this.acknowledged.push(key);
      this.#current.acknowledged += 1;
      this.#current.slowestMs = Math.max(this.#current.slowestMs, Math.round(performance.now() - at));
    }
    this.#running.delete(writer);
  }
}
