/**
 * Checks values against schemas with compiled code. TypeBox's interpreter needs 0.1 ms for each operation of a txn, so one
 * large body would stop the member for seconds. It is only used to describe the one place that is wrong.
 */
import type { Static, TSchema } from "typebox";
import { Compile, type Validator } from "typebox/schema";

/** `instancePath` leads from the whole value to the place. `fields` are those that the enclosing object may have. */
export type Mismatch = ReturnType<Validator["Errors"]>[1][number] & { readonly fields: readonly string[] };

/** The keywords with which our schemas lead to the parts of a value. */
interface Parts {
  readonly $defs?: Named;
  readonly $ref?: string;
  readonly properties?: Named;
  readonly items?: Parts;
}

type Named = Readonly<Record<string, Parts>>;

const wholeChecks = new WeakMap<object, Validator>();
const surfaceChecks = new WeakMap<object, Validator>();

export function fits<T extends TSchema>(schema: T, value: unknown): value is Static<T> {
  let check = wholeChecks.get(schema);
  if (check === undefined) wholeChecks.set(schema, (check = Compile(schema as object)));
  return check.Check(value);
}

/** Visits each part of the value once. What is wrong with an object or a list comes before what is wrong inside it. */
export const firstMismatch = (schema: TSchema, value: unknown): Mismatch | undefined => visit(schema, value, {});

function visit(schema: Parts, value: unknown, known: Named): Mismatch | undefined {
  const definitions = schema.$defs ?? known;
  const named = schema.$ref === undefined ? undefined : definitions[schema.$ref];
  if (named !== undefined) return visit(named, value, definitions);
  const surface = surfaceCheck(schema);
  if (!surface.Check(value)) {
    const [first] = surface.Errors(value)[1];
    return first && { ...first, fields: Object.keys(schema.properties ?? {}) };
  }
  if (typeof value !== "object" || value === null) return undefined;
  for (const [name, part] of Object.entries(value)) {
    const expected = Array.isArray(value) ? schema.items : propertyOf(schema, name);
    const found = expected && visit(expected, part, definitions);
    if (found !== undefined) return { ...found, instancePath: `/${name}${found.instancePath}` };
  }
  return undefined;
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
