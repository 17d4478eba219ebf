import protobuf from "protobufjs/light.js";

/** The schema of an etcd API message, with its fields in declaration order. */
export interface MessageSchema {
  readonly name: string;
  readonly fields: readonly Field[];
  /** Fields by each accepted JSON name: the one in rpc.proto, and its camel case form. */
  readonly byName: ReadonlyMap<string, Field>;
  /**
   * Go's name for the message's oneof. Clients that marshal Go's structs directly wrap the chosen field in an object
   * with this name.
   */
  readonly wrapper: string | undefined;
}

export interface Field {
  readonly name: string;
  readonly type: FieldType;
  readonly repeated: boolean;
  /** Whether the field belongs to a oneof. */
  readonly inOneof: boolean;
}

export type FieldType =
  | { readonly kind: "bytes" | "string" | "bool" | "int64" | "uint64" | "uint32" }
  | {
      readonly kind: "enum";
      readonly numbers: ReadonlyMap<string, number>;
      readonly names: ReadonlyMap<number, string>;
    }
  | { readonly kind: "message"; readonly schema: () => MessageSchema };

const SCALARS = ["bytes", "string", "bool", "int64", "uint64", "uint32"] as const;

const schemas = new Map<protobuf.Type, MessageSchema>();

export function schemaOf(type: protobuf.Type): MessageSchema {
  const known = schemas.get(type);
  if (known !== undefined) return known;
  const fields = type.fieldsArray.map((field): Field => ({
    name: field.name,
    type: fieldType(field.resolve()),
    repeated: field.repeated,
    inOneof: field.partOf !== null,
  }));
  const byName = new Map<string, Field>();
  for (const field of fields) byName.set(field.name, field).set(camelCase(field.name), field);
  const [oneof] = type.oneofsArray;
  const wrapper = oneof === undefined ? undefined : capitalised(camelCase(oneof.name));
  const schema = { name: type.fullName.slice(1), fields, byName, wrapper };
  schemas.set(type, schema);
  return schema;
}

function fieldType({ type, resolvedType }: protobuf.Field): FieldType {
  // Messages can be recursive, so nested schemas are built lazily.
  if (resolvedType instanceof protobuf.Type) {
    let schema: MessageSchema | undefined;
    return { kind: "message", schema: () => (schema ??= schemaOf(resolvedType)) };
  }
  if (resolvedType instanceof protobuf.Enum) {
    const values = Object.entries(resolvedType.values);
    return { kind: "enum", numbers: new Map(values), names: new Map(values.map(([name, number]) => [number, name])) };
  }
  const kind = SCALARS.find((each) => each === type);
  if (kind === undefined)
    throw new TypeError(`rpc.proto has a field of type ${type}, which the gateway cannot convert to JSON`);
  return { kind };
}

const camelCase = (name: string): string => name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
const capitalised = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1);
