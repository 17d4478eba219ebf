import { expect, test } from "vitest";
import { runningCluster } from "../../../test/support/simulated/cluster.ts";
import { encodeAddition } from "../../codec/command.ts";

test("listeners hear of a membership change that no other entry follows", () => {
  const { members, until, runFor } = runningCluster();
  const replica = members.find(({ leads }) => leads)?.replica;
  if (replica === undefined) throw new Error("The cluster has no leader");
  runFor(1_000);
  const sizes: number[] = [];
  replica.onAdvance(() => sizes.push(replica.machine.members().length));
  const id = "00000000000000d4";
  const learner = { id, name: "d", peerUrls: ["http://d:2380"], clientUrls: [], learner: true, joined: false };
  replica.core.proposeChange({ type: "addLearner", member: id }, encodeAddition(learner));
  replica.schedule();
  until(() => replica.machine.members().length === 4);
  expect(sizes).toEqual([4]);
});
