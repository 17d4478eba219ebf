import { type Command, Option } from "commander";
import type { ConcordError } from "../../common/errors.ts";
import { keyJson, rowJson as wireRowJson } from "../contract/rest-row.ts";
import type { HistoryRow, Row, WatchChange } from "../contract/rest.ts";
import { quotedText } from "../contract/text.ts";
import type { Change, Row as StoreRow } from "../client/store/row.ts";
import type { CommandIo, OutputFormat } from "./context.ts";

/** `addEndpointOptions` includes this option, so only commands that do not connect to a member add it themselves. */
export function addOutputOption(command: Command): Command {
  return command.addOption(
    new Option("-o, --output <format>", "output format").choices(["text", "json"]).default("text"),
  );
}

/** Prints a result as JSON or as text. */
export function print(io: CommandIo, format: OutputFormat, result: unknown, text: () => string): void {
  io.stdout(format === "json" ? `${JSON.stringify(result)}\n` : text());
}

/** Pads columns to their widest cell. A cell wider than `widthMax` is not truncated, and shifts the rest of its row. */
export function table(rows: readonly (readonly string[])[], widthMax = Infinity): string {
  const widths: number[] = [];
  for (const row of rows)
    row.forEach((cell, at) => (widths[at] = Math.min(Math.max(widths[at] ?? 0, cell.length), widthMax)));
  return rows
    .map((row) => row.map((cell, at) => (at === row.length - 1 ? cell : cell.padEnd(widths[at] ?? 0))).join("  "))
    .map((line) => `${line.trimEnd()}\n`)
    .join("");
}

/**
 * Formats bytes as text, or as `base64:…` if they are binary or contain control characters. A stored value must not be
 * able to control the user's terminal.
 */
export function formatBytes(row: Partial<Row>, field: "key" | "value"): string {
  const text = field === "key" ? row.keyText : row.valueText;
  // oxlint-disable-next-line no-control-regex -- this detects them on purpose; CRLF is harmless
  if (text !== undefined && !/[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u009f]|\r(?!\n)/.test(text)) return text;
  return `base64:${(field === "key" ? row.key : row.value) ?? ""}`;
}

/** Like `formatBytes`, for text that another user may have written. */
export function formatText(text: string): string {
  return formatBytes(keyJson(Buffer.from(text)), "key");
}

/** Like `formatBytes`, but quotes multi-line text so that it fits on one line of a table or list. */
export function formatLine(row: Partial<Row>, field: "key" | "value"): string {
  const text = formatBytes(row, field);
  return text.includes("\n") ? quotedText(text) : text;
}

export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(".000", "");
}

/** Some messages are etcd's, because its clients match them. Users need the revision more than the `mvcc:` prefix. */
export function errorMessage({ code, message, details }: ConcordError): string {
  const { compactRevision: oldest } = details;
  const isKnown = code === "CONCORD_COMPACTED" && typeof oldest === "number" && oldest > 0;
  return message.replace(/^mvcc: /, "") + (isKnown ? `; the oldest available revision is ${oldest}` : "");
}

/**
 * Formats the examples at the end of a command's help.
 *
 * @param lines - the arguments after `concord`
 */
export function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  concord ${line}`).join("\n")}`;
}

/** Converts an entry to its REST API representation. */
export function rowJson(row: StoreRow, keysOnly = false): Row {
  const { keyBytes: key, value, createRevision, modRevision, version, lease = 0n, ttlMs, contentType } = row;
  const given = { ...(ttlMs === undefined ? {} : { ttlMs }), ...(contentType === undefined ? {} : { contentType }) };
  return wireRowJson({ key, value, createRevision, modRevision, version, lease, ...given }, keysOnly);
}

export function changeJson({ value, keyBytes, previous }: Change): WatchChange {
  const before = previous === undefined ? {} : { previous: rowJson(previous) };
  if (value === undefined) return { type: "delete", ...keyJson(keyBytes), ...before };
  return { type: "put", row: rowJson(value), ...before };
}

export function historyJson({ value, keyBytes, revision }: Change): HistoryRow {
  if (value === undefined) return { type: "delete", ...keyJson(keyBytes), modRevision: revision };
  return { type: "put", ...rowJson(value) };
}
