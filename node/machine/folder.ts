import type { Bytes, KeyRange, KeyValue } from "../contract/operations.ts";
import { NO_USAGE, plus, type Usage } from "./access/ledger.ts";
import { compareBytes } from "./key-range.ts";
import { type Bounds, firstRow, usageWithin } from "./live-keys.ts";
import type { Store } from "./store.ts";
import { spanOf, successor } from "./tables/slot-walk.ts";

export interface FolderRead {
  readonly prefix: Bytes;
  /** Must not be empty. */
  readonly separator: Bytes;
  /** The first entry has this key or prefix, or a later one. */
  readonly from: Bytes;
  /** At least 1. */
  readonly limit: number;
  /** The ranges visible to the reader: within the prefix, sorted and non-overlapping. */
  readonly ranges: readonly KeyRange[];
}

export type FolderEntry =
  | ({ readonly type: "folder"; readonly prefix: Bytes } & Usage)
  | { readonly type: "key"; readonly row: KeyValue };

export interface FolderPage extends Usage {
  readonly entries: readonly FolderEntry[];
  readonly more: boolean;
}

/**
 * The children of a prefix in the committed state, in O((entries + ranges) × log n). It is not cut into slices, because
 * only the newest root has sums: see `ByteSum`.
 */
export function readFolder(store: Store, { prefix, separator, from, limit, ranges }: FolderRead): FolderPage {
  const visible = new VisibleRows(store, ranges);
  const view = { ...store.committed, valueBytesMax: 0 };
  const total = visible.usageUpTo(prefix, undefined);
  const entries: FolderEntry[] = [];
  for (let start: Bytes | undefined = from; start !== undefined;) {
    const version = visible.advanceTo(start);
    if (version === 0) break;
    const row = store.rowIn(view, version, true);
    const folder = folderOf(row.key, prefix.length, separator);
    start = folder === undefined ? successor(row.key) : endOfPrefix(folder);
    if (folder !== undefined && compareBytes(folder, from) < 0) continue;
    if (entries.length === limit) return { ...total, entries, more: true };
    if (folder === undefined) entries.push({ type: "key", row });
    else entries.push({ type: "folder", prefix: folder, ...visible.usageUpTo(row.key, start) });
  }
  return { ...total, entries, more: false };
}

/** The rows of some ranges, for a reader that only moves forward. */
class VisibleRows {
  readonly #store: Store;
  readonly #spans: readonly Bounds[];
  /** Index of the reader's current span. */
  #at = 0;

  constructor(store: Store, ranges: readonly KeyRange[]) {
    this.#store = store;
    this.#spans = ranges.map((range) => spanOf(range));
  }

  /** @returns the version of the first row from `start` on, or 0 */
  advanceTo(start: Bytes): number {
    const { keys, versions } = this.#store;
    for (let span = this.#spans[this.#at]; span !== undefined; span = this.#spans[this.#at]) {
      const version = firstRow(this.#store, later(start, span.start));
      if (version === 0 || span.end === undefined || keys.compare(versions.key(version), span.end) < 0) return version;
      this.#at += 1;
    }
    return 0;
  }

  /** @param start - must not be past the end of the current span */
  usageUpTo(start: Bytes, end: Bytes | undefined): Usage {
    let usage = NO_USAGE;
    for (let at = this.#at; at < this.#spans.length; at += 1) {
      const span = this.#spans[at] as Bounds;
      if (end !== undefined && compareBytes(span.start, end) >= 0) break;
      usage = plus(usage, usageWithin(this.#store, { start: later(start, span.start), end: earlier(end, span.end) }));
    }
    return usage;
  }
}

/** Returns the key through the first separator at or after `offset`, or undefined if there is none. */
function folderOf(key: Bytes, offset: number, separator: Bytes): Bytes | undefined {
  for (let at = offset; at + separator.length <= key.length; at += 1) {
    let same = 0;
    while (same < separator.length && key[at + same] === separator[same]) same += 1;
    if (same === separator.length) return key.subarray(0, at + same);
  }
  return undefined;
}

/** Returns the first key after all keys with this prefix, or undefined if there is none. */
function endOfPrefix(prefix: Bytes): Bytes | undefined {
  const last = prefix.findLastIndex((byte) => byte !== 0xff);
  return last < 0 ? undefined : prefix.subarray(0, last + 1).with(last, (prefix[last] as number) + 1);
}

function later(a: Bytes, b: Bytes): Bytes {
  return compareBytes(a, b) < 0 ? b : a;
}

function earlier(a: Bytes | undefined, b: Bytes | undefined): Bytes | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareBytes(a, b) < 0 ? a : b;
}
