import type { Mutant } from "../mutants.ts";
import type { Settings } from "../settings.ts";
import type { RevertPlan } from "./plan.ts";

const ONE_REVERT: Partial<RevertPlan> = {
  rounds: 1,
  joins: false,
  changesMembers: false,
  crashesInRepair: false,
  altersData: false,
  followers: 0,
};
/** Frequent writes make the images differ, and the leader keeps its log. */
const FORKS: Partial<Settings> = { nodes: 3, spares: 0, thinkMs: 30, logEntriesKept: 10_000, reverts: ONE_REVERT };

export const REVERT_MUTANTS: readonly Mutant[] = [
  {
    name: "marks-are-not-compared",
    file: "node/raft/conflicts.ts",
    find: "const committed = message.marks?.committed;",
    replace: "const committed = undefined;",
    why: "A member with another history serves reads, or never serves again",
    seed: 3,
    settings: FORKS,
  },
  {
    name: "reused-term-is-trusted",
    file: "node/raft/follower.ts",
    find: "if (!log.marks.includes(mark)) log.cutFrom(mark.index);",
    replace: "",
    why: "A follower commits its own entry in place of the leader's, which has the same index and term",
    seed: undefined,
    settings: FORKS,
  },
  {
    name: "minority-outvotes",
    file: "node/raft/conflicts.ts",
    find: "if (!isBacked(state) || now - since < PROOF_TIMEOUTS * options.electionTimeoutTicks) return 0;",
    replace: "",
    also: { file: "node/raft/conflicts.ts", find: "if (isBacked(state)) return false;", replace: "" },
    why: "A member sets its data aside for a history that no majority has",
    seed: 24,
    settings: FORKS,
  },
  {
    name: "snapshot-is-not-compared",
    file: "node/runtime/replica/snapshot-receiver.ts",
    find: "const differs = yield* contradicts(machine, own);",
    replace: "const differs = false;",
    why: "A snapshot overwrites the acknowledged writes of another history, which are not set aside",
    seed: 47,
    settings: { ...FORKS, logEntriesKept: 1, checkpointEntries: 10 },
  },
  {
    name: "empty-member-serves-reads",
    file: "node/runtime/node.ts",
    find: `if (replica.machine.clusterId === "") throw withoutData();`,
    replace: "",
    why: "While a member waits for its snapshot, `get` says that a key does not exist",
    seed: 3,
    settings: FORKS,
  },
  {
    name: "data-is-not-compared",
    file: "node/runtime/replica/data-comparison.ts",
    find: "round.hashes.set(member, hash);",
    replace: `round.hashes.set(member, "");`,
    why: "A member keeps serving a value that has changed in its memory",
    seed: 1,
    settings: { ...FORKS, thinkMs: 400, reverts: { ...ONE_REVERT, rounds: 0, altersData: true } },
  },
  {
    name: "client-ignores-a-rollback",
    file: "node/client/session/cluster-identity.ts",
    find: `if (verdict !== "kept") this.#possibleRollbacks += 1;`,
    replace: "return;",
    why: "A live map or a watch keeps the data of a lost history",
    seed: 1,
    settings: { ...FORKS, nodes: 1, reverts: { ...ONE_REVERT, followers: 1 } },
  },
];
