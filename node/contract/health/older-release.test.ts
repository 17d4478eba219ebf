import { expect, test } from "vitest";
import { assess } from "./assess.ts";
import type { MemberHealth } from "./health.ts";

const TOO_OLD = "a runs Concord 0.6.0, but a rolling upgrade must start from 0.7.0";

test.each([
  ["0.7.0", "healthy", "2 of 2 members are healthy"],
  ["0.8.0", "degraded", TOO_OLD],
  ["0.10.0", "degraded", TOO_OLD],
])("a member of 0.6.0 is named, and beside one of %s the cluster is %s", (other, state, summary) => {
  const nowhere = { answers: true, peerUrls: [], clientUrls: [], alarms: [] };
  const members: MemberHealth[] = [
    { ...nowhere, id: "a", name: "a", role: "leader", version: "0.6.0" },
    { ...nowhere, id: "b", name: "b", role: "follower", version: other },
  ];
  const health = assess({ members, revision: 1, awaited: [], now: 0, flags: "" });
  expect(health).toMatchObject({ state, summary });
  expect(health.findings.filter(({ code }) => code === "versions")).toMatchObject([{ message: TOO_OLD }]);
});

test.each([
  ["0.7.0", ["memberMissing", "versions", "fewVoters"]],
  ["0.8.0", ["versions", "fewVoters"]],
])("beside a leader of 0.6.0, a silent member of %s causes the findings %j", (version, codes) => {
  const nowhere = { answers: true, peerUrls: [], clientUrls: [], alarms: [] };
  const members: MemberHealth[] = [
    { ...nowhere, id: "a", name: "a", role: "leader", version: "0.6.0" },
    { ...nowhere, id: "b", name: "b", role: "follower", version, replication: "silent" },
  ];
  const { findings } = assess({ members, revision: 1, awaited: [], now: 0, flags: "" });
  expect(findings.map(({ code }) => code)).toEqual(codes);
});
