/**
 * The format of an audit line, and the hash chain that links it to the previous line. The chain is not keyed, because
 * anyone who can change a member's files could also read its key.
 */
import { isUtf8 } from "node:buffer";
import { hash, randomBytes } from "node:crypto";

/** `log` events describe the audit log itself. */
export const EVENTS = ["login", "refusal", "admin", "write", "read", "log"] as const;
export const OUTCOMES = ["ok", "failed", "unknown", "denied"] as const;

/** A key, or the start and the end of a range. */
export type DisplayedRange = string | readonly [string, string];
export type Action = "put" | "add" | "touch" | "delete";
export type KeyForm = "hashed" | "plain";

export interface AuditEvent {
  readonly event: (typeof EVENTS)[number];
  readonly operation: string;
  readonly outcome?: (typeof OUTCOMES)[number] | undefined;
  readonly code?: string | undefined;
  readonly user?: string | undefined;
  /** The other users that a JWT matched. The request had their permissions too. */
  readonly otherUsers?: readonly string[] | undefined;
  /** The id of an API token, which is not secret. */
  readonly token?: string | undefined;
  /** The subject of the JWT that authenticated the user. */
  readonly subject?: string | undefined;
  readonly certificate?: string | undefined;
  readonly door?: string | undefined;
  readonly from?: string | undefined;
  readonly keys?: readonly DisplayedRange[] | undefined;
  /** The keys that a write compared or returned. */
  readonly keysRead?: readonly DisplayedRange[] | undefined;
  readonly keysOmitted?: number | undefined;
  /** The keys that a write put or deleted, in the branches that ran. Earlier releases did not record them. */
  readonly actions?: Readonly<Partial<Record<Action, readonly DisplayedRange[]>>> | undefined;
  /** The number of keys that a write deleted. */
  readonly deleted?: number | undefined;
  /** The first keys that a write deleted, if it deleted a range or revoked a lease. */
  readonly deletedKeys?: readonly string[] | undefined;
  /** The object of the request, if it is not a key. */
  readonly target?: object | undefined;
  readonly revision?: number | undefined;
  /** Whether the compares of a transaction succeeded. */
  readonly succeeded?: boolean | undefined;
  readonly replayed?: true | undefined;
  readonly trace?: string | undefined;
  /** The number of requests that the line represents. @default 1 */
  readonly count?: number;
}

/** The position of a line in its chain. */
export interface Link {
  readonly chain: string;
  readonly seq: number;
  readonly hash: string;
}

export interface AuditLine extends AuditEvent, Link {
  readonly time: string;
  readonly member: string;
  readonly previous: string;
}

/** The start of every line, including the format version. No JSON string can contain it. */
export const MARK = '{"audit":1,';
const HASH_LENGTH = 43;
const END_LENGTH = ',"hash":""}'.length + HASH_LENGTH;
const PLAIN_KEY_BYTES_MAX = 512;

export function newChain(): Link {
  return { chain: randomBytes(6).toString("hex"), seq: 0, hash: "0".repeat(HASH_LENGTH) };
}

/** Escapes non-ASCII characters, so that a line survives any code page and cannot control a terminal. */
export function asciiJson(value: unknown): string {
  const escape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(value).replace(/[\u007f-\uffff]/g, escape);
}

/** @param fields - JSON without its braces */
export function chained(previous: Link, fields: string): Link & { readonly text: string } {
  const { chain } = previous;
  const seq = previous.seq + 1;
  const body = `${MARK}${fields},"chain":"${chain}","seq":${seq},"previous":"${previous.hash}"`;
  const digest = hash("sha256", body, "base64url");
  return { chain, seq, hash: digest, text: `${body},"hash":"${digest}"}` };
}

/** Returns undefined unless the text is a complete line that matches its own hash. */
export function readLine(text: string): AuditLine | undefined {
  const digest = hash("sha256", text.slice(0, -END_LENGTH), "base64url");
  if (!text.startsWith(MARK) || !text.endsWith(`,"hash":"${digest}"}`)) return undefined;
  try {
    return JSON.parse(text) as AuditLine;
  } catch {
    return undefined;
  }
}

/** Long or binary keys are always hashed. */
export function formatKey(key: Uint8Array, form: KeyForm): string {
  const isDisplayed = form === "plain" && key.length <= PLAIN_KEY_BYTES_MAX && isUtf8(key);
  return isDisplayed ? Buffer.from(key).toString() : hash("sha256", key);
}
