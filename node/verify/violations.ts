import { oneLine } from "../contract/text.ts";
import { truncateText } from "../../common/text/truncate.ts";
import {
  type Call,
  type Client,
  type Delivery,
  type Entry,
  isLock,
  keysOf,
  type Operation,
  rowsOf,
  type Watch,
} from "./calls.ts";

/** The rules with their titles. One defect often breaks several, so those with the most direct proof come first. */
const TITLES = {
  unwritten: "Never written",
  notFailed: "Not failed",
  twice: "Twice",
  sameRevision: "Lost write",
  torn: "Torn transaction",
  lost: "Lost write",
  stale: "Stale read",
  wrongRead: "Wrong read",
  condition: "Wrong condition",
  exclusion: "Two lock holders",
  fencing: "Fencing token out of order",
  watchOrder: "Event out of order",
  watchSplit: "Incomplete event",
  skipped: "Skipped event",
  unseen: "Lost write or skipped event",
  noOrder: "No order",
  behind: "Not linearizable",
} as const;

export type Rule = keyof typeof TITLES;

/** A call or a watch event, as it is shown to people. */
export interface Step extends Client {
  readonly startedAt: number;
  /** Infinity if the call has no result. */
  readonly endedAt: number;
  readonly keys: readonly string[];
  readonly text: string;
}

/** The first violation of a rule. */
export interface Violation {
  readonly rule: Rule;
  readonly message: string;
  /** The steps that cannot all be right, in the order of their start. */
  readonly proof: readonly Step[];
  /** How often the history breaks this rule. */
  count: number;
}

/** Keeps the first violation of each rule, and counts the others. */
export class Violations {
  readonly #first = new Map<string, Violation>();

  add(rule: Rule, message: string, evidence: readonly (Call | Step | undefined)[]): void {
    const first = this.#first.get(rule);
    if (first !== undefined) return void (first.count += 1);
    const steps = [...new Set(evidence)]
      .flatMap((each) => each ?? [])
      .map((each) => ("text" in each ? each : stepOf(each)));
    const proof = steps.sort((a, b) => a.startedAt - b.startedAt);
    this.#first.set(rule, { rule, message: `${TITLES[rule]}: ${message}`, proof, count: 1 });
  }

  throwFirst(): void {
    const [first] = this.list();
    if (first !== undefined) throw new Error(first.message);
  }

  list(): Violation[] {
    return Object.keys(TITLES).flatMap((rule) => this.#first.get(rule) ?? []);
  }
}

const TEXT_BYTES_MAX = 80;

/** Makes a key or value from the cluster safe to print on one line. */
const shown = (text: string | undefined): string =>
  text === undefined ? "(absent)" : oneLine(truncateText(text, TEXT_BYTES_MAX));

export const secondsText = (ms: number): string => `${(ms / 1000).toFixed(4)} s`;

export const entryText = ({ key, value }: Entry): string => `${shown(key)}=${shown(value)}`;

export const changeText = (change: Entry): string =>
  change.value === undefined ? `delete ${shown(change.key)}` : `put ${entryText(change)}`;

export function operationText(operation: Operation): string {
  if (!("puts" in operation))
    return operation.type === "put" ? changeText(operation) : `${operation.type} ${operation.key}`;
  const { type, condition, reads, puts } = operation;
  const parts = [
    type === "txn" && reads.length > 0 ? `get ${reads.join(" ")}` : "",
    condition === undefined ? "" : `if ${entryText(condition)}`,
    puts.length === 0 ? "" : `put ${puts.map(entryText).join(" ")}`,
  ];
  return `${type} [${parts.filter((part) => part !== "").join(", ")}]`;
}

function resultText(call: Call): string {
  const { operation, result = { type: "unknown" } } = call;
  if (result.type !== "ok") return result.error === undefined ? result.type : `${result.type} (${result.error})`;
  if (isLock(operation)) return `ok, fencing token ${result.revision}`;
  const rows = rowsOf(call).map(entryText).join(" ");
  return `${result.succeeded === false ? "not met" : "ok"}${rows === "" ? "" : `, read ${rows}`}, revision ${result.revision}`;
}

export function stepOf(call: Call): Step {
  const { client, startedAt, endedAt, operation } = call;
  return {
    ...client,
    startedAt,
    endedAt,
    keys: keysOf(operation),
    text: `${operationText(operation)} → ${resultText(call)}`,
  };
}

/** Describes an event of a watch, or the start of the watch if no event is given. */
export function watchStep({ client, startedAt, fromRevision }: Watch, delivery: Delivery | undefined): Step {
  if (delivery === undefined)
    return { ...client, startedAt, endedAt: startedAt, keys: [], text: `watch from revision ${fromRevision}` };
  const { at, revision, changes } = delivery;
  const text = `event: ${changes.slice(0, 8).map(changeText).join(", ")}, revision ${revision}`;
  return { ...client, startedAt: at, endedAt: at, keys: changes.map(({ key }) => key), text };
}
