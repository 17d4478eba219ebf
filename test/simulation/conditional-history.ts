import { inspect, isDeepStrictEqual } from "node:util";
import type { Change } from "../../node/verify/calls.ts";
import { InvariantViolation } from "./invariants.ts";

export const CONDITIONAL_PREFIX = "conditional/";
export const COUNTER = `${CONDITIONAL_PREFIX}counter`;
/** The state in which jobs may be deleted. */
export const DONE = "done";

export type Kind = "add" | "update" | "merge" | "delete";

/** A definite result that a client received. */
export type Reported = "failed" | { readonly revision: number; readonly sum?: bigint; readonly deleted?: number };

/** A write's effect reveals its id: the counter grows by it, and a job stores it in `by`. */
export interface Write {
  readonly id: number;
  readonly kind: Kind;
  /** The results of all its attempts. */
  readonly reported: Reported[];
  /** `from` is the state that the merge's `where` requires, if it has one. */
  merge?: { readonly from: string | undefined; readonly patch: object };
}

interface Job {
  readonly state: string;
  readonly by: number;
}

/** Checks the conditional clients' requests and results against the store's changes, without using product code. */
export class ConditionalHistory {
  readonly #writes = new Map<number, Write>();
  readonly #effects = new Map<Write, Reported>();
  readonly #jobs = new Map<string, Job>();
  /** The number of keys deleted at each revision. */
  readonly #deleted = new Map<number, number>();
  #counter = 0n;

  begin(kind: Kind): Write {
    const write = { id: this.#writes.size + 1, kind, reported: [] };
    this.#writes.set(write.id, write);
    return write;
  }

  /** A label such as "merge failed" for each write that got a response. */
  get outcomes(): string[] {
    const responded = [...this.#writes.values()].filter(({ reported }) => reported.length > 0);
    return responded.map(({ kind, reported }) => `${kind} ${reported[0] === "failed" ? "failed" : "ok"}`);
  }

  /** Receives every change under the prefix, in order. A delete has no value. */
  changed({ revision, key, value }: Change): void {
    const before = this.#jobs.get(key);
    if (value === undefined) {
      if (before?.state !== DONE) fail(`revision ${revision} deletes ${key} in the state ${JSON.stringify(before)}`);
      this.#jobs.delete(key);
      this.#deleted.set(revision, (this.#deleted.get(revision) ?? 0) + 1);
    } else if (key === COUNTER) {
      const sum = BigInt(value);
      this.#tookEffect(Number(sum - this.#counter), { revision, sum });
      this.#counter = sum;
    } else {
      const after = JSON.parse(value) as Job;
      const { from = before?.state, patch } = this.#tookEffect(after.by, { revision }).merge ?? {};
      if (from !== before?.state || !isDeepStrictEqual(after, { ...before, ...patch }))
        fail(`revision ${revision} turns ${JSON.stringify(before)} into ${value}`);
      this.#jobs.set(key, after);
    }
  }

  /** Checks every reported result at the end of a run. */
  check(): void {
    for (const write of this.#writes.values())
      for (const reported of write.reported) {
        const isTrue =
          reported !== "failed" && write.kind === "delete"
            ? reported.deleted === this.#deleted.get(reported.revision)
            : isDeepStrictEqual(reported, this.#effects.get(write) ?? "failed");
        if (!isTrue) fail(`${write.kind} ${write.id} wrongly returned ${inspect(reported)}`);
      }
  }

  #tookEffect(id: number, effect: Reported): Write {
    const write = this.#writes.get(id);
    if (write === undefined) fail(`no client requested ${inspect(effect)}`);
    if (this.#effects.has(write)) fail(`${write.kind} ${id} took effect twice`);
    this.#effects.set(write, effect);
    return write;
  }
}

function fail(message: string): never {
  throw new InvariantViolation(`Conditional writes: ${message}`);
}
