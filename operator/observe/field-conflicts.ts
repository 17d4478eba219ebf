import type { Rejection } from "../plan/observed.ts";

interface Conflict {
  readonly clusterKey: string;
  readonly kind: string;
  readonly name: string;
  readonly hash: string;
  readonly by: string;
  /** Of each time that the operator set the object back, Unix milliseconds. */
  readonly setBackAt: readonly number[];
}

/** Three times within this time are no accident: an autoscaler looks every 15 seconds. */
const WINDOW_MS = 60_000;
const TIMES = 3;

/**
 * Objects that somebody else changes again and again while the operator sets them back. Neither gives in, so it is
 * reported until one of them is told to stop; and the operator takes its time, because the other one may answer each write
 * with the next.
 */
export class FieldConflicts {
  readonly #windowMs: number;
  readonly #conflicts = new Map<string, Conflict>();

  constructor(windowMs = WINDOW_MS) {
    this.#windowMs = windowMs;
  }

  /** @param by - who changed it, if that was looked up */
  setBack(key: string, { by, ...conflict }: Omit<Conflict, "setBackAt">): void {
    const before = this.#conflicts.get(key);
    const setBackAt = [...(before === undefined ? [] : this.#recent(before)), Date.now()];
    this.#conflicts.set(key, { ...conflict, by: by === "" ? (before?.by ?? "") : by, setBackAt });
  }

  /** It was set back before, so it is worth a request to know who changes it. */
  isSuspected(key: string): boolean {
    const conflict = this.#conflicts.get(key);
    return conflict !== undefined && this.#recent(conflict).length > 0;
  }

  refusals(clusterKey: string): readonly Rejection[] {
    const rejections: Rejection[] = [];
    for (const [key, conflict] of this.#conflicts) {
      const recent = this.#recent(conflict);
      if (recent.length === 0) this.#conflicts.delete(key);
      if (conflict.clusterKey !== clusterKey || recent.length < TIMES) continue;
      const { kind, name, hash, by } = conflict;
      const who = by === "" ? "another controller" : by;
      const message = `${who} keeps overwriting fields that the operator manages. Stop it from changing this object`;
      const retry = Date.now() - (recent.at(-1) ?? 0) >= this.#windowMs / (2 * TIMES);
      rejections.push({ reason: "FieldConflict", kind, name, hash, message, retry });
    }
    return rejections;
  }

  /** Drops everything that belongs to one cluster. */
  forget(clusterKey: string): void {
    for (const [key, conflict] of this.#conflicts) if (conflict.clusterKey === clusterKey) this.#conflicts.delete(key);
  }

  #recent({ setBackAt }: Conflict): readonly number[] {
    return setBackAt.filter((time) => Date.now() - time < this.#windowMs);
  }
}
