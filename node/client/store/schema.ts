import { ConcordError } from "../../../common/errors.ts";
import { type Names, optionsOf } from "./checks.ts";
import { exactJson } from "./exact-json.ts";
import { parsedValue, type Row } from "./row.ts";
import type { TextRow } from "./text-reads.ts";

/**
 * The part of Standard Schema v1 (standardschema.dev) that this library uses; zod, valibot and ArkType implement it. It
 * is declared here, as the standard recommends, so that the published types need no other package.
 */
export interface StandardSchema<Output, Input = unknown> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => StandardResult<Output> | Promise<StandardResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type StandardResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly StandardIssue[] };

interface StandardIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The result of TypeBox's `Compile`. TypeBox does not implement Standard Schema. */
export interface TypeBoxValidator<T> {
  Check(value: unknown): value is T;
  /** `typebox/compile` returns the errors, and `typebox/schema` a pair of a boolean and the errors. */
  Errors(value: unknown): readonly (TypeBoxError | boolean | readonly TypeBoxError[])[];
}

interface TypeBoxError {
  readonly instancePath: string;
  readonly message: string;
}

export interface SchemaOption<T> {
  /** Validates every value that is written or read. Without it, any JSON is accepted and trusted to be a `T`. */
  readonly schema?: StandardSchema<T> | TypeBoxValidator<T> | undefined;
}

/** One reason why a value does not match its schema. A validation error lists them all in `details.issues`. */
export interface SchemaIssue {
  /** A JSON Pointer such as `/limits/max`; empty for the whole value. */
  readonly path: string;
  readonly message: string;
}

type Validated<T> = { readonly value: T } | { readonly issues: readonly SchemaIssue[] };

const SCHEMA_OPTION: Names<SchemaOption<unknown>> = { schema: true };
const ISSUES_DISPLAYED_MAX = 3;

/** Converts between stored JSON and validated values. */
export class JsonCodec<T> {
  readonly #validate: (json: unknown) => Validated<T> | Promise<Validated<T>>;

  /** @param method - the method that received the options, for messages */
  constructor(method: string, options: SchemaOption<T> | undefined) {
    this.#validate = validatorOf(optionsOf(method, options, SCHEMA_OPTION).schema);
  }

  /**
   * Returns the text to store, and the value that reading it will return. The text is validated instead of the
   * argument, because the two can differ, as they do for a `Date`.
   *
   * @throws ConcordError `CONCORD_INVALID_ARGUMENT`
   */
  async encode(key: string, value: unknown): Promise<{ readonly text: string; readonly value: T }> {
    return this.accept(key, documentText(key, value));
  }

  /** Like `encode`, for a value that is already JSON text. */
  async accept(key: string, text: string): Promise<{ readonly text: string; readonly value: T }> {
    const result = await this.#validate(JSON.parse(text));
    if ("value" in result) return { text, value: result.value };
    const { issues } = result;
    const message = `The value for ${JSON.stringify(key)} does not match the schema, and was not written: ${listed(issues)}`;
    throw new ConcordError("CONCORD_INVALID_ARGUMENT", message, { details: { key, issues } });
  }

  /** @throws ConcordError `CONCORD_VALUE_INVALID` */
  async decode(row: Row | TextRow): Promise<T> {
    const result = await this.#validate(storedJson(row));
    if ("value" in result) return result.value;
    const message = `The value of ${JSON.stringify(row.key)} does not match the schema: ${listed(result.issues)}`;
    throw invalidValue(row, message, result.issues);
  }
}

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a value that JSON cannot represent. */
export function documentText(key: string, value: unknown): string {
  return exactJson(`Cannot write ${JSON.stringify(key)}: value`, value, { isDocument: true });
}

/** @throws ConcordError `CONCORD_VALUE_INVALID` */
export function storedJson(row: Row | TextRow): unknown {
  try {
    return "json" in row ? row.json() : parsedValue(row.value, row, false);
  } catch (error) {
    throw invalidValue(row, (error as SyntaxError).message, [{ path: "", message: "not valid JSON" }]);
  }
}

function invalidValue(
  { key, modRevision }: Row | TextRow,
  message: string,
  issues: readonly SchemaIssue[],
): ConcordError {
  const details = { key, modRevision, issues };
  return new ConcordError("CONCORD_VALUE_INVALID", `${message}. Replace or delete the key`, { details });
}

function listed(issues: readonly SchemaIssue[]): string {
  const first = issues
    .slice(0, ISSUES_DISPLAYED_MAX)
    .map(({ path, message }) => (path ? `${path}: ${message}` : message));
  return [...first, ...(issues.length > first.length ? [`and ${issues.length - first.length} more`] : [])].join("; ");
}

function validatorOf<T>(schema: SchemaOption<T>["schema"]): (json: unknown) => Validated<T> | Promise<Validated<T>> {
  if (schema === undefined) return (json) => ({ value: json as T });
  if ("~standard" in Object(schema)) {
    const standard = (schema as StandardSchema<T>)["~standard"];
    return async (json) => {
      const result = await standard.validate(json);
      return result.issues === undefined ? { value: result.value } : { issues: Array.from(result.issues, issueOf) };
    };
  }
  if ("Check" in Object(schema) && "Errors" in Object(schema)) {
    const validator = schema as TypeBoxValidator<T>;
    return (json) => {
      if (validator.Check(json)) return { value: json };
      const errors = validator.Errors(json).flatMap((each) => (typeof each === "boolean" ? [] : each));
      return { issues: errors.map(({ instancePath, message }) => ({ path: instancePath, message })) };
    };
  }
  throw new ConcordError(
    "CONCORD_INVALID_ARGUMENT",
    "schema is not a validator. Pass a Standard Schema, such as one of zod or valibot. " +
      'For TypeBox or JSON Schema, pass Compile(schema) from "typebox/compile"',
  );
}

function issueOf({ path = [], message }: StandardIssue): SchemaIssue {
  const names = Array.from(path, (segment) => String(typeof segment === "object" ? segment.key : segment));
  return { path: names.map((name) => `/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`).join(""), message };
}
