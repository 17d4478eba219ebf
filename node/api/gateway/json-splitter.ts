import { isUtf8 } from "node:buffer";
import { invalidArgument, ConcordError } from "../../../common/errors.ts";
import { closingQuoteInBytes, JSON_BYTE } from "../../../common/text/json-scanner.ts";

const WHITE_SPACE: ReadonlySet<number> = new Set([0x20, 0x09, 0x0a, 0x0d]);

/**
 * Splits a byte stream into consecutive JSON objects, with or without white space between them. It only finds their
 * boundaries, and leaves validation to the parser.
 */
export class JsonSplitter {
  readonly #bytesMax: number;
  /** Pieces of the current, incomplete object. */
  #pieces: Buffer[] = [];
  #bytes = 0;
  #depth = 0;
  #inString = false;
  /** The last chunk has ended with the backslash of an escape. */
  #escaped = false;

  /** @param bytesMax - maximum size of one object */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether an object has begun and not ended. */
  get midway(): boolean {
    return this.#depth > 0;
  }

  /**
   * @returns The objects that end in this chunk.
   * @throws ConcordError if a value is not an object, or is too large.
   */
  *push(chunk: Buffer): Generator<string> {
    let from = 0;
    for (let at = 0; at < chunk.length; at += 1) {
      if (this.#inString) {
        at = closingQuoteInBytes(chunk, this.#escaped ? at + 1 : at);
        this.#inString = at >= chunk.length;
        this.#escaped = at > chunk.length;
        continue;
      }
      const byte = chunk[at] ?? 0;
      if (this.#depth === 0) {
        if (WHITE_SPACE.has(byte)) continue;
        if (byte !== JSON_BYTE.openBrace) throw invalidArgument("The body must be a sequence of JSON objects");
        from = at;
      }
      if (byte === JSON_BYTE.quote) this.#inString = true;
      else if (byte === JSON_BYTE.openBrace || byte === JSON_BYTE.openBracket) this.#depth += 1;
      else if (byte === JSON_BYTE.closeBrace || byte === JSON_BYTE.closeBracket) this.#depth -= 1;
      if (this.#depth > 0) continue;
      this.#keep(chunk.subarray(from, at + 1));
      yield this.#take();
    }
    if (this.#depth > 0) this.#keep(chunk.subarray(from));
  }

  #keep(piece: Buffer): void {
    this.#bytes += piece.length;
    if (this.#bytes > this.#bytesMax) throw new ConcordError("CONCORD_REQUEST_TOO_LARGE");
    this.#pieces.push(piece);
  }

  #take(): string {
    const bytes = Buffer.concat(this.#pieces, this.#bytes);
    this.#pieces = [];
    this.#bytes = 0;
    return utf8Text(bytes);
  }
}

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` for invalid UTF-8. */
export function utf8Text(bytes: Buffer): string {
  if (!isUtf8(bytes)) throw invalidArgument("The body is not valid UTF-8");
  return bytes.toString("utf8");
}
