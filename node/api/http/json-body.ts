import { isUtf8 } from "node:buffer";
import type { Static, TSchema } from "typebox";
import { invalidArgument } from "../../../common/errors.ts";
import { FIELDS_LEAST, OBJECT_FIELDS_MAX, tooManyFields } from "../../contract/load-limits.ts";
import { parseJson } from "../../../common/text/json-text.ts";
import { format } from "../../client/store/checks.ts";
import { decodeText } from "../../../common/text/file-text.ts";
import { hasWideObject, measureJson } from "../json-size.ts";
import { printable } from "./exchange.ts";
import { conflictingField } from "./repeated-field.ts";
import { firstMismatch, matches, type Mismatch } from "../../../common/schema-check.ts";

/** Maximum nesting depth. Each nested txn that the state machine allows takes three levels of JSON. */
const JSON_NESTING_MAX = 64;
const UTF8_MARK = Buffer.from("\ufeff");

/**
 * Parses a JSON body and validates it against a schema.
 *
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` that names the field, its value, and what was expected.
 */
export function readJson<T extends TSchema>(schema: T, body: Buffer, fieldsMax = FIELDS_LEAST): Static<T> {
  return checked(
    schema,
    parse(body, (text) => parseJson(text, "The body", "CONCORD_INVALID_ARGUMENT"), fieldsMax),
    format,
  );
}

/** Like `readJson`, but errors never quote a value, because a password may be in the wrong field. */
export function readSecretJson<T extends TSchema>(schema: T, body: Buffer): Static<T> {
  const parsed = parse(body, (text): unknown => {
    try {
      return JSON.parse(text);
    } catch {
      throw invalidArgument("The body is not valid JSON");
    }
  });
  return checked(schema, parsed, (value) => (typeof value === "object" ? format(value) : `a ${typeof value}`));
}

function parse(body: Buffer, parseText: (text: string) => unknown, fieldsMax = FIELDS_LEAST): unknown {
  const text = utf8Of(body);
  // Validating or walking the value is recursive, so the depth is checked first.
  const { values, names, depth } = measureJson(body, fieldsMax);
  if (depth > JSON_NESTING_MAX)
    throw invalidArgument(`The body is nested too deeply; the limit is ${JSON_NESTING_MAX} levels`);
  if (values > fieldsMax) throw tooManyFields(fieldsMax);
  if (names > OBJECT_FIELDS_MAX && hasWideObject(body, OBJECT_FIELDS_MAX))
    throw invalidArgument(`An object in the body has more than ${OBJECT_FIELDS_MAX} fields; remove the unknown ones`);
  const parsed = parseText(text);
  const conflict = conflictingField(text, parsed, names);
  if (conflict === undefined) return parsed;
  throw invalidArgument(`The body contains ${printable(conflict)} twice, with different values; specify it once`);
}

function checked<T extends TSchema>(schema: T, parsed: unknown, show: typeof format): Static<T> {
  if (matches(schema, parsed)) return parsed;
  const first = firstMismatch(schema, parsed);
  throw invalidArgument(
    `The body is not as expected${first === undefined ? "" : `: ${describeMismatch(first, parsed, show)}`}`,
  );
}

/** Requires UTF-8 without a byte order mark (RFC 8259), so that intermediaries parse the same content. */
function utf8Of(body: Buffer): string {
  if (isUtf8(body) && !body.includes(0) && body[0] !== UTF8_MARK[0]) return body.toString("utf8");
  // This throws an error that names the encoding, or the line of the first invalid byte.
  decodeText(body, "The body", "CONCORD_INVALID_ARGUMENT");
  throw invalidArgument(
    body.includes(0)
      ? "The body is UTF-16, expected UTF-8"
      : "The body begins with a byte order mark, expected UTF-8 without one",
  );
}

function describeMismatch(error: Mismatch, body: unknown, show: typeof format): string {
  const { instancePath: path, message } = error;
  const value = path
    .split("/")
    .slice(1)
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"))
    .reduce((parent, name) => (parent as Readonly<Record<string, unknown>> | undefined)?.[name], body);
  const is = `${path === "" ? "it" : path} is ${show(value)}`;
  switch (error.keyword) {
    case "boolean":
      return `${path} is not a known field; expected ${error.fields.join(", ") || "none"}`;
    case "maxItems":
      return `${path} has ${(value as readonly unknown[]).length} items; the limit is ${error.params.limit}. Split the request`;
    case "enum":
      return `${is}, expected one of ${error.params.allowedValues.join(", ")}`;
    case "type":
      return `${is}, expected ${[error.params.type].flat().join(" or ")}`;
    default:
      return `${is}, which ${message}`;
  }
}
