import type { KeyObject } from "node:crypto";
import { readFileSync } from "node:fs";
import type { FileMetaData } from "hyparquet";
import { isoTime } from "../../../common/text/iso-time.ts";
import { ConcordError } from "../../../common/errors.ts";
import { isLive } from "../model/row.ts";
import { ParquetFile } from "./format.ts";
import { type Columns, Payload, TEMPLATE_COLUMNS } from "./payload.ts";
import { readColumns } from "./row-groups.ts";

// Turns the files of many people into lines of JSON. It runs in a worker thread.

/** A span of time in Unix milliseconds, without its end. */
export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

export const ALL_TIME: Period = { sinceMs: Date.parse("0000-01-01"), untilMs: Date.parse("+010001-01-01") };

/** The minimum that a reader needs. The result may also contain other fields, and messages from outside the period. */
export interface Selection extends Period {
  /** The default is the whole message. */
  readonly fields?: readonly string[] | undefined;
  /** Selects the newest matches of this search instead of messages. See `matches.ts`. */
  readonly search?: string | undefined;
  /** Makes a search cover the titles of conversations. */
  readonly hasTitles?: boolean | undefined;
  /** Also selects the rows with the status `deleted`. Some of them are earlier versions or details. */
  readonly hasHidden?: boolean | undefined;
}

/** A person's history from a position on. Without one, it starts at the beginning. */
export interface Start {
  readonly name: string;
  readonly position?: number | undefined;
}

/** The positions of a history from `first` to before `next`. */
export interface Stretch {
  readonly name: string;
  readonly key: KeyObject;
  readonly first: number;
  readonly next: number;
  /** The files to read. `content` is either the bytes or a local path. */
  readonly files: readonly { readonly name: string; readonly first: number; readonly content: Uint8Array | string }[];
  /** The JSON of the messages that are newer than the files, by position. That of a deleted one is empty. */
  readonly tail: ReadonlyMap<number, string>;
  /** The only conversations that a search covers, and the number of matches that it needs. */
  readonly within?: readonly string[] | undefined;
  readonly room?: number;
}

export interface Select {
  readonly stretches: readonly Stretch[];
  readonly selection: Selection;
}

export interface Selected {
  /** The JSON of the live messages. Each ends with a line break. */
  readonly lines: string;
  /** The places at which the next page continues. */
  readonly rest: readonly Start[];
  /** Present if a file cannot be decoded. The other fields are then incomplete. */
  readonly damaged?: { readonly name: string; readonly file: string; readonly cause: string };
}

/** A result ends with the file that takes it past this size. */
const PAGE_CHARACTERS = 4 * 2 ** 20;

export async function select({ stretches, selection }: Select): Promise<Selected> {
  const rest: Start[] = [];
  let lines = "";
  for (const stretch of stretches) {
    const { name, first } = stretch;
    let { next } = stretch;
    for (const file of stretch.files) {
      if (lines.length >= PAGE_CHARACTERS) {
        next = Math.max(first, file.first);
        break;
      }
      try {
        const opened = new ParquetFile(bytesOf(file), file.name, stretch.key);
        for (const block of blocksTouching(opened.metadata, selection))
          lines += await linesOf(opened, block, stretch, selection);
      } catch (error) {
        return damageOf(name, file.name, error);
      }
    }
    for (const json of tailOf({ ...stretch, next })) lines += `${json}\n`;
    if (next < Infinity) rest.push({ name, position: next });
  }
  return { lines, rest };
}

export const bytesOf = ({ content }: Stretch["files"][number]): Buffer =>
  typeof content === "string" ? readFileSync(content) : Buffer.from(content);

/** Returns the result for a file that cannot be decoded. */
export function damageOf(name: string, file: string, error: unknown): Selected {
  if (ConcordError.is(error) && error.code === "CONCORD_DATA_NEWER") throw error;
  return { lines: "", rest: [], damaged: { name, file, cause: (error as Error).message } };
}

/** Returns the JSON of the live messages of a stretch that are newer than its files. */
export const tailOf = ({ tail, first, next }: Stretch): string[] =>
  [...tail].flatMap(([position, json]) => (json !== "" && position >= first && position < next ? json : []));

/** Tells from the statistics of a file which of its blocks may have messages in a period. */
export function blocksTouching({ row_groups: groups }: FileMetaData, { sinceMs, untilMs }: Period): number[] {
  return groups.flatMap(({ columns }, number) => {
    const times = columns.find(({ meta_data: chunk }) => chunk?.path_in_schema[0] === "time")?.meta_data?.statistics;
    return Number(times?.max_value) < sinceMs || Number(times?.min_value) >= untilMs ? [] : number;
  });
}

/** Returns the lines of one block. */
export async function linesOf(
  file: ParquetFile,
  number: number,
  { name, first, tail }: Stretch,
  selection: Selection,
): Promise<string> {
  const { sinceMs, untilMs, fields, hasHidden = false } = selection;
  const isCurrent = (position: number): boolean => position >= first && !tail.has(position);
  let lines = "";
  if (!file.hasPayloads) {
    for (const row of await file.block(number))
      if ((hasHidden || isLive(row)) && isCurrent(row.position)) lines += `${row.json}\n`;
    return lines;
  }
  const needsPayload = fields?.some((field) => !TEMPLATE_COLUMNS.includes(field)) ?? true;
  const { group, payload: compressed } = await file.stored(number, needsPayload);
  const columns = readColumns(group, ["position", "status", "time", ...(fields ?? TEMPLATE_COLUMNS)]);
  const payload = compressed && new Payload(compressed);
  const fieldAt = (field: string, row: number): string => {
    const json = jsonOf(field, row, columns, payload);
    return json === undefined ? "" : `,"${field}":${json}`;
  };
  const start = `{"person":${JSON.stringify(name)}`;
  for (let row = 0; row < group.rows; row += 1) {
    const timeMs = Number(columns["time"]?.[row]);
    const status = columns["status"]?.[row] as string;
    if (timeMs < sinceMs || timeMs >= untilMs || !(hasHidden || isLive({ status }))) continue;
    if (!isCurrent(Number(columns["position"]?.[row]))) continue;
    lines += fields?.reduce((json, field) => json + fieldAt(field, row), start) ?? payload?.json(row, columns) ?? "";
    lines += fields === undefined ? "\n" : "}\n";
  }
  return lines;
}

function jsonOf(field: string, row: number, columns: Columns, payload: Payload | undefined): string | undefined {
  if (field === "text" || field === "sender") return JSON.stringify(payload?.value(field, row));
  if (columns[field] === undefined) return payload?.field(field, row);
  const value = (columns[field][row] ?? undefined) as string | bigint | undefined;
  if (field === "time") return `"${isoTime(Number(value))}"`;
  return typeof value === "bigint" || field === "metadata" ? value?.toString() : JSON.stringify(value);
}
