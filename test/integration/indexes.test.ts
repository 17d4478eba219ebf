import { expect, test, vi } from "vitest";
import { MEMBER } from "../../node/machine/access/objects.ts";
import type { Command } from "../../node/machine/commands.ts";
import { Authorizer } from "../../node/service/access/authorizer.ts";
import type { Principal } from "../../node/service/principal.ts";
import { QueryService } from "../../node/service/query.ts";
import { allow, AUTH_ON, role, user } from "../model/access/fixture.ts";
import { bytes, load, pagesOf, put } from "../model/machine-fixture.ts";
import { define, diffOf, queryOf } from "../model/query/fixture.ts";
import { LocalNode } from "../support/local-node.ts";
import { Simulated } from "./simulated.ts";
import { serverForTest } from "./fixtures.ts";

async function built(node: LocalNode): Promise<void> {
  await expect.poll(() => node.indexes()).toMatchObject([{ state: "ready" }]);
}

test("an index reveals nothing about keys that the user may not read", async () => {
  const node = new LocalNode();
  const service = new QueryService(node, new Authorizer(node, false));
  const write = async (command: Command): Promise<void> =>
    expect(await node.propose(command, { actor: MEMBER })).toMatchObject({ ok: true });
  const as = (name: string): Principal => ({ kind: "client", name, identity: undefined, clusterUid: "" });
  await node.raiseVersion();
  const puts = [role("own", [allow("k/", "k0"), allow(".concord/", ".concord0")]), user("ann", ["own"]), ...AUTH_ON];
  await write({ type: "access", epoch: node.machine.access.epoch, puts, deletes: [] });
  for (let n = 0; n < 20; n += 1) await write(put(`k/${n}`, `{"n":${n}}`));
  await write(define("n", "", "/n"));
  await built(node);
  const seenBy = (name: string): Promise<unknown[]> =>
    Promise.all(
      ['{"/n":3}', '{"/n":{"gt":2,"lt":4}}'].map(async (where) => {
        const { reply } = await service.query(as(name), queryOf({ where, limit: 1 }), "strong");
        return { ...reply.explanation, micros: 0, cursor: reply.cursor };
      }),
    );

  const before = await seenBy("ann");
  expect(before).toMatchObject([{ index: "n", entries: undefined }, { index: undefined }]);
  expect(await seenBy("root")).toMatchObject([{ entries: 1 }, { entries: 1 }]);
  for (let n = 0; n < 50; n += 1) await write(put(`a/${n}`, n === 0 ? '{"n":1e99}' : '{"n":3}'));
  expect(await seenBy("ann")).toEqual(before);
  expect((await service.indexes(as("ann"))).reply.indexes).toMatchObject([{ entries: undefined, bytes: undefined }]);
  expect((await service.indexes(as("root"))).reply.indexes).toMatchObject([{ entries: 70 }]);
  const [wider, denied] = [{ key: bytes("a/") }, { code: "CONCORD_PERMISSION_DENIED" }];
  await expect(service.query(as("ann"), queryOf(wider), "strong")).rejects.toMatchObject(denied);
  await expect(service.diff(as("ann"), diffOf(wider), "strong")).rejects.toMatchObject(denied);
});

test("/readyz waits for the indexes, /health does not, and /metrics shows them", async () => {
  const server = await serverForTest();
  const get = async (path: string): Promise<string> => (await fetch(server.url + path)).text();
  await server.node.propose(put("k/1", '{"n":[1,2]}'));
  await server.node.propose(define("by-n", "k/", "/n"));
  // Warm-up is mocked because no real index build is certain to outlast a request.
  const warmingUp = vi.spyOn(server.node, "isWarmingUp").mockReturnValue(true);
  expect(await get("/readyz")).toContain("[-]indexes failed");
  expect(await get("/readyz?exclude=indexes")).toBe("ok");
  expect(await get("/health")).toContain('"true"');
  warmingUp.mockRestore();
  await built(server.node);
  expect(await get("/readyz")).toBe("ok");
  await server.node.query(queryOf(), "strong");
  const metrics = await get("/metrics");
  expect(metrics).toContain('concord_index_entries{index="by-n"} 2\n');
  expect(metrics).toContain("concord_query_rows_looked_total 1\n");
});

test("a replica rebuilds its indexes after a restart, and when its state machine is replaced", () => {
  const simulated = new Simulated();
  const member = simulated.alone();
  const entriesAfter = (command: Command): number | undefined => {
    simulated.runFor(3_000);
    member.replica.propose(command, 1000, () => undefined);
    simulated.runFor(3_000);
    return member.replica.queries.activity.indexes[0]?.entries;
  };
  expect(entriesAfter(define("n", "k/", ""))).toBe(0);
  expect(entriesAfter(put("k/1", "1"))).toBe(1);
  member.restart();
  expect(entriesAfter(put("k/2", "2"))).toBe(2);
  const frozen = member.replica.machine.freeze({ onlyDirty: false });
  member.replica.replaceMachine(load(pagesOf(frozen), frozen.meta));
  expect(entriesAfter(put("k/3", "3"))).toBe(3);
});
