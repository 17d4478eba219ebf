import { invariant } from "../../common/assert.ts";
import type { RangeOperation } from "../contract/operations.ts";
import type { RangeReply } from "./commands.ts";
import { ReplyMeter } from "./reply-meter.ts";
import type { Store, View } from "./store.ts";

/** Collects the long ranges of a write, so that they can be read after it. */
export interface RangeDeferral {
  /** Whether the range is long enough to be deferred. */
  takes(operation: RangeOperation): boolean;
  /** Counts the deleted keys that a range of the write passed over. */
  countSkipped(keys: number): void;
  /** Returns the range's reply, which is empty until the range has been read after the write. */
  add(store: Store, view: View, operation: RangeOperation): RangeReply;
}

/**
 * How much work is left in the current slice. Work whose size the caller decides is a generator that yields when the
 * budget is spent; its driver refills the budget and resumes it.
 */
export class Budget {
  /** Counts the rows that the work returns, across all slices. */
  reply: ReplyMeter;
  /** Takes the long ranges of a write. Undefined for a read. */
  readonly deferred: RangeDeferral | undefined;
  #left = 0;

  constructor(reply = new ReplyMeter(), deferred?: RangeDeferral) {
    this.reply = reply;
    this.deferred = deferred;
  }

  /** Returns an unlimited budget, for work that is known to be short. */
  static endless(reply?: ReplyMeter): Budget {
    const budget = new Budget(reply);
    budget.fill(Infinity);
    return budget;
  }

  fill(units: number): void {
    this.#left = units;
  }

  /** @returns whether the slice is over. */
  spend(units = 1): boolean {
    this.#left -= units;
    return this.#left <= 0;
  }

  /** Charges for one key and its value. Large values cost more. */
  spendBytes(bytes: number): boolean {
    return this.spend(1 + (bytes >>> BYTES_SHIFT));
  }
}

/** Work that yields where a slice may end. */
export type Sliced<T> = Generator<undefined, T, undefined>;

/** Runs work with an unlimited budget to completion. */
export function atOnce<T>(work: Sliced<T>): T {
  const { done, value } = work.next();
  invariant(done === true, "Work that must finish in one slice yielded");
  return value;
}

/** 4 KiB count as one more key. */
const BYTES_SHIFT = 12;
