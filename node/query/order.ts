/** A value that can be compared, indexed and sorted. */
export type Scalar = null | boolean | number | string;

/**
 * A scalar as a byte for its type and bytes for its value, one byte in each character (Latin-1). `<` and a comparison
 * of the bytes give the same order: null, false, true, numbers, strings by their UTF-8 bytes. Tests, sorts and indexes
 * all compare this form, so they cannot disagree.
 */
export type Encoded = string;

/** A half-open interval: `high` is excluded. */
export interface Interval {
  readonly low: Encoded;
  readonly high: Encoded;
}

const NULL = "\x01";
const BOOLEAN = "\x02";
const NUMBER = "\x03";
const TEXT = "\x04";
const DECIMAL = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
const SIGN_BIT = 0x80;
const double = new DataView(new ArrayBuffer(8));

export function encodeScalar(scalar: Scalar): Encoded {
  if (scalar === null) return NULL;
  if (typeof scalar === "boolean") return BOOLEAN + (scalar ? "\x01" : "\x00");
  return typeof scalar === "number" ? encodeNumber(String(scalar)) : encodeText(Buffer.from(scalar));
}

/** Encodes bytes as a string scalar. They need not be UTF-8. */
export function encodeText(bytes: Buffer, start = 0, end = bytes.length): Encoded {
  return TEXT + bytes.toString("latin1", start, end);
}

/** The bytes of a string, one in each character. Undefined for the other types. */
export function textOf(encoded: Encoded): string | undefined {
  return encoded.startsWith(TEXT) ? encoded.slice(1) : undefined;
}

/**
 * Encodes a JSON number as the nearest double. Beyond ±(2^53 − 1), many integers share one double, so the exact decimal
 * value follows to order them.
 */
export function encodeNumber(text: string): Encoded {
  const number = Number(text);
  return NUMBER + encodeDouble(number) + (Math.abs(number) <= Number.MAX_SAFE_INTEGER ? "" : encodeDecimal(text));
}

/** The bits of a double sort as its value once the sign is flipped, and for a negative number all other bits too. */
function encodeDouble(number: number): string {
  // Adding 0 turns −0 into 0.
  double.setFloat64(0, number + 0);
  const flipped = number < 0 ? 0xff : 0;
  const byte = (at: number): number => double.getUint8(at) ^ flipped;
  const first = double.getUint8(0) ^ (flipped | SIGN_BIT);
  return String.fromCharCode(first, byte(1), byte(2), byte(3), byte(4), byte(5), byte(6), byte(7));
}

/** Encodes the magnitude and then the significant digits, so that `1e19` equals `10000000000000000000.0`. */
function encodeDecimal(text: string): string {
  const [, sign, whole = "", fraction = "", exponent = "0"] = DECIMAL.exec(text) ?? [];
  const digits = whole + fraction;
  const start = digits.search(/[1-9]/);
  let end = digits.length;
  while (digits[end - 1] === "0") end -= 1;
  const magnitude = whole.length - start + Number(exponent);
  if (sign === "") return encodeDouble(magnitude) + digits.slice(start, end);
  // Negative numbers sort in reverse. The final byte puts −12 after −12.3.
  const inverted = Buffer.from(digits.slice(start, end), "latin1");
  for (let at = 0; at < inverted.length; at += 1) inverted[at] = 0xff - (inverted[at] ?? 0);
  return `${encodeDouble(-magnitude)}${inverted.toString("latin1")}\xff`;
}

export const EVERYTHING: Interval = { low: "", high: "\xff" };

export function only(encoded: Encoded): Interval {
  return { low: encoded, high: `${encoded}\x00` };
}

/** @param prefix - a type, or a string in UTF-8: neither ends with the byte 255 */
export function beginningWith(prefix: Encoded): Interval {
  const last = prefix.length - 1;
  return { low: prefix, high: prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1) };
}

export function sameType(encoded: Encoded): Interval {
  return beginningWith(encoded.charAt(0));
}

export function intersection(a: Interval, b: Interval): Interval {
  return { low: a.low > b.low ? a.low : b.low, high: a.high < b.high ? a.high : b.high };
}

export function isWithin(encoded: Encoded, { low, high }: Interval): boolean {
  return encoded >= low && encoded < high;
}
