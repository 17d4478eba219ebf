import type { Mutant } from "../mutants.ts";
import type { Settings } from "../settings.ts";
import type { Change, Plan } from "./plan.ts";

const ARRIVAL = "node/runtime/joining/rules/arrival.ts";
const PLAN = "node/runtime/joining/rules/plan.ts";
const JOINING = "node/runtime/joining/joining.ts";
const MEMBER = "node/runtime/member/member.ts";

function only(isGraceful: boolean, changes: readonly Change[], plan: Partial<Plan> = {}): Partial<Settings> {
  return { joining: { isGraceful, changes, size: 3, drainMs: 0, ...plan } };
}

/** New replicas often restart before they are added, and one alone is enough to found a cluster. */
const RESTARTING_NEWCOMERS: Partial<Settings> = {
  ...only(false, ["scaleUp", "scaleDown"], { size: 1, discovery: "seed", laterMayFound: true }),
  blackoutEveryMs: 400,
};

export const JOINING_MUTANTS: readonly Mutant[] = [
  {
    name: "founding-without-promises",
    file: ARRIVAL,
    find: " && peers.every((card) => card.founder === own.id && card.wants === own.wants)",
    replace: "",
    why: "A replica founds a cluster that the others have not promised to join",
    settings: only(true, ["surge"]),
    seed: 1,
  },
  {
    name: "founding-while-searching",
    file: ARRIVAL,
    find: `if (isSearching) return "searching";`,
    replace: "",
    why: "A replica founds a cluster before it has searched for one",
    settings: only(true, ["surge"], { size: 1 }),
    seed: 1,
  },
  {
    name: "founding-although-forbidden",
    file: ARRIVAL,
    find: `if (!own.mayFound) return "forbidden";`,
    replace: "",
    why: "A replica that may only join founds a cluster when it finds none",
    settings: only(false, ["killFirst"], { size: 1, discovery: "seed", laterMayFound: false }),
    seed: 1,
  },
  {
    name: "seen-cluster-ignored",
    file: ARRIVAL,
    find: `if (own.seen !== "") return "lostCluster";`,
    replace: "",
    why: "A replica that has seen a cluster founds another",
    settings: RESTARTING_NEWCOMERS,
    seed: 1,
  },
  {
    name: "seen-cluster-not-durable",
    file: MEMBER,
    find: `this.#note("seen-cluster", clusterId)`,
    replace: "true",
    why: "A restart forgets that the replica has seen a cluster",
    settings: RESTARTING_NEWCOMERS,
    seed: 1,
  },
  {
    name: "members-of-another-cluster-added",
    file: "node/runtime/joining/autopilot.ts",
    find: "(card.clusterId || card.wants) === own.clusterId &&",
    replace: "",
    why: "A leader adds the members of a second cluster",
    settings: only(false, ["scaleUp"], { size: 1, splitMs: 1_000, discovery: "multicast" }),
    seed: 3,
  },
  {
    name: "removal-without-live-majority",
    file: PLAN,
    find: " && hasLiveMajority(voters.filter((other) => other !== voter))",
    replace: "",
    also: {
      file: "node/raft/membership.ts",
      find: `active < quorumOf(voters.length) ? "wouldLoseQuorum" : undefined`,
      replace: "undefined",
    },
    why: "A voter leaves although the voters that remain have no live majority",
    settings: only(false, ["crash", "leave", "absence"], { replicas: 4 }),
    seed: 9,
  },
  {
    name: "vote-for-departing-spare",
    file: PLAN,
    find: "member.learner && member.isCaughtUp && isStaying(member)",
    replace: "member.learner && member.isCaughtUp && member.isActive",
    why: "A closing voter gives its vote to a spare that is closing too",
    settings: {
      ...only(true, ["scaleDown", "scaleUp"], { replicas: 6, drainMs: 1_000 }),
      durationMs: 4_000,
      clients: 1,
    },
    seed: 4,
  },
  {
    name: "all-spares-promoted",
    file: PLAN,
    find: "vacancies <= 0 || ",
    replace: "",
    why: "Spares are promoted although no vote is vacant",
    settings: only(true, ["surge"], { replicas: 7 }),
    seed: 2,
  },
  {
    name: "closing-voter-does-not-wait",
    file: PLAN,
    find: "if (hasSpare || isUnclear || awaitsSuccessor || awaitsDrain(view)) return false;",
    replace: "return true;",
    why: "A voter closes before a spare has taken its vote",
    settings: only(true, ["votersClose"]),
    seed: 1,
  },
  {
    name: "leaving-leader-does-not-wait",
    file: PLAN,
    find: " || isUnclear || awaitsSuccessor",
    replace: "",
    why: "A leader that leaves for good closes before it is removed, and the last voter has no majority",
    settings: only(true, ["leave"], { replicas: 3 }),
    seed: 5,
  },
  {
    name: "dead-learners-stay",
    file: PLAN,
    find: "departure(learner) ?? absence(view, learner)",
    replace: "departure(learner)",
    why: "A learner that was killed is never removed",
    settings: only(false, ["crash"], { replicas: 6 }),
    seed: 1,
  },
  {
    name: "ready-before-promotion",
    file: JOINING,
    find: "return voters.filter((id) => transport.connected(id)).length >= this.size;",
    replace: "return true;",
    why: "A deploy kills the next voter before the new replica has filled the vacancy",
    settings: only(true, ["killFirst"], { replicas: 3 }),
    seed: 2,
  },
  {
    name: "expelled-treated-as-released",
    file: JOINING,
    find: `? "released" : "expelled"`,
    replace: `? "released" : "released"`,
    why: "A member that an administrator has removed joins again",
    settings: only(false, ["expel"]),
    seed: 7,
  },
  {
    name: "released-treated-as-expelled",
    file: JOINING,
    find: `? "released" : "expelled"`,
    replace: `? "expelled" : "expelled"`,
    why: "A member that was removed while it was away stays out",
    settings: only(false, ["absence"], { replicas: 4 }),
    seed: 2,
  },
  {
    name: "addresses-on-cards-ignored",
    file: JOINING,
    find: "[...new Set([...card.urls, ...peer.urls])]",
    replace: "peer.urls",
    why: "Members that have all moved keep calling their old addresses",
    settings: only(false, ["moveAll"], { replicas: 3 }),
    seed: 1,
  },
  {
    name: "released-id-reused",
    file: MEMBER,
    find: "const memberId = environment.randomId();",
    replace: "const memberId = formerId;",
    why: "A removed member asks to join under the ID that was removed",
    settings: only(false, ["absence"], { replicas: 4 }),
    seed: 2,
  },
  {
    name: "new-id-not-durable",
    file: MEMBER,
    find: "currentId(this.#options.notes, identity.memberId)",
    replace: "identity.memberId",
    why: "A member that has returned under a new ID restarts with the old one",
    settings: { ...only(false, ["stopFirst"], { replicas: 4 }), durationMs: 6_000, crashEveryMs: 500 },
    seed: 3,
  },
  {
    name: "no-advance-after-membership-change",
    file: "node/runtime/replica/replica.ts",
    find: "this.#machine.appliedIndex > appliedBefore",
    replace: "this.#machine.appliedIndex > this.#core.applied",
    why: "A member that returns to an idle cluster does not notice that it was added, and never becomes ready",
    settings: { ...only(true, ["stopFirst"], { replicas: 4 }), clients: 0 },
    seed: 3,
  },
];
