import type { Bytes } from "../commands.ts";
import { PLAIN_LENGTH_BYTES, plainLength } from "../compressed-value.ts";
import { EMPTY } from "../key-range.ts";
import { LIMIT_CEILINGS } from "../limits.ts";
import { PageReader, PageWriter } from "./page-bytes.ts";
import { reachableVersions } from "../reachable.ts";
import type { FrozenEnds } from "../tables/row-ends.ts";
import { PAGE_KEY_BYTES, PAGE_VERSION_BYTES, type Store } from "../store.ts";
import type { Leaf } from "../tables/tree-node.ts";
import type { RevisionBounds } from "../txn.ts";
import type { VersionFields } from "../tables/versions.ts";

/**
 * A page: the keys of a leaf in order, each with the versions that can be reached, oldest first.
 *
 *     u8 format version │ u32 keys
 *     a key:     u32 length │ bytes │ u32 versions
 *     a version: u53 mod │ u32 sub │ u53 create │ u53 version │ u8 flags │ i64 lease, if flagged
 *                │ u53 cluster time at which the row ends, if flagged; only the newest version
 *                │ u8 length │ content type, if flagged │ u32 length │ value; compressed, if flagged
 *
 * An unknown flag refuses the page: it may say how the value is to be read.
 */
const PAGE_FORMAT_VERSION = 1;
const TOMBSTONE = 1;
const LEASE = 2;
const ENDS = 4;
const CONTENT_TYPE = 8;
const COMPRESSED = 16;
const KNOWN_FLAGS = TOMBSTONE | LEASE | ENDS | CONTENT_TYPE | COMPRESSED;

/** The moment that a page is of. */
export interface PageMoment extends RevisionBounds {
  readonly ends: FrozenEnds;
}

/** The page of a leaf as it is at a moment. A key that cannot be reached is left out. */
export function encodePage(store: Store, leaf: Leaf, moment: PageMoment, shared: PageWriter): Uint8Array {
  // A page has all versions of its keys. Growing the shared buffer for a long history would copy it several times.
  const writer = leaf.weight > OWN_BUFFER_BYTES ? new PageWriter(leaf.weight + OWN_BUFFER_BYTES) : shared;
  writer.u8(PAGE_FORMAT_VERSION);
  const countAt = writer.length;
  writer.u32(0);
  let count = 0;
  for (const slot of leaf.keys.slots) if (encodeKey(store, slot, moment, writer)) count += 1;
  writer.patchU32(countAt, count);
  return writer === shared ? writer.take() : writer.view();
}

const OWN_BUFFER_BYTES = 1024 * 1024;

/** @returns false for a key that cannot be reached; nothing is written then. */
function encodeKey(store: Store, slot: number, moment: PageMoment, writer: PageWriter): boolean {
  const { keys, versions, slab } = store;
  const head = keys.head(slot);
  // Most keys have one version, and anybody sees it.
  const isPlain =
    head !== 0 &&
    versions.previous(head) === 0 &&
    !versions.isTombstone(head) &&
    versions.modRevision(head) <= moment.revision;
  const reachable = isPlain ? undefined : reachableVersions(store, slot, moment);
  if (reachable?.length === 0) return false;
  const length = keys.length(slot);
  writer.u32(length);
  const room = writer.reserve(length);
  slab.copyTo(keys.address(slot), length, room.bytes, room.offset);
  writer.u32(reachable?.length ?? 1);
  const endMs = moment.ends.get(slot);
  if (reachable === undefined) writeVersion(store, head, endMs, writer);
  else
    for (let i = reachable.length - 1; i >= 0; i -= 1)
      writeVersion(store, reachable[i] as number, i === 0 ? endMs : 0, writer);
  return true;
}

function writeVersion({ versions, slab }: Store, version: number, endMs: number, writer: PageWriter): void {
  const lease = versions.lease(version);
  const typeLength = versions.typeLength(version);
  writer.u53(versions.modRevision(version));
  writer.u32(versions.sub(version));
  writer.u53(versions.createRevision(version));
  writer.u53(versions.version(version));
  writer.u8(
    (versions.isTombstone(version) ? TOMBSTONE : 0) |
      (lease === 0n ? 0 : LEASE) |
      (endMs === 0 ? 0 : ENDS) |
      (typeLength === 0 ? 0 : CONTENT_TYPE) |
      (versions.isCompressed(version) ? COMPRESSED : 0),
  );
  if (lease !== 0n) writer.i64(lease);
  if (endMs !== 0) writer.u53(endMs);
  if (typeLength > 0) writer.u8(typeLength).raw(versions.contentType(version));
  const length = versions.valueLength(version);
  writer.u32(length);
  const room = writer.reserve(length);
  slab.copyTo(versions.valueAddress(version), length, room.bytes, room.offset);
}

/**
 * Takes the keys and versions of a page into the store.
 *
 * @param revisionBump - added to every revision
 * @returns the slots of its keys, in order.
 * @throws CorruptPageError
 */
export function decodePage(store: Store, number: number, bytes: Bytes, revisionBump: number): number[] {
  const reader = new PageReader(bytes, `Page ${number}`);
  reader.version(PAGE_FORMAT_VERSION);
  const slots: number[] = [];
  const fields = { ...NO_FIELDS };
  const count = reader.u32();
  for (let i = 0; i < count; i += 1) {
    const key = reader.raw(reader.u32());
    if (key.length === 0) reader.fail("has an empty key");
    const previous = slots.at(-1);
    if (previous !== undefined && store.keys.compare(previous, key) >= 0) reader.fail("has keys out of order");
    slots.push(readKey(store, key, reader, revisionBump, fields));
  }
  reader.end();
  // The leaf takes the array over for life; one that grew has room to spare.
  return slots.slice();
}

/** One for all versions of a page: a million of them would be most of what a start leaves to the garbage collector. */
type Fields = { -readonly [Name in keyof VersionFields]: VersionFields[Name] };
const NO_FIELDS: VersionFields = {
  key: 0,
  modRevision: 0,
  sub: 0,
  createRevision: 0,
  version: 0,
  lease: 0n,
  tombstone: false,
  compressed: false,
  previous: 0,
};

function readKey(store: Store, key: Bytes, reader: PageReader, revisionBump: number, fields: Fields): number {
  const slot = store.keys.add(key);
  const count = reader.u32();
  if (count === 0) reader.fail("has a key without versions");
  let weight = PAGE_KEY_BYTES + key.length;
  let previous = 0;
  for (let i = 0; i < count; i += 1) {
    fields.key = slot;
    fields.previous = previous;
    const version = readVersion(store, i === count - 1, reader, revisionBump, fields);
    weight += PAGE_VERSION_BYTES + store.versions.contentLength(version);
    previous = version;
  }
  store.keys.setHead(slot, previous);
  store.keys.addWeight(slot, weight);
  return slot;
}

function readVersion(
  { versions, ends }: Store,
  newest: boolean,
  reader: PageReader,
  revisionBump: number,
  fields: Fields,
): number {
  const { key, previous } = fields;
  const modRevision = reader.u53() + revisionBump;
  const sub = reader.u32();
  const created = reader.u53();
  // Of a tombstone it is 0.
  const createRevision = created === 0 ? 0 : created + revisionBump;
  const version = reader.u53();
  const flags = reader.u8();
  if ((flags & ~KNOWN_FLAGS) !== 0) reader.fail(`has flags ${flags}, this member knows ${KNOWN_FLAGS}`);
  const tombstone = (flags & TOMBSTONE) !== 0;
  const lease = flags & LEASE ? reader.i64() : 0n;
  if (flags & ENDS) {
    const endMs = reader.u53();
    if (!newest || tombstone || endMs === 0) reader.fail(`has an end at ${endMs} where none can be`);
    ends.set(key, endMs);
  }
  const type = flags & CONTENT_TYPE ? reader.raw(reader.u8()) : EMPTY;
  if ((flags & CONTENT_TYPE) !== 0 && type.length === 0) reader.fail("has a content type without characters");
  const value = reader.raw(reader.u32());
  const compressed = (flags & COMPRESSED) !== 0;
  if (compressed && !isWithinLimits(value)) reader.fail("has a compressed value that cannot be one");
  if (modRevision < 2 + revisionBump) reader.fail(`has mod revision ${modRevision}`);
  if (tombstone) {
    if (createRevision !== 0 || version !== 0 || lease !== 0n || value.length !== 0 || type.length !== 0)
      reader.fail("has a tombstone with content");
  } else if (version < 1 || createRevision < 2 || (version === 1) !== (createRevision === modRevision))
    reader.fail(`has version ${version} with create revision ${createRevision} and mod revision ${modRevision}`);
  if (previous !== 0) {
    const follows =
      versions.modRevision(previous) < modRevision &&
      (versions.isTombstone(previous)
        ? version === 1
        : tombstone ||
          version === 1 + versions.version(previous) * Number(createRevision === versions.createRevision(previous)));
    if (!follows) reader.fail(`has versions of a key that do not follow each other at revision ${modRevision}`);
  }
  fields.modRevision = modRevision;
  fields.sub = sub;
  fields.createRevision = createRevision;
  fields.version = version;
  fields.lease = lease;
  fields.tombstone = tombstone;
  fields.compressed = compressed;
  return versions.add(fields, tombstone ? EMPTY : value, type);
}

function isWithinLimits(compressed: Bytes): boolean {
  return compressed.length > PLAIN_LENGTH_BYTES && plainLength(compressed) <= LIMIT_CEILINGS.valueBytesMax;
}
