const BUFFER_BYTES = 1024;
/** Up to this length, a loop is faster than a call of the encoder. */
const SHORT_KEY_LENGTH = 32;
const ASCII_MAX = 0x7f;
const encoder = new TextEncoder();

/** Encodes the keys of synchronous reads without allocating. */
export class KeyBuffer {
  readonly #bytes = new Uint8Array(BUFFER_BYTES);
  /** Entry n is a cached view of the first n bytes. */
  readonly #views = new Array<Uint8Array | undefined>(BUFFER_BYTES + 1).fill(undefined);

  /** The result is valid until the next call. */
  encode(key: string): Uint8Array {
    if (key.length > SHORT_KEY_LENGTH) return this.#encodeAny(key);
    const bytes = this.#bytes;
    for (let i = 0; i < key.length; i += 1) {
      const code = key.charCodeAt(i);
      if (code > ASCII_MAX) return this.#encodeAny(key);
      bytes[i] = code;
    }
    return this.#view(key.length);
  }

  #encodeAny(key: string): Uint8Array {
    const { read, written } = encoder.encodeInto(key, this.#bytes);
    return read < key.length ? encoder.encode(key) : this.#view(written);
  }

  #view(length: number): Uint8Array {
    return (this.#views[length] ??= this.#bytes.subarray(0, length));
  }
}

/** `Buffer.toString` calls this undocumented method, which accepts any Uint8Array. */
const { utf8Slice } = Buffer.prototype as { utf8Slice: (this: Uint8Array, start: number, end: number) => string };

/** Decodes a part of an array as `Row.text` would, without the view that a `TextDecoder` needs. */
export function textBetween(bytes: Uint8Array, start: number, end: number): string {
  const hasMark = end - start >= 3 && bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf;
  return utf8Slice.call(bytes, hasMark ? start + 3 : start, end);
}
