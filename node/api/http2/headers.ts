import { type Field, fieldOf, HeaderTable, sizeOf } from "./header-table.ts";
import { decodeHuffman } from "./huffman.ts";

/** Names in small letters. A header that comes more than once has its values joined by commas. */
export type HeaderText = Readonly<Record<string, string | undefined>>;

export type ReadHeaders =
  /** `isRequest`: with what every request has. Trailers have none of it. `bytes`: the size that the limit applies to. */
  | { readonly type: "headers"; readonly headers: HeaderText; readonly isRequest: boolean; readonly bytes: number }
  /** Read, and not allowed: one stream is at fault (RFC 9113, section 8.1.1). */
  | { readonly type: "malformed" }
  | { readonly type: "large" }
  /** Not readable. Nothing that comes later on this connection would be. */
  | { readonly type: "broken" };

/** Of either side's table, as long as the other one has not said otherwise. */
export const TABLE_BYTES = 4096;
/** Blocks that are remembered, and the longest of them. */
const KNOWN_MAX = 16;
const KNOWN_BYTES_MAX = 512;

/** Reads the headers of one connection: HPACK, RFC 7541. */
export class HeaderReader {
  readonly #bytesMax: number;
  readonly #table = new HeaderTable(TABLE_BYTES);
  /**
   * Clients send the same few blocks all the time. What one means depends on the table, so all are forgotten when that
   * changes.
   */
  #known: { readonly block: Uint8Array; readonly result: ReadHeaders }[] = [];

  /** @param bytesMax - of all names and values of a request, and 32 for each */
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

  /** @param first - nothing but a change of the table's size came before */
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

/** Numbers and strings of a block (RFC 7541, section 5). */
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

  /** @returns Infinite for one that is too large, or not whole. */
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

/** Headers inherit nothing, because any name may come. With `null` itself as their prototype, V8 would make them hash tables. */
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
    // What the table holds may be named again and again: the limit is for what it would come to.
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
