/** What a line of the audit log says, and how it is tied to the line before it. */
import { isUtf8 } from "node:buffer";
import { hash, randomBytes } from "node:crypto";

/** `log`: what the audit log says about itself. */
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
  /** The id of an API token, which is no secret. */
  readonly token?: string | undefined;
  /** The subject by which a JWT has proved the user. */
  readonly subject?: string | undefined;
  readonly certificate?: string | undefined;
  readonly door?: string | undefined;
  readonly from?: string | undefined;
  readonly keys?: readonly DisplayedRange[] | undefined;
  /** Of a write: what it compared or returned. */
  readonly keysRead?: readonly DisplayedRange[] | undefined;
  readonly keysOmitted?: number | undefined;
  /** The keys that a write put or deleted, in the branches that ran. Earlier releases did not record them. */
  readonly actions?: Readonly<Partial<Record<Action, readonly DisplayedRange[]>>> | undefined;
  /** The number of keys that a write deleted. */
  readonly deleted?: number | undefined;
  /** The first keys that a write deleted, if it deleted a range or revoked a lease. */
  readonly deletedKeys?: readonly string[] | undefined;
  /** What it concerned besides keys. */
  readonly target?: object | undefined;
  readonly revision?: number | undefined;
  /** Of a txn: whether its compares held. */
  readonly succeeded?: boolean | undefined;
  readonly replayed?: true | undefined;
  readonly trace?: string | undefined;
  /** How many requests the line stands for. @default 1 */
  readonly count?: number;
}

/** The place of a line in its chain. */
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

/** Begins every line, with the version of the format. No JSON string can contain it. */
export const MARK = '{"audit":1,';
const HASH_LENGTH = 43;
const END_LENGTH = ',"hash":""}'.length + HASH_LENGTH;
const PLAIN_KEY_BYTES_MAX = 512;

export function newChain(): Link {
  return { chain: randomBytes(6).toString("hex"), seq: 0, hash: "0".repeat(HASH_LENGTH) };
}

/** In ASCII, so that a line survives every code page and cannot drive a terminal. */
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

/** Undefined unless the text is a whole line that fits its own hash. */
export function readLine(text: string): AuditLine | undefined {
  const digest = hash("sha256", text.slice(0, -END_LENGTH), "base64url");
  if (!text.startsWith(MARK) || !text.endsWith(`,"hash":"${digest}"}`)) return undefined;
  try {
    return JSON.parse(text) as AuditLine;
  } catch {
    return undefined;
  }
}

/** Keys that are long or no text are hashed in either form. */
export function formatKey(key: Uint8Array, form: KeyForm): string {
  const isDisplayed = form === "plain" && key.length <= PLAIN_KEY_BYTES_MAX && isUtf8(key);
  return isDisplayed ? Buffer.from(key).toString() : hash("sha256", key);
}
