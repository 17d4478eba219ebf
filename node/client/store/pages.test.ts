import { expect, test } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import type { SessionReply, SessionRequest } from "../../contract/wire/types.ts";
import type { StoreBackend } from "./backend.ts";
import { diff, revert } from "./differences.ts";
import { despiteCompaction } from "./pages.ts";
import { readAll, readPage } from "./reads.ts";
import { deleteRows } from "./writes.ts";

// A real member ends a page only after 100,000 keys or 8 MiB, and cannot be made to fail between two pages.

const ALL = { prefix: "", all: true };
const where = { "/n": 1 };
const cursor = Uint8Array.of(1);
const row = { key: cursor, value: cursor, createRevision: 2, modRevision: 2, version: 1, lease: 0n };

function responding(...replies: readonly SessionReply[]): StoreBackend & { readonly asked: SessionRequest[] } {
  const asked: SessionRequest[] = [];
  return {
    asked,
    dispatch(request) {
      const reply = replies[asked.push(request) - 1];
      if (reply === undefined) return Promise.reject(new ConcordError("CONCORD_NO_LEADER"));
      return Promise.resolve({ revision: 10 + asked.length, reply });
    },
    watch: () => expect.unreachable(),
    close: () => Promise.resolve(),
  };
}

test("list continues past an empty page, keeps the first revision, and requests only the rest of its limit", async () => {
  const page = {
    type: "query",
    rows: [row],
    count: 1,
    cursor,
    unread: 0,
    readRevision: 7,
    explanation: undefined,
    looked: 1,
  } as const;
  const backend = responding({ ...page, rows: [], count: 0 }, page, page);
  expect(await readAll(backend, ALL, { where, limit: 2 })).toHaveLength(2);
  expect(backend.asked).toMatchObject([
    { revision: 0, limit: 2 },
    { revision: 7, limit: 2 },
    { revision: 7, limit: 1 },
  ]);
});

test("list fails if a member has skipped keys without being asked", async () => {
  const page = { type: "query", rows: [], count: 0, unread: 1, readRevision: 7, looked: 1 } as const;
  const backend = responding({ ...page, cursor: undefined, explanation: undefined });
  await expect(readAll(backend, ALL, { where })).rejects.toMatchObject({ code: "CONCORD_ROWS_UNREAD" });
});

test("an overtaken read is repeated at once, then in pages if that is too large, and not forever", async () => {
  const attempts: boolean[] = [];
  const read = despiteCompaction((isAtOnce) => {
    attempts.push(isAtOnce);
    return Promise.reject(new ConcordError(isAtOnce ? "CONCORD_REQUEST_TOO_LARGE" : "CONCORD_COMPACTED"));
  });
  await expect(read).rejects.toMatchObject({ code: "CONCORD_COMPACTED" });
  expect(attempts).toEqual([false, true, false, false]);
});

test("a sort or count that times out in the client still gives advice", async () => {
  const silent = { ...responding(), dispatch: () => Promise.reject(new ConcordError("CONCORD_TIMEOUT")) };
  for (const options of [{ where, countOnly: true }, { sortBy: "/n" }] as const) {
    const page = readPage(silent, ALL, options);
    await expect(page).rejects.toMatchObject({ code: "CONCORD_TIMEOUT", outcome: "failed" });
    await expect(page).rejects.toThrow("add an index");
  }
  await expect(readPage(silent, ALL, { where })).rejects.toThrow(/^request timed out$/);
});

test("all pages of a diff end at the revision of the first", async () => {
  const page = {
    type: "diff",
    differences: [{ before: row, after: undefined }],
    cursor,
    unread: 1,
    toRevision: 7,
  } as const;
  const backend = responding(page, { ...page, cursor: undefined });
  expect(await diff(backend, ALL, 2, {})).toMatchObject({ differences: { length: 2 }, unread: 2 });
  expect(backend.asked).toMatchObject([{ toRevision: 0 }, { toRevision: 7, cursor }]);
});

test("a delete or revert that is rejected on its first page has the outcome failed", async () => {
  await expect(deleteRows(responding(), ALL, { where })).rejects.toMatchObject({ outcome: "failed" });
  await expect(revert(responding(), ALL, 2, { until: 5 })).rejects.toMatchObject({ outcome: "failed" });
});

// After a lost response, the retried page does not count the keys that the first attempt changed.
test.each([0, 3])("a rejection after a page that counted %i keys has an unknown outcome", async (rows) => {
  const page = { cursor, unread: 0 };
  const deleting = responding({ type: "deleteWhere", deleted: rows, ...page });
  await expect(deleteRows(deleting, ALL, { where })).rejects.toMatchObject({ outcome: "unknown" });
  const counts = { reverted: rows, skippedChanged: 3 - rows, skippedAlive: 0 };
  const reverting = responding({ type: "revert", until: 5, revisions: [], ...counts, ...page });
  await expect(revert(reverting, ALL, 2, { until: 5 })).rejects.toMatchObject({ outcome: "unknown" });
});

test("an interrupted revert reports the until with which to repeat it", async () => {
  const counts = { reverted: 3, skippedChanged: 0, skippedAlive: 0, unread: 0 };
  const backend = responding(
    { type: "range", rows: [], count: 0, more: false },
    { type: "revert", until: 11, revisions: [12], cursor, ...counts },
  );
  await expect(revert(backend, ALL, 2, {})).rejects.toThrow("Repeat the revert with until 11");
  expect(backend.asked.slice(1)).toMatchObject([{ until: 11 }, { until: 11, cursor }]);
});
