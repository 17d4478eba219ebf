// An independent, minimal implementation of the session protocol in PROTOCOL.md, for comparing responses.

/** Fields by tag. A value is hex or nested fields, and a repeatable field is a list. */
export type Fields = Readonly<Record<string, unknown>>;

export interface SessionRecord {
  readonly kind: string;
  readonly id: number;
  readonly fields: Fields;
}

/** Describes the structured fields of a record kind. `names` lists the fields that differ between sessions. */
interface Shape {
  readonly names?: Readonly<Record<number, string>>;
  readonly lists?: Readonly<Record<number, Shape | "operation" | "bytes">>;
}

const ROW: Shape = { names: { 7: "ttlMs" } };
const CHANGE: Shape = { lists: { 2: ROW, 3: ROW } };
const FRESHNESS = { 33: "term", 34: "stalenessMs" };
const SHAPES: Readonly<Record<string, Shape>> = {
  81: { names: FRESHNESS, lists: { 2: ROW } },
  82: { lists: { 2: ROW } },
  83: { lists: { 3: ROW } },
  85: { names: FRESHNESS, lists: { 3: "operation" } },
  88: { names: { ...FRESHNESS, 9: "term", 11: "databaseBytes" }, lists: { 14: "bytes" } },
  89: { names: FRESHNESS, lists: { 2: ROW } },
  93: { names: { 2: "ttlSeconds" }, lists: { 4: "bytes" } },
  94: { lists: { 2: "bytes" } },
  "9a": { lists: { 2: ROW } },
  a3: { lists: { 3: CHANGE } },
};

/** Decodes the records of a frame. */
export function readRecords(frame: Uint8Array): SessionRecord[] {
  const bytes = Buffer.from(frame);
  const records: SessionRecord[] = [];
  for (let at = 0; at < bytes.length;) {
    const kind = bytes.toString("hex", at, at + 1);
    const id = readNumber(bytes, at + 1);
    const length = readNumber(bytes, id.end);
    at = length.end + length.value;
    records.push({ kind, id: id.value, fields: readFields(bytes.subarray(length.end, at), SHAPES[kind] ?? {}) });
  }
  return records;
}

function readFields(bytes: Buffer, { names = {}, lists = {} }: Shape): Fields {
  const fields: Record<string, unknown> = {};
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at] ?? 0;
    const length = readNumber(bytes, at + 1);
    at = length.end + length.value;
    const content = bytes.subarray(length.end, at);
    const shape = lists[tag];
    const name = names[tag] ?? String(tag);
    if (shape === undefined) fields[name] = names[tag] === undefined ? content.toString("hex") : numberOf(content);
    else ((fields[name] ??= []) as unknown[]).push(readContent(content, shape));
  }
  return fields;
}

function readContent(content: Buffer, shape: Shape | "operation" | "bytes"): unknown {
  if (shape === "bytes") return content.toString("hex");
  if (shape !== "operation") return readFields(content, shape);
  const kind = (0x80 + (content[0] ?? 0)).toString(16);
  return { kind, fields: readFields(content.subarray(1), SHAPES[kind] ?? {}) };
}

const numberOf = (content: Buffer): number => (content.length === 0 ? 0 : Number(`0x${content.toString("hex")}`));

/** Reads a varint, and returns it with its end offset. */
function readNumber(bytes: Buffer, at: number): { readonly value: number; readonly end: number } {
  const byte = bytes[at] ?? 0;
  if (byte < 0x80) return { value: byte, end: at + 1 };
  const rest = readNumber(bytes, at + 1);
  return { value: (byte & 0x7f) + 128 * rest.value, end: rest.end };
}

/** Encodes a frame with one record, as hex. */
export function frameOf(kind: number, id: number, ...fields: readonly (readonly [tag: number, Content])[]): string {
  const body = fieldsOf(fields);
  return Buffer.concat([Buffer.of(kind), varint(id), varint(body.length), body]).toString("hex");
}

type Content = string | Uint8Array | number | bigint;

/** Encodes fields, which may be nested in another field. */
export function fieldsOf(fields: readonly (readonly [tag: number, Content])[]): Buffer {
  return Buffer.concat(
    fields.flatMap(([tag, content]) => {
      const bytes = bytesOf(content);
      return [Buffer.of(tag), varint(bytes.length), bytes];
    }),
  );
}

/** Numbers use as few bytes as possible, and ids use eight. */
function bytesOf(content: Content): Buffer {
  if (typeof content === "string") return Buffer.from(content);
  if (typeof content === "bigint") return Buffer.from(content.toString(16).padStart(16, "0"), "hex");
  if (typeof content !== "number") return Buffer.from(content);
  const digits = content === 0 ? "" : content.toString(16);
  return Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, "hex");
}

const varint = (value: number): Buffer =>
  value < 0x80 ? Buffer.of(value) : Buffer.concat([Buffer.of(0x80 | (value & 0x7f)), varint(Math.floor(value / 128))]);
