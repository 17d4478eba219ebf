/** Finds the audit lines in files that were copied, edited or collected. */
import { encodingOf } from "../text/file-text.ts";
import { type AuditLine, MARK, readLine } from "./line.ts";

/** Far more than a member writes; of a longer line only the end is kept. */
const LINE_LENGTH_MAX = 32 << 20;
/** Either of the last two fields, in full: one changed byte cannot hide both. */
const LINE_END = /"previous":"[\w-]{43}.{55}|,"hash":"[\w-]{43}"\}/s;

export interface Found {
  /** For people: `audit/0000000001.jsonl:17`. */
  readonly place: string;
  readonly text: string;
  /** `torn`: its end is missing, as after a kill. */
  readonly line: AuditLine | "torn" | "changed";
}

/** Passes over other lines, and over what a collector has put in front, such as a time. */
export async function* auditLines(name: string, texts: AsyncIterable<string>): AsyncGenerator<Found> {
  let number = 0;
  for await (const whole of texts) {
    number += 1;
    const place = `${name}:${number}`;
    // Behind a torn line, the next process goes on without a line feed.
    const [before = "", ...rest] = whole.trimEnd().split(MARK);
    if (LINE_END.test(before)) yield { place, text: before, line: "changed" };
    for (const text of rest.map((each) => MARK + each))
      yield { place, text, line: readLine(text) ?? (LINE_END.test(text) ? "changed" : "torn") };
  }
}

/** UTF-8 or UTF-16, with a mark or without. */
export async function* textLines(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let rest = "";
  for await (const chunk of chunks) {
    decoder ??= new TextDecoder(encodingOf(chunk).replace("utf-32", "utf-8"));
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = (lines.pop() ?? "").slice(-LINE_LENGTH_MAX);
    yield* lines;
  }
  yield rest;
}
