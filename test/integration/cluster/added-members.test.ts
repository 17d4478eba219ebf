import { beforeEach, expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../../node/client/admin-client.ts";
import type { NodeServer } from "../../../node/server.ts";
import { STEADY_LEADER } from "../../support/server-cluster.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { until } from "../../support/wait.ts";
import { allocate, initialCluster, type MemberAddress, memberAt } from "../fixtures.ts";

// These tests add and remove members in the way that runbooks and scripts for etcd do.

interface MemberMessage {
  readonly ID: string;
  readonly name?: string;
  readonly peerURLs: readonly string[];
  readonly isLearner?: boolean;
}

interface Reply {
  readonly member?: MemberMessage;
  readonly members?: readonly MemberMessage[];
  readonly leader?: string;
  readonly message?: string;
}

let directory: string;

beforeEach(() => {
  directory = temporaryFolder();
});

async function start(at: MemberAddress, list: readonly MemberAddress[], flags: readonly string[]): Promise<NodeServer> {
  const server = memberAt(directory, at, list.length === 0 ? flags : [initialCluster(list), ...flags]);
  onTestFinished(() => server.stop());
  await server.start();
  return server;
}

async function call({ client }: MemberAddress, method: string, request: object): Promise<Reply> {
  const response = await fetch(`${client}/v3/${method}`, { method: "POST", body: JSON.stringify(request) });
  return (await response.json()) as Reply;
}

const listed = async (at: MemberAddress): Promise<readonly MemberMessage[]> =>
  (await call(at, "cluster/member/list", {})).members ?? [];
const put = (at: MemberAddress): Promise<Reply> => call(at, "kv/put", { key: btoa("k"), value: btoa("v") });

test("members can be added before they start, and keep the ids that they were assigned", async () => {
  const [a, b, c, never] = [await allocate("a"), await allocate("b"), await allocate("c"), await allocate("never")];
  await start(a, [a], ["--initial-cluster-token=custom-token"]);
  await expect.poll(() => put(a)).toHaveProperty("header");
  const gone = await call(a, "cluster/member/add", { peerURLs: [never.peer] });
  const voter = await call(a, "cluster/member/add", { peerURLs: [b.peer] });
  const learner = await call(a, "cluster/member/add", {
    peerURLs: [never.peer.replace("127.0.0.1", "127.0.0.2")],
    isLearner: true,
  });
  expect(voter.member).toMatchObject({ peerURLs: [b.peer] });
  expect(voter.member?.isLearner ?? false).toBe(false);
  expect(learner.member).toMatchObject({ isLearner: true });
  expect(await call(a, "cluster/member/add", { peerURLs: [b.peer] })).toMatchObject({
    message: "etcdserver: Peer URLs already exists",
  });
  // Writes and further additions do not need the new member to be running, and its address can be corrected.
  expect(await put(a)).toHaveProperty("header");
  const moved = await call(a, "cluster/member/update", { ID: learner.member?.ID, peerURLs: [c.peer] });
  expect(moved.members).toContainEqual(expect.objectContaining({ ID: learner.member?.ID, peerURLs: [c.peer] }));

  const list = [a, b, c];
  for (const joins of [c, b]) await start(joins, list, ["--initial-cluster-state=existing"]);
  await until(async () => {
    const members = await listed(a);
    expect(members.find(({ name }) => name === "b")).toMatchObject({ ID: voter.member?.ID, peerURLs: [b.peer] });
    expect(members.find(({ name }) => name === "b")?.isLearner ?? false).toBe(false);
    expect(members.find(({ name }) => name === "c")).toMatchObject({ ID: learner.member?.ID, isLearner: true });
    return true;
  });
  expect(await put(b)).toHaveProperty("header");
  await until(async () => {
    const { members } = await call(b, "cluster/member/promote", { ID: learner.member?.ID });
    expect(members?.find(({ name }) => name === "c")?.isLearner ?? false).toBe(false);
    return true;
  });
  const left = await call(b, "cluster/member/remove", { ID: gone.member?.ID });
  expect(left.members?.map(({ name }) => name).sort()).toEqual(["a", "b", "c"]);
});

test("a member added as a voter never responds as a learner, unlike one added as a learner", async () => {
  const [a, b, c] = [await allocate("a"), await allocate("b"), await allocate("c")];
  const rejection = "etcdserver: rpc not supported for learner";
  await start(a, [a], []);
  await expect.poll(() => put(a)).toHaveProperty("header");
  await call(a, "cluster/member/add", { peerURLs: [b.peer] });
  await call(a, "cluster/member/add", { peerURLs: [c.peer], isLearner: true });
  for (const joins of [c, b]) await start(joins, [a, b, c], ["--initial-cluster-state=existing"]);
  const votes = async (): Promise<boolean> =>
    (await listed(a)).some(({ name, isLearner }) => name === "b" && isLearner !== true);
  // The loop does not pause, so that requests arrive between the member's joining and its promotion.
  while (!(await votes())) expect((await put(b)).message).not.toBe(rejection);
  await expect.poll(() => put(c)).toMatchObject({ message: rejection });
});

test("a learner is in the member list once it is ready, and the first promotion request succeeds", async () => {
  const [a, b] = [await allocate("a"), await allocate("b")];
  await (await start(a, [a], [STEADY_LEADER])).ready();
  const { member } = await call(a, "cluster/member/add", { peerURLs: [b.peer], isLearner: true });
  expect(await call(a, "cluster/member/promote", { ID: member?.ID })).toMatchObject({
    message: "etcdserver: can only promote a learner member which is in sync with leader",
  });
  await (await start(b, [a, b], [STEADY_LEADER, "--initial-cluster-state=existing"])).ready();
  expect(await listed(a)).toContainEqual(expect.objectContaining({ name: "b", clientURLs: [b.client] }));
  const { members } = await call(a, "cluster/member/promote", { ID: member?.ID });
  expect(members?.map(({ isLearner = false }) => isLearner)).toEqual([false, false]);
});

test("members bootstrap a cluster and join it over Unix sockets", async () => {
  const atSocket = async (name: string): Promise<MemberAddress> => ({
    ...(await allocate(name)),
    peer: `unix://${directory}/${name}.sock`,
  });
  const [a, b, c] = [await atSocket("a"), await atSocket("b"), await atSocket("c")];
  await Promise.all([a, b].map(async (each) => (await start(each, [a, b], [STEADY_LEADER])).ready()));
  await call(b, "cluster/member/add", { peerURLs: [c.peer] });
  await (await start(c, [a, b, c], [STEADY_LEADER, "--initial-cluster-state=existing"])).ready();
  expect(await put(c)).toHaveProperty("header");
  expect((await listed(c)).flatMap(({ peerURLs }) => peerURLs).sort()).toEqual([a.peer, b.peer, c.peer]);
});

test("a waiting member joins a cluster that has a custom cluster token", async () => {
  const [a, b] = [await allocate("a"), await allocate("b")];
  await start(a, [a], ["--initial-cluster-token=custom-token"]);
  await start(b, [], ["--start-mode=wait"]);
  await using admin = new AdminClient(a.client);
  const { members } = await until(() => admin.addLearner({ name: "b", peerUrls: [b.peer] }));
  await until(() => admin.promote(members.find(({ name }) => name === "b")?.id ?? ""));
  await expect.poll(() => put(b)).toHaveProperty("header");
});

test("the leader can be removed through itself or another member, and the response has the new member list", async () => {
  const places = [await allocate("a"), await allocate("b"), await allocate("c")];
  await Promise.all(
    places.map(async (each) => {
      await (await start(each, places, [])).ready();
      expect(await listed(each)).toContainEqual(
        expect.objectContaining({ name: each.name, clientURLs: [each.client] }),
      );
    }),
  );
  const remaining = new Map(places.map((each) => [each.name, each]));
  for (const asksItself of [false, true]) {
    const leader = await until(async () => {
      const [some] = remaining.values();
      const [status, members] = [await call(some!, "maintenance/status", {}), await listed(some!)];
      const found = remaining.get(members.find(({ ID }) => ID === status.leader)?.name ?? "");
      expect(found).toBeDefined();
      return { ...found!, id: status.leader };
    });
    const others = [...remaining.values()].filter(({ name }) => name !== leader.name);
    const response = await call(asksItself ? leader : others[0]!, "cluster/member/remove", { ID: leader.id });
    expect(response.members?.map(({ name }) => name).sort()).toEqual(others.map(({ name }) => name).sort());
    remaining.delete(leader.name);
  }
  const [last] = remaining.values();
  await expect.poll(async () => await put(last!)).toHaveProperty("header");
  const [own] = await listed(last!);
  expect(await call(last!, "cluster/member/remove", { ID: own?.ID })).toMatchObject({
    message: "etcdserver: re-configuration failed due to not enough started members",
  });
  expect(await call(last!, "cluster/member/remove", { ID: "1" })).toMatchObject({
    message: "etcdserver: member not found",
  });
});
