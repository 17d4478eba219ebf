import { invalidArgument } from "../../../common/errors.ts";
import { noWhereInEtcd } from "../http/query/where.ts";
import { JsonNumber, JsonObject, format, STEP_VALUES, type JsonValue } from "./json.ts";
import type { Field, FieldType, MessageSchema } from "../etcd/schema.ts";

/** A message as `serialize` takes it: only the fields that were given. */
type Message = Record<string, unknown>;

/**
 * Decodes a message from JSON as etcd 3.7 does: fields by their name in rpc.proto or in camel case, 64-bit numbers as
 * numbers or strings, bytes as base64 in either alphabet, enums by name or number. Null means absent. Unknown fields
 * and enum names are ignored, except `where`. It yields every few milliseconds.
 *
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` that names the field.
 */
export function decodeMessage(schema: MessageSchema, value: JsonValue): Steps<Message> {
  return readMessage(schema, value, "", { values: 0 });
}

type Steps<T> = Generator<undefined, T, undefined>;

/** Counts the values that have been read. */
interface Progress {
  values: number;
}

interface Reading {
  readonly message: Message;
  readonly given: Field[];
  readonly progress: Progress;
}

function readMessage(schema: MessageSchema, value: JsonValue, path: string, progress: Progress): Steps<Message> {
  if (!(value instanceof JsonObject)) throw rejected(path === "" ? "The body" : path, "an object", value);
  return readMembers(schema, value, path, { message: {}, given: [], progress });
}

function* readMembers(schema: MessageSchema, object: JsonObject, path: string, reading: Reading): Steps<Message> {
  const { message, given, progress } = reading;
  for (const [name, value] of object.members) {
    if (endsStep(progress)) yield;
    const at = path === "" ? name : `${path}.${name}`;
    const field = schema.byName.get(name);
    if (field === undefined) {
      if (name === "where" && value !== null) throw noWhereInEtcd();
      if (name === schema.wrapper && value instanceof JsonObject) yield* readMembers(schema, value, at, reading);
      continue;
    }
    if (given.includes(field)) throw invalidArgument(`${at} is specified more than once`);
    given.push(field);
    if (value === null) continue;
    if (field.oneof !== undefined && given.length > 1) rejectSecond(schema, message, at);
    const { type } = field;
    let read: unknown;
    if (field.repeated) read = yield* readItems(type, value, at, progress);
    else if (type.kind === "message") read = yield* readMessage(type.schema(), value, at, progress);
    else read = readScalar(type, value, at);
    if (read !== undefined) message[field.name] = read;
  }
  return message;
}

function endsStep(progress: Progress): boolean {
  progress.values += 1;
  return progress.values % STEP_VALUES === 0;
}

/** Only one field of a oneof may be set. */
function rejectSecond(schema: MessageSchema, message: Message, at: string): void {
  const first = schema.fields.find(({ oneof, name }) => oneof !== undefined && Object.hasOwn(message, name));
  if (first !== undefined) throw invalidArgument(`${at} and ${first.name} are mutually exclusive`);
}

function* readItems(type: FieldType, value: JsonValue, path: string, progress: Progress): Steps<unknown[]> {
  if (!Array.isArray(value)) throw rejected(path, "an array", value);
  const items: unknown[] = [];
  for (const [index, item] of (value as readonly JsonValue[]).entries()) {
    if (endsStep(progress)) yield;
    const at = `${path}[${index}]`;
    const read =
      type.kind === "message" ? yield* readMessage(type.schema(), item, at, progress) : readScalar(type, item, at);
    if (read !== undefined) items.push(read);
  }
  return items;
}

/** @returns Undefined for an unknown enum name. */
function readScalar(type: Exclude<FieldType, { kind: "message" }>, value: JsonValue, path: string): unknown {
  switch (type.kind) {
    case "bytes":
      return readBytes(value, path);
    case "string":
      if (typeof value === "string") return value;
      throw rejected(path, "a string", value);
    case "bool":
      if (typeof value === "boolean") return value;
      throw rejected(path, "true or false", value);
    case "enum":
      if (typeof value === "string") return type.numbers.get(value);
      return Number(readInteger(INT32, value, path));
    case "int64":
    case "uint64":
    case "uint32":
      return readInteger(RANGES[type.kind], value, path);
  }
}

interface Range {
  readonly from: bigint;
  readonly to: bigint;
  readonly name: string;
}

const INT32: Range = { from: -(2n ** 31n), to: 2n ** 31n - 1n, name: "an enum name or number" };
const RANGES: Readonly<Record<"int64" | "uint64" | "uint32", Range>> = {
  int64: { from: -(2n ** 63n), to: 2n ** 63n - 1n, name: "a 64-bit integer" },
  uint64: { from: 0n, to: 2n ** 64n - 1n, name: "an unsigned 64-bit integer" },
  uint32: { from: 0n, to: 2n ** 32n - 1n, name: "an unsigned 32-bit integer" },
};

const DECIMAL = /^(-?)(0|[1-9][0-9]*)(?:\.([0-9]+))?(?:[eE]([+-]?[0-9]+))?$/;
/** Number of decimal digits in 2^64. */
const DIGITS_MAX = 20;
/** Enough for any 64-bit number with a fraction and an exponent. It bounds the search for trailing zeros. */
const NUMBER_LENGTH_MAX = 64;

/** Returns the integer as a decimal string, without loss of precision. */
function readInteger(range: Range, value: JsonValue, path: string): string {
  const integer = integerOf(value instanceof JsonNumber ? value.text : typeof value === "string" ? value : "");
  if (integer === undefined || integer < range.from || integer > range.to) throw rejected(path, range.name, value);
  return integer.toString();
}

/** An integer may be written with a fraction or an exponent: 1.0, 10e-1, 1e3. */
function integerOf(text: string): bigint | undefined {
  if (text.length > NUMBER_LENGTH_MAX) return undefined;
  const [, sign = "", whole, fraction = "", exponent = "0"] = DECIMAL.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const all = (whole + fraction).replace(/^0+/, "");
  const digits = all.replace(/0+$/, "");
  if (digits === "") return 0n;
  const zeros = Number(exponent) - fraction.length + (all.length - digits.length);
  if (zeros < 0 || digits.length + zeros > DIGITS_MAX) return undefined;
  return BigInt(`${sign}${digits}${"0".repeat(zeros)}`);
}

const STANDARD = /^[A-Za-z0-9+/]*={0,2}$/;
const URL_SAFE = /^[A-Za-z0-9_-]*={0,2}$/;

/** Padding is optional. Line breaks are ignored, because some encoders insert them. */
function readBytes(value: JsonValue, path: string): Buffer {
  if (typeof value !== "string") throw rejected(path, "bytes in base64", value);
  const bytes = Buffer.from(value, "base64");
  // Node.js skips invalid characters. Encoding again proves the usual form valid, faster than the patterns do.
  if (bytes.toString("base64") === value) return bytes;
  const text = /[\r\n]/.test(value) ? value.replace(/[\r\n]/g, "") : value;
  const padded = text.endsWith("=");
  const rightLength = padded ? text.length % 4 === 0 : text.length % 4 !== 1;
  if (!rightLength || !(STANDARD.test(text) || URL_SAFE.test(text))) throw rejected(path, "bytes in base64", value);
  return Buffer.from(text, "base64");
}

function rejected(path: string, expected: string, value: JsonValue): Error {
  // A password of digits that lacks its quotes, or a login that was encoded twice, must not end up in the client's log.
  const isSecret = /password/i.test(path) || (typeof value === "string" && value.includes('"password"'));
  return invalidArgument(`${path} is ${isSecret ? "of the wrong type" : format(value)}, expected ${expected}`);
}
