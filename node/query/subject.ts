import type { KeyValue } from "../contract/operations.ts";
import { bufferOf, JsonDocument, TOKENS_MAX } from "./json-document.ts";
import { type Encoded, encodeScalar, encodeText } from "./order.ts";
import { type Found, MISSING, scanPath, SKIPPED } from "./path-scanner.ts";
import type { Pointer } from "./pointer.ts";

export const TEXT_FIELDS = ["key", "value", "contentType"] as const;
export const NUMBER_FIELDS = ["createRevision", "modRevision", "version"] as const;

/** The target of a test: a field of the row, or a path in its JSON value. */
export type Field = (typeof TEXT_FIELDS)[number] | (typeof NUMBER_FIELDS)[number] | Pointer;

/** Amounts of work that take about a microsecond, and so count as one `Budget` unit. */
const BYTES_PER_UNIT = 256;
const TOKENS_PER_UNIT = 16;

/** A row that is tested, sorted or indexed. Its JSON is parsed once, and only if a path is requested. */
export class Subject {
  /** Cost so far, in `Budget` units. */
  units = 1;
  readonly #row: KeyValue;
  #document: JsonDocument | Found | undefined;
  readonly #known: { readonly name: string; readonly found: Found }[] = [];

  /** @param row - a decompressed row. If it is still `compressed`, its value is unreadable and treated as unknown. */
  constructor(row: KeyValue) {
    this.#row = row;
  }

  at(field: Field): Found {
    const name = typeof field === "string" ? field : field.text;
    for (const known of this.#known) if (known.name === name) return known.found;
    const found = typeof field === "string" ? this.#field(field) : this.#path(field);
    this.#known.push({ name, found });
    return found;
  }

  #field(field: Exclude<Field, Pointer>): Found {
    if (field === "value" && this.#row.compressed) return SKIPPED;
    const value = this.#row[field];
    if (value === undefined) return MISSING;
    if (typeof value !== "object") return one(encodeScalar(value));
    this.units += Math.floor(value.length / BYTES_PER_UNIT);
    return one(encodeText(bufferOf(value)));
  }

  #path(pointer: Pointer): Found {
    this.#document ??= this.#read();
    if (!(this.#document instanceof JsonDocument)) return this.#document;
    const found = scanPath(this.#document, pointer);
    this.units += Math.floor(found.visits / TOKENS_PER_UNIT + found.scalars.length / 2);
    return found;
  }

  /** Returns the document or, if there is none, the result for every path. */
  #read(): JsonDocument | Found {
    const { value, compressed } = this.#row;
    if (compressed) return SKIPPED;
    const document = JsonDocument.of(value);
    const tokens = document === "tooLarge" ? TOKENS_MAX : (document?.size ?? 0);
    this.units += Math.ceil(value.length / BYTES_PER_UNIT + tokens / TOKENS_PER_UNIT);
    return document === "tooLarge" ? SKIPPED : (document ?? MISSING);
  }
}

function one(scalar: Encoded): Found {
  return { exists: true, scalars: [scalar], isIncomplete: false, visits: 0 };
}
