import { describe, expect, test } from "vitest";
import type { RowRead, WonElection } from "../../../node/contract/rest.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const rest = restForEach(server);

const HELD = "000000000000002a";

describe("elections over REST", () => {
  test("a candidate leads, proclaims and resigns, and names can contain slashes", async () => {
    const won = await rest.post<WonElection>("/api/v1/elections/a%2Fb", { ttlSeconds: 60, valueText: "ann" });
    expect(won).toMatchObject({ name: "a/b", keyText: `a/b/${BigInt(`0x${won.leaseId}`).toString(16)}` });
    const leader = (): Promise<RowRead> => rest.get<RowRead>("/api/v1/elections/a%2Fb");
    expect(await leader()).toMatchObject({
      valueText: "ann",
      lease: won.leaseId,
      createRevision: won.fencingToken,
      revision: 2,
    });
    const path = `/api/v1/elections/a%2Fb/${won.leaseId}`;
    const { fencingToken } = won;
    expect(await rest.send("PUT", path, { fencingToken, valueText: "ann, busy" })).toEqual({ revision: 3 });
    expect(await leader()).toMatchObject({ valueText: "ann, busy", createRevision: fencingToken });
    expect(await rest.send("DELETE", `${path}?fencingToken=${fencingToken}`)).toEqual({ revision: 4, deleted: 1 });
    expect((await rest.rejection("GET", "/api/v1/elections/a%2Fb")).code).toBe("CONCORD_ELECTION_NO_LEADER");
  });

  test.each([
    ["no lease", "POST", "e", { valueText: "v" }, "CONCORD_INVALID_ARGUMENT"],
    ["both a lease and a TTL", "POST", "e", { leaseId: HELD, ttlSeconds: 5 }, "CONCORD_INVALID_ARGUMENT"],
    ["an unknown lease", "POST", "e", { leaseId: HELD }, "CONCORD_LEASE_NOT_FOUND"],
    ["a wait that is too long", "POST", "e", { ttlSeconds: 5, waitMs: 60_001 }, "CONCORD_INVALID_ARGUMENT"],
    ["no name", "POST", "", { ttlSeconds: 5 }, "CONCORD_KEY_EMPTY"],
    ["a name of 1008 bytes", "POST", "e".repeat(1008), { ttlSeconds: 5 }, "CONCORD_INVALID_ARGUMENT"],
    ["a name that is not UTF-8", "POST", "%FF", { ttlSeconds: 5 }, "CONCORD_INVALID_ARGUMENT"],
    ["a proclamation without a token", "PUT", `e/${HELD}`, { valueText: "v" }, "CONCORD_INVALID_ARGUMENT"],
    ["a proclamation without a leader", "PUT", `e/${HELD}`, { fencingToken: 0 }, "CONCORD_INVALID_ARGUMENT"],
    ["a proclamation by a non-leader", "PUT", `e/${HELD}`, { fencingToken: 1 }, "CONCORD_ELECTION_NOT_LEADER"],
    ["a resignation without a token", "DELETE", `e/${HELD}`, undefined, "CONCORD_INVALID_ARGUMENT"],
  ] as const)("%s is rejected without effect", async (_what, method, path, body, code) => {
    expect((await rest.rejection(method, `/api/v1/elections/${path}`, body)).code).toBe(code);
    expect(server.node.machine.revision).toBe(1);
  });
});
