/**
 * Users, roles and tokens as bytes. Log entries and pages use the same layout: u8 kind │ name │ the fields of the kind.
 */
import { type FieldReader, FieldWriter } from "../fields.ts";
import { type AccessObject, CAPABILITIES, type Kind, type LoginKeys, type Token, type User, VERBS } from "./objects.ts";

/** Positions in this list are persisted, so only append to it. */
export const KINDS: readonly Kind[] = ["role", "user", "token", "setting", "loginKeys", "issuer", "tenant"];

/** Flags of a user. */
const DISABLED = 1;
const HAS_SUBJECTS = 2;

export function writeObject(writer: FieldWriter, object: AccessObject | LoginKeys): void {
  writer.u8(KINDS.indexOf(object.kind)).string(object.name);
  switch (object.kind) {
    case "role":
      writer.u32(bitsOf(object.capabilities, CAPABILITIES)).u32(object.permissions.length);
      for (const { verbs, key, rangeEnd } of object.permissions)
        writer.u32(bitsOf(verbs, VERBS)).bytes(key).bytes(rangeEnd);
      return;
    case "user":
      writeUser(writer, object);
      return;
    case "token":
      writer.string(object.user).u8(Number(object.roles !== undefined));
      if (object.roles !== undefined) writeNames(writer, object.roles);
      writer.string(object.hash).string(object.description).u8(Number(object.initial));
      writer.u53(object.createdMs).u53(object.expiresMs).u53(object.lastUsedMs);
      return;
    case "tenant":
      writer
        .string(object.prefix)
        .u53(object.limits.keys)
        .u53(object.limits.bytes)
        .u32(object.limits.requestsPerSecond);
      return;
    case "setting":
      writer.string(object.value);
      return;
    case "issuer":
      writer.string(object.definition);
      return;
    case "loginKeys":
      writeNames(writer, object.keys);
      return;
  }
}

/** Keys are copied, because the object outlives the bytes that it is read from. */
export function readObject(reader: FieldReader): AccessObject | LoginKeys {
  const kind = KINDS[reader.u8()] ?? reader.fail("has an object of an unknown kind");
  const name = reader.string();
  switch (kind) {
    case "role": {
      const capabilities = readBits(reader, CAPABILITIES);
      const permissions = readMany(reader, () => ({
        verbs: readBits(reader, VERBS),
        key: new Uint8Array(reader.bytes()),
        rangeEnd: new Uint8Array(reader.bytes()),
      }));
      return { kind, name, capabilities, permissions };
    }
    case "user":
      return readUser(reader, name);
    case "token":
      return readToken(reader, name);
    case "tenant": {
      const prefix = reader.string();
      return {
        kind,
        name,
        prefix,
        limits: { keys: reader.u53(), bytes: reader.u53(), requestsPerSecond: reader.u32() },
      };
    }
    case "setting":
      return { kind, name, value: reader.string() };
    case "issuer":
      return { kind, name, definition: reader.string() };
    case "loginKeys":
      return { kind, name, keys: readNames(reader) };
  }
}

function writeUser(writer: FieldWriter, user: User): void {
  const hasSubjects = user.subjects.length > 0;
  writeNames(writer, user.roles);
  writer.string(user.passwordHash).string(user.loginId);
  writer.u8((user.disabled ? DISABLED : 0) | (hasSubjects ? HAS_SUBJECTS : 0)).u32(user.requestsPerSecond);
  if (hasSubjects) writeNames(writer, user.subjects);
}

function readUser(reader: FieldReader, name: string): User {
  const head = { roles: readNames(reader), passwordHash: reader.string(), loginId: reader.string() };
  const flags = reader.u8();
  if (flags > (DISABLED | HAS_SUBJECTS)) reader.fail(`has a user with unknown flags ${flags}`);
  const requestsPerSecond = reader.u32();
  const subjects = flags & HAS_SUBJECTS ? readNames(reader) : [];
  if (flags & HAS_SUBJECTS && subjects.length === 0) reader.fail("has an empty list of subjects");
  return { kind: "user", name, ...head, disabled: (flags & DISABLED) !== 0, requestsPerSecond, subjects };
}

function readToken(reader: FieldReader, name: string): Token {
  return {
    kind: "token",
    name,
    user: reader.string(),
    roles: readBoolean(reader) ? readNames(reader) : undefined,
    hash: reader.string(),
    description: reader.string(),
    initial: readBoolean(reader),
    createdMs: reader.u53(),
    expiresMs: reader.u53(),
    lastUsedMs: reader.u53(),
  };
}

export function writeNames(writer: FieldWriter, names: readonly string[]): void {
  writer.u32(names.length);
  for (const name of names) writer.string(name);
}

export function readNames(reader: FieldReader): string[] {
  return readMany(reader, () => reader.string());
}

function readMany<T>(reader: FieldReader, readOne: () => T): T[] {
  const count = reader.u32();
  if (count > reader.remaining) reader.fail(`list of ${count} elements exceeds the remaining bytes`);
  return Array.from({ length: count }, readOne);
}

function readBoolean(reader: FieldReader): boolean {
  const value = reader.u8();
  return value > 1 ? reader.fail(`has ${value} instead of 0 or 1`) : value === 1;
}

function bitsOf<T>(chosen: readonly T[], all: readonly T[]): number {
  return all.reduce((bits, each, position) => (chosen.includes(each) ? bits | (1 << position) : bits), 0);
}

function readBits<T>(reader: FieldReader, all: readonly T[]): T[] {
  const bits = reader.u32();
  if (bits >>> all.length !== 0) reader.fail(`has unknown permission bits ${bits}`);
  return all.filter((_, position) => (bits & (1 << position)) !== 0);
}

const PRINTABLE_ASCII = /^[ -~]*$/;

/** A writer that only measures. It skips text encoding, which dominates the cost of writing. */
class Measure extends FieldWriter {
  override string(value: string): this {
    if (!PRINTABLE_ASCII.test(value)) return super.string(value);
    this.u32(value.length).reserve(value.length);
    return this;
  }
}

const measure = new Measure(256);

/** The bytes that an object takes in a page. */
export function sizeOf(object: AccessObject | LoginKeys): number {
  writeObject(measure.reset(), object);
  return measure.length;
}
