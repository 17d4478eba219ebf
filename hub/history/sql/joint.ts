import type { Period, Selection } from "../parquet/select.ts";
import { tooLarge } from "../model/plain-input.ts";
import { COLUMNS } from "./table.ts";

// Decides how a database with the messages of several people is brought up to date.

/** The tables that a query over several people sees. */
export interface View extends Period {
  /** The query covers all people, and has the table `people`. Otherwise `messages` is ordered by time. */
  readonly isAll: boolean;
}

/** The number of each person's last change, by name. */
export type Versions = Map<string, number>;

/** The messages of several people, as SQL reads them. */
export interface JointSource {
  /** Sources with the same key read the same messages for a person. */
  readonly cacheKey: string;
  readonly view: View;
  /** Returns the people whose messages the view needs. */
  survey(): Promise<Versions>;
  /** Yields lines of JSON with the messages of these people. */
  messages(people: Versions, fields: Selection["fields"]): AsyncIterable<string>;
  /** Yields lines of JSON with the rows of `people`. */
  people?(): AsyncIterable<string>;
}

/** The parts of the tables that a query can read. */
export interface Reads {
  /** Undefined if it does not read `messages`. */
  readonly columns: readonly string[] | undefined;
  readonly hasPeople: boolean;
}

export type JointChange =
  | { readonly kind: "clear"; readonly table: "messages" | "people" }
  | { readonly kind: "remove"; readonly names: readonly string[] }
  | { readonly kind: "add"; readonly table: "messages" | "people"; readonly lines: string; readonly isWhole: boolean };

/** No person has this version, so one whose load was interrupted is loaded again. */
const UNKNOWN = -1;

/** Records which messages a database has. */
export class JointContents {
  /** The size of the loaded JSON, including messages that have been replaced since. */
  bytes = 0;
  readonly #versions: Versions = new Map();
  /** Undefined once the messages are whole. */
  #fields: readonly string[] | undefined = [];

  /** Yields the changes that a query needs. They cover only the people whose version has moved. */
  async *changes(source: JointSource, { columns, hasPeople }: Reads, bytesMax: number): AsyncGenerator<JointChange> {
    if (columns !== undefined) yield* this.#messages(source, columns, bytesMax);
    if (!hasPeople || source.people === undefined) return;
    yield { kind: "clear", table: "people" };
    for await (const lines of source.people()) yield { kind: "add", table: "people", lines, isWhole: false };
  }

  async *#messages(source: JointSource, columns: readonly string[], bytesMax: number): AsyncGenerator<JointChange> {
    const current = await source.survey();
    const needed = COLUMNS.filter((name) => name === "time" || columns.includes(name));
    if (needed.some((name) => this.#fields?.includes(name) === false)) {
      // A load takes about as long for all columns as for a few, so there is never a third one.
      const isWhole = this.#versions.size > 0 || needed.includes("message") || needed.includes("content");
      this.#fields = isWhole ? undefined : needed;
      this.#versions.clear();
      this.bytes = 0;
      yield { kind: "clear", table: "messages" };
    }
    const stale = [...this.#versions].flatMap(([name, changed]) => (current.get(name) === changed ? [] : name));
    if (stale.length > 0) yield { kind: "remove", names: stale };
    for (const name of stale) this.#versions.delete(name);
    const missing = new Map([...current].filter(([name]) => !this.#versions.has(name)));
    for (const name of missing.keys()) this.#versions.set(name, UNKNOWN);
    const startBytes = stale.length > 0 ? this.bytes : 0;
    for await (const lines of source.messages(missing, this.#fields)) {
      if ((this.bytes += lines.length) - startBytes > bytesMax)
        throw tooLarge(
          `The query reads more than ${bytesMax / 2 ** 20} MiB of messages, which is the limit. ${WAY_OUT}`,
        );
      if (lines !== "") yield { kind: "add", table: "messages", lines, isWhole: this.#fields === undefined };
    }
    for (const [name, changed] of missing) this.#versions.set(name, changed);
  }
}

export const WAY_OUT = 'Narrow it with since and until, or query the Parquet files of "concord hub export --all"';

/** The limits of queries across all people: the messages of one, and the queries of one caller at a time. */
export const ALL_LIMITS = { messages: 1_000_000, queries: 8 };
