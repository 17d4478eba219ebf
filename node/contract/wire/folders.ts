import type { KeyValue } from "../operations.ts";
import type { WireReader, WireWriter } from "./fields.ts";
import { type OtherField, readRow, writeRow } from "./operations.ts";
import type { FolderEntry, FolderReply, FolderRequest } from "./query-types.ts";

const EMPTY: Uint8Array = new Uint8Array(0);

export function writeFolderRequest(fields: WireWriter, request: FolderRequest): void {
  fields.bytes(1, request.prefix).bytes(2, request.separator).bytes(3, request.startAt);
  fields.bytes(4, request.cursor).number(5, request.limit);
}

export function readFolderRequest(fields: WireReader, other: OtherField): FolderRequest {
  let [prefix, separator, startAt, cursor, limit] = [EMPTY, EMPTY, EMPTY, EMPTY, 0];
  while (fields.next()) {
    if (fields.tag === 1) prefix = fields.bytes();
    else if (fields.tag === 2) separator = fields.bytes();
    else if (fields.tag === 3) startAt = fields.bytes();
    else if (fields.tag === 4) cursor = fields.bytes();
    else if (fields.tag === 5) limit = fields.number();
    else other(fields);
  }
  return { type: "folder", prefix, separator, startAt, cursor, limit };
}

export function writeFolderReply(fields: WireWriter, reply: FolderReply): void {
  if (reply.cursor !== undefined) fields.presentBytes(2, reply.cursor);
  for (const entry of reply.entries) fields.nested(3, (inner) => writeEntry(inner, entry));
  fields.number(4, reply.keys).number(5, reply.bytes);
}

export function readFolderReply(fields: WireReader, other: OtherField): FolderReply {
  const entries: FolderEntry[] = [];
  let cursor: Uint8Array | undefined;
  let [keys, bytes] = [0, 0];
  while (fields.next()) {
    if (fields.tag === 2) cursor = fields.bytes();
    else if (fields.tag === 3) entries.push(readEntry(fields.each()));
    else if (fields.tag === 4) keys = fields.number();
    else if (fields.tag === 5) bytes = fields.number();
    else other(fields);
  }
  return { type: "folder", entries, cursor, keys, bytes };
}

function writeEntry(fields: WireWriter, entry: FolderEntry): void {
  if (entry.type === "key") fields.nested(1, (inner) => writeRow(inner, entry.row));
  else fields.bytes(2, entry.prefix).number(3, entry.keys).number(4, entry.bytes);
}

function readEntry(fields: WireReader): FolderEntry {
  let row: KeyValue | undefined;
  let [prefix, keys, bytes] = [EMPTY, 0, 0];
  while (fields.next()) {
    if (fields.tag === 1) row = readRow(fields.nested());
    else if (fields.tag === 2) prefix = fields.bytes();
    else if (fields.tag === 3) keys = fields.number();
    else if (fields.tag === 4) bytes = fields.number();
    else fields.unknown();
  }
  return row === undefined ? { type: "folder", prefix, keys, bytes } : { type: "key", row };
}
