import { expect, test } from "vitest";
import { assess } from "./assess.ts";
import type { Health, MemberHealth } from "./health.ts";

type Member = Partial<MemberHealth>;
const SPARE: Member = { role: "learner" };
const DEAD: Member = { answers: false };

const assessed = (given: readonly Member[], size = 3): Health =>
  assess({
    members: given.map((more, at) => ({
      id: String(at),
      name: `r${at + 1}`,
      role: at === 0 ? "leader" : "follower",
      answers: true,
      state: "running",
      peerUrls: [],
      clientUrls: [],
      alarms: [],
      ...more,
    })),
    size,
    revision: 7,
    awaited: [],
    now: 0,
    flags: "",
  });

test("spares are normal", () => {
  expect(assessed([{}, {}, {}, SPARE, SPARE])).toMatchObject({ state: "healthy", findings: [], size: 3 });
});

test.each<[Member[], string]>([
  [[{}, {}, DEAD, SPARE], "a spare replaces each voter"],
  [[{}, {}, DEAD], "Restart r3, or start 1 more replica"],
  [[{}, {}, DEAD, { ...SPARE, ...DEAD }], "Restart r3, or start 1 more replica"],
  [[{}, {}, {}, { ...SPARE, ...DEAD }], "removed automatically"],
  [[{}, DEAD, DEAD, SPARE], "concord snapshot restore"],
  [[{}, {}], "Start more replicas"],
  [[{ ...SPARE, state: "waiting" }], "joins by itself"],
  [[{ state: "founding" }, SPARE], "bootstrap then completes"],
])("the advice for %j changes no member by hand", (members, next) => {
  const { findings } = assessed(members);
  expect(findings.map((finding) => [finding.next, finding.command])).toEqual([
    [expect.stringContaining(next), undefined],
  ]);
});

test("a second cluster is reported once, however many members have met it", () => {
  const met = { otherClusters: ["00000000000000c2"] };
  expect(assessed([met, {}, met])).toMatchObject({
    state: "degraded",
    summary: expect.stringContaining("00000000000000c2") as string,
    findings: [{ cause: "secondCluster", members: ["r1", "r3"] }],
  });
});
