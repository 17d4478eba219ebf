import type {
  AddOperation,
  Compare,
  CompareResult,
  DeleteOperation,
  KeyRange,
  Operation,
  PutOperation,
  RangeOperation,
  TxnOperation,
} from "../../node/contract/operations.ts";
import { rangeOf } from "../../node/machine/operations.ts";
import { decompressValue } from "../../node/codec/value.ts";
import type { Command, BootstrapCommand, Member, Outcome, ReadOperation } from "../../node/machine/commands.ts";
import {
  type Changes,
  type FrozenState,
  type Idempotency,
  Machine,
  type MachineOptions,
  type PageBytes,
} from "../../node/machine/machine.ts";
import { plain } from "./naive-machine.ts";

/** Shorthands for commands, and a bootstrapped machine that numbers its own entries. */
export const OPTIONS: MachineOptions = {
  limits: { keyBytesMax: 1024, valueBytesMax: 1_572_864, operationsMax: 128, nestingMax: 16 },
  quotaBytes: 2 ** 33,
  decompress: decompressValue,
};

export const bytes = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "latin1"));
export const ALL = { key: bytes("\0"), rangeEnd: bytes("\0") };

export function put(key: string, value: string | Uint8Array, more: Partial<PutOperation> = {}): PutOperation {
  return {
    type: "put",
    key: bytes(key),
    value: typeof value === "string" ? bytes(value) : value,
    lease: 0n,
    previous: false,
    ignoreValue: false,
    ignoreLease: false,
    ...more,
  };
}

export function add(key: string, delta: bigint): AddOperation {
  return { type: "add", key: bytes(key), delta };
}

export function count(key: string, rangeEnd: string, result: CompareResult, operand: number): Compare {
  return { key: bytes(key), rangeEnd: bytes(rangeEnd), target: "count", result, operand };
}

export function range(key: string, rangeEnd = "", more: Partial<RangeOperation> = {}): RangeOperation {
  return rangeOf({ key: bytes(key), rangeEnd: bytes(rangeEnd), revision: 0, ...more });
}

export function remove(key: string, rangeEnd = "", previous = false): DeleteOperation {
  return { type: "delete", key: bytes(key), rangeEnd: bytes(rangeEnd), previous };
}

export function txn(
  compares: TxnOperation["compares"],
  success: readonly Operation[],
  failure: readonly Operation[] = [],
): TxnOperation {
  return { type: "txn", compares, success, failure };
}

export function memberOf(n: number, more: Partial<Member> = {}): Member {
  const id = n.toString(16).padStart(16, "0");
  return { id, name: `m${n}`, peerUrls: [`http://m${n}:2380`], clientUrls: [], learner: false, joined: false, ...more };
}

export const BOOTSTRAP: BootstrapCommand = {
  type: "found",
  clusterId: "00000000000000c1",
  clusterUid: "uid",
  size: 1,
  founder: memberOf(1),
  awaited: [],
};

export const BOOTSTRAP_NEWEST: BootstrapCommand = {
  ...BOOTSTRAP,
  initial: { version: Machine.versionMax, access: [] },
};

/** Returns all changes from a revision on, with their previous values. */
export function changesFrom(machine: Machine, revision: number, touched: KeyRange = ALL): Changes {
  const { changes } = machine;
  return changes.read(touched, changes.positionOf(revision), { previous: true, units: 1e9, bytes: 1e9 });
}

export class Fixture {
  machine: Machine;

  constructor(options: MachineOptions = OPTIONS, found: Command | "none" = BOOTSTRAP) {
    this.machine = new Machine(options);
    if (found !== "none") this.apply(found);
  }

  apply(command: Command): Outcome {
    const index = this.machine.appliedIndex + 1;
    return this.machine.apply({ index, clusterTimeMs: index, wallTimeMs: index }, command);
  }

  once(command: Command, idempotency: Idempotency, clusterTimeMs = 0): Outcome {
    const index = this.machine.appliedIndex + 1;
    return this.machine.apply({ index, clusterTimeMs, wallTimeMs: 0, idempotency }, command);
  }

  /** Reloads the machine from its pages, as a restart does. */
  reload(): void {
    const frozen = this.machine.freeze({ onlyDirty: false });
    this.machine = load(pagesOf(frozen), frozen.meta);
  }

  /** Applies a command, and returns its reply with bytes as text, or the reason for its rejection. */
  say(command: Command): unknown {
    const outcome = this.apply(command);
    return outcome.ok ? plain(outcome.reply) : outcome.reason;
  }

  /** Returns the reply to a read, with bytes as text. */
  read(operation: ReadOperation, units = 1e9): unknown {
    const task = this.machine.read(operation);
    for (;;) {
      const result = task.advance(units);
      if (result !== undefined) return result.ok ? plain(result.reply) : result.reason;
    }
  }

  /** Returns the keys of a range, in the order of the reply. */
  keys(operation: RangeOperation): string[] {
    return (this.read(operation) as { rows: { key: string }[] }).rows.map(({ key }) => key);
  }

  hash(): string {
    const hash = this.machine.hash().advance(1e9);
    if (hash === undefined) throw new Error("The hash did not finish");
    return hash.hash;
  }

  sweepAll(): void {
    while (!this.machine.sweep(1000));
  }
}

const HOUR_MS = 3_600_000;

/** Derives an idempotency key from a number, with a digest that is spread like a real hash. */
export function named(key: number, request = 0, more: Partial<Idempotency> = {}): Idempotency {
  const digest = new Uint8Array(16);
  const view = new DataView(digest.buffer);
  for (let word = 0; word < 4; word += 1) view.setUint32(4 * word, Math.imul(key + 1, 0x9e3779b1 + 2 * word) >>> 0);
  view.setUint32(12, key);
  const requestDigest = new Uint8Array(8);
  requestDigest[0] = request;
  return { key: digest, request: requestDigest, ttlMs: HOUR_MS, budgetBytes: 2 ** 40, ...more };
}

export function pagesOf(frozen: FrozenState, sliceBytes = 1e9): PageBytes[] {
  const pages: PageBytes[] = [];
  for (let batch = frozen.nextPages(sliceBytes); batch !== undefined; batch = frozen.nextPages(sliceBytes))
    pages.push(...batch);
  return pages;
}

export function load(pages: Iterable<PageBytes>, meta: Uint8Array): Machine {
  const loader = Machine.loader(OPTIONS);
  for (const page of pages) loader.page(page.number, page.bytes);
  return loader.finish(meta);
}
