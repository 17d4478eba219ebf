import duckdb, { type Vector } from "@duckdb/node-bindings";

// Fills DuckDB's vectors with a few native calls each. A call for each value would take most of a first query's time.

/** A column of strings in the form of a vector, except that long strings have an offset in place of their pointer. */
export interface Strings {
  readonly bytes: Uint8Array;
  readonly items: Uint32Array<ArrayBuffer>;
  /** One bit for each row, which is set unless the value is null. */
  readonly validity: Uint8Array<ArrayBuffer>;
}

interface Address {
  readonly low: number;
  readonly high: number;
}

export type Values = Strings | BigInt64Array;

/**
 * An item is a `duckdb_string_t` of DuckDB's C API. Its first word is the length. The other three hold a short string
 * itself, or the start of a longer one and a pointer to it. The client runs only on little-endian 64-bit platforms.
 */
const ITEM_WORDS = 4;
const INLINE_BYTES = 12;
const PREFIX_BYTES = 4;
/** Deduplication of a column's strings stops after this many distinct values. */
const REPEATED_MAX = 64;

/** Builds a string column from ranges of `bytes`. A negative entry in `starts` stands for null. */
export function stringsIn(bytes: Uint8Array, starts: Int32Array, ends: Int32Array): Strings {
  const { items, validity } = emptyStrings(starts.length);
  const itemBytes = new Uint8Array(items.buffer);
  for (let row = 0; row < starts.length; row += 1) {
    const start = starts[row] ?? -1;
    if (start < 0) continue;
    const length = (ends[row] ?? 0) - start;
    const item = ITEM_WORDS * row;
    setValid(validity, row);
    items[item] = length;
    if (length > INLINE_BYTES) items[item + 2] = start;
    const inline = length > INLINE_BYTES ? PREFIX_BYTES : length;
    for (let at = 0; at < inline; at += 1) itemBytes[4 * (item + 1) + at] = bytes[start + at] ?? 0;
  }
  return { bytes, items, validity };
}

export function stringsOf(values: ArrayLike<string | null | undefined>): Strings {
  const indexes = new Int32Array(values.length);
  const known = new Map<string, number>();
  const distinct: string[] = [];
  for (let row = 0; row < values.length; row += 1) {
    const value = values[row];
    const isSearching = distinct.length < REPEATED_MAX;
    const index = typeof value !== "string" ? -1 : isSearching ? known.get(value) : undefined;
    indexes[row] = index ?? distinct.length;
    if (index !== undefined) continue;
    if (isSearching) known.set(value as string, distinct.length);
    distinct.push(value as string);
  }
  const bounds = new Int32Array(distinct.length + 1);
  distinct.forEach((value, at) => (bounds[at + 1] = (bounds[at] ?? 0) + Buffer.byteLength(value)));
  const bytes = Buffer.allocUnsafe(bounds.at(-1) ?? 0);
  bytes.write(distinct.join(""));
  return selected(stringsIn(bytes, bounds.subarray(0, -1), bounds.subarray(1)), indexes);
}

/** Builds a string column from rows of another. `indexes` has the source row for each row, or -1 for null. */
function selected(source: Strings, indexes: Int32Array): Strings {
  const { items, validity } = emptyStrings(indexes.length);
  for (let row = 0; row < indexes.length; row += 1) {
    const index = indexes[row] ?? -1;
    if (index < 0) continue;
    setValid(validity, row);
    for (let word = 0; word < ITEM_WORDS; word += 1)
      items[ITEM_WORDS * row + word] = source.items[ITEM_WORDS * index + word] ?? 0;
  }
  return { bytes: source.bytes, items, validity };
}

const emptyStrings = (rows: number): Omit<Strings, "bytes"> => ({
  items: new Uint32Array(ITEM_WORDS * rows),
  validity: new Uint8Array(Math.ceil(rows / 8)),
});

function setValid(validity: Uint8Array, row: number): void {
  validity[row >> 3] = (validity[row >> 3] ?? 0) | (1 << (row & 7));
}

/** Fills a vector of BIGINTs or BLOBs. It modifies a `Strings` value, which therefore cannot be used again. */
export function fillVector(vector: Vector, values: Values): void {
  if (values instanceof BigInt64Array)
    duckdb.copy_data_to_vector(vector, 0, values.buffer as ArrayBuffer, values.byteOffset, values.byteLength);
  else fillWithStrings(vector, values);
}

function fillWithStrings(vector: Vector, { bytes, items, validity }: Strings): void {
  let address: Address | undefined;
  for (let item = 0; item < items.length; item += ITEM_WORDS) {
    if ((items[item] ?? 0) <= INLINE_BYTES) continue;
    address ??= copyInto(vector, bytes);
    const sum = address.low + (items[item + 2] ?? 0);
    items[item + 2] = sum;
    items[item + 3] = sum < 2 ** 32 ? address.high : address.high + 1;
  }
  duckdb.copy_data_to_vector(vector, 0, items.buffer, 0, items.byteLength);
  duckdb.vector_ensure_validity_writable(vector);
  duckdb.copy_data_to_vector_validity(vector, 0, validity.buffer, 0, validity.length);
}

/**
 * Copies all bytes into a vector as one value, and returns the address of the copy, which lives as long as the vector.
 */
function copyInto(vector: Vector, bytes: Uint8Array): Address {
  duckdb.vector_assign_string_element_len(vector, 0, bytes);
  const item = Buffer.from(duckdb.vector_get_data(vector, 4 * ITEM_WORDS));
  return { low: item.readUInt32LE(8), high: item.readUInt32LE(12) };
}
