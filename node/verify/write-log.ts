import {
  type Call,
  type Change,
  type Delivery,
  type Entry,
  hasWritten,
  intendedWrites,
  revisionOf,
  rowsOf,
  type Watch,
} from "./calls.ts";
import { changeText, entryText, operationText, type Step, type Violations, watchStep } from "./violations.ts";

type Witness = Call | { readonly watch: Watch; readonly delivery: Delivery };

/** The changes of one revision. */
export interface Write {
  readonly revision: number;
  readonly entries: readonly Entry[];
  /** Undefined for a delete that only a watch has reported. */
  readonly call: Call | undefined;
  /** The first call that read one of the values, or else the first watch that delivered the write. */
  witness: Witness | undefined;
}

export const isSame = (a: Entry, b: Entry): boolean => a.key === b.key && a.value === b.value;

/** Returns the step that shows that a write took effect. */
export const witnessOf = ({ witness }: Write): Call | Step | undefined =>
  witness === undefined || "operation" in witness ? witness : watchStep(witness.watch, witness.delivery);

/**
 * The writes that are known to have taken effect. They are collected from three sources, which must agree:
 * acknowledgements, the rows that calls have read, and watches. The last two reveal writes with an unknown outcome.
 */
export class WriteLog {
  /** Ordered by revision. */
  readonly writes: readonly Write[];
  readonly #byRevision = new Map<number, Write>();
  readonly #byCall = new Map<Call, Write>();
  readonly #writers = new Map<string, Call>();
  readonly #violations: Violations;

  constructor(calls: readonly Call[], watches: readonly Watch[], violations: Violations) {
    this.#violations = violations;
    for (const call of calls) {
      for (const { value } of intendedWrites(call.operation)) if (value !== undefined) this.#writers.set(value, call);
      if (hasWritten(call)) this.#add(call, revisionOf(call), undefined);
    }
    for (const call of calls)
      for (const { key, value, modRevision } of rowsOf(call))
        if (value !== undefined && modRevision !== undefined) this.#see({ key, value, revision: modRevision }, call);
    for (const watch of watches)
      for (const delivery of watch.deliveries)
        for (const change of delivery.changes) this.#see(change, { watch, delivery });
    this.writes = [...new Set([...this.#byRevision.values(), ...this.#byCall.values()])].sort(
      (a, b) => a.revision - b.revision,
    );
  }

  writeOf(call: Call): Write | undefined {
    return this.#byCall.get(call);
  }

  /** Returns the call that tried to write a value. */
  writerOf(value: string | undefined): Call | undefined {
    return value === undefined ? undefined : this.#writers.get(value);
  }

  #add(call: Call, revision: number, witness: Write["witness"]): void {
    const write = { revision, entries: intendedWrites(call.operation), call, witness };
    this.#byCall.set(call, write);
    this.#place(write);
  }

  #place(write: Write): void {
    const other = this.#byRevision.get(write.revision);
    if (other === undefined) return void this.#byRevision.set(write.revision, write);
    const [first, second] = [other, write].map(({ entries }) => entries.map(changeText).join(", "));
    const message = `revision ${write.revision} is both ${first} and ${second}, so one of them is not in the cluster's history`;
    this.#violations.add("sameRevision", message, [other.call ?? witnessOf(other), write.call, witnessOf(write)]);
  }

  #see(change: Change, witness: Witness): void {
    const { revision } = change;
    const known = this.#byRevision.get(revision);
    if (known?.entries.some((entry) => isSame(entry, change)) === true) return void (known.witness ??= witness);
    const write = { revision, entries: [change], call: undefined, witness };
    const call = this.writerOf(change.value);
    const before = call && this.#byCall.get(call);
    if (change.value === undefined) this.#place(write);
    else if (call === undefined || !intendedWrites(call.operation).some((entry) => isSame(entry, change)))
      this.#violations.add("unwritten", `no client wrote ${entryText(change)}`, [witnessOf(write)]);
    else if (before === undefined) {
      this.#add(call, revision, witness);
      if (call.result === undefined || call.result.type === "unknown") return;
      const message = `${operationText(call.operation)} was reported as not applied, but is stored at revision ${revision}`;
      this.#violations.add("notFailed", message, [call, witnessOf(write)]);
    } else if (before.revision !== revision) {
      const message = `${operationText(call.operation)} was written at revisions ${before.revision} and ${revision}`;
      this.#violations.add("twice", message, [call, witnessOf(before), witnessOf(write)]);
    }
  }
}
