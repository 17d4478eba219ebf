import type { Match } from "../../contract/wire/query-types.ts";
import type { KeyValue } from "../../contract/wire/types.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const SHORT_KEY_BYTES = 64;
const ASCII_MAX = 0x7f;

export const OWNED = Symbol("owned");

/** A key with its value. The bytes are copies, so later writes do not change them. */
export class Row {
  readonly keyBytes: Uint8Array;
  readonly value: Uint8Array;
  /** Length of the whole value. More than `value.length` if `valueBytesMax` or `keysOnly` has cut it. */
  readonly valueBytes: number;
  /** Revision that created the key, after its last deletion. */
  readonly createRevision: number;
  /** Revision of the last change. */
  readonly modRevision: number;
  /** 1 when the key is created, incremented by each change. */
  readonly version: number;
  /** Id of the lease that the key is attached to, if any. */
  readonly lease: bigint | undefined;
  /** Remaining TTL in milliseconds at the time of the read; undefined without a TTL, and for historical rows. */
  readonly ttlMs: number | undefined;
  /** Media type of the value, as given in the put. */
  readonly contentType: string | undefined;

  /** @param isOwned - the key and the value are already copies that only this row uses */
  constructor(row: KeyValue, isOwned?: typeof OWNED) {
    this.keyBytes = isOwned === OWNED ? row.key : new Uint8Array(row.key);
    this.value = isOwned === OWNED ? row.value : new Uint8Array(row.value);
    this.valueBytes = row.valueBytes ?? row.value.length;
    this.createRevision = row.createRevision;
    this.modRevision = row.modRevision;
    this.version = row.version;
    this.lease = row.lease === 0n ? undefined : row.lease;
    this.ttlMs = row.ttlMs;
    this.contentType = row.contentType;
  }

  /** The key as text. Keys that are not UTF-8 show replacement characters; use `keyBytes` for those. */
  get key(): string {
    return keyText(this.keyBytes);
  }

  /** The value as UTF-8 text. */
  text(): string {
    return decoder.decode(this.value);
  }

  /**
   * The value parsed as JSON.
   *
   * @throws SyntaxError when it is not JSON.
   */
  json(): unknown {
    return JSON.parse(this.text());
  }
}

/** The decoder first moves a short array out of the heap, which takes longer than all else that a change costs. */
export function keyText(bytes: Uint8Array): string {
  if (bytes.length > SHORT_KEY_BYTES) return decoder.decode(bytes);
  const codes = new Array<number>(bytes.length);
  for (let i = 0; i < bytes.length; i += 1) {
    const byte = bytes[i] as number;
    if (byte > ASCII_MAX) return decoder.decode(bytes);
    codes[i] = byte;
  }
  return String.fromCharCode(...codes);
}

/** The encoder allocates a buffer outside the heap, which takes longer than a whole read. A short array needs none. */
export function utf8Of(text: string, arena?: { allocate(length: number): Uint8Array }): Uint8Array {
  if (text.length > SHORT_KEY_BYTES) return encoder.encode(text);
  const bytes = arena?.allocate(text.length) ?? new Uint8Array(text.length);
  for (let i = 0; i < text.length; i += 1) {
    const code = text.charCodeAt(i);
    if (code > ASCII_MAX) return encoder.encode(text);
    bytes[i] = code;
  }
  return bytes;
}

/** A change to a key. */
export interface Change {
  readonly type: "put" | "delete";
  readonly key: string;
  readonly keyBytes: Uint8Array;
  /** Undefined for a delete. */
  readonly value: Row | undefined;
  /** The previous row, if requested and not compacted. */
  readonly previous: Row | undefined;
  readonly revision: number;
  /** In a watch with a `where`: the row fits from now on (`enter`), still fits (`change`), or no longer does (`leave`). */
  readonly match?: Match;
}

/** A change delivered by a watch. */
export interface WatchedChange extends Change {
  /** Whether this is the watch's last change of this revision, and thus of its transaction. */
  readonly last: boolean;
  /**
   * Pass this as `fromRevision` to resume a watch after this change. Nothing is skipped: if this change is not the last
   * of its revision, all changes of that revision are delivered again.
   */
  readonly resumeFrom: number;
}

export function changeOf(changed: KeyValue, previous?: KeyValue, match?: Match): Change {
  const value = changed.version === 0 ? undefined : new Row(changed);
  const keyBytes = value?.keyBytes ?? new Uint8Array(changed.key);
  const change: Change = {
    type: value === undefined ? "delete" : "put",
    key: keyText(keyBytes),
    keyBytes,
    value,
    previous: previous === undefined ? undefined : new Row(previous),
    revision: changed.modRevision,
  };
  return match === undefined ? change : { ...change, match };
}
