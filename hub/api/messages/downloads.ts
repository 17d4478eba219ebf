import type { IncomingMessage } from "node:http";
import { basename } from "node:path";
import { create as contentDisposition } from "content-disposition";
import { parse as parseRange } from "range-parser";
import type { Attached } from "../../history/model/backend.ts";
import type { FileInfo } from "../../history/model/schema.ts";

// Decides which part of a file an HTTP request gets (RFC 9110, sections 13 and 14).

export type Content = AsyncIterable<Uint8Array> & Partial<Pick<Attached["content"], "slice">>;

/** The code of `parseRange` for valid ranges that are beyond the end. */
const UNSATISFIABLE = 2;

interface Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly content: AsyncIterable<Uint8Array> | readonly never[];
}

export function downloadOf(
  { method, headers: given }: Pick<IncomingMessage, "method" | "headers">,
  whole: Content,
  file: FileInfo | Pick<FileInfo, "name" | "type">,
): Response {
  const content = method === "HEAD" ? [] : whole;
  const described = { "Content-Type": file.type, "Content-Disposition": contentDisposition(basename(file.name)) };
  if (!("id" in file)) return { status: 200, headers: described, content };
  const tag = `"${file.id}"`;
  // A browser may keep the file, but must ask before each use, so that it never outlasts the right to read it.
  const cached = { ETag: tag, "Cache-Control": "private, no-cache", Vary: "Origin", "Accept-Ranges": "bytes" };
  const known = { ...cached, "Concord-File": encodeURIComponent(JSON.stringify(file)) };
  if (given["if-none-match"]?.includes(tag) === true) return { status: 304, headers: known, content: [] };
  const { range = "", "if-range": condition = tag } = given;
  const asked =
    method === "GET" && condition === tag && /^bytes=/i.test(range) ? parseRange(file.bytes, range) : undefined;
  if (asked?.code === UNSATISFIABLE && asked.ranges.length === 0 && file.bytes > 0)
    return { status: 416, headers: { "Content-Range": `bytes */${file.bytes}`, "Content-Length": "0" }, content: [] };
  // A server may ignore a range, and several parts would need a multipart body.
  const [part, second] = asked?.code === 0 ? asked.ranges : [];
  if (part === undefined || second !== undefined || whole.slice === undefined)
    return { status: 200, headers: { ...described, ...known, "Content-Length": String(file.bytes) }, content };
  const length = part.end - part.start + 1;
  const partial = {
    "Content-Length": String(length),
    "Content-Range": `bytes ${part.start}-${part.end}/${file.bytes}`,
  };
  return { status: 206, headers: { ...described, ...known, ...partial }, content: whole.slice(part.start, length) };
}
