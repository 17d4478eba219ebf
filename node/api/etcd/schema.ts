import { InvariantError } from "../../../common/assert.ts";
import rpc from "./rpc.json" with { type: "json" };

/** The schema of an etcd API message, with its fields in declaration order. */
export interface MessageSchema {
  readonly name: string;
  readonly fields: readonly Field[];
  /** Fields by their number on the wire, in ascending order. */
  readonly byId: ReadonlyMap<number, Field>;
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
  readonly id: number;
  readonly type: FieldType;
  readonly repeated: boolean;
  /** The name of the oneof that the field belongs to. */
  readonly oneof: string | undefined;
}

export type FieldType =
  | { readonly kind: "bytes" | "string" | "bool" | "int64" | "uint64" | "uint32" }
  | {
      readonly kind: "enum";
      readonly numbers: ReadonlyMap<string, number>;
      readonly names: ReadonlyMap<number, string>;
    }
  | { readonly kind: "message"; readonly schema: () => MessageSchema };

/** A package, service, message or enum of the .proto files, which `npm run generate` has parsed in advance. */
interface Declaration {
  readonly nested?: Readonly<Record<string, Declaration>>;
  readonly methods?: Readonly<Record<string, MethodDeclaration>>;
  readonly fields?: Readonly<Record<string, { readonly id: number; readonly type: string; readonly rule?: string }>>;
  readonly oneofs?: Readonly<Record<string, { readonly oneof: readonly string[] }>>;
  readonly values?: Readonly<Record<string, number>>;
}

interface MethodDeclaration {
  readonly requestType: string;
  readonly responseType: string;
  readonly requestStream?: boolean;
  readonly responseStream?: boolean;
}

const SCALARS = ["bytes", "string", "bool", "int64", "uint64", "uint32"] as const;

const schemas = new Map<string, MessageSchema>();

export function declarationOf(fullName: string): Declaration | undefined {
  return fullName.split(".").reduce<Declaration | undefined>((outer, name) => outer?.nested?.[name], rpc);
}

/** Returns the full name of a type that is used in a declaration. The innermost scope that declares it wins. */
export function resolveName(name: string, scope: string): string {
  const fullName = scope === "" ? name : `${scope}.${name}`;
  if (declarationOf(fullName) !== undefined) return fullName;
  if (scope === "") throw new InvariantError(`The .proto files do not declare ${name}`);
  return resolveName(name, scope.slice(0, Math.max(0, scope.lastIndexOf("."))));
}

export function schemaOf(fullName: string): MessageSchema {
  const known = schemas.get(fullName);
  if (known !== undefined) return known;
  const { fields: declared = {}, oneofs = {} } = declarationOf(fullName) ?? {};
  const fields = Object.entries(declared).map(([name, { id, type, rule }]): Field => ({
    name,
    id,
    type: fieldType(type, fullName),
    repeated: rule === "repeated",
    oneof: Object.keys(oneofs).find((each) => oneofs[each]?.oneof.includes(name)),
  }));
  const byId = new Map(fields.toSorted((a, b) => a.id - b.id).map((field) => [field.id, field]));
  const byName = new Map<string, Field>();
  for (const field of fields) byName.set(field.name, field).set(camelCase(field.name), field);
  const [oneof] = Object.keys(oneofs);
  const wrapper = oneof === undefined ? undefined : capitalised(camelCase(oneof));
  const schema = { name: fullName, fields, byId, byName, wrapper };
  schemas.set(fullName, schema);
  return schema;
}

function fieldType(name: string, scope: string): FieldType {
  const kind = SCALARS.find((each) => each === name);
  if (kind !== undefined) return { kind };
  const fullName = resolveName(name, scope);
  const values = declarationOf(fullName)?.values;
  if (values === undefined) {
    // Messages can be recursive, so nested schemas are built lazily.
    let schema: MessageSchema | undefined;
    return { kind: "message", schema: () => (schema ??= schemaOf(fullName)) };
  }
  const numbers = new Map(Object.entries(values));
  return { kind: "enum", numbers, names: new Map([...numbers].map(([each, number]) => [number, each])) };
}

const camelCase = (name: string): string => name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
const capitalised = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1);
