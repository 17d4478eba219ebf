import { ConcordError, type ErrorCode } from "../contract/errors.ts";

/**
 * The text of a file that a person, an editor or a script wrote. UTF-8 and UTF-16 are read, with their marks or without;
 * everything else is refused, because a guess at a code page would put other characters into the store.
 *
 * Line ends stay as they are.
 *
 * @param name - what the bytes are, for the message: `The file "txn.json"`
 * @throws ConcordError with `code`: it names the encoding, or the line of the first byte that cannot be read.
 */
export function decodeText(bytes: Uint8Array, name: string, code: ErrorCode = "CONCORD_FILE_FAILED"): string {
  const reject = (reason: string): ConcordError => new ConcordError(code, `${name} ${reason}; save it as UTF-8`);
  const encoding = encodingOf(bytes);
  if (encoding === "utf-32") throw reject("is UTF-32");
  if (encoding !== "utf-8" && bytes.length % 2 === 1) throw reject("is UTF-16 with a truncated last character");
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    if (encoding !== "utf-8") throw reject("is UTF-16 with invalid characters");
    const at = firstWrongByte(bytes);
    const line = bytes.subarray(0, at).reduce((lines, byte) => (byte === LINE_FEED ? lines + 1 : lines), 1);
    const byte = (bytes[at] ?? 0).toString(16).padStart(2, "0");
    throw reject(`is not UTF-8 (byte 0x${byte} in line ${line})`);
  }
}

/**
 * Takes the line end off the variables of a process. An env file of Windows leaves a carriage return at the end of a value, and a
 * Secret that was made with `echo` a line feed: neither belongs to any path, token or name. They are changed in place, because
 * libraries read `process.env` themselves.
 */
export function cleanEnvironment<Env extends Record<string, string | undefined>>(env: Env): Env {
  for (const [name, value] of Object.entries(env)) {
    const clean = value?.replace(/[\r\n]+$/, "");
    if (clean !== value) (env as Record<string, string | undefined>)[name] = clean;
  }
  return env;
}

/** The first of these variables that has a value: Compose and manifests set one that has none to the empty text. */
export function variable(
  env: Readonly<Record<string, string | undefined>>,
  ...names: readonly string[]
): string | undefined {
  return names.map((name) => env[name]).find((value) => value !== undefined && value !== "");
}

const LINE_FEED = 0x0a;

type Encoding = "utf-8" | "utf-16le" | "utf-16be" | "utf-32";

/** By the mark at the beginning, or by the zero bytes of a first character from ASCII, as YAML 1.2 (§5.2) has it. */
export function encodingOf(bytes: Uint8Array): Encoding {
  const [a, b, c, d] = bytes;
  if (a === 0xff && b === 0xfe) return c === 0 && d === 0 ? "utf-32" : "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  if (a === 0 && b === 0) return c === 0xfe || (c === 0 && d !== 0) ? "utf-32" : "utf-8";
  if (a === 0 && b !== undefined) return "utf-16be";
  if (b === 0 && a !== undefined) return c === 0 && d === 0 ? "utf-32" : "utf-16le";
  return "utf-8";
}

/** Where the first character begins that is not UTF-8. */
function firstWrongByte(bytes: Uint8Array): number {
  // A character that the end cuts off is left out.
  const complete = (length: number): number | undefined => {
    try {
      const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
      return new TextEncoder().encode(decoder.decode(bytes.subarray(0, length), { stream: true })).length;
    } catch {
      return undefined;
    }
  };
  let [good, wrong] = [0, bytes.length + 1];
  while (wrong - good > 1) {
    const middle = (good + wrong) >>> 1;
    if (complete(middle) === undefined) wrong = middle;
    else good = middle;
  }
  return complete(good) ?? 0;
}
