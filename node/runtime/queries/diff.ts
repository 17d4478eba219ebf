import type { KeyValue } from "../../contract/operations.ts";
import type { DiffReply, DiffRequest, RowDifference } from "../../contract/wire/query-types.ts";
import type { Sliced } from "../../machine/budget.ts";
import type { Where } from "../../query/where.ts";
import { bytesOfRow, type Reading } from "./reading.ts";
import type { Parsed } from "./requests.ts";

/** Returns a page of the keys whose value or content type differs between two revisions and that match at either. */
export function* diff(reading: Reading, { request, where, span }: Parsed<DiffRequest>): Sliced<DiffReply> {
  const { rows } = reading;
  const from = reading.open(request.fromRevision);
  const to = reading.open(request.toRevision);
  const { items, cursor } = yield* reading.page<RowDifference>({
    view: to,
    span,
    next: rows.walk(to, span),
    limit: request.limit,
    concerns: (slot) => rows.versionOf(from, slot) !== rows.versionOf(to, slot),
    itemOf: (slot) => differenceOf(reading, where, [rows.versionOf(from, slot), rows.versionOf(to, slot)]),
    bytesOf: ({ before, after }) => bytesOfRow(before) + bytesOfRow(after),
  });
  return { type: "diff", differences: items, toRevision: to.revision, cursor, unread: reading.unread };
}

function differenceOf(reading: Reading, where: Where, versions: readonly [number, number]): RowDifference | undefined {
  reading.looked += 1;
  const both = versions.map((version) => (version === 0 ? undefined : reading.plainRow(version)));
  const [before, after] = both;
  if (before !== undefined && after !== undefined && haveSameContent(before, after)) return undefined;
  const results = both.map((row) => row !== undefined && reading.test(where, row));
  if (results.every((decision) => decision === false)) return undefined;
  if (results.includes(true) && both.every((row) => !row?.compressed))
    return { before: before && reading.kept(before), after: after && reading.kept(after) };
  reading.unread += 1;
  return undefined;
}

function haveSameContent(a: KeyValue, b: KeyValue): boolean {
  return a.contentType === b.contentType && a.compressed === b.compressed && Buffer.compare(a.value, b.value) === 0;
}
