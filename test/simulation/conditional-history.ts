import { inspect, isDeepStrictEqual } from "node:util";
import type { Change } from "../support/checkers/history.ts";
import { InvariantViolation } from "./invariants.ts";

export const CONDITIONAL_PREFIX = "conditional/";
export const COUNTER = `${CONDITIONAL_PREFIX}counter`;
/** The state in which jobs may be deleted. */
export const DONE = "done";

export type Kind = "add" | "update" | "merge" | "delete";

/** What a client was told for certain. */
export type Reported = "failed" | { readonly revision: number; readonly sum?: bigint; readonly deleted?: number };

/** Its effect shows its id: a counter grows by it, and a job has it in `by`. */
export interface Write {
  readonly id: number;
  readonly kind: Kind;
  /** By any of its attempts. */
  readonly told: Reported[];
  /** `from`: the state that its `where` asks for, if it has one. */
  merge?: { readonly from: string | undefined; readonly patch: object };
}

interface Job {
  readonly state: string;
  readonly by: number;
}

/** Holds what conditional clients asked and were told against the changes of the store. It uses no code of the product. */
export class ConditionalHistory {
  readonly #writes = new Map<number, Write>();
  readonly #effects = new Map<Write, Reported>();
  readonly #jobs = new Map<string, Job>();
  /** Rows by revision. */
  readonly #deleted = new Map<number, number>();
  #counter = 0n;

  begin(kind: Kind): Write {
    const write = { id: this.#writes.size + 1, kind, told: [] };
    this.#writes.set(write.id, write);
    return write;
  }

  /** Such as "merge failed", for each write that was answered. */
  get outcomes(): string[] {
    const responded = [...this.#writes.values()].filter(({ told }) => told.length > 0);
    return responded.map(({ kind, told }) => `${kind} ${told[0] === "failed" ? "failed" : "ok"}`);
  }

  /** Is given every change below the prefix, in order. A delete has no value. */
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

  /** At the end of a run. */
  check(): void {
    for (const write of this.#writes.values())
      for (const reported of write.told) {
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
