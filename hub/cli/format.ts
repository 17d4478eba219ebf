import { table } from "../../node/cli/output.ts";
import type { HistoryEvent, Message, SqlResult } from "../history/schema.ts";
import type { ImportReport } from "../history/transfer/import.ts";

/** Characters that drive a terminal or reorder a line, apart from the line feed. */
const UNSAFE = /(?!\n)[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
/** Without a limit, one long message would be padded into every row of a result. */
const COLUMN_WIDTH_MAX = 60;

/** Uses the escapes of JSON, so that JSON output keeps its meaning. */
export function escapeControls(text: string): string {
  return text.replace(UNSAFE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Keeps a value on one line, so that it cannot imitate another row or message. */
export function oneLine(text: string): string {
  return escapeControls(text.replaceAll("\n", "\\n").replaceAll("\r", "\\r").replaceAll("\t", "\\t"));
}

export function formatResult({ columns, rows }: SqlResult): string {
  const names = columns.map(({ name }) => name);
  const cell = (value: unknown): string =>
    value === null ? "NULL" : oneLine(typeof value === "string" ? value : JSON.stringify(value));
  return table([names.map(oneLine), ...rows.map((row) => names.map((name) => cell(row[name])))], COLUMN_WIDTH_MAX);
}

/** Deltas are left out, because the event that closes an open message has its complete text. */
export function formatEvent({ type, timestamp, data }: HistoryEvent): string {
  if (type === "message.delta") return "";
  if (type === "person.erased") return `${timestamp} (history erased)\n`;
  if (type === "message.deleted") return `${timestamp} (message ${oneLine(data.id)} deleted)\n`;
  return `${oneLine(formatMessage(data))}\n`;
}

function formatMessage({
  time,
  conversation,
  sender,
  role,
  text,
  content,
  files = [],
  status,
  edited,
}: Message): string {
  const parts = [
    text ?? (content === undefined ? "" : JSON.stringify(content)),
    ...files.map(({ name, url, id }) => `(file ${name ?? url ?? id})`),
    status === "complete" ? "" : `(${status})`,
    edited === undefined ? "" : "(edited)",
  ];
  return `${time} [${conversation}] ${sender ?? role ?? "-"}: ${parts.filter((part) => part !== "").join(" ")}`;
}

export function formatReport({ format, added, known, skipped, problems, unlisted, notes }: ImportReport): string {
  const lines = [
    `Imported ${format}: ${added} added, ${known} already known, ${skipped} skipped`,
    ...notes.map((note) => `Note: ${note}`),
    ...problems.map(
      (problem) => `${problem.skipped > 0 ? "Skipped" : "Warning for"} ${problem.where}: ${problem.cause}`,
    ),
    ...(unlisted > 0 ? [`${unlisted} further problems are not listed`] : []),
  ];
  return lines.map((line) => `${oneLine(line)}\n`).join("");
}
