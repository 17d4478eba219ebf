import { describe, expect, test, vi } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import type { Outcome } from "../../../node/machine/commands.ts";
import { headerOf } from "../../../node/runtime/node-info.ts";
import type { Settled } from "../../../node/runtime/settled.ts";
import { put } from "../../model/machine-fixture.ts";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";
import { runningCluster } from "../../support/simulated/cluster.ts";
import type { SimMember } from "../../support/simulated/member.ts";
import { enableAuth } from "../fixtures.ts";

const TIMEOUT_MS = 5_000;

describe("a cluster in simulated time", () => {
  const isCutOff = ({ member }: SimMember): boolean => headerOf(member).isCutOff;

  test("when the leader is killed, no member is cut off, and reads, writes and renewals succeed", () => {
    const { members, until } = runningCluster();
    const leader = members.find(({ leads }) => leads)!;
    const { replica } = members.find((member) => member !== leader)!;
    const results: Settled<Outcome | undefined>[] = [];
    const note = (result: Settled<Outcome | undefined>): void => void results.push(result);
    replica.propose({ type: "leaseGrant", id: 1n, ttlSeconds: 60 }, TIMEOUT_MS, note);
    until(() => results.length === 1);
    // The leader dies before it has responded to a renewal.
    leader.holds = ({ type }) => type === "forwardReply";
    replica.renewals.renew(1n, TIMEOUT_MS, note);
    until(() => leader.held.length > 0);
    leader.restart();
    leader.holds = () => false;
    until(() => replica.core.leader === "");
    replica.barrier(TIMEOUT_MS, note);
    replica.propose(put("k", "v"), TIMEOUT_MS, note);
    until(() => results.length === 4 || members.some((member) => member !== leader && isCutOff(member)));
    expect(results.map(({ ok }) => ok)).toEqual([true, true, true, true]);
  });

  test.each(["leader", "follower"])("a %s that loses its network is cut off within 5 s, until it is back", (role) => {
    const { members, network, until, runFor } = runningCluster();
    const alone = members.find(({ leads }) => leads === (role === "leader"))!;
    const addressOf = ({ member }: SimMember): string => member.options.peerUrls[0]!;
    for (const other of members) {
      network.block(addressOf(alone), addressOf(other));
      network.block(addressOf(other), addressOf(alone));
    }
    runFor(5_000);
    expect(members.filter(isCutOff)).toEqual([alone]);
    network.heal();
    until(() => !isCutOff(alone));
  });
});

describe("during an election", () => {
  const HAS_LEADER = { hasleader: "true" };
  const key = Buffer.from("k");
  const server = serverForEach();
  const etcd = etcdForEach(server);

  test("calls and new streams that require a leader are served, until the member is cut off", async () => {
    server.node.situation.electing = true;
    await etcd.call("Lease", "LeaseGrant", { ID: 1, TTL: 60 }, HAS_LEADER);
    await etcd.call("Election", "Campaign", { name: Buffer.from("e"), lease: 1 }, HAS_LEADER);
    const watch = etcd.watch(HAS_LEADER);
    const renewals = etcd.stream("Lease", "LeaseKeepAlive", HAS_LEADER);
    const observer = etcd.serverStream("Election", "Observe", { name: Buffer.from("e") }, HAS_LEADER);
    const streams = [watch, renewals, observer];
    watch.send({ create_request: { key } });
    renewals.send({ ID: 1 });
    for (const stream of streams)
      expect(await Promise.race([stream.next(), stream.ended])).toHaveProperty("header.revision");
    const headers = { "grpc-metadata-hasleader": "true" };
    const body = JSON.stringify({ key: key.toString("base64") });
    expect((await fetch(`${server.url}/v3/kv/put`, { method: "POST", headers, body })).status).toBe(200);
    expect((await watch.next()).events).toHaveLength(1);

    server.node.situation.leaderless = true;
    for (const stream of streams)
      expect(await stream.ended).toMatchObject({ code: 14, details: "etcdserver: no leader" });
  });

  test("an open stream that requires a leader survives every check for one", async () => {
    const watch = etcd.watch(HAS_LEADER);
    watch.send({ create_request: { key } });
    await watch.next();
    server.node.situation.electing = true;
    const checks = vi.spyOn(server.node, "header");
    await expect.poll(() => checks.mock.calls.length).toBeGreaterThan(5);
    await etcd.call("KV", "Put", { key });
    expect(await Promise.race([watch.next(), watch.ended])).toHaveProperty("events");
  });

  test("a wrong password is reported as such", async () => {
    await enableAuth(server);
    server.node.situation.electing = true;
    await expect(etcd.call("Auth", "Authenticate", { name: "root", password: "x" })).rejects.toMatchObject({ code: 3 });
  });

  test("health probes report that no leader is known", async () => {
    server.node.situation.electing = true;
    expect(await (await fetch(`${server.url}/health`)).json()).toEqual({ health: "false", reason: "RAFT NO LEADER" });
    expect((await fetch(`${server.url}/readyz`)).status).toBe(503);
    expect(await etcd.call("Maintenance", "Status", {}, HAS_LEADER)).toMatchObject({
      leader: "0",
      errors: ["etcdserver: no leader"],
    });
  });

  // clientv3 gives up on a watch that is cancelled, and on one whose stream fails with "no leader".
  test.each([{}, HAS_LEADER])("a member that has not joined yet makes a watch fail over, with %o", async (metadata) => {
    Object.assign(server.node.situation, { state: "waiting", leaderless: true });
    vi.spyOn(server.node, "watch").mockImplementation(() => {
      throw new ConcordError("CONCORD_WAITING");
    });
    const watch = etcd.watch(metadata);
    watch.send({ create_request: { key } });
    expect(await Promise.race([watch.next(), watch.ended])).toMatchObject({
      code: 14,
      details: "etcdserver: this member has not joined a cluster yet",
    });
  });
});
