/**
 * Checks values against schemas with compiled code. TypeBox's interpreter needs 0.1 ms per txn operation, so one large
 * body would stall the member for seconds. It is used only to describe the first invalid field.
 */
import type { Static, TSchema } from "typebox";
import { Compile, type Validator } from "typebox/schema";

/** `instancePath` is the path to the invalid value. `fields` are those that the enclosing object allows. */
export type Mismatch = ReturnType<Validator["Errors"]>[1][number] & { readonly fields: readonly string[] };

/** The keywords that our schemas use to describe nested values. */
interface Parts {
  readonly $defs?: Named;
  readonly $ref?: string;
  readonly properties?: Named;
  readonly additionalProperties?: unknown;
  readonly items?: Parts;
}

type Named = Readonly<Record<string, Parts>>;

const fullChecks = new WeakMap<object, Validator>();
const surfaceChecks = new WeakMap<object, Validator>();

export function matches<T extends TSchema>(schema: T, value: unknown): value is Static<T> {
  let check = fullChecks.get(schema);
  if (check === undefined) fullChecks.set(schema, (check = Compile(schema as object)));
  return check.Check(value);
}

/** Visits each part of the value once. An error in an object or array takes precedence over errors in its content. */
export const firstMismatch = (schema: TSchema, value: unknown): Mismatch | undefined => visit(schema, value, {});

function visit(schema: Parts, value: unknown, known: Named): Mismatch | undefined {
  const definitions = schema.$defs ?? known;
  const named = schema.$ref === undefined ? undefined : definitions[schema.$ref];
  if (named !== undefined) return visit(named, value, definitions);
  const surface = surfaceCheck(schema);
  if (!surface.Check(value)) {
    const [first] = surface.Errors(withOneUnknownField(schema, value))[1];
    return first && { ...first, fields: Object.keys(schema.properties ?? {}) };
  }
  if (typeof value !== "object" || value === null) return undefined;
  for (const name of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const expected = typeof name === "number" ? schema.items : propertyOf(schema, name);
    const found = expected && visit(expected, Reflect.get(value, name), definitions);
    if (found !== undefined) return { ...found, instancePath: `/${name}${found.instancePath}` };
  }
  return undefined;
}

/** Drops all unknown fields but one. Only the first error is reported, and describing thousands would take seconds. */
function withOneUnknownField(schema: Parts, value: unknown): unknown {
  if (schema.additionalProperties !== false || typeof value !== "object" || value === null || Array.isArray(value))
    return value;
  let unknown = 0;
  const names = Object.keys(value).filter((name) => propertyOf(schema, name) !== undefined || (unknown += 1) === 1);
  return Object.fromEntries(names.map((name) => [name, Reflect.get(value, name)]));
}

const propertyOf = ({ properties = {} }: Parts, name: string): Parts | undefined =>
  Object.hasOwn(properties, name) ? properties[name] : undefined;

/** Checks everything but the properties and items themselves. */
function surfaceCheck(schema: Parts): Validator {
  let check = surfaceChecks.get(schema);
  if (check !== undefined) return check;
  const properties = Object.fromEntries(Object.keys(schema.properties ?? {}).map((name) => [name, true]));
  surfaceChecks.set(schema, (check = Compile({ ...schema, properties, items: undefined } as object)));
  return check;
}
