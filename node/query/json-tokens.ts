/** Validates JSON (RFC 8259) in one pass without recursion, and records the positions of names and values. */

/** Each token is three numbers: its first byte, the byte after it, and the token after it and all that it contains. */
export const START = 0;
export const END = 1;
export const NEXT = 2;
export const TOKEN = 3;

export const QUOTE = 0x22;
export const BACKSLASH = 0x5c;
export const OPEN_ARRAY = 0x5b;
export const OPEN_OBJECT = 0x7b;
/** In ASCII both closing brackets are two after their opening ones. */
const TO_CLOSING = 2;
const COMMA = 0x2c;
const COLON = 0x3a;
const MINUS = 0x2d;
const PLUS = 0x2b;
const POINT = 0x2e;
const ZERO = 0x30;
const SPACE = 0x20;
const LOWER_E = 0x65;
const UPPER_E = 0x45;
const LOWER_U = 0x75;
const WORDS = new Map(["true", "false", "null"].map((word) => [word.charCodeAt(0), Buffer.from(word)]));
const ESCAPED = new Set(Buffer.from('"\\/bfnrt'));
const HEX_DIGITS = new Set(Buffer.from("0123456789abcdefABCDEF"));
/** Returned instead of a position on a syntax error. */
const WRONG = -1;
const TOP_LEVEL = -1;

/** Returns the tokens in document order, each name before its value, or undefined if the bytes are not JSON. */
export function tokensOf(bytes: Uint8Array, from: number, tokensMax: number): number[] | "tooLarge" | undefined {
  const tokens: number[] = [];
  // While an array or object is open, its NEXT holds the enclosing container.
  let open = TOP_LEVEL;
  let bracket = 0;
  let at = afterSpace(bytes, from);
  for (;;) {
    if (bracket === OPEN_OBJECT) at = afterName(bytes, at, tokens);
    if (at === WRONG) return undefined;
    if (tokens.length >= tokensMax * TOKEN) return "tooLarge";
    const first = bytes[at];
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      open = tokens.push(at, 0, open) - TOKEN;
      bracket = first;
      at = afterSpace(bytes, at + 1);
      if (bytes[at] !== bracket + TO_CLOSING) continue;
    } else {
      const end = afterScalar(bytes, at);
      if (end === WRONG) return undefined;
      tokens.push(at, end, tokens.length + TOKEN);
      at = afterSpace(bytes, end);
    }
    while (open !== TOP_LEVEL && bytes[at] === bracket + TO_CLOSING) {
      const outer = tokens[open + NEXT] ?? TOP_LEVEL;
      tokens[open + END] = at + 1;
      tokens[open + NEXT] = tokens.length;
      open = outer;
      if (open !== TOP_LEVEL) bracket = bytes[tokens[open + START] ?? 0] ?? 0;
      at = afterSpace(bytes, at + 1);
    }
    if (open === TOP_LEVEL) return at === bytes.length ? tokens : undefined;
    if (bytes[at] !== COMMA) return undefined;
    at = afterSpace(bytes, at + 1);
  }
}

function afterSpace(bytes: Uint8Array, from: number): number {
  let at = from;
  for (; at < bytes.length; at += 1) {
    const byte = bytes[at];
    if (byte !== SPACE && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) break;
  }
  return at;
}

/** Adds the token of a member's name, and returns where its value begins. */
function afterName(bytes: Uint8Array, at: number, tokens: number[]): number {
  const end = bytes[at] === QUOTE ? afterString(bytes, at) : WRONG;
  if (end === WRONG) return WRONG;
  tokens.push(at, end, tokens.length + TOKEN);
  const colon = afterSpace(bytes, end);
  return bytes[colon] === COLON ? afterSpace(bytes, colon + 1) : WRONG;
}

function afterScalar(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0;
  if (first === QUOTE) return afterString(bytes, at);
  if (first === MINUS || isDigit(first)) return afterNumber(bytes, at);
  const word = WORDS.get(first);
  if (word === undefined) return WRONG;
  for (let letter = 1; letter < word.length; letter += 1) if (bytes[at + letter] !== word[letter]) return WRONG;
  return at + word.length;
}

function afterString(bytes: Uint8Array, quote: number): number {
  const { length } = bytes;
  for (let at = quote + 1; at < length; at += 1) {
    const byte = bytes[at] ?? 0;
    // Lower-case letters are the most frequent, and need one comparison.
    if (byte > BACKSLASH) continue;
    if (byte === QUOTE) return at + 1;
    if (byte < SPACE) return WRONG;
    if (byte !== BACKSLASH) continue;
    at += 1;
    if (!isEscape(bytes, at)) return WRONG;
  }
  return WRONG;
}

function isEscape(bytes: Uint8Array, at: number): boolean {
  if (bytes[at] !== LOWER_U) return ESCAPED.has(bytes[at] ?? 0);
  for (let digit = 1; digit <= 4; digit += 1) if (!HEX_DIGITS.has(bytes[at + digit] ?? 0)) return false;
  return true;
}

function afterNumber(bytes: Uint8Array, from: number): number {
  let at = bytes[from] === MINUS ? from + 1 : from;
  at = bytes[at] === ZERO ? at + 1 : afterDigits(bytes, at);
  if (at !== WRONG && bytes[at] === POINT) at = afterDigits(bytes, at + 1);
  if (at === WRONG || (bytes[at] !== LOWER_E && bytes[at] !== UPPER_E)) return at;
  return afterDigits(bytes, bytes[at + 1] === PLUS || bytes[at + 1] === MINUS ? at + 2 : at + 1);
}

function afterDigits(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && isDigit(bytes[at] ?? 0)) at += 1;
  return at === from ? WRONG : at;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}
