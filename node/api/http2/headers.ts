import { type Field, fieldOf, HeaderTable, sizeOf } from "./header-table.ts";
import { decodeHuffman } from "./huffman.ts";

/** Headers by lowercase name. The values of a repeated header are joined by commas. */
export type HeaderText = Readonly<Record<string, string | undefined>>;

export type ReadHeaders =
  /** `isRequest`: the required pseudo-headers are present, unlike in trailers. `bytes`: the header list size. */
  | { readonly type: "headers"; readonly headers: HeaderText; readonly isRequest: boolean; readonly bytes: number }
  /** Decoded but invalid, which is a stream error (RFC 9113, section 8.1.1). */
  | { readonly type: "malformed" }
  | { readonly type: "large" }
  /** Decoding failed, which is a connection error. */
  | { readonly type: "broken" };

/** Default size of the dynamic table. */
export const TABLE_BYTES = 4096;
/** Limits on the number and size of cached blocks. */
const KNOWN_MAX = 16;
const KNOWN_BYTES_MAX = 512;

/** Decodes the headers of one connection (HPACK, RFC 7541). */
export class HeaderReader {
  readonly #bytesMax: number;
  readonly #table = new HeaderTable(TABLE_BYTES);
  /** Clients repeat the same few blocks. Their meaning depends on the table, so a table change clears this cache. */
  #known: { readonly block: Uint8Array; readonly result: ReadHeaders }[] = [];

  /** @param bytesMax - maximum header list size: names and values, plus 32 bytes per field */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  read(bytes: Buffer, start = 0, end = bytes.length): ReadHeaders {
    for (const { block, result } of this.#known) if (isAt(block, bytes, start, end)) return result;
    const block = bytes.subarray(start, end);
    const input = new Input(block);
    const result = this.#decode(input);
    if (input.changesTable || this.#known.length === KNOWN_MAX) this.#known = [];
    if (!input.changesTable && block.length <= KNOWN_BYTES_MAX)
      this.#known.push({ block: new Uint8Array(block), result });
    return result;
  }

  #decode(input: Input): ReadHeaders {
    const headers = new RequestHeaders(this.#bytesMax);
    while (!input.ended) {
      const field = this.#field(input, headers.size === 0);
      if (field === "broken") return { type: "broken" };
      if (field !== "none") headers.add(field);
    }
    return headers.result();
  }

  /** @param first - only table size updates came before */
  #field(input: Input, first: boolean): Field | "none" | "broken" {
    const byte = input.next;
    if (byte >= 0x80) return this.#table.at(input.number(7)) ?? "broken";
    if (byte >= 0x20 && byte < 0x40) {
      input.changesTable = true;
      return first && this.#table.resize(input.number(5)) ? "none" : "broken";
    }
    const enters = byte >= 0x40;
    const index = input.number(enters ? 6 : 4);
    const name = index === 0 ? input.text() : this.#table.at(index)?.name;
    const value = input.text();
    if (name === undefined || value === undefined) return "broken";
    const field = fieldOf(name, value);
    if (enters) {
      input.changesTable = true;
      this.#table.add(field);
    }
    return field;
  }
}

function isAt(block: Uint8Array, bytes: Buffer, start: number, end: number): boolean {
  const { length } = block;
  if (length !== end - start) return false;
  for (let at = 0; at < length; at += 1) if (block[at] !== bytes[start + at]) return false;
  return true;
}

/** Reads the integers and strings of a block (RFC 7541, section 5). */
class Input {
  changesTable = false;
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get ended(): boolean {
    return this.#at >= this.#bytes.length;
  }

  get next(): number {
    return this.#bytes[this.#at] ?? 0;
  }

  /** @returns Infinity if the integer is too large or truncated. */
  number(bits: number): number {
    const max = (1 << bits) - 1;
    const start = this.next & max;
    this.#at += 1;
    if (start < max) return start;
    let value = max;
    for (let shift = 0; shift <= 21 && !this.ended; shift += 7) {
      const byte = this.next;
      this.#at += 1;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return Number.POSITIVE_INFINITY;
  }

  text(): string | undefined {
    if (this.ended) return undefined;
    const compressed = this.next >= 0x80;
    const from = this.#at;
    const length = this.number(7);
    const start = this.#at;
    if (from === start || start + length > this.#bytes.length) return undefined;
    this.#at = start + length;
    return compressed ? decodeHuffman(this.#bytes, start, this.#at) : this.#bytes.toString("latin1", start, this.#at);
  }
}

const LENGTH = /^\d{1,20}$/;

/** Headers inherit nothing, because any name is possible. A direct `null` prototype would make V8 use hash tables. */
const NO_PROPERTIES = Object.create(null) as object;

class RequestHeaders {
  readonly #bytesMax: number;
  readonly #headers = Object.create(NO_PROPERTIES) as Record<string, string | undefined>;
  #malformed = false;
  #regular = false;
  #size = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get size(): number {
    return this.#size;
  }

  add(field: Field): void {
    const { name, value } = field;
    this.#size += sizeOf(field);
    // A small block can reference table entries repeatedly, so the limit applies to the decoded size.
    if (this.#size > this.#bytesMax) return;
    const before = this.#headers[name];
    if (field.kind === "regular") this.#regular = true;
    else if (field.kind === "malformed" || this.#regular || before !== undefined) this.#malformed = true;
    if (name === "content-length" && (before !== undefined || !LENGTH.test(value))) this.#malformed = true;
    // Clients split the cookie header to compress it better (RFC 9113, section 8.2.3).
    this.#headers[name] = before === undefined ? value : `${before}${name === "cookie" ? ";" : ","} ${value}`;
  }

  result(): ReadHeaders {
    if (this.#size > this.#bytesMax) return { type: "large" };
    if (this.#malformed) return { type: "malformed" };
    const headers = this.#headers;
    const isRequest = Boolean(headers[":method"]) && Boolean(headers[":scheme"]) && Boolean(headers[":path"]);
    return { type: "headers", headers, isRequest, bytes: this.#size };
  }
}
