import { expect, test } from "vitest";
import { card } from "../../../test/integration/joining/cards.ts";
import type { JoinContext } from "./context.ts";
import { WriteHold } from "./write-hold.ts";

test.each<[string, (hold: WriteHold, state: { leader: string; now: number }) => unknown]>([
  ["the leader takes another voter's vote", (hold) => hold.called(card("leader", { relieves: "c", sequence: 6 }))],
  ["the leader changes", (_, state) => (state.leader = "c")],
  ["the leader does nothing", (_, state) => (state.now = 2_000)],
])("a voter forwards its writes again if %s", (_name, happen) => {
  const core = { leader: "leader", now: 0 };
  const replica = { core, proposals: { isHeld: false }, schedule: () => undefined };
  const hold = new WriteHold({ member: { memberId: "b", replica }, now: () => core.now } as unknown as JoinContext);
  hold.called(card("leader", { relieves: "b", sequence: 5 }));
  // Neither an older card of the leader nor that of another member ends the hold.
  for (const late of [card("leader", { sequence: 4 }), card("c", { sequence: 9 })]) hold.called(late);
  expect(replica.proposals.isHeld).toBe(true);
  happen(hold, core);
  hold.advance();
  expect(replica.proposals.isHeld).toBe(false);
});
