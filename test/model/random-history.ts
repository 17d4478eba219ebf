import {
  type Change,
  type ClientResult,
  type Entry,
  intendedWrites,
  type KeyOperation,
  type Row,
  type Success,
} from "../../node/verify/calls.ts";
import { History } from "../../node/verify/history.ts";
import { Prng } from "../support/prng.ts";

interface Pending {
  readonly operation: KeyOperation;
  readonly end: (result: ClientResult) => void;
  result?: Success;
}

const KEYS = ["a", "b", "c"];
const PENDING_MAX = 8;

/** A correct store whose calls overlap, fail and time out, and whose watch is overtaken by compaction. */
export class RandomHistory {
  readonly history: History;
  readonly random: Prng;
  readonly rows = new Map<string, Row>();
  /** The changes that the watch has yet to deliver, by revision. */
  readonly backlog: Change[][] = [];
  deliver: (changes: readonly Change[]) => void;
  /** Changes the results that `run` records. */
  edit = (result: Success): Success => result;
  readonly #pending: Pending[] = [];
  #revision = 1;
  #values = 0;

  constructor(seed: number) {
    let time = 0;
    this.history = new History(() => (time += 1));
    this.random = new Prng(seed);
    this.deliver = this.history.watch(2);
  }

  /** Takes random steps, and then times out the calls in flight. These may take effect in a later run. */
  run(steps: number): this {
    const { random } = this;
    for (let step = 0; step < steps; step += 1) {
      if (random.chance(0.1)) this.flush();
      if (random.chance(0.02)) this.#compact();
      const at = random.below(PENDING_MAX);
      const call = this.#pending[at];
      if (call === undefined) {
        const operation = this.#operation();
        let record: Pending["end"] | undefined = this.history.begin(operation);
        const end = (result: ClientResult): void => {
          record?.(result);
          record = undefined;
        };
        this.#pending.push({ operation, end });
      } else if (random.chance(0.1)) call.end({ type: "unknown" });
      else if (call.result === undefined && random.chance(0.9)) call.result = this.apply(call.operation);
      else {
        call.end(call.result === undefined ? { type: "failed" } : this.edit(call.result));
        this.#pending.splice(at, 1);
      }
    }
    for (const { end } of this.#pending) end({ type: "unknown" });
    return this;
  }

  /** Records a call that overlaps no other. By default, the store applies it and responds truthfully. */
  call(operation: KeyOperation, respond = (): ClientResult => this.apply(operation)): ClientResult {
    const end = this.history.begin(operation);
    const result = respond();
    end(result);
    return result;
  }

  put(key: string): { readonly type: "put"; readonly key: string; readonly value: string } {
    return { type: "put", key, value: `v${(this.#values += 1)}` };
  }

  apply(operation: KeyOperation): Success {
    const rowOf = (key: string): Row => this.rows.get(key) ?? { key, value: undefined };
    if ("puts" in operation) {
      const { condition, reads, puts } = operation;
      const rows = reads.map(rowOf);
      const succeeded = condition === undefined || rowOf(condition.key).value === condition.value;
      return { type: "ok", succeeded, rows, revision: this.write(succeeded ? puts : []) };
    }
    const { value, modRevision } = rowOf(operation.key);
    if (operation.type === "put") return { type: "ok", revision: this.write([operation]) };
    if (operation.type === "delete" && value === undefined)
      return { type: "ok", revision: this.#revision, modRevision: 0 };
    return { type: "ok", value, modRevision, revision: this.write(intendedWrites(operation)) };
  }

  /** Returns the revision after the write. */
  write(entries: readonly Entry[]): number {
    if (entries.length === 0) return this.#revision;
    const revision = (this.#revision += 1);
    for (const { key, value } of entries)
      if (value === undefined) this.rows.delete(key);
      else this.rows.set(key, { key, value, modRevision: revision });
    this.backlog.push(entries.map(({ key, value }) => ({ key, value, revision })));
    return revision;
  }

  flush(): void {
    this.deliver(this.backlog.splice(0).flat());
  }

  #compact(): void {
    this.backlog.length = 0;
    this.deliver = this.history.watch(this.#revision + 1);
  }

  #operation(): KeyOperation {
    const { random } = this;
    const [key, other] = random.shuffle(KEYS) as [string, string];
    const seen = this.history.calls
      .slice(-6)
      .findLast(({ operation }) => operation.type === "get" && operation.key === key);
    const condition = { key, value: seen?.result?.type === "ok" ? seen.result.value : undefined };
    return random.pick<KeyOperation>([
      { type: "get", key },
      { type: "get", key },
      this.put(key),
      { type: "delete", key },
      { type: "cas", condition, reads: [key], puts: [this.put(key)] },
      { type: "txn", reads: KEYS, puts: [] },
      {
        type: "txn",
        condition: random.pick([condition, undefined]),
        reads: KEYS,
        puts: [this.put(key), this.put(other)],
      },
    ]);
  }
}
