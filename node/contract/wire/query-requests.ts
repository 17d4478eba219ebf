import type { WireReader, WireWriter } from "./fields.ts";
import { readFolderRequest, writeFolderRequest } from "./folders.ts";
import { type OtherField, readPut, writeOperation } from "./operations.ts";
import type { DataRequest, PagedRequest } from "./query-types.ts";
import type { SessionRequest } from "./types.ts";

/** Requests that inspect values or key names. */
export const DATA_KIND = {
  query: 0x30,
  putWhere: 0x31,
  merge: 0x32,
  deleteWhere: 0x33,
  diff: 0x34,
  revert: 0x35,
  indexes: 0x36,
  folder: 0x37,
} as const;

/** Leaves room for further fields of a put. */
const PUT_WHERE_TAG = 31;
const EMPTY: Uint8Array = new Uint8Array(0);

export function isDataRequest(request: SessionRequest): request is DataRequest {
  return Object.hasOwn(DATA_KIND, request.type);
}

export function writeDataRequest(fields: WireWriter, request: DataRequest): void {
  switch (request.type) {
    case "query":
      writePaged(fields, request).number(5, request.revision).number(6, request.limit);
      // The empty string is a valid path, which selects the whole value.
      fields.optionalText(7, request.sortBy === "key" ? undefined : request.sortBy).flag(8, request.descending);
      fields.flag(9, request.keysOnly).flag(10, request.countOnly).flag(11, request.explain);
      return;
    case "putWhere":
      writeOperation(fields, request.put);
      fields.text(PUT_WHERE_TAG, request.where);
      return;
    case "merge":
      fields.bytes(1, request.key).text(3, request.where).bytes(4, request.patch).number(5, request.ttlMs);
      return;
    case "deleteWhere":
      writePaged(fields, request);
      return;
    case "diff":
      writePaged(fields, request).number(5, request.fromRevision).number(6, request.toRevision);
      fields.number(7, request.limit);
      return;
    case "revert":
      writePaged(fields, request).number(5, request.revision).number(6, request.until);
      return;
    case "folder":
      writeFolderRequest(fields, request);
      return;
    case "indexes":
      return;
  }
}

function writePaged(fields: WireWriter, { key, rangeEnd, where, cursor }: PagedRequest): WireWriter {
  return fields.bytes(1, key).bytes(2, rangeEnd).text(3, where).bytes(4, cursor);
}

/** Returns undefined unless the kind is in `DATA_KIND`. */
export function readDataRequest(fields: WireReader, kind: number, other: OtherField): DataRequest | undefined {
  switch (kind) {
    case DATA_KIND.query:
      return readQuery(fields, other);
    case DATA_KIND.putWhere:
      return readPutWhere(fields, other);
    case DATA_KIND.merge:
      return readMerge(fields, other);
    case DATA_KIND.deleteWhere:
      return { type: "deleteWhere", ...readPaged(fields, other) };
    case DATA_KIND.diff:
      return readDiff(fields, other);
    case DATA_KIND.revert:
      return readRevert(fields, other);
    case DATA_KIND.folder:
      return readFolderRequest(fields, other);
    case DATA_KIND.indexes:
      while (fields.next()) other(fields);
      return { type: "indexes" };
    default:
      return undefined;
  }
}

function readPaged(fields: WireReader, other: OtherField): PagedRequest {
  let [key, rangeEnd, where, cursor] = [EMPTY, EMPTY, "", EMPTY];
  while (fields.next()) {
    if (fields.tag === 1) key = fields.bytes();
    else if (fields.tag === 2) rangeEnd = fields.bytes();
    else if (fields.tag === 3) where = fields.text();
    else if (fields.tag === 4) cursor = fields.bytes();
    else other(fields);
  }
  return { key, rangeEnd, where, cursor };
}

function readQuery(fields: WireReader, other: OtherField): DataRequest {
  let [revision, limit, sortBy] = [0, 0, "key"];
  let [descending, keysOnly, countOnly, explain] = [false, false, false, false];
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 5) revision = fields.number();
    else if (tag === 6) limit = fields.number();
    else if (tag === 7) sortBy = fields.text();
    else if (tag === 8) descending = fields.flag();
    else if (tag === 9) keysOnly = fields.flag();
    else if (tag === 10) countOnly = fields.flag();
    else if (tag === 11) explain = fields.flag();
    else other(fields);
  });
  return { type: "query", ...paged, revision, limit, sortBy, descending, keysOnly, countOnly, explain };
}

function readPutWhere(fields: WireReader, other: OtherField): DataRequest {
  let where = "";
  const put = readPut(fields, ({ tag }) => {
    if (tag === PUT_WHERE_TAG) where = fields.text();
    else other(fields);
  });
  return { type: "putWhere", put, where };
}

function readMerge(fields: WireReader, other: OtherField): DataRequest {
  let [key, where, patch, ttlMs] = [EMPTY, "", EMPTY, 0];
  while (fields.next()) {
    if (fields.tag === 1) key = fields.bytes();
    else if (fields.tag === 3) where = fields.text();
    else if (fields.tag === 4) patch = fields.bytes();
    else if (fields.tag === 5) ttlMs = fields.number();
    else other(fields);
  }
  return { type: "merge", key, where, patch, ttlMs };
}

function readDiff(fields: WireReader, other: OtherField): DataRequest {
  let [fromRevision, toRevision, limit] = [0, 0, 0];
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 5) fromRevision = fields.number();
    else if (tag === 6) toRevision = fields.number();
    else if (tag === 7) limit = fields.number();
    else other(fields);
  });
  return { type: "diff", ...paged, fromRevision, toRevision, limit };
}

function readRevert(fields: WireReader, other: OtherField): DataRequest {
  let [revision, until] = [0, 0];
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 5) revision = fields.number();
    else if (tag === 6) until = fields.number();
    else other(fields);
  });
  return { type: "revert", ...paged, revision, until };
}
