import { createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { ConcordError } from "../contract/errors.ts";
import { decodeText } from "../text/file-text.ts";

export const KEY_BYTES = 32;
export const KEY_ID_BYTES = 8;
/** More than a thousand keys. A backup that is named by mistake is not read to its end. */
const FILE_BYTES_MAX = 1 << 16;
const ADVICE = `expected one key of ${KEY_BYTES} bytes in each line, as "openssl rand -base64 ${KEY_BYTES}" makes it`;

export interface EncryptionKey {
  /** 16 hex digits, which say nothing about the key. */
  readonly id: string;
  /** Encrypts the data keys. */
  readonly wrapping: KeyObject;
}

/** The first one seals, all of them open. */
export type EncryptionKeys = readonly [EncryptionKey, ...EncryptionKey[]];

/** How the backups at a place are sealed. */
export interface Encryption {
  readonly file: { readonly keys: EncryptionKeys };
  /** Whether what is not sealed is read too. Anybody who can write to the place may have put it there. */
  readonly allowUnsealed?: boolean | undefined;
}

/** The file of `--seal-key-file`. No error has anything of what is in it. */
export class KeyFile {
  readonly #path: string;
  #keys: EncryptionKeys;

  private constructor(path: string, keys: EncryptionKeys) {
    this.#path = path;
    this.#keys = keys;
  }

  /** @throws ConcordError `CONCORD_FILE_FAILED` */
  static async open(path: string): Promise<KeyFile> {
    return new KeyFile(path, await readKeys(path));
  }

  get keys(): EncryptionKeys {
    return this.#keys;
  }

  /** @throws ConcordError `CONCORD_FILE_FAILED`; the keys stay as they were */
  async reload(): Promise<void> {
    const found = await stat(this.#path).catch(() => undefined);
    // A pipe gives its keys once.
    if (found?.isFile() !== false) this.#keys = await readKeys(this.#path);
  }
}

async function readKeys(path: string): Promise<EncryptionKeys> {
  // A variable that a script forgot to set must not turn sealing off.
  if (path === "") throw rejection("The name of the seal key file is empty");
  const name = `The seal key file "${path}"`;
  let bytes: Buffer;
  try {
    bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX }));
  } catch (cause) {
    if (/^\s*([0-9a-f]{64}|[\w+/-]{43}=)\s*$/im.test(path))
      throw rejection("A key was given as the name of the seal key file: put it into a file, and name that");
    throw rejection(`${name} cannot be read: ${(cause as Error).message}`);
  }
  if (bytes.length > FILE_BYTES_MAX) throw rejection(`${name} has more than ${FILE_BYTES_MAX} bytes, ${ADVICE}`);
  return parseKeys(bytes, name);
}

/**
 * Keys in base64 or hex, one in each line. Empty lines and comments behind `#` are left out.
 *
 * @param name - what the bytes are, for the message
 * @throws ConcordError `CONCORD_FILE_FAILED`
 */
export function parseKeys(bytes: Uint8Array, name: string): EncryptionKeys {
  const lines = linesOf(bytes, name).map((line) => line.replace(/#.*/, "").trim());
  const [first, ...others] = lines.flatMap((line, at) => {
    if (line === "") return [];
    const secret = secretOf(line);
    if (secret?.length === KEY_BYTES) return [keyOf(secret)];
    const found = secret === undefined ? "neither base64 nor hex" : `a key of ${secret.length} bytes`;
    throw rejection(`${name} has ${found} in line ${at + 1}, ${ADVICE}`);
  });
  if (first === undefined) throw rejection(`${name} has no key, ${ADVICE}`);
  return [first, ...others];
}

function linesOf(bytes: Uint8Array, name: string): readonly string[] {
  try {
    return decodeText(bytes, name).split(/\r\n|\r|\n/);
  } catch {
    // Its own message shows a byte, which may be one of a key.
    throw rejection(`${name} is no text in UTF-8 or UTF-16, ${ADVICE}`);
  }
}

function secretOf(line: string): Buffer | undefined {
  if (/^[0-9a-f]+$/i.test(line)) return line.length % 2 === 0 ? Buffer.from(line, "hex") : undefined;
  return /^[\w+/-]+={0,2}$/.test(line) ? Buffer.from(line, "base64") : undefined;
}

function keyOf(secret: Uint8Array): EncryptionKey {
  const derived = (purpose: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync("sha256", secret, "", purpose, bytes));
  return {
    id: derived("concord-seal-id", KEY_ID_BYTES).toString("hex"),
    wrapping: createSecretKey(derived("concord-seal-wrap", KEY_BYTES)),
  };
}

const rejection = (message: string): ConcordError => new ConcordError("CONCORD_FILE_FAILED", message);
