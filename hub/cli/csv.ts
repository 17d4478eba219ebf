import { type Command, Option } from "commander";
import { print } from "../../node/cli/output.ts";
import type { StreamingIo } from "../../node/cli/program.ts";
import type { SqlResult } from "../history/model/schema.ts";
import { escapeControls, formatResult, warnOfMissing } from "./format.ts";

// Writes a query result as CSV, escaped so that spreadsheets do not evaluate or convert its text.

export interface ResultFlags {
  readonly output: "text" | "json" | "csv";
  readonly delimiter?: string;
  readonly decimalComma?: boolean;
}

const CHUNK_CHARACTERS = 65_536;
/** A spreadsheet rounds a number to this many digits. */
const PRECISE_DIGITS = 15;
const FORMULA = /^[\s\p{Cf}]*[-+=@－＋＝＠]/u;
/** The words that can be part of a number, a date or a time. */
const NUMERIC_WORDS =
  /(?<!\p{L})(?:[et]|[ap]m|(?:jan|feb|mar|apr|may|ju[nl]|aug|sep|oct|nov|dec)[a-z]{0,6})(?!\p{L})/giu;
/**
 * Matches formulas inside a cell. A spreadsheet that expects another delimiter ignores quotes, and splits cells here.
 */
const INNER_FORMULA = /(?==|[-+@][^\n;,]{0,200}\w[(|])(?<=[;,\t\n][ "]*)/g;

/** Returns whether a spreadsheet would take a text for a formula, a number, a date or a truth value. */
export const needsApostrophe = (text: string): boolean =>
  FORMULA.test(text) ||
  /^\s*(true|false)\s*$/i.test(text) ||
  (/\d/.test(text) && !/\p{L}/u.test(text.replace(NUMERIC_WORDS, "")));

function cellOf(value: unknown, type: string, decimalComma = false): string {
  if (value === null || value === undefined) return "";
  const text = typeof value === "string" ? value : JSON.stringify(value);
  if (typeof value === "number" && (!Number.isInteger(value) || Math.abs(value) < 10 ** PRECISE_DIGITS))
    return decimalComma && text.includes(".") ? `"${text.replace(".", ",")}"` : text;
  if (typeof value === "boolean" || /^(DATE|TIME[\w ]*)$/.test(type)) return text;
  const safe = text.replace(/\r\n?/g, "\n").replace(/[^\t]+/g, escapeControls);
  const marked = safe.replace(INNER_FORMULA, "'");
  return `"${typeof value !== "object" && needsApostrophe(safe) ? "'" : ""}${marked.replaceAll('"', '""')}"`;
}

/** Yields the file in pieces. Without the byte order mark, Excel reads UTF-8 as a local code page. */
export function* csvOf({ columns, rows }: SqlResult, delimiter = ",", decimalComma = false): Generator<string> {
  let chunk = `\ufeff${columns.map(({ name }) => cellOf(name, "VARCHAR")).join(delimiter)}\r\n`;
  for (const row of rows) {
    chunk += `${columns.map(({ name, type }) => cellOf(row[name], type, decimalComma)).join(delimiter)}\r\n`;
    if (chunk.length < CHUNK_CHARACTERS) continue;
    yield chunk;
    chunk = "";
  }
  yield chunk;
}

export function withCsvOutput(command: Command): Command {
  command.options.find(({ long }) => long === "--output")?.choices(["text", "json", "csv"]);
  return command
    .addOption(new Option("--delimiter <character>", "with -o csv: between cells").choices([",", ";"]))
    .option("--decimal-comma", "with -o csv: write 1.5 as 1,5");
}

export async function printResult(
  io: StreamingIo,
  result: SqlResult,
  { output, delimiter, decimalComma }: ResultFlags,
): Promise<void> {
  if (output !== "csv") print(io, output, result, () => formatResult(result));
  else
    for (const chunk of csvOf(result, delimiter, decimalComma)) {
      // Write bytes, because `stdout` would escape the carriage returns in a string.
      io.stdout(Buffer.from(chunk));
      await io.drained();
    }
  warnOfMissing(io, result);
}
