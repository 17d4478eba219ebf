/** The formats in which container runtimes, journald and log collectors store the output of a process. */
import { MARK } from "./line.ts";

export interface Output {
  /** The text that the process wrote, or undefined if the collector omitted it. */
  readonly text: string | undefined;
  /** The pieces of a long line share a stream. Records of other streams may come between them. */
  readonly stream: string;
  /** Whether the next record of the stream continues the line. Undefined if the format does not say. */
  readonly partial?: boolean | undefined;
}

/** Kubernetes' `/var/log/pods`: a time, the stream, and tags of which the first is P (partial) or F (full). */
const CRI_PREFIX = /^\d{4}-\d\d-\d\dT\S+ (stdout|stderr) ([PF])(?::\S*)? /;
/** `journalctl --output=export` and `--output=verbose`. */
const JOURNAL_PREFIX = /^\s*MESSAGE=/;
/**
 * The text fields of Docker and Fluent Bit, journald, Vector and CloudWatch, Loki, and Google Cloud Logging. No other
 * field is searched, because a member's ordinary log contains text that clients choose, which must not be mistaken for
 * an audit line.
 */
const TEXT_FIELDS = ["log", "MESSAGE", "message", "line", "textPayload"];
/** A line of indented JSON. */
const SINGLE_FIELD = new RegExp(`^\\s+("(?:${TEXT_FIELDS.join("|")})"\\s*:.*?),?$`);

/** Returns undefined for a line that is in none of the formats. */
export function unwrap(line: string): Output | undefined {
  const cri = CRI_PREFIX.exec(line);
  if (cri !== null) return { text: line.slice(cri[0].length), stream: cri[1] ?? "", partial: cri[2] === "P" };
  if (JOURNAL_PREFIX.test(line)) return { text: line.replace(JOURNAL_PREFIX, ""), stream: "" };
  if (line.includes(MARK)) return undefined;
  const record = recordOf(line);
  const field = TEXT_FIELDS.find((name) => name in record);
  if (field === undefined) return undefined;
  const { [field]: value, stream: named = record["PRIORITY"] } = record;
  const stream = typeof named === "string" ? named : "";
  // Without --all, journalctl prints null for a field of more than 4096 bytes.
  if (field === "MESSAGE" && value === null) return { text: undefined, stream };
  if (typeof value !== "string") return undefined;
  return value.endsWith("\n") ? { text: value, stream, partial: false } : { text: value, stream };
}

function recordOf(line: string): Readonly<Record<string, unknown>> {
  const field = SINGLE_FIELD.exec(line)?.[1];
  const start = line.indexOf("{");
  if (field === undefined && start === -1) return {};
  try {
    return JSON.parse(field === undefined ? line.slice(start) : `{${field}}`) as Record<string, unknown>;
  } catch {
    return {};
  }
}
