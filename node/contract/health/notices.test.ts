import { expect, test } from "vitest";
import type { ClusterInfo, MemberHealth } from "./health.ts";
import { notices } from "./notices.ts";

function messages(differences: readonly Partial<MemberHealth>[], more: Partial<ClusterInfo> = {}): readonly string[] {
  const members = ["a", "b", "c"].map((name, at): MemberHealth => {
    const own = { id: name, name, role: "follower", answers: true } as const;
    return { ...own, peerUrls: [], clientUrls: [], alarms: [], state: "running", version: "0.7.0", ...differences[at] };
  });
  return notices({ revision: 1, awaited: [], members, now: 0, flags: "", ...more }, []).map(({ message }) => message);
}

test("settings that differ are named by member", () => {
  expect(messages([{ retention: "everything" }])).toEqual([
    expect.stringContaining("everything on a; the default on b"),
  ]);
  expect(messages([{ quotaBytes: 1 << 20 }, { quotaBytes: 1 << 30 }])).toEqual([expect.stringContaining("quotas")]);
});

test("a clock that was or is wrong is reported", () => {
  const ahead = { stampsAheadMs: 86_400_000 };
  expect(messages([ahead, ahead, ahead])).toEqual([expect.stringContaining("1970-01-02")]);
  expect(messages([ahead])).toEqual([]);
  expect(messages([], { clocksAheadMs: -7_200_000 })).toEqual([expect.stringContaining("behind the clock of this")]);
});

test("what waits for the machine version is named once every member supports a newer one", () => {
  const at = (machineVersion: number) => ({ machineVersion, machineVersionMax: 3 });
  expect(messages([at(2), at(2), at(2)])).toEqual([expect.stringMatching(/version 2\..* version 3: TTLs that count/)]);
  expect(messages([at(1), at(1), at(1)])).toEqual([expect.stringContaining("users, counters, TTLs")]);
  // The third member has not reported its versions, has not applied the raise yet, or has no data.
  expect(messages([at(2), at(2)])).toEqual([]);
  expect(messages([at(3), at(3), at(2)])).toEqual([]);
  expect(messages([{ ...at(1), state: "waiting" }, at(1), at(1)])).toEqual([]);
});
