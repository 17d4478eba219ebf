/** Ranges, puts, txns, rows and changes are converted by hand, because tables are slower (adr/0051). */
import type { Compare, KeyValue, Operation, OperationReply, PutOperation, RangeOperation } from "../operations.ts";
import { COMPARE_RESULTS, COMPARE_TARGETS, SORT_ORDERS, SORT_TARGETS, type Change, type Draft } from "./types.ts";
import { WireError, type WireReader, type WireWriter } from "./fields.ts";
import { type Match, MATCHES } from "./query-types.ts";
import {
  BYTES,
  EMPTY,
  FLAG,
  ID,
  list,
  nested,
  noOther,
  NUMBER,
  type OtherField,
  record,
  union,
  type ValueType,
} from "./tables.ts";

/** Kinds of records, also used for the operations in a txn. A response has its request's kind plus `RESPONSE`. */
export const OPERATION_KIND = { range: 0x01, put: 0x02, delete: 0x03, touch: 0x04, txn: 0x05, add: 0x0a } as const;

/** Only bounds the reader's stack. The store's own nesting limit is lower. */
export const TXN_DEPTH_MAX = 64;
/** Maximum operations and compares per request, including nested txns. The store's own limits are lower. */
export const TXN_PARTS_MAX = 8192;

export const KEY_VALUE: ValueType<KeyValue> = nested({ write: writeRow, read: readRow });

type InTables<Union> = Exclude<Union, { readonly type: "range" | "put" | "txn" }>;

const OPERATIONS = union<InTables<Operation>>(OPERATION_KIND, {
  delete: record({ key: [1, BYTES], rangeEnd: [2, BYTES], previous: [3, FLAG] }),
  touch: record({ key: [1, BYTES], ttlMs: [3, NUMBER] }),
  add: record({ key: [1, BYTES], delta: [3, ID] }),
});

const REPLIES = union<InTables<OperationReply>>(OPERATION_KIND, {
  delete: record({ deleted: [2, NUMBER], previous: [3, list(KEY_VALUE)] }),
  touch: record({ touched: [2, FLAG] }),
  add: record({ sum: [2, ID] }),
});

export function isOperation<T extends { readonly type: string }>(
  value: T,
): value is Extract<T, Pick<Operation, "type">> {
  return Object.hasOwn(OPERATION_KIND, value.type);
}

/** Bounds the objects decoded from one request, since each takes only a few bytes on the wire. */
export interface Budget {
  parts: number;
}

export function writeOperation(writer: WireWriter, operation: Operation): void {
  switch (operation.type) {
    case "range":
      writer.bytes(1, operation.key).bytes(2, operation.rangeEnd);
      writer.number(3, operation.limit).number(4, operation.revision);
      writer.code(5, operation.sortTarget, SORT_TARGETS).code(6, operation.sortOrder, SORT_ORDERS);
      writer.flag(7, operation.keysOnly).flag(8, operation.countOnly);
      writer.number(9, operation.minModRevision).number(10, operation.maxModRevision);
      writer.number(11, operation.minCreateRevision).number(12, operation.maxCreateRevision);
      return;
    case "put":
      writer.bytes(1, operation.key).bytes(3, operation.value).id(4, operation.lease);
      writer.flag(5, operation.previous).flag(6, operation.ignoreValue).flag(7, operation.ignoreLease);
      writer.optional(8, operation.ttlMs).optionalText(9, operation.contentType);
      writer.flag(10, operation.keepTtl === true);
      return;
    case "txn":
      for (const compare of operation.compares) writer.nested(1, (inner) => writeCompare(inner, compare));
      for (const each of operation.success) writer.nested(2, (inner) => writeTagged(inner, each));
      for (const each of operation.failure) writer.nested(3, (inner) => writeTagged(inner, each));
      return;
    default:
      OPERATIONS.write(writer, operation);
  }
}

function writeTagged(writer: WireWriter, operation: Operation): void {
  writeOperation(writer.u8(OPERATION_KIND[operation.type]), operation);
}

function writeCompare(writer: WireWriter, compare: Compare): void {
  writer.bytes(1, compare.key).bytes(2, compare.rangeEnd);
  writer.code(3, compare.target, COMPARE_TARGETS).code(4, compare.result, COMPARE_RESULTS);
  if (compare.target === "value") writer.bytes(5, compare.operand);
  else if (compare.target === "lease") writer.id(5, compare.operand);
  else writer.number(5, compare.operand);
}

export function readOperation(
  reader: WireReader,
  kind: number,
  budget: Budget,
  other: OtherField = noOther,
  depth = 0,
): Operation | undefined {
  switch (kind) {
    case OPERATION_KIND.range:
      return readRange(reader, other);
    case OPERATION_KIND.put:
      return readPut(reader, other);
    case OPERATION_KIND.txn:
      return readTxn(reader, budget, other, depth);
    default:
      return OPERATIONS.read(reader, kind, other);
  }
}

function readRange(reader: WireReader, other: OtherField): Operation {
  const range: Draft<RangeOperation> = {
    type: "range",
    key: EMPTY,
    rangeEnd: EMPTY,
    limit: 0,
    revision: 0,
    sortTarget: "key",
    sortOrder: "none",
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
  while (reader.next()) {
    if (reader.tag === 1) range.key = reader.bytes();
    else if (reader.tag === 2) range.rangeEnd = reader.bytes();
    else if (reader.tag === 3) range.limit = reader.number();
    else if (reader.tag === 4) range.revision = reader.number();
    else if (reader.tag === 5) range.sortTarget = reader.code(SORT_TARGETS);
    else if (reader.tag === 6) range.sortOrder = reader.code(SORT_ORDERS);
    else if (reader.tag === 7) range.keysOnly = reader.flag();
    else if (reader.tag === 8) range.countOnly = reader.flag();
    else if (reader.tag === 9) range.minModRevision = reader.number();
    else if (reader.tag === 10) range.maxModRevision = reader.number();
    else if (reader.tag === 11) range.minCreateRevision = reader.number();
    else if (reader.tag === 12) range.maxCreateRevision = reader.number();
    else other(reader);
  }
  return range;
}

export function readPut(reader: WireReader, other: OtherField): PutOperation {
  const put: Draft<PutOperation> = {
    type: "put",
    key: EMPTY,
    value: EMPTY,
    lease: 0n,
    previous: false,
    ignoreValue: false,
    ignoreLease: false,
  };
  while (reader.next()) {
    if (reader.tag === 1) put.key = reader.bytes();
    else if (reader.tag === 3) put.value = reader.bytes();
    else if (reader.tag === 4) put.lease = reader.id();
    else if (reader.tag === 5) put.previous = reader.flag();
    else if (reader.tag === 6) put.ignoreValue = reader.flag();
    else if (reader.tag === 7) put.ignoreLease = reader.flag();
    else if (reader.tag === 8) put.ttlMs = reader.number();
    else if (reader.tag === 9) put.contentType = reader.text();
    else if (reader.tag === 10) put.keepTtl = reader.flag();
    else other(reader);
  }
  return put;
}

function readTxn(reader: WireReader, budget: Budget, other: OtherField, depth: number): Operation {
  if (depth >= TXN_DEPTH_MAX) throw new WireError(`Txns are nested more than ${TXN_DEPTH_MAX} levels deep`);
  const compares: Compare[] = [];
  const success: Operation[] = [];
  const failure: Operation[] = [];
  while (reader.next()) {
    if (reader.tag === 1) compares.push(readCompare(spend(reader, budget)));
    else if (reader.tag === 2) success.push(readTagged(spend(reader, budget), budget, depth));
    else if (reader.tag === 3) failure.push(readTagged(spend(reader, budget), budget, depth));
    else other(reader);
  }
  return { type: "txn", compares, success, failure };
}

/** Counts the operations and compares of a txn without creating them, up to where `readOperation` would reject it. */
export function countTxnParts(txn: WireReader): number {
  let parts = 0;
  const walk = (reader: WireReader, depth: number): void => {
    while (parts <= TXN_PARTS_MAX && reader.next()) {
      if (reader.tag > 3) continue;
      parts += 1;
      if (reader.tag === 1 || depth >= TXN_DEPTH_MAX) continue;
      const operation = reader.each();
      if (operation.u8() === OPERATION_KIND.txn) walk(operation, depth + 1);
    }
  };
  try {
    walk(txn.copy(), 0);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
  return parts;
}

function spend(reader: WireReader, budget: Budget): WireReader {
  budget.parts -= 1;
  if (budget.parts < 0) throw new WireError(`The txn has more than ${TXN_PARTS_MAX} operations and compares`);
  return reader.each();
}

function readTagged(reader: WireReader, budget: Budget, depth: number): Operation {
  const kind = reader.u8();
  const operation = readOperation(reader, kind, budget, noOther, depth + 1);
  if (operation !== undefined) return operation;
  throw new WireError(`Operation of kind ${kind} is not supported`, { unknown: true });
}

function readCompare(reader: WireReader): Compare {
  let key = EMPTY;
  let rangeEnd = EMPTY;
  let target: (typeof COMPARE_TARGETS)[number] = "version";
  let result: (typeof COMPARE_RESULTS)[number] = "equal";
  let operand: number | bigint | Uint8Array | undefined;
  while (reader.next()) {
    if (reader.tag === 1) key = reader.bytes();
    else if (reader.tag === 2) rangeEnd = reader.bytes();
    else if (reader.tag === 3) target = reader.code(COMPARE_TARGETS);
    else if (reader.tag === 4) result = reader.code(COMPARE_RESULTS);
    else if (reader.tag === 5)
      operand = target === "value" ? reader.bytes() : target === "lease" ? reader.id() : reader.number();
    else reader.unknown();
  }
  const shared = { key, rangeEnd, result };
  if (target === "value") return { ...shared, target, operand: operand instanceof Uint8Array ? operand : EMPTY };
  if (target === "lease") return { ...shared, target, operand: typeof operand === "bigint" ? operand : 0n };
  return { ...shared, target, operand: typeof operand === "number" ? operand : 0 };
}

export function writeRow(writer: WireWriter, row: KeyValue): void {
  writer.bytes(1, row.key).bytes(2, row.value).number(3, row.createRevision).number(4, row.modRevision);
  writer.number(5, row.version).id(6, row.lease).optional(7, row.ttlMs).optionalText(8, row.contentType);
  writer.optional(9, row.valueBytes).flag(10, row.ttlUnknown === true);
}

export function readRow(reader: WireReader): KeyValue {
  const row: Draft<KeyValue> = { key: EMPTY, value: EMPTY, createRevision: 0, modRevision: 0, version: 0, lease: 0n };
  while (reader.next()) {
    if (reader.tag === 1) row.key = reader.bytes();
    else if (reader.tag === 2) row.value = reader.bytes();
    else if (reader.tag === 3) row.createRevision = reader.number();
    else if (reader.tag === 4) row.modRevision = reader.number();
    else if (reader.tag === 5) row.version = reader.number();
    else if (reader.tag === 6) row.lease = reader.id();
    else if (reader.tag === 7) row.ttlMs = reader.number();
    else if (reader.tag === 8) row.contentType = reader.text();
    else if (reader.tag === 9) row.valueBytes = reader.number();
    else if (reader.tag === 10) row.ttlUnknown = reader.flag();
    else reader.unknown();
  }
  if (row.valueBytes === 0) delete row.valueBytes;
  return row;
}

export function writeChange(writer: WireWriter, { type, row, previous, match }: Change): void {
  writer.flag(1, type === "delete").nested(2, (inner) => writeRow(inner, row));
  if (previous !== undefined) writer.nested(3, (inner) => writeRow(inner, previous));
  if (match !== undefined) writer.present(4, MATCHES.indexOf(match));
}

export function readChange(reader: WireReader): Change {
  let type: Change["type"] = "put";
  let row: KeyValue | undefined;
  let previous: KeyValue | undefined;
  let match: Match | undefined;
  while (reader.next()) {
    if (reader.tag === 1) {
      reader.flag();
      type = "delete";
    } else if (reader.tag === 2) row = readRow(reader.nested());
    else if (reader.tag === 3) previous = readRow(reader.nested());
    else if (reader.tag === 4) match = reader.code(MATCHES);
    else reader.unknown();
  }
  if (row === undefined) throw new WireError("A change has no key");
  return match === undefined ? { type, row, previous } : { type, row, previous, match };
}

/** Writes an operation's reply, which follows the revision (field 1) of a response. */
export function writeOperationReply(writer: WireWriter, reply: OperationReply): void {
  switch (reply.type) {
    case "put": {
      const { previous } = reply;
      if (previous !== undefined) writer.nested(2, (inner) => writeRow(inner, previous));
      return;
    }
    case "range":
      for (const row of reply.rows) writer.nested(2, (inner) => writeRow(inner, row));
      writer.number(3, reply.count).flag(4, reply.more);
      return;
    case "txn":
      writer.flag(2, reply.succeeded);
      for (const each of reply.replies)
        writer.nested(3, (inner) => writeOperationReply(inner.u8(OPERATION_KIND[each.type]), each));
      return;
    default:
      REPLIES.write(writer, reply);
  }
}

export function readOperationReply(
  reader: WireReader,
  kind: number,
  other: OtherField = noOther,
): OperationReply | undefined {
  const rows: KeyValue[] = [];
  switch (kind) {
    case OPERATION_KIND.put: {
      while (reader.next())
        if (reader.tag === 2) rows.push(readRow(reader.nested()));
        else other(reader);
      return { type: "put", previous: rows[0] };
    }
    case OPERATION_KIND.range: {
      let count = 0;
      let more = false;
      while (reader.next()) {
        if (reader.tag === 2) rows.push(readRow(reader.each()));
        else if (reader.tag === 3) count = reader.number();
        else if (reader.tag === 4) more = reader.flag();
        else other(reader);
      }
      return { type: "range", rows, count, more };
    }
    case OPERATION_KIND.txn:
      return readTxnReply(reader, other);
    default:
      return REPLIES.read(reader, kind, other);
  }
}

function readTxnReply(reader: WireReader, other: OtherField): OperationReply {
  let succeeded = false;
  const replies: OperationReply[] = [];
  while (reader.next()) {
    if (reader.tag === 2) succeeded = reader.flag();
    else if (reader.tag === 3) {
      const inner = reader.each();
      const kind = inner.u8();
      const reply = readOperationReply(inner, kind);
      if (reply === undefined) throw new WireError(`Reply of kind ${kind} is not supported`, { unknown: true });
      replies.push(reply);
    } else other(reader);
  }
  return { type: "txn", succeeded, replies };
}
