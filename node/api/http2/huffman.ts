/**
 * Decodes HPACK's Huffman code (RFC 7541, section 5.2 and appendix B). The code is canonical: codes are ordered by
 * length and then by symbol, so the lengths alone define it.
 */
export function decodeHuffman(bytes: Uint8Array, from: number, to: number): string | undefined {
  const characters: number[] = [];
  let code = 0;
  let length = 0;
  let first = 0;
  let position = 0;
  for (let at = from; at < to; at += 1) {
    const byte = bytes[at] as number;
    for (let bit = 7; bit >= 0; bit -= 1) {
      code = (code << 1) | ((byte >>> bit) & 1);
      first <<= 1;
      length += 1;
      const count = COUNTS[length] as number;
      if (code - first < count) {
        const symbol = SYMBOLS[position + code - first] as number;
        if (symbol === END) return undefined;
        characters.push(symbol);
        code = length = first = position = 0;
      } else {
        first += count;
        position += count;
      }
    }
  }
  // Padding must be a prefix of the EOS code, which is all ones.
  if (length > 7 || code !== (1 << length) - 1) return undefined;
  return String.fromCharCode(...characters);
}

/** The EOS symbol, which must not appear in a string. */
const END = 256;
const LENGTH_MAX = 30;

/** Code length in bits for each byte, followed by that of EOS. */
// prettier-ignore
const LENGTHS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
  6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
  15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
  20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
  22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
  26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
  20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
  30,
];

/** How many codes have each length. */
const COUNTS = Array.from({ length: LENGTH_MAX + 1 }, (_, length) => LENGTHS.filter((each) => each === length).length);
/** Symbols in the order of their codes. */
const SYMBOLS = LENGTHS.map((_, symbol) => symbol).sort(
  (a, b) => (LENGTHS[a] as number) - (LENGTHS[b] as number) || a - b,
);
