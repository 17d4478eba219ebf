import type { RangeOperation } from "../contract/operations.ts";
import { Budget, type RangeDeferral, type Sliced } from "./budget.ts";
import type { Outcome, OutcomeTask, RangeReply } from "./commands.ts";
import { PinnedTask } from "./pinned-task.ts";
import { readRange, scansAllKeys } from "./range.ts";
import type { ReplyMeter } from "./reply-meter.ts";
import { ALL_CHANGES, type Store, type View } from "./store.ts";
import type { RowEnds } from "./tables/row-ends.ts";

type Applied = Extract<Outcome, { ok: true }>;
/** The expiries of a write, and the revision before it. */
type EndsInWrite = ReturnType<RowEnds["inWrite"]> & { readonly revision: number };

/**
 * A range with a limit is fast unless it skips deleted keys. Once a write has skipped this many, it defers those too.
 */
const SKIPPED_MAX = 2_000_000;

interface DeferredRead {
  readonly operation: RangeOperation;
  /** The state that the range saw. Its root is replaced, because the writer goes on to change that. */
  readonly view: View;
  /** Number of expiries that the write had staged by then. */
  readonly staged: number;
  readonly reply: RangeReply;
}

/**
 * Collects the long ranges of the write that is being applied. The state never depends on their rows, so they are read
 * afterwards, from the state that each one saw, while later writes are applied (adr/0040).
 */
export class DeferredReads implements RangeDeferral {
  #reads: DeferredRead[] = [];
  #ends: EndsInWrite | undefined;
  #skipped = 0;

  takes(operation: RangeOperation): boolean {
    return scansAllKeys(operation) || (this.#skipped > SKIPPED_MAX && !operation.countOnly);
  }

  countSkipped(keys: number): void {
    this.#skipped += keys;
  }

  add(store: Store, view: View, operation: RangeOperation): RangeReply {
    const reply: RangeReply = { type: "range", rows: [], count: 0, more: false };
    if (store.isWriting) this.#ends ??= { ...store.ends.inWrite(), revision: store.revision };
    const changes = view.revision > store.revision && view.writer ? store.changeCount : view.changes;
    this.#reads.push({ operation, view: { ...view, changes }, staged: this.#ends?.staged.length ?? 0, reply });
    return reply;
  }

  /** Returns the outcome of the write, with a task that completes its reply if any range was deferred. */
  finish(store: Store, outcome: Applied, meter: ReplyMeter): Applied {
    const reads = this.#reads;
    this.#skipped = 0;
    if (reads.length === 0) return checked(outcome, meter);
    const ends = this.#ends;
    this.#reads = [];
    this.#ends = undefined;
    const { root } = store.committed;
    const oldest = reads.reduce((least, { view }) => Math.min(least, oldestRevision(view)), store.revision);
    function* readAll(budget: Budget): Sliced<Outcome> {
      const expiriesSeenBy = ends && replayExpiries(store, ends);
      for (const { operation, view, staged, reply } of reads) {
        if (meter.isIncomplete) break;
        const endOf = expiriesSeenBy?.(view, staged);
        Object.assign(reply, yield* readRange(store, { ...view, root, counted: false, endOf }, operation, budget));
        if (budget.spend()) yield;
      }
      return checked(outcome, meter);
    }
    return { ...outcome, deferred: new PinnedTask(store.pin(oldest), readAll, new Budget(meter)) };
  }
}

/** Advances a command to its end, and then its deferred reads. */
export function completed(task: Pick<OutcomeTask, "advance">): Outcome {
  let outcome: Outcome | undefined;
  while (outcome === undefined) outcome = task.advance(Number.MAX_SAFE_INTEGER);
  return outcome.ok && outcome.deferred !== undefined ? completed(outcome.deferred) : outcome;
}

function checked(outcome: Applied, meter: ReplyMeter): Applied {
  return meter.isIncomplete ? { ...outcome, isIncomplete: true } : outcome;
}

/** Returns the oldest revision that a view needs. A view of part of a revision also needs the revision before it. */
function oldestRevision({ revision, changes }: View): number {
  return changes === ALL_CHANGES ? revision : revision - 1;
}

/** Replays the expiries of a write for its ranges, in their order. Expiries have no versions to read them from. */
function replayExpiries({ keys, versions }: Store, ends: EndsInWrite): (view: View, staged: number) => View["endOf"] {
  const { before, revision } = ends;
  const changed = new Map<number, number>();
  let position = 0;
  return ({ writer }, staged) => {
    for (const [slot, endMs] of ends.staged.slice(position, staged)) changed.set(slot, endMs);
    position = staged;
    return (version) => {
      const slot = versions.key(version);
      if (writer) return changed.get(slot) ?? before.get(slot);
      // A range with a revision does not see the write, and only the newest version before it had an expiry.
      return versions.newestAt(keys.head(slot), revision) === version ? before.get(slot) : 0;
    };
  };
}
