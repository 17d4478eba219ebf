import { expect, test } from "vitest";
import { readablePrefixes } from "../../../node/console/cluster/readable.ts";
import { reasonOf, leaseStatusOf, whoIs } from "../../../node/console/pages/locks/reasons.ts";
import { formatKey, utf8 } from "../../../common/console/text/bytes.ts";
import type { Caller, Permission } from "../../../node/contract/access.ts";
import type { Contender } from "../../../node/contract/rest-inspection.ts";

test.each([
  [
    27,
    60_000,
    true,
    "The holder keeps renewing its lease of 30 s. If it stops now, the next in line gets the lock in 27 s.",
  ],
  [
    27,
    900,
    true,
    "Its lease of 30 s has not expired. Unless the holder renews it, the next in line gets the lock in 27 s.",
  ],
  [4, 60_000, true, "The holder has not renewed its lease for 26 s and may have stopped."],
  [4, 60_000, false, "The cluster has no leader, so leases are neither renewed nor expired."],
])(
  "explains a lease with %i s left, renewed %i ms after joining, leader: %s",
  (ttlSeconds, renewedMs, hasLeader, reason) => {
    const lease = { id: "00000000000000a7", grantedTtlSeconds: 30, ttlSeconds, renewedMs };
    expect(reasonOf(leaseStatusOf(lease, hasLeader, 0), lease, 1)).toContain(reason);
  },
);

test("finds the widest fully readable prefixes for a restricted user", () => {
  const permissions: Permission[] = [
    ...["shop/jobs/", "shop/", "jobs/a/"].map((keyText): Permission => ({ verbs: ["read"], keyText, prefix: true })),
    { verbs: ["write"], keyText: "logs/", prefix: true },
    { verbs: ["read"], keyText: "one" },
    { verbs: ["read"], keyText: "x", rangeEndText: "z" },
  ];
  const caller = { permissions, capabilities: [] } as unknown as Caller;
  const within = (prefix: string): string[] => readablePrefixes(caller, utf8(prefix)).map(formatKey);
  expect(["", "j", "shop/j", "logs/"].map(within)).toEqual([["jobs/a/", "shop/", "x"], ["jobs/a/"], ["shop/j"], []]);
});

test("names a candidate by its value only if it has no user", () => {
  const candidate = { valueText: "web-2", joined: {}, lease: { id: "00000000000000a7" } } as Contender;
  expect(whoIs(candidate)).toBe("web-2");
  expect(whoIs({ ...candidate, joined: { user: "cron" } })).toBe("cron");
  expect(whoIs({ ...candidate, valueText: "" })).toBe("lease 00000000000000a7");
});
