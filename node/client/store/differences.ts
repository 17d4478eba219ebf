import type { RowDifference } from "../../contract/wire/query-types.ts";
import { ConcordError } from "../../contract/errors.ts";
import { send, REQUEST_OPTIONS, type RequestOptions, type StoreBackend } from "./backend.ts";
import { type Names, optionsOf, checkedInteger } from "./checks.ts";
import { keyRange, type Selection } from "./operations.ts";
import { interrupted, pages } from "./pages.ts";
import { readPage } from "./reads.ts";
import { Row } from "./row.ts";
import { READ_MODE, type ReadMode, readOptions } from "./settings.ts";
import { type WhereOption, whereOfMany, whereText } from "./where.ts";

/** `where` selects a row that fits at either revision. `timeoutMs` applies to each page. */
export interface DiffOptions extends ReadMode, WhereOption {
  /** @default the current revision */
  readonly toRevision?: number | undefined;
}

/** A key whose value or content type differs between two revisions. */
export interface Difference {
  readonly key: string;
  readonly keyBytes: Uint8Array;
  /** Undefined if the key was created in between. */
  readonly before: Row | undefined;
  /** Undefined if the key was deleted in between. */
  readonly after: Row | undefined;
}

export interface Diff {
  /** In key order. */
  readonly differences: readonly Difference[];
  readonly toRevision: number;
  /** Rows that `where` could not judge. */
  readonly unread: number;
}

/** `where` selects a row that fits at either revision. `timeoutMs` applies to each page. */
export interface RevertOptions extends RequestOptions, WhereOption {
  /** Rows that changed after this revision stay as they are. @default the current revision when the call begins */
  readonly until?: number | undefined;
}

/** If an answer was lost and its page was sent again, the rows that it had reverted count as `skippedChanged`. */
export interface Reverted {
  /** Of the store afterwards. */
  readonly revision: number;
  readonly until: number;
  /** The revisions that were written. */
  readonly revisions: readonly number[];
  readonly reverted: number;
  /** Rows that changed after `until`. */
  readonly skippedChanged: number;
  /** Rows that have a TTL, or have or had a lease. */
  readonly skippedAlive: number;
  /** Rows that `where` could not judge. */
  readonly unread: number;
}

const DIFF_OPTIONS: Names<DiffOptions> = { toRevision: true, where: true, ...READ_MODE };
const REVERT_OPTIONS: Names<RevertOptions> = { until: true, where: true, ...REQUEST_OPTIONS };

export async function diff(
  backend: StoreBackend,
  selection: Selection,
  fromRevision: number,
  options: DiffOptions,
): Promise<Diff> {
  const given = optionsOf("diff", options, DIFF_OPTIONS);
  const request = {
    type: "diff",
    ...keyRange(selection),
    where: whereText(given.where),
    fromRevision,
    limit: 0,
  } as const;
  const differences: Difference[] = [];
  let [toRevision, unread] = [given.toRevision ?? 0, 0];
  const responses = pages((cursor) => send(backend, "diff", { ...request, toRevision, cursor }, readOptions(given)));
  for await (const { reply } of responses) {
    toRevision = reply.toRevision;
    unread += reply.unread;
    for (const each of reply.differences) differences.push(differenceOf(each));
  }
  return { differences, toRevision, unread };
}

function differenceOf(rows: RowDifference): Difference {
  const before = rows.before && new Row(rows.before);
  const after = rows.after && new Row(rows.after);
  const row = after ?? before;
  if (row === undefined)
    throw new ConcordError("CONCORD_INTERNAL", "The diff response has a difference with neither side");
  return { key: row.key, keyBytes: row.keyBytes, before, after };
}

export async function revert(
  backend: StoreBackend,
  selection: Selection,
  revision: number,
  options: RevertOptions,
): Promise<Reverted> {
  const given = optionsOf("revert", options, REVERT_OPTIONS);
  const settings = { signal: given.signal, timeoutMs: given.timeoutMs };
  const request = { type: "revert", ...keyRange(selection), where: whereOfMany(given), revision } as const;
  let until = checkedInteger("until", given.until ?? 0);
  // Left to the member, a retry would get a later one, and undo what others have written since the first attempt.
  if (until === 0) {
    until = (await readPage(backend, selection, { ...settings, countOnly: true })).revision;
    // The member would blame an until that the caller never gave.
    if (checkedInteger("revision", revision, 1) > until)
      throw new ConcordError("CONCORD_FUTURE_REVISION", undefined, { details: { revision: until } });
  }
  const revisions: number[] = [];
  const total = { revision: until, until, revisions, reverted: 0, skippedChanged: 0, skippedAlive: 0, unread: 0 };
  const responses = pages((cursor) => send(backend, "revert", { ...request, until, cursor }, settings));
  let changed: number | undefined;
  try {
    for await (const { revision: now, reply } of responses) {
      total.revision = now;
      for (const written of reply.revisions) revisions.push(written);
      total.reverted += reply.reverted;
      total.skippedChanged += reply.skippedChanged;
      total.skippedAlive += reply.skippedAlive;
      total.unread += reply.unread;
      changed = total.reverted;
    }
  } catch (error) {
    throw interrupted(error, changed, `Repeat the revert with until ${until} to finish it`);
  }
  return total;
}
