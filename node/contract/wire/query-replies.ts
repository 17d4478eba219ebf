import type { KeyValue } from "../operations.ts";
import type { WireReader, WireWriter } from "./fields.ts";
import { readFolderReply, writeFolderReply } from "./folders.ts";
import { type OtherField, readRow, writeRow } from "./operations.ts";
import { DATA_KIND } from "./query-requests.ts";
import {
  type DataReply,
  type Explanation,
  INDEX_STATES,
  type IndexState,
  type IndexStatus,
  type PagedReply,
  type RowDifference,
} from "./query-types.ts";
import type { SessionReply } from "./types.ts";

export function isDataReply(reply: SessionReply): reply is DataReply {
  return Object.hasOwn(DATA_KIND, reply.type);
}

export function writeDataReply(fields: WireWriter, reply: DataReply): void {
  if (reply.type === "folder") {
    writeFolderReply(fields, reply);
    return;
  }
  if (reply.type === "indexes") {
    for (const index of reply.indexes) fields.nested(2, (inner) => writeIndex(inner, index));
    for (const prefix of reply.tenantPrefixes ?? []) fields.text(3, prefix);
    return;
  }
  if (reply.cursor !== undefined) fields.presentBytes(2, reply.cursor);
  fields.number(3, reply.unread);
  switch (reply.type) {
    case "query": {
      const { explanation } = reply;
      for (const row of reply.rows) fields.nested(4, (inner) => writeRow(inner, row));
      fields.number(5, reply.count).number(6, reply.readRevision);
      if (explanation !== undefined) fields.nested(7, (inner) => writeExplanation(inner, explanation));
      fields.number(8, reply.looked);
      return;
    }
    case "deleteWhere":
      fields.number(4, reply.deleted);
      return;
    case "diff":
      for (const difference of reply.differences) fields.nested(4, (inner) => writeDifference(inner, difference));
      fields.number(5, reply.toRevision);
      return;
    case "revert":
      fields.number(4, reply.until);
      for (const revision of reply.revisions) fields.present(5, revision);
      fields.number(6, reply.reverted).number(7, reply.skippedChanged).number(8, reply.skippedAlive);
      return;
  }
}

function writeExplanation(fields: WireWriter, { index, entries, looked, matched, unread, micros }: Explanation): void {
  fields.optionalText(1, index).optional(2, entries);
  fields.number(3, looked).number(4, matched).number(5, unread).number(6, micros);
}

function writeDifference(fields: WireWriter, { before, after }: RowDifference): void {
  if (before !== undefined) fields.nested(1, (inner) => writeRow(inner, before));
  if (after !== undefined) fields.nested(2, (inner) => writeRow(inner, after));
}

function writeIndex(fields: WireWriter, index: IndexStatus): void {
  fields.text(1, index.name).text(2, index.prefix).text(3, index.path).code(4, index.state, INDEX_STATES);
  fields.text(5, index.reason).optional(6, index.entries).optional(7, index.bytes);
}

/** Returns undefined unless the kind is in `DATA_KIND`. */
export function readDataReply(fields: WireReader, kind: number, other: OtherField): DataReply | undefined {
  switch (kind) {
    case DATA_KIND.query:
      return readQuery(fields, other);
    case DATA_KIND.deleteWhere:
      return readDeleteWhere(fields, other);
    case DATA_KIND.diff:
      return readDiff(fields, other);
    case DATA_KIND.revert:
      return readRevert(fields, other);
    case DATA_KIND.folder:
      return readFolderReply(fields, other);
    case DATA_KIND.indexes: {
      const indexes: IndexStatus[] = [];
      const tenantPrefixes: string[] = [];
      while (fields.next())
        if (fields.tag === 2) indexes.push(readIndex(fields.each()));
        else if (fields.tag === 3) tenantPrefixes.push(new TextDecoder().decode(fields.eachBytes()));
        else other(fields);
      return { type: "indexes", indexes, ...(tenantPrefixes.length === 0 ? {} : { tenantPrefixes }) };
    }
    default:
      return undefined;
  }
}

function readPaged(fields: WireReader, other: OtherField): PagedReply {
  let cursor: Uint8Array | undefined;
  let unread = 0;
  while (fields.next()) {
    if (fields.tag === 2) cursor = fields.bytes();
    else if (fields.tag === 3) unread = fields.number();
    else other(fields);
  }
  return { cursor, unread };
}

function readQuery(fields: WireReader, other: OtherField): DataReply {
  const rows: KeyValue[] = [];
  let [count, readRevision, looked] = [0, 0, 0];
  let explanation: Explanation | undefined;
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 4) rows.push(readRow(fields.each()));
    else if (tag === 5) count = fields.number();
    else if (tag === 6) readRevision = fields.number();
    else if (tag === 7) explanation = readExplanation(fields.nested());
    else if (tag === 8) looked = fields.number();
    else other(fields);
  });
  return { type: "query", ...paged, rows, count, looked, readRevision, explanation };
}

function readExplanation(fields: WireReader): Explanation {
  let index: string | undefined;
  let entries: number | undefined;
  let [looked, matched, unread, micros] = [0, 0, 0, 0];
  while (fields.next()) {
    if (fields.tag === 1) index = fields.text();
    else if (fields.tag === 2) entries = fields.number();
    else if (fields.tag === 3) looked = fields.number();
    else if (fields.tag === 4) matched = fields.number();
    else if (fields.tag === 5) unread = fields.number();
    else if (fields.tag === 6) micros = fields.number();
    else fields.unknown();
  }
  return { index, entries, looked, matched, unread, micros };
}

function readDeleteWhere(fields: WireReader, other: OtherField): DataReply {
  let deleted = 0;
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 4) deleted = fields.number();
    else other(fields);
  });
  return { type: "deleteWhere", ...paged, deleted };
}

function readDiff(fields: WireReader, other: OtherField): DataReply {
  const differences: RowDifference[] = [];
  let toRevision = 0;
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 4) differences.push(readDifference(fields.each()));
    else if (tag === 5) toRevision = fields.number();
    else other(fields);
  });
  return { type: "diff", ...paged, differences, toRevision };
}

function readDifference(fields: WireReader): RowDifference {
  let before: KeyValue | undefined;
  let after: KeyValue | undefined;
  while (fields.next()) {
    if (fields.tag === 1) before = readRow(fields.nested());
    else if (fields.tag === 2) after = readRow(fields.nested());
    else fields.unknown();
  }
  return { before, after };
}

function readRevert(fields: WireReader, other: OtherField): DataReply {
  const revisions: number[] = [];
  let [until, reverted, skippedChanged, skippedAlive] = [0, 0, 0, 0];
  const paged = readPaged(fields, ({ tag }) => {
    if (tag === 4) until = fields.number();
    else if (tag === 5) revisions.push(fields.eachNumber());
    else if (tag === 6) reverted = fields.number();
    else if (tag === 7) skippedChanged = fields.number();
    else if (tag === 8) skippedAlive = fields.number();
    else other(fields);
  });
  return { type: "revert", ...paged, until, revisions, reverted, skippedChanged, skippedAlive };
}

function readIndex(fields: WireReader): IndexStatus {
  let [name, prefix, path, reason] = ["", "", "", ""];
  let state: IndexState = "building";
  let entries: number | undefined;
  let bytes: number | undefined;
  while (fields.next()) {
    if (fields.tag === 1) name = fields.text();
    else if (fields.tag === 2) prefix = fields.text();
    else if (fields.tag === 3) path = fields.text();
    else if (fields.tag === 4) state = fields.code(INDEX_STATES);
    else if (fields.tag === 5) reason = fields.text();
    else if (fields.tag === 6) entries = fields.number();
    else if (fields.tag === 7) bytes = fields.number();
    else fields.unknown();
  }
  return { name, prefix, path, state, reason, entries, bytes };
}
