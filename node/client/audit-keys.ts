/** Finds a key in audit lines. The command line and the console share it, so it uses only web APIs. */
import { KEY_BYTES_MAX } from "../contract/rest-limits.ts";
import { prefixRange } from "./store/prefix-range.ts";

/** A key, or the start and the end of a range. Each is text or its SHA-256. */
export type LoggedKeys = string | readonly [string, string];

/** The fields of an audit line that name keys. */
export interface LineKeys {
  readonly keys?: readonly LoggedKeys[] | undefined;
  readonly keysRead?: readonly LoggedKeys[] | undefined;
  readonly actions?: Readonly<Partial<Record<string, readonly LoggedKeys[]>>> | undefined;
  readonly deletedKeys?: readonly string[] | undefined;
}

/** Tests whether a logged key is the one searched for, or whether a logged range is known to contain it. */
export type KeyTest = (logged: LoggedKeys) => boolean;

/** Returns the SHA-256 of a key in hex, or undefined in a browser that offers no hashing. */
export type KeyHash = (key: Uint8Array) => Promise<string | undefined>;

const OPEN_END = "\0";
const encoder = new TextEncoder();

export const isHash = (text: string): boolean => /^[\da-f]{64}$/.test(text);

/**
 * Hashes do not keep the order of keys, so a hashed range cannot be searched in general. A prefix can: the key has few
 * prefixes, and the range of each one is hashed here and compared.
 */
export async function keyTestOf(key: Uint8Array, hash: KeyHash): Promise<KeyTest> {
  const formsOf = async (bytes: Uint8Array): Promise<string[]> => {
    const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
    const digest = await hash(bytes);
    return [...(compare(encoder.encode(text), bytes) === 0 ? [text] : []), ...(digest === undefined ? [] : [digest])];
  };
  const own = await formsOf(key);
  const openEnds = await formsOf(encoder.encode(OPEN_END));
  const endsByStart = new Map<string, string[]>();
  for (let length = Math.min(key.length, KEY_BYTES_MAX); length >= 0; length -= 1) {
    const range = prefixRange(key.subarray(0, length));
    const ends = [...(await formsOf(range.rangeEnd)), ...openEnds];
    for (const start of await formsOf(range.key)) endsByStart.set(start, [...(endsByStart.get(start) ?? []), ...ends]);
  }
  return (logged) => {
    if (typeof logged === "string") return own.includes(logged);
    const [start, end] = logged;
    if (own.includes(start) || endsByStart.get(start)?.includes(end) === true) return true;
    if (isHash(start) || isHash(end)) return false;
    return compare(encoder.encode(start), key) <= 0 && (end === OPEN_END || compare(key, encoder.encode(end)) < 0);
  };
}

export function concernsKey({ keys = [], keysRead = [], deletedKeys = [] }: LineKeys, isKey: KeyTest): boolean {
  return keys.some(isKey) || keysRead.some(isKey) || deletedKeys.some(isKey);
}

/** Lists the actions of a write, such as `put` and `delete`. With `isKey`, it lists only those on that key. */
export function actionsOf({ actions, deletedKeys = [] }: LineKeys, isKey: KeyTest = () => true): string[] {
  const named = Object.entries(actions ?? {}).flatMap(([action, keys = []]) => (keys.some(isKey) ? action : []));
  return [...new Set([...named, ...(deletedKeys.some(isKey) ? ["delete"] : [])])];
}

function compare(a: Uint8Array, b: Uint8Array): number {
  const at = a.findIndex((byte, index) => byte !== b[index]);
  return at === -1 ? a.length - b.length : (a[at] ?? 0) - (b[at] ?? -1);
}
