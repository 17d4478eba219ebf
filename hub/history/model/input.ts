import type { Static, TObject, TSchema } from "typebox";
import { firstMismatch, matches } from "../../../common/schema-check.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { DECODED } from "./decoded.ts";
import { LIMITS } from "./limits.ts";
import { type FileReference, type Message, MessagePatch, NewMessage, UploadOptions } from "./schema.ts";

// Checks what callers pass. Every function returns a copy that JSON can carry unchanged, or throws a `ConcordError`.

export type CheckedMessage = Static<typeof NewMessage>;

export const tooLarge = (message: string): ConcordError => new ConcordError("CONCORD_REQUEST_TOO_LARGE", message);

/** Checks the name of a person, conversation or role, or an id. */
export function checkedName(what: string, name: unknown): string {
  if (typeof name !== "string" || name === "")
    throw invalidArgument(`${what} is ${name === "" ? "empty" : typeof name}, expected a non-empty string`);
  if (name.length > LIMITS.nameBytes / 3 && Buffer.byteLength(name) > LIMITS.nameBytes)
    throw invalidArgument(`${what} has ${Buffer.byteLength(name)} bytes, expected at most ${LIMITS.nameBytes}`);
  if (/[\p{Cc}\p{Cs}]/u.test(name))
    throw invalidArgument(`${what} contains a control character or half a surrogate pair, expected printable text`);
  return name;
}

export function checked<Schema extends TSchema>(what: string, schema: Schema, value: unknown): Static<Schema> {
  return matching(what, schema, value === undefined ? value : new JsonCopier().copy(what, value));
}

export const checkedMessages = (messages: unknown): CheckedMessage[] => checkedBatch(messages, checkedMessage);

/**
 * Validates a batch of messages.
 *
 * @param check - gets a copy of each message
 */
export function checkedBatch<Checked>(
  messages: unknown,
  check: (what: string, message: unknown) => Checked,
): Checked[] {
  if (!Array.isArray(messages)) throw invalidArgument("messages is not a list, expected a list of messages");
  if (messages.length > LIMITS.batchMessages)
    throw invalidArgument(
      `The batch has ${messages.length} messages, expected at most ${LIMITS.batchMessages}. Split it`,
    );
  const copier = new JsonCopier();
  return [...(messages as unknown[])].map((message, at) => {
    const what = messages.length === 1 ? "message" : `messages[${at}]`;
    return check(what, copier.copy(what, message));
  });
}

export function checkedPatch(given: unknown): MessagePatch {
  const patch = checked("patch", MessagePatch, given);
  if (patch.offset !== undefined && patch.delta === undefined) throw invalidArgument("patch.offset needs a delta");
  if (patch.text !== undefined && patch.delta !== undefined)
    throw invalidArgument("patch has text and delta, expected one");
  if (patch.attach?.some(({ id, url }) => id === undefined || url !== undefined) === true)
    throw invalidArgument("patch.attach has a file without an id, or with a url. Upload the file and pass its id");
  if (Object.keys(patch).length === 0)
    throw invalidArgument("patch is empty, expected text, content, metadata, attach, status or delta");
  return patch;
}

export const MEDIA_TYPE = /^[\w.+-]{1,127}\/[\w.+-]{1,127}( ?;[ -~]{1,200})?$/;

export function checkedUpload(given: unknown): Static<typeof UploadOptions> {
  const options = checked("options", UploadOptions, given);
  checkedName("name", options.name);
  if (options.type !== undefined && !MEDIA_TYPE.test(options.type))
    throw invalidArgument('type is not a media type, expected one like "image/png"');
  return options;
}

/**
 * Rejects a message that is too large. Only what the caller wrote counts, so that an exported message can always be
 * imported again.
 */
export function checkSize(what: string, message: SizedFields): void {
  const { text, sender, content, metadata, files, choices, location, template, reaction, native } = message;
  const metadataBytes = metadata === undefined ? 0 : Buffer.byteLength(JSON.stringify(metadata));
  if (metadataBytes > LIMITS.metadataBytes)
    throw tooLarge(
      `${what}.metadata has ${metadataBytes} bytes, expected at most ${LIMITS.metadataBytes}. Use content`,
    );
  // JSON escapes a character into at most six bytes, so a short text needs no measuring.
  const isOnlyText =
    (sender ?? content ?? metadata ?? files ?? choices ?? location ?? template ?? reaction ?? native) === undefined;
  if (isOnlyText && (text?.length ?? 0) < LIMITS.messageBytes / 8) return;
  const bytes = Buffer.byteLength(
    JSON.stringify({ text, sender, content, metadata, files, choices, location, template, reaction, native }),
  );
  if (bytes > LIMITS.messageBytes)
    throw tooLarge(`${what} has ${bytes} bytes as JSON, expected at most ${LIMITS.messageBytes}. Upload it as a file`);
}

type SizedFields = Omit<Partial<Message>, "status">;

/** Checks the fields that appended and sent messages share. */
export function checkedFields<Schema extends TObject>(what: string, schema: Schema, given: unknown): Static<Schema> {
  const message = matching(what, schema, withoutEmptyFields(schema, given));
  const shared = message as SizedFields;
  for (const field of ["id", "conversation", "role", "replyTo"] as const)
    if (shared[field] !== undefined) checkedName(`${what}.${field}`, shared[field]);
  shared.files?.forEach((file, at) => checkFile(`${what}.files[${at}]`, file));
  checkSize(what, shared);
  return message;
}

function checkedMessage(what: string, given: unknown): CheckedMessage {
  const message = checkedFields(what, NewMessage, given);
  if (message.copyTo !== undefined)
    message.copyTo = [...new Set(message.copyTo.map((name, at) => checkedName(`${what}.copyTo[${at}]`, name)))];
  if (message.time !== undefined) message.time = utcTime(`${what}.time`, message.time);
  const { text, content, files, metadata, status = "complete" } = message;
  if (status === "complete" && [text, content, files, metadata].every((field) => field === undefined))
    throw invalidArgument(`${what} is empty, expected text, content, files or metadata`);
  return message;
}

/** Removes the null and empty lists that many clients send for unused fields. In `content`, both are values. */
function withoutEmptyFields(schema: TObject, message: unknown): unknown {
  if (typeof message !== "object" || message === null || Array.isArray(message)) return message;
  const isEmpty = (field: string, value: unknown): boolean =>
    value === null
      ? field !== "content" && Object.hasOwn(schema.properties, field)
      : ["files", "copyTo", "choices"].includes(field) &&
        Object.hasOwn(schema.properties, field) &&
        Array.isArray(value) &&
        value.length === 0;
  if (!Object.values(message).some((value) => typeof value === "object")) return message;
  return Object.fromEntries(Object.entries(message).filter(([field, value]) => !isEmpty(field, value)));
}

function checkFile(what: string, { id, url }: FileReference): void {
  if ((id === undefined) === (url === undefined)) throw invalidArgument(`${what} needs either an id or a url`);
  if (url !== undefined && !(/^https?:\/\//i.test(url) && URL.canParse(url)))
    throw invalidArgument(`${what}.url is not an http or https URL. Upload the file and pass its id`);
}

const RFC_3339 = /^(\d{4}-\d\d-\d\d)[T ](?:[01]\d|2[0-3]):\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)$/i;

function utcTime(what: string, text: string): string {
  const day = RFC_3339.exec(text)?.[1];
  const time = new Date(text);
  const year = time.getUTCFullYear();
  // `Date` turns February 30 into a day in March.
  if (day === undefined || !(year >= 1 && year <= 9999) || !new Date(day).toISOString().startsWith(day))
    throw invalidArgument(`${what} is not a valid time with a time zone, expected one like "2027-01-05T09:00:00Z"`);
  return time.toISOString();
}

function matching<Schema extends TSchema>(what: string, schema: Schema, value: unknown): Static<Schema> {
  if (matches(schema, value)) return value;
  const mismatch = firstMismatch(schema, value);
  const steps = (mismatch?.instancePath ?? "").split("/").slice(1);
  const location = what + steps.map((step) => (/^\d+$/.test(step) ? `[${step}]` : `.${step}`)).join("");
  const fields = Object.keys((schema as { readonly properties?: object }).properties ?? {}).join(", ");
  const advice = steps.length > 1 ? "" : `. The fields are ${fields}`;
  switch (mismatch?.keyword) {
    case "boolean":
      throw invalidArgument(`${location.slice(0, 200)} is an unknown field${advice}`);
    case "enum":
      throw invalidArgument(`${location} must be one of ${mismatch.params.allowedValues.join(", ")}`);
    case "type":
      throw invalidArgument(
        `${location} must be of type ${[mismatch.params.type].flat().join(" or ")}${location === what ? advice : ""}`,
      );
    default:
      throw invalidArgument(`${location} ${mismatch?.message ?? "is invalid"}`);
  }
}

const ORDINARY_FIELD = { enumerable: true, writable: true, configurable: true } as const;

/** Copies the values of one request as `JSON.stringify` would, but rejects whatever that would change silently. */
class JsonCopier {
  #bytes = 0;
  #path: (string | number)[] = [];

  copy(what: string, value: unknown): unknown {
    this.#path = [what];
    return this.#value(value);
  }

  #value(value: unknown): unknown {
    if (typeof value === "object" && value !== null && DECODED.has(value)) return value;
    this.#bytes += 2 + (typeof value === "string" ? Buffer.byteLength(value) : 0);
    if (this.#bytes > LIMITS.requestBytes)
      throw tooLarge(`The request has more than ${LIMITS.requestBytes} bytes. Split it`);
    if (typeof value === "string" && !value.isWellFormed())
      throw this.#invalidArgument(
        "contains half a surrogate pair. Split text between characters, or use toWellFormed()",
      );
    if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value))
      return value;
    if (this.#path.length > LIMITS.jsonDepth)
      throw this.#invalidArgument(`is nested more than ${LIMITS.jsonDepth} levels`);
    if (Array.isArray(value)) return [...(value as unknown[])].map((item, at) => this.#part(at, item));
    if (value instanceof URL || (value instanceof Date && !Number.isNaN(value.getTime()))) return value.toJSON();
    const kind = typeof value === "number" ? value : Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (kind !== "Object") throw this.#invalidArgument(`is ${kind}, which JSON cannot represent. Convert it first`);
    const { toJSON } = value as { readonly toJSON?: unknown };
    if (typeof toJSON === "function") return this.#part("toJSON()", toJSON.call(value));
    const copy: Record<string, unknown> = {};
    for (const key of Object.keys(value as object)) {
      const field = (value as Record<string, unknown>)[key];
      if (field === undefined) continue;
      this.#value(key);
      const part = this.#part(key, field);
      // Assigning to `__proto__` would change the prototype instead of adding a field.
      if (key === "__proto__") Object.defineProperty(copy, key, { value: part, ...ORDINARY_FIELD });
      else copy[key] = part;
    }
    return copy;
  }

  #part(step: string | number, value: unknown): unknown {
    this.#path.push(step);
    const copy = this.#value(value);
    this.#path.pop();
    return copy;
  }

  #invalidArgument(problem: string): ConcordError {
    const location = this.#path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`)).join("");
    return invalidArgument(`${location.slice(1, 200)} ${problem}`);
  }
}
