import type { Rejection } from "../plan/observed.ts";

interface Conflict {
  readonly clusterKey: string;
  readonly kind: string;
  readonly name: string;
  readonly hash: string;
  readonly by: string;
  /** The times at which the operator reverted the object, in Unix milliseconds. */
  readonly revertedAt: readonly number[];
}

/** Three reverts within this window indicate a conflict. An autoscaler, for example, syncs every 15 seconds. */
const WINDOW_MS = 60_000;
const REVERTS_MIN = 3;

/**
 * Tracks objects that another controller keeps changing and the operator keeps reverting. Neither side yields, so the
 * conflict is reported until a user stops one of them. The operator also slows down, because the other controller may
 * react to every write.
 */
export class FieldConflicts {
  readonly #windowMs: number;
  readonly #conflicts = new Map<string, Conflict>();

  constructor(windowMs = WINDOW_MS) {
    this.#windowMs = windowMs;
  }

  /** @param by - the field manager that changed the object, if it was looked up */
  recordRevert(key: string, { by, ...conflict }: Omit<Conflict, "revertedAt">): void {
    const before = this.#conflicts.get(key);
    const revertedAt = [...(before === undefined ? [] : this.#recent(before)), Date.now()];
    this.#conflicts.set(key, { ...conflict, by: by === "" ? (before?.by ?? "") : by, revertedAt });
  }

  /** Returns whether the object was reverted recently, which justifies a request to find out who is changing it. */
  isSuspected(key: string): boolean {
    const conflict = this.#conflicts.get(key);
    return conflict !== undefined && this.#recent(conflict).length > 0;
  }

  rejections(clusterKey: string): readonly Rejection[] {
    const rejections: Rejection[] = [];
    for (const [key, conflict] of this.#conflicts) {
      const recent = this.#recent(conflict);
      if (recent.length === 0) this.#conflicts.delete(key);
      if (conflict.clusterKey !== clusterKey || recent.length < REVERTS_MIN) continue;
      const { kind, name, hash, by } = conflict;
      const who = by === "" ? "another controller" : by;
      const message = `${who} keeps overwriting fields that the operator manages. Stop it from changing this object`;
      const retry = Date.now() - (recent.at(-1) ?? 0) >= this.#windowMs / (2 * REVERTS_MIN);
      rejections.push({ reason: "FieldConflict", kind, name, hash, message, retry });
    }
    return rejections;
  }

  /** Drops everything that belongs to one cluster. */
  forget(clusterKey: string): void {
    for (const [key, conflict] of this.#conflicts) if (conflict.clusterKey === clusterKey) this.#conflicts.delete(key);
  }

  #recent({ revertedAt }: Conflict): readonly number[] {
    return revertedAt.filter((time) => Date.now() - time < this.#windowMs);
  }
}
