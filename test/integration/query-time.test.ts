import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { ConcordNode } from "../../node/runtime/node.ts";
import { ValueCompression } from "../../node/runtime/value-compression.ts";
import { put } from "../model/machine-fixture.ts";
import { queryOf } from "../model/query/fixture.ts";
import { Simulated } from "./simulated.ts";

test("a pause while the leader confirms a read does not use up the time of a count", async () => {
  const simulated = new Simulated();
  const member = simulated.alone();
  const node = new ConcordNode(member.member, new ValueCompression({ compressValuesOver: 0 }));
  for (let n = 0; n < 200; n += 1) member.replica.propose(put(`k/${n}`, "1"), 5_000, () => undefined);
  simulated.runFor(3_000);

  // After a pause, a member gives its confirmations more time than the requests originally had.
  vi.spyOn(node, "barrier").mockImplementation(() => {
    simulated.runFor(10_000);
    return Promise.resolve();
  });
  const counted = node.query(queryOf({ where: '{"":1}', countOnly: true }), "strong");
  const ended = Promise.allSettled([counted]);
  while ((await Promise.race([ended, nextTurn()])) === undefined) simulated.clock.step();
  expect((await counted).reply.count).toBe(200);
});
