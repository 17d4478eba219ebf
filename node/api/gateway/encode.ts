import { SharedItems } from "../etcd/shared-items.ts";
import type { Field, FieldType, MessageSchema } from "../etcd/schema.ts";

/** Text is flushed to a buffer at this length, because a response may exceed the maximum string length. */
const TEXT_LENGTH = 64 * 1024;

/**
 * Encodes a response as one line of JSON, as etcd does: names as in rpc.proto, 64-bit numbers as strings, bytes as
 * base64, enums by name, and zero or empty fields omitted.
 *
 * @param before - text to prepend; `after` is appended
 * @returns The JSON in pieces, because it may exceed the maximum string length.
 */
export function encodeMessage(schema: MessageSchema, message: object, before = "", after = ""): readonly Buffer[] {
  const output = new Output();
  output.text(before);
  writeMessage(output, schema, message);
  output.text(after);
  return output.pieces();
}

/** Like `encodeMessage`, but returns one string, or one buffer if the result is long. */
export function fullMessage(schema: MessageSchema, message: object): string | Buffer {
  const output = new Output();
  writeMessage(output, schema, message);
  return output.complete();
}

/** Like `encodeMessage`, but generates the text lazily, one row at a time. */
export function* piecesOf(schema: MessageSchema, message: object): Generator<string> {
  let separator = "{";
  for (const field of schema.fields) {
    const value = (message as Readonly<Record<string, unknown>>)[field.name];
    if (isLeftOut(field, value)) continue;
    yield `${separator}"${field.name}":${field.repeated ? "[" : ""}`;
    separator = ",";
    const { type } = field;
    for (const [at, item] of (field.repeated ? (value as readonly unknown[]) : [value]).entries()) {
      if (at > 0) yield ",";
      if (type.kind === "message" && hasMessages(type.schema())) yield* piecesOf(type.schema(), item as object);
      else yield textOf(type, item);
    }
    if (field.repeated) yield "]";
  }
  yield separator === "{" ? "{}" : "}";
}

function hasMessages({ fields }: MessageSchema): boolean {
  return fields.some(({ type }) => type.kind === "message");
}

function textOf(type: FieldType, value: unknown): string {
  let all = "";
  writeValue({ text: (text) => (all += text), encoded: (pieces) => (all += pieces.join("")) }, type, value);
  return all;
}

interface TextSink {
  text(text: string): void;
  encoded(pieces: readonly Buffer[]): void;
}

class Output implements TextSink {
  readonly #chunks: Buffer[] = [];
  #text = "";

  text(text: string): void {
    this.#text += text;
    if (this.#text.length > TEXT_LENGTH) this.#flush();
  }

  /** Appends pieces that are already encoded. */
  encoded(pieces: readonly Buffer[]): void {
    this.#flush();
    for (const piece of pieces) this.#chunks.push(piece);
  }

  pieces(): readonly Buffer[] {
    this.#flush();
    return this.#chunks;
  }

  complete(): string | Buffer {
    return this.#chunks.length === 0 ? this.#text : Buffer.concat(this.pieces());
  }

  #flush(): void {
    if (this.#text === "") return;
    this.#chunks.push(Buffer.from(this.#text));
    this.#text = "";
  }
}

const sharedPieces = new WeakMap<readonly object[], readonly Buffer[]>();

function writeMessage(output: TextSink, schema: MessageSchema, message: object): void {
  output.text("{");
  let separator = "";
  for (const field of schema.fields) {
    const value = (message as Readonly<Record<string, unknown>>)[field.name];
    if (isLeftOut(field, value)) continue;
    output.text(`${separator}"${field.name}":`);
    separator = ",";
    if (value instanceof SharedItems) writeShared(output, field.type, value as SharedItems<object>);
    else if (field.repeated) writeItems(output, field.type, value as readonly unknown[]);
    else writeValue(output, field.type, value);
  }
  output.text("}");
}

function writeItems(output: TextSink, type: FieldType, items: readonly unknown[]): void {
  output.text("[");
  writeList(output, type, items);
  output.text("]");
}

function writeList(output: TextSink, type: FieldType, items: readonly unknown[]): void {
  items.forEach((item, index) => {
    if (index > 0) output.text(",");
    writeValue(output, type, item);
  });
}

function writeShared(output: TextSink, type: FieldType, { lists }: SharedItems<object>): void {
  let separator = "[";
  for (const list of lists) {
    if (list.length === 0) continue;
    let pieces = sharedPieces.get(list);
    if (pieces === undefined) {
      const own = new Output();
      writeList(own, type, list);
      pieces = own.pieces();
      sharedPieces.set(list, pieces);
    }
    output.text(separator);
    output.encoded(pieces);
    separator = ",";
  }
  output.text("]");
}

/** Returns whether the value is absent or zero, in any of its representations. */
function isLeftOut({ type, repeated, oneof }: Field, value: unknown): boolean {
  if (value === undefined || value === null) return true;
  if (repeated) return (value as readonly unknown[]).length === 0;
  if (oneof !== undefined || type.kind === "message") return false;
  if (type.kind === "bytes") return (value as Uint8Array).length === 0;
  if (type.kind === "enum") return value === 0 || value === type.names.get(0);
  return value === 0 || value === "0" || value === "" || value === false;
}

function writeValue(output: TextSink, type: FieldType, value: unknown): void {
  switch (type.kind) {
    case "message":
      writeMessage(output, type.schema(), value as object);
      return;
    case "bytes": {
      const { buffer, byteOffset, length } = value as Uint8Array;
      output.text(`"${Buffer.from(buffer, byteOffset, length).toString("base64")}"`);
      return;
    }
    case "int64":
    case "uint64":
      output.text(`"${String(value)}"`);
      return;
    case "enum":
      // A number that has no name here stays a number.
      output.text(JSON.stringify(typeof value === "number" ? (type.names.get(value) ?? value) : value));
      return;
    case "string":
    case "bool":
    case "uint32":
      output.text(JSON.stringify(value));
      return;
  }
}
