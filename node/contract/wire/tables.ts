/** Derives the reader and the writer of a record from one table of its names, tags and types (adr/0051). */
import { invariant } from "../../../common/assert.ts";
import { WireError, type WireReader, type WireWriter } from "./fields.ts";

/** Handles a field that is not the record's own, such as a setting of a request. */
export type OtherField = (reader: WireReader) => void;

export const noOther: OtherField = (reader) => reader.unknown();

/** Converts between an object and the fields of a record. */
export interface Codec<T> {
  readonly write: (writer: WireWriter, value: T) => void;
  readonly read: (reader: WireReader, other: OtherField) => T;
}

/** Converts between a value and one occurrence of a field. */
export interface ValueType<T> {
  readonly write: (writer: WireWriter, tag: number, value: T) => void;
  readonly read: (reader: WireReader) => T;
}

/** Converts between a property and all occurrences of its field, of which there may be none. */
interface FieldType<T> {
  /** A default value is not written. */
  readonly isDefault: (value: T) => boolean;
  readonly write: (writer: WireWriter, tag: number, value: T) => void;
  /** @param before - the property's value after the earlier occurrences */
  readonly read: (reader: WireReader, before: T) => T;
}

/** If the field is missing, the property has its default value. */
type RequiredField<T> = FieldType<T> & { readonly default: T };
/** If the field is missing, so is the property. */
type OptionalField<T> = FieldType<T | undefined> & { readonly default?: never };
type Scalar<T> = RequiredField<T> & ValueType<T>;

/** The tag and type of every property, in the order of the tags. */
export type Table<T> = {
  readonly [Name in keyof T]-?: readonly [
    tag: number,
    type: T extends Record<Name, unknown> ? RequiredField<T[Name]> : OptionalField<T[Name]>,
  ];
};

export const EMPTY: Uint8Array = new Uint8Array(0);

export function withDefault<T>(value: T, { write, read }: ValueType<T>): Scalar<T> {
  return { default: value, isDefault: (each) => each === value, write, read };
}

export const NUMBER = withDefault<number>(0, {
  write: (writer, tag, value) => writer.present(tag, value),
  read: (reader) => reader.number(),
});

export const FLAG = withDefault<boolean>(false, {
  write: (writer, tag, value) => writer.flag(tag, value),
  read: (reader) => reader.flag(),
});

export const TEXT = withDefault<string>("", {
  write: (writer, tag, value) => writer.optionalText(tag, value),
  read: (reader) => reader.text(),
});

export const BYTES: Scalar<Uint8Array> = {
  default: EMPTY,
  isDefault: (value) => value.length === 0,
  write: (writer, tag, value) => writer.presentBytes(tag, value),
  read: (reader) => reader.bytes(),
};

export const ID = withDefault<bigint>(0n, {
  write: (writer, tag, value) => writer.id(tag, value),
  read: (reader) => reader.id(),
});

/** An id as 16 hex digits, or empty for none. */
export const HEX_ID = withDefault<string>("", {
  write(writer, tag, text) {
    if (!/^([0-9a-f]{16})?$/.test(text)) throw new WireError(`"${text}" is not an id of 16 hex digits`);
    writer.id(tag, BigInt.asIntN(64, BigInt(`0x0${text}`)));
  },
  read(reader) {
    const id = reader.id();
    return id === 0n ? "" : BigInt.asUintN(64, id).toString(16).padStart(16, "0");
  },
});

/** One of several names, as its index. The first is the default. */
export function oneOf<T>(names: readonly [T, ...T[]]): Scalar<T> {
  return withDefault(names[0], {
    write: (writer, tag, name) => writer.present(tag, names.indexOf(name)),
    read: (reader) => reader.code(names),
  });
}

/** A record inside a field. */
export function nested<T>({ write, read }: Codec<T>): ValueType<T> {
  return {
    write: (writer, tag, value) => writer.nested(tag, (inner) => write(inner, value)),
    read: (reader) => read(reader.nested(), noOther),
  };
}

/** A field that occurs once for each item. */
export function list<T>({ write, read }: ValueType<T>): RequiredField<readonly T[]> {
  return {
    get default() {
      return [];
    },
    isDefault: (items) => items.length === 0,
    write: (writer, tag, items) => items.forEach((item) => write(writer, tag, item)),
    read(reader, before = []) {
      (before as T[]).push(read(reader.allowRepeat()));
      return before;
    },
  };
}

/** An optional property. Its field is written whenever it has a value, even a value such as 0. */
export function optional<T>({ write, read }: ValueType<T>): OptionalField<T> {
  return { isDefault: (value) => value === undefined, write: write as FieldType<T | undefined>["write"], read };
}

/** Like `optional`, for a property that always exists and may be undefined. */
export function orUndefined<T>(type: ValueType<T>): RequiredField<T | undefined> {
  return { ...optional(type), default: undefined };
}

/** An optional property that is missing instead of having its type's default value. */
export function unlessDefault<T>({ isDefault, write, read }: RequiredField<T>): OptionalField<T> {
  return {
    isDefault: (value) => value === undefined || isDefault(value),
    write: write as FieldType<T | undefined>["write"],
    read(reader, before) {
      const value = read(reader, before as T);
      return isDefault(value) ? undefined : value;
    },
  };
}

export function record<T>(table: Table<NoInfer<T>>): Codec<T> {
  const entries = Object.entries(table as Record<string, readonly [number, FieldType<unknown>]>);
  const fields = entries.map(([name, [tag, type]]) => ({ name, tag, type }));
  const byTag = new Map(fields.map((field) => [field.tag, field]));
  invariant(
    fields.every(({ tag }, at) => tag > (fields[at - 1]?.tag ?? 0)),
    "The tags of a table must ascend",
  );
  return {
    write(writer, object) {
      for (const { name, tag, type } of fields) {
        const value = object[name as keyof T];
        if (!type.isDefault(value)) type.write(writer, tag, value);
      }
    },
    read(reader, other) {
      const object: Record<string, unknown> = {};
      for (const { name, type } of fields) if ("default" in type) object[name] = type.default;
      while (reader.next()) {
        const field = byTag.get(reader.tag);
        if (field === undefined) other(reader);
        else {
          const value = field.type.read(reader, object[field.name]);
          if (value !== undefined) object[field.name] = value;
        }
      }
      return object as T;
    },
  };
}

/** Adapts a record to an object of another shape, such as one that groups some of the fields. */
export function reshaped<T, Flat>(
  codec: Codec<Flat>,
  shape: { readonly toWire: (value: T) => NoInfer<Flat>; readonly fromWire: (flat: NoInfer<Flat>) => T },
): Codec<T> {
  return {
    write: (writer, value) => codec.write(writer, shape.toWire(value)),
    read: (reader, other) => shape.fromWire(codec.read(reader, other)),
  };
}

interface Typed {
  readonly type: string;
}

/** A codec for each member of a union. The member's `type` is not a field: it determines the kind of the record. */
export type Codecs<Union extends Typed> = { readonly [Member in Union as Member["type"]]: Codec<Omit<Member, "type">> };

export interface UnionCodec<Union> {
  readonly write: (writer: WireWriter, value: Union) => void;
  /** Returns undefined if no member of the union has this kind. */
  readonly read: (reader: WireReader, kind: number, other: OtherField) => Union | undefined;
}

export function union<Union extends Typed>(
  kinds: Readonly<Record<Union["type"], number>>,
  codecs: Codecs<Union>,
): UnionCodec<Union> {
  const byType = codecs as unknown as Readonly<Record<Union["type"], Codec<object>>>;
  const types = new Map((Object.keys(codecs) as Union["type"][]).map((type) => [kinds[type], type]));
  return {
    write: (writer, value) => byType[value.type as Union["type"]].write(writer, value),
    read(reader, kind, other) {
      const type = types.get(kind);
      return type && ({ type, ...byType[type].read(reader, other) } as Union);
    },
  };
}
