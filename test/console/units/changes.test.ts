import { expect, test } from "vitest";
import type { WatchedChange } from "../../../node/client/store/row.ts";
import { Feed, HELD_MAX, search } from "../../../node/console/pages/changes/feed.ts";

function deletion(revision: number, last = true, key = `k/${revision}`): WatchedChange {
  const keyBytes = new TextEncoder().encode(key);
  const resumeFrom = revision + (last ? 1 : 0);
  return { type: "delete", key, keyBytes, value: undefined, previous: undefined, revision, last, resumeFrom };
}

test("the feed counts all changes and keeps the latest, newest first", () => {
  const feed = new Feed();
  for (let revision = 1; revision <= 2 * HELD_MAX + 5; revision += 1) feed.add(deletion(revision), 0);
  expect(feed.count).toBe(2 * HELD_MAX + 5);
  expect(feed.held().map(({ id }) => id + 1)).toEqual(Array.from({ length: HELD_MAX }, (_, at) => feed.count - at));
  feed.add(deletion(9000, true, "x".repeat(5000)), 0);
  expect(feed.held()[0]).toMatchObject({ isKeyTruncated: true, key: { length: 1024 } });
});

test("a restarted watch leaves a gap only for skipped revisions, and a search keeps the gap", () => {
  const feed = new Feed();
  feed.started(5);
  feed.add(deletion(5), 0);
  feed.started(6);
  expect(feed.lastGap).toBeUndefined();
  feed.add(deletion(6, false), 0);
  feed.started(9);
  expect(search(feed.held(), "K/5", false)).toMatchObject([{ type: "gap", from: 6, to: 8 }, { revision: 5 }]);
});

test("the feed is behind while old changes arrive, but not while it is idle", () => {
  const feed = new Feed();
  feed.started(1);
  for (let second = 0; second <= 4; second += 1) {
    feed.add(deletion(second + 1), 0);
    feed.measure(1000 * second, 100);
  }
  expect([feed.isBehind, feed.perSecond]).toEqual([true, 1]);
  feed.measure(8000, 100);
  expect([feed.isBehind, feed.perSecond]).toEqual([false, 0]);
  feed.add(deletion(101), 0);
  feed.measure(9000, 200);
  expect(feed.isBehind).toBe(false);
});
