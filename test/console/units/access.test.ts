import { describe, expect, it } from "vitest";
import { permittedKeys } from "../../../node/client/permitted-keys.ts";
import { rangeOf } from "../../../node/console/cluster/permissions.ts";
import {
  combined,
  isComplete,
  type Line,
  NEW_SEARCH,
  continueSearch,
} from "../../../node/console/pages/access/audit-search.ts";
import * as permissions from "../../../node/console/pages/access/permissions.ts";
import type { Permission } from "../../../node/contract/access.ts";
import type { AuditPage } from "../../../node/contract/audit.ts";

describe("permissions in the role form", () => {
  it.each<Omit<Permission, "verbs">>([
    { keyText: "a" },
    { keyText: "base64:AA==" },
    { keyText: "a\u202e/", prefix: true },
    { keyText: "", prefix: true },
    { key: "/w==", prefix: true },
    { keyText: "a", rangeEndText: "c" },
    { keyText: "a", rangeEndText: "\0" },
    { keyText: "a", rangeEnd: "/v8=" },
  ])("are saved unchanged: %j", (keys) => {
    const typed = permissions.typedPermission({ verbs: ["read"], ...keys });
    expect(permissions.isComplete(typed)).toBe(true);
    expect(permittedKeys(rangeOf(permissions.permissionOf(typed)))).toEqual(keys);
  });

  it("never treat an empty prefix as all keys", () => {
    for (const key of ["", "base64:"])
      expect(permissions.isComplete({ verbs: ["read"], scope: "prefix", key, end: "" })).toBe(false);
  });

  it("are compared per verb", () => {
    const keys = { keyText: "a/", prefix: true };
    const before = permissions.grantsOf({
      permissions: [{ verbs: ["read", "write"], ...keys }],
      capabilities: ["audit"],
    });
    const after = permissions.grantsOf({ permissions: [{ verbs: ["delete", "read"], ...keys }] });
    expect(permissions.difference(after, before)).toMatchObject({
      permissions: [{ verbs: ["delete"] }],
      capabilities: [],
    });
    expect(permissions.difference(before, after)).toMatchObject({
      permissions: [{ verbs: ["write"] }],
      capabilities: ["audit"],
    });
  });
});

describe("audit log search", () => {
  const line = (revision: number): Line => {
    const time = new Date(1000 * revision).toISOString();
    return { time, member: "a", event: "write", operation: "put", hash: String(revision), revision };
  };
  const texts = Array.from({ length: 30 }, (_, at) => (at === 15 ? "{torn" : JSON.stringify(line(at + 1))));
  const pageBefore = (cursor = "30"): Promise<AuditPage> => {
    const start = Number(cursor) - 10;
    return Promise.resolve({ lines: texts.slice(start, start + 10), next: String(start), more: start > 0 });
  };

  it("finds every line once, newest first, in steps of any size", async () => {
    let search = NEW_SEARCH;
    while (!isComplete(search)) search = await continueSearch(search, {}, { lines: 7, pages: 1 }, pageBefore);
    const revisions = Array.from({ length: 30 }, (_, at) => 30 - at).filter((each) => each !== 16);
    expect(search.found.map(({ revision }) => revision)).toEqual(revisions);
    expect(search).toMatchObject({ searched: 29, damaged: 1 });
  });

  it("stops at its page limit and reports its progress, or completes at the start of the time range", async () => {
    const step = { lines: 50, pages: 1 };
    const paused = await continueSearch(NEW_SEARCH, { revision: "3" }, step, pageBefore);
    expect([paused.found, paused.reached?.revision, isComplete(paused)]).toEqual([[], 21, false]);
    const ranged = await continueSearch(NEW_SEARCH, { sinceMs: 25_000, untilMs: 26_000 }, step, pageBefore);
    expect([ranged.found, isComplete(ranged)]).toEqual([[line(26), line(25)], true]);
  });

  it("combines members by time, and holds back lines that another search has not reached", async () => {
    const busy = await continueSearch(NEW_SEARCH, {}, { lines: 2, pages: 1 }, pageBefore);
    const quiet = { ...NEW_SEARCH, found: [line(31), line(5)], reached: line(5), searched: 2, hasOlderPages: false };
    expect(combined([busy, quiet])).toMatchObject({ found: [31, 30, 29].map(line), reached: line(29), searched: 4 });
    expect(combined([{ ...busy, waiting: [], hasOlderPages: false }, quiet]).found).toEqual([31, 30, 29, 5].map(line));
  });
});
