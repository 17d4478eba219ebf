import type { AuditEvent } from "./line.ts";

const WINDOW_MS = 60_000;
const DISTINCT_MAX = 1_000;

/** Aggregates equal events. The first in a minute is written immediately, and the rest become one line with a count. */
export class Repeats {
  readonly #write: (event: AuditEvent) => void;
  readonly #seen = new Map<string, { readonly event: AuditEvent; count: number }>();
  #window: NodeJS.Timeout | undefined;

  constructor(write: (event: AuditEvent) => void) {
    this.#write = write;
  }

  /**
   * Unauthenticated clients can cause unlimited distinct rejections, which would push everything else out of the files.
   * So events lose their details when there are too many distinct ones.
   *
   * @returns false if the limit is reached even without details
   */
  add(full: AuditEvent): boolean {
    const { event, operation, user, outcome, code } = full;
    return this.#count(full, DISTINCT_MAX) || this.#count({ event, operation, user, outcome, code }, 2 * DISTINCT_MAX);
  }

  endWindow(): void {
    clearTimeout(this.#window);
    this.#window = undefined;
    for (const { event, count } of this.#seen.values()) if (count > 0) this.#write({ ...event, count });
    this.#seen.clear();
  }

  #count(traced: AuditEvent, sizeMax: number): boolean {
    const event = { ...traced, trace: undefined };
    const key = JSON.stringify(event);
    const seen = this.#seen.get(key);
    if (seen !== undefined) {
      seen.count += 1;
      return true;
    }
    if (this.#seen.size >= sizeMax) return false;
    this.#seen.set(key, { event, count: 0 });
    this.#window ??= setTimeout(() => this.endWindow(), WINDOW_MS).unref();
    this.#write(traced);
    return true;
  }
}
