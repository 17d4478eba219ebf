import protobuf from "protobufjs/minimal.js";
import type { Field, FieldType, MessageSchema } from "./schema.ts";

// Converts between protobuf and the objects of messages.ts, by following a schema. protobufjs would first generate
// code for each message type, which made a member's first transaction take as long as a fifth of its start.

type Message = Record<string, unknown>;
type Scalar = Exclude<FieldType, { kind: "message" }>;
/** protobufjs declares its 64-bit integers without their methods. */
type Long = { toString(): string };

const VARINT = 0;
export const SIZED = 2;
/** The same limit as in protoc's decoders. */
const DEPTH_MAX = 100;
/** Deeper messages fail to decode anyway. This only bounds the stack. */
const COUNTED_DEPTH_MAX = 256;
const ZEROS = { bytes: Buffer.alloc(0), string: "", bool: false, int64: "0", uint64: "0", uint32: 0, message: null };

/** Writes the fields that are present, even if they are zero. A 64-bit integer is a number or a decimal string. */
export function serialize(schema: MessageSchema, message: object): Buffer {
  const writer = protobuf.Writer.create();
  writeMessage(writer, schema, message as Message);
  return writer.finish() as Buffer;
}

/** @throws Error if the bytes are not a message of this type */
export function deserialize(schema: MessageSchema, bytes: Buffer): object {
  return readMessage(protobuf.Reader.create(bytes), schema, 0);
}

/**
 * Counts the fields of a message and of the messages in it, without creating them. It stops above `countMax`.
 * Malformed bytes end the count: `deserialize` rejects them at the same place.
 */
export function countFields(schema: MessageSchema, bytes: Buffer, countMax: number): number {
  const reader = protobuf.Reader.create(bytes);
  let count = 0;
  const walk = ({ byId }: MessageSchema, end: number, depth: number): void => {
    while (reader.pos < end && count <= countMax) {
      count += 1;
      const tag = reader.uint32();
      const field = byId.get(tag >>> 3);
      if (field === undefined) reader.skipType(tag & 7);
      else if (field.type.kind === "message") {
        const length = reader.uint32();
        if (depth === COUNTED_DEPTH_MAX) count = Infinity;
        else walk(field.type.schema(), reader.pos + length, depth + 1);
      } else if (isPackable(field) && (tag & 7) === SIZED) {
        const length = reader.uint32();
        reader.skip(length);
        count += length;
      } else reader.skipType(wireTypeOf(field.type));
    }
  };
  try {
    walk(schema, bytes.length, 0);
  } catch {
    return count;
  }
  return count;
}

const wireTypeOf = ({ kind }: FieldType): number =>
  kind === "message" || kind === "bytes" || kind === "string" ? SIZED : VARINT;

const isPackable = ({ repeated, type }: Field): boolean => repeated && wireTypeOf(type) === VARINT;

function writeMessage(writer: protobuf.Writer, schema: MessageSchema, message: Message): void {
  for (const field of schema.byId.values()) {
    const value = message[field.name];
    if (value === undefined || value === null) continue;
    const { id, type } = field;
    const items = field.repeated ? (value as readonly unknown[]) : [value];
    if (!isPackable(field))
      for (const item of items) writeValue(writer.uint32((id << 3) | wireTypeOf(type)), type, item);
    else if (items.length > 0) {
      writer.uint32((id << 3) | SIZED).fork();
      for (const item of items) writeValue(writer, type, item);
      writer.ldelim();
    }
  }
}

function writeValue(writer: protobuf.Writer, type: FieldType, value: unknown): void {
  if (type.kind === "message") {
    writeMessage(writer.fork(), type.schema(), value as Message);
    writer.ldelim();
  } else if (type.kind === "enum") writer.int32(type.numbers.get(value as string) ?? (value as number));
  else writer[type.kind](value as never);
}

/** Reads to the reader's end. A known field is read by its declared type, whatever wire type its tag has. */
function readMessage(reader: protobuf.Reader, schema: MessageSchema, depth: number): Message {
  if (depth > DEPTH_MAX) throw new RangeError(`${schema.name} is nested more than ${DEPTH_MAX} levels deep`);
  const message: Message = {};
  for (const { name, type, repeated, oneof } of schema.fields)
    if (oneof === undefined)
      message[name] = repeated ? [] : type.kind === "enum" ? type.names.get(0) : ZEROS[type.kind];
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const field = schema.byId.get(tag >>> 3);
    if (field === undefined) reader.skipType(tag & 7);
    else if (isPackable(field) && (tag & 7) === SIZED) {
      const outerEnd = enter(reader);
      while (reader.pos < reader.len) readField(reader, field, message, depth);
      reader.len = outerEnd;
    } else readField(reader, field, message, depth);
  }
  if (reader.pos > reader.len) throw new RangeError(`A field ends after the end of ${schema.name}`);
  return message;
}

function readField(reader: protobuf.Reader, field: Field, message: Message, depth: number): void {
  let value: unknown;
  if (field.type.kind === "message") {
    const outerEnd = enter(reader);
    value = readMessage(reader, field.type.schema(), depth + 1);
    reader.len = outerEnd;
  } else value = readScalar(reader, field.type);
  if (field.repeated) (message[field.name] as unknown[]).push(value);
  else message[field.name] = value;
  if (field.oneof !== undefined) message[field.oneof] = field.name;
}

function readScalar(reader: protobuf.Reader, type: Scalar): unknown {
  if (type.kind === "int64" || type.kind === "uint64") return (reader[type.kind]() as Long).toString();
  if (type.kind !== "enum") return reader[type.kind]();
  const number = reader.int32();
  return type.names.get(number) ?? number;
}

/** Reads a length, and limits the reader to that many bytes. Returns the reader's previous end. */
function enter(reader: protobuf.Reader): number {
  const outerEnd = reader.len;
  const end = reader.uint32() + reader.pos;
  if (end > outerEnd) throw new RangeError("A field ends after the end of its message");
  reader.len = end;
  return outerEnd;
}
