/** An edit of a key, as a draft holds it, and the write that it becomes. */
import { fromBase64, toBase64 } from "../../../client/store/base64.ts";
import { op } from "../../../client/store/operations.ts";
import type { Row } from "../../../client/store/row.ts";
import { CONTENT_TYPE_MAX, TTL_SECONDS_MAX } from "../../../contract/rest-limits.ts";
import type { PutOperation } from "../../../contract/wire/types.ts";
import { merged } from "../../parts/line-diff.ts";
import { NO_BYTES, utf8 } from "../../text/bytes.ts";
import { bytesOf, type Content, contentOf, readableText, SHOWN_BYTES_MAX } from "./content.ts";

const SECONDS: Readonly<Record<string, number>> = { "": 1, s: 1, m: 60, min: 60, h: 3600, d: 86_400 };

/** The row that an edit is based on. */
export interface Base {
  /** 0 for a key that does not exist. */
  readonly revision: number;
  /** In base64. */
  readonly value: string;
  readonly contentType: string;
  readonly expires: boolean;
}

export interface KeyEdit {
  readonly base: Base;
  readonly content: Content;
  readonly contentType: string;
  readonly expiry: "keep" | "never" | "ttl" | "lease";
  readonly ttl: string;
  readonly lease: string;
  readonly step: "edit" | "review";
  /** Of a key that is being created, as it is typed. */
  readonly name?: string;
  /** Where the text comes from, for the review. */
  readonly remark?: { readonly tone: "idle" | "warn"; readonly text: string } | undefined;
}

const baseOf = (row: Row | undefined): Base => ({
  revision: row?.modRevision ?? 0,
  value: toBase64(row?.value ?? NO_BYTES),
  contentType: row?.contentType ?? "",
  expires: row?.ttlMs !== undefined || row?.lease !== undefined,
});

export const baseBytes = ({ base }: KeyEdit): Uint8Array => fromBase64(base.value) ?? NO_BYTES;

export function editOf(row: Row | undefined): KeyEdit {
  const base = baseOf(row);
  const content = contentOf(row?.value ?? NO_BYTES);
  return { base, content, contentType: base.contentType, expiry: "keep", ttl: "", lease: "", step: "edit" };
}

/** The same changes, on top of what somebody else has saved. */
export function rebased(edit: KeyEdit, theirs: Row | undefined): KeyEdit {
  const base = baseOf(theirs);
  const next = { ...edit, base, step: "review", remark: undefined } as const;
  if (theirs === undefined) return next;
  const contentType = edit.contentType === edit.base.contentType ? base.contentType : edit.contentType;
  const [old, mine, their] = [baseBytes(edit), bytesOf(edit.content) ?? NO_BYTES, theirs.value].map((bytes) =>
    bytes.length > SHOWN_BYTES_MAX ? undefined : readableText(bytes)?.split("\n"),
  );
  const both = old && mine && their && merged(old, mine, their);
  const remark =
    both?.isClean === true
      ? ({ tone: "idle", text: "Their change is kept. This is what yours adds to it." } as const)
      : ({ tone: "warn", text: "Both of you changed the same place. There, yours replaces theirs." } as const);
  if (both === undefined) return { ...next, contentType, remark };
  return { ...next, contentType, remark, content: contentOf(utf8(both.lines.join("\n")), edit.content.format) };
}

/** `90`, `15 min`, `1.5h`. Undefined for anything else. */
export function ttlMsOf(text: string): number | undefined {
  const [, amount, unit = ""] = /^\s*(\d+(?:\.\d+)?)\s*(s|min|m|h|d)?\s*$/.exec(text) ?? [];
  const ms = Math.round(Number(amount) * (SECONDS[unit] ?? 1) * 1000);
  return ms >= 1 && ms <= TTL_SECONDS_MAX * 1000 ? ms : undefined;
}

export function leaseOf(text: string): bigint | undefined {
  return /^(?!0+$)[\da-f]{1,16}$/i.test(text.trim()) ? BigInt.asIntN(64, BigInt(`0x${text.trim()}`)) : undefined;
}

export const isContentType = (text: string): boolean => text.length <= CONTENT_TYPE_MAX && /^[ -~]*$/.test(text);

/** Undefined while a field is wrong. */
export function putOf(key: Uint8Array, edit: KeyEdit): PutOperation | undefined {
  const { expiry, contentType, base } = edit;
  const value = bytesOf(edit.content);
  const ttlMs = expiry === "ttl" ? ttlMsOf(edit.ttl) : undefined;
  const lease = expiry === "lease" ? leaseOf(edit.lease) : undefined;
  if (value === undefined || key.length === 0 || !isContentType(contentType)) return undefined;
  if ((expiry === "ttl" || expiry === "lease") && (ttlMs ?? lease) === undefined) return undefined;
  const put = op.put(key, value, {
    ...(contentType === "" ? {} : { contentType }),
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(lease === undefined ? {} : { lease }),
  });
  // Also for a row that had no TTL: a touch may have given it one since, which makes no revision.
  return expiry === "keep" && base.revision > 0 ? { ...put, ignoreLease: true, keepTtl: true } : put;
}
