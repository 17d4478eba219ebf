import { isUtf8 } from "node:buffer";
import type { KeyName, Row } from "./rest.ts";
import { leaseOf, leaseText } from "./text.ts";
import type { KeyValue } from "./wire/types.ts";

/**
 * A row in JSON. Keys and values are bytes, so they come as base64, always; what is valid UTF-8 comes as text beside it,
 * for people. Revisions are JSON numbers: they stay below 2^53.
 */
export function rowJson(row: KeyValue, keysOnly: boolean): Row {
  return {
    ...keyJson(row.key),
    ...(keysOnly ? {} : asText("value", row.value)),
    ...(row.valueBytes === undefined ? {} : { valueBytes: row.valueBytes }),
    createRevision: row.createRevision,
    modRevision: row.modRevision,
    version: row.version,
    ...(row.lease === 0n ? {} : { lease: leaseText(row.lease) }),
    ...(row.contentType === undefined ? {} : { contentType: row.contentType }),
    ...(row.ttlMs === undefined ? {} : { ttlSeconds: row.ttlMs / 1000 }),
  };
}

export function keyJson(key: Uint8Array): KeyName {
  return asText("key", key);
}

/** The row that was sent as JSON; of a key alone, such as that of a delete, the numbers are 0. */
export function keyValue(row: Partial<Row>): KeyValue {
  const { lease, ttlSeconds, contentType, valueBytes } = row;
  return {
    key: bytesOf(row.key),
    value: bytesOf(row.value),
    createRevision: row.createRevision ?? 0,
    modRevision: row.modRevision ?? 0,
    version: row.version ?? 0,
    lease: lease === undefined ? 0n : leaseOf(lease),
    ...(ttlSeconds === undefined ? {} : { ttlMs: Math.round(1000 * ttlSeconds) }),
    ...(contentType === undefined ? {} : { contentType }),
    ...(valueBytes === undefined ? {} : { valueBytes }),
  };
}

/** Those of base64; none for no text. */
export function bytesOf(base64: string | undefined): Uint8Array {
  return Uint8Array.from(Buffer.from(base64 ?? "", "base64"));
}

type BytesJson<N extends string> = Record<N, string> & Partial<Record<`${N}Text`, string>>;

/** A field of bytes: as base64, and as text beside it if they are valid UTF-8. */
export function asText<N extends "key" | "value" | "name" | "prefix">(name: N, bytes: Uint8Array): BytesJson<N> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const base64 = buffer.toString("base64");
  const fields = isUtf8(buffer) ? { [name]: base64, [`${name}Text`]: buffer.toString("utf8") } : { [name]: base64 };
  return fields as BytesJson<N>;
}
