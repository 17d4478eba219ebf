import { expect, test } from "vitest";
import { CORE_DEFAULTS } from "../../node/raft/config.ts";
import { RaftCore } from "../../node/raft/core.ts";
import type { ConfigurationChange, Entry } from "../../node/raft/types.ts";

function changeAt(index: number, change: ConfigurationChange): Entry {
  return { type: "configuration", index, term: 1, data: new Uint8Array(0), change };
}

test("a member that restarts with two membership changes records and applies the first without a leader", () => {
  const configuration = { voters: ["a", "b", "c"], learners: [] };
  const entries = [changeAt(2, { type: "remove", member: "b" }), changeAt(3, { type: "addLearner", member: "d" })];
  const snapshot = { index: 1, term: 1, configuration };
  const recovered = { hardState: { term: 1, vote: "", commit: 1 }, snapshot, entries, applied: 1, configuration };
  const core = new RaftCore({ ...CORE_DEFAULTS, id: "c", random: () => 0, recovered });
  const { hardState, number } = core.ready();
  expect(hardState?.commit).toBe(2);
  core.step({ type: "persisted", ready: number });
  expect(core.ready().committed).toEqual([entries[0]]);
});
