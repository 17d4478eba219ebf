/** How two values differ: as lines, and in a few words. */
import { type Edit, editsBetween } from "../../parts/line-diff.ts";
import { compareBytes, visible } from "../../text/bytes.ts";
import { counted, size } from "../../text/numbers.ts";
import { formatOf, hexLines, plainText, readableText } from "./content.ts";
import { formatted } from "./json.ts";

/** A page of history has a summary in every row. */
const SUMMED_BYTES_MAX = 32 * 1024;
const NAMED_MAX = 3;
const WORD_MAX = 40;
const MEMBER = /^\s*"([^"]*)": (.*?),?$/;

export interface Comparison {
  readonly before: readonly string[];
  readonly edits: readonly Edit[];
}

export function compared(before: Uint8Array, after: Uint8Array): Comparison {
  const texts = [readableText(before), readableText(after)];
  // Where all lines end with CRLF, that is layout. Anywhere else a CR may be the very difference.
  const end = texts.some((text) => /(?<!\r)\n/.test(text ?? "")) ? "\n" : "\r\n";
  const [old = [], now = []] = texts.includes(undefined)
    ? [before, after].map(hexLines)
    : texts.map((text = "") => (text === "" ? [] : text.split(end)));
  return { before: old, edits: editsBetween(old, now) };
}

/** `1 line changed`, `2 lines added, 1 removed` */
export function linesChanged(edits: readonly Edit[]): string {
  const added = edits.reduce((sum, { lines }) => sum + lines.length, 0);
  const removed = edits.reduce((sum, { from, to }) => sum + to - from, 0);
  if (added === removed) return added === 0 ? "The same value" : `${counted(added, "line")} changed`;
  if (added === 0) return `${counted(removed, "line")} removed`;
  return `${counted(added, "line")} added${removed === 0 ? "" : `, ${removed} removed`}`;
}

/** `holdStockSeconds 600 → 900` where that is possible. */
export function summary(before: Uint8Array, after: Uint8Array): string {
  if (compareBytes(before, after) === 0) return linesChanged([]);
  const [old, now] = [before, after].map(summedLines);
  if (old === undefined || now === undefined) return `${size(before.length)} → ${size(after.length)}`;
  const edits = editsBetween(old, now);
  if (edits.length === 0) return "Only the layout changed";
  if (old.length === 1 && now.length === 1) return fromTo(old[0], now[0]);
  const named = edits.flatMap(({ from, to, lines }) =>
    to - from === lines.length ? lines.map((line, at) => memberChange(old[from + at] ?? "", line)) : undefined,
  );
  return named.length > NAMED_MAX || named.includes(undefined) ? linesChanged(edits) : named.join(", ");
}

function summedLines(bytes: Uint8Array): string[] | undefined {
  const text = bytes.length > SUMMED_BYTES_MAX ? undefined : readableText(bytes);
  if (text === undefined) return undefined;
  return (formatOf(bytes) === "json" ? formatted(plainText(text)) : plainText(text)).split("\n");
}

function memberChange(before: string, after: string): string | undefined {
  const [old, now] = [MEMBER.exec(before), MEMBER.exec(after)];
  if (old === null || now === null || old[1] !== now[1] || old[2] === now[2]) return undefined;
  return `${short(old[1])} ${fromTo(old[2], now[2])}`;
}

const short = (text = ""): string => visible(text.length > WORD_MAX ? `${text.slice(0, WORD_MAX)}…` : text || '""');
const fromTo = (before?: string, after?: string): string => `${short(before)} → ${short(after)}`;
