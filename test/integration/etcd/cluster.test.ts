import { describe, expect, test } from "vitest";
import { etcdForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const etcd = etcdForEach(server);

const add = (peerURLs: readonly string[]) => etcd.call("Cluster", "MemberAdd", { peerURLs, isLearner: true });

describe("Cluster", () => {
  test("a learner is added, promoted and removed", async () => {
    const added = await add(["http://127.0.0.1:2390"]);
    const member = { ID: "178", name: "", peerURLs: ["http://127.0.0.1:2390"], isLearner: true };
    expect(added).toMatchObject({ member, members: [{ ID: "161" }, member] });
    const promoted = await etcd.call("Cluster", "MemberPromote", { ID: 178 });
    expect(promoted.members).toMatchObject([{ ID: "161" }, { ID: "178", isLearner: false }]);
    const removed = await etcd.call("Cluster", "MemberRemove", { ID: 178 });
    expect(removed.members).toMatchObject([{ ID: "161" }]);
  });

  test.each<[string, readonly string[], number, string]>([
    ["no URL", [], 3, "etcdserver: given member URLs are invalid"],
    ["a URL with a path", ["http://127.0.0.1:1/x"], 3, "etcdserver: given member URLs are invalid"],
    ["a socket without a path", ["unix://"], 3, "etcdserver: given member URLs are invalid"],
    ["a URL without a scheme", ["127.0.0.1:1"], 3, "etcdserver: given member URLs are invalid"],
    ["an existing member's URL", ["http://127.0.0.1:2380"], 9, "etcdserver: Peer URLs already exists"],
  ])("adding a member with %s is rejected", async (_name, urls, code, details) => {
    await expect(add(urls)).rejects.toMatchObject({ code, details });
    expect((await etcd.call("Cluster", "MemberList", {})).members).toHaveLength(1);
  });

  test("a member's peer URLs can be updated, and it keeps its name and client URLs", async () => {
    await etcd.call("Cluster", "MemberUpdate", { ID: 161, peerURLs: ["http://127.0.0.1:2390"] });
    const { members } = await etcd.call("Cluster", "MemberList", {});
    const member = { ID: "161", name: "a", peerURLs: ["http://127.0.0.1:2390"], clientURLs: ["http://127.0.0.1:2379"] };
    expect(members).toMatchObject([member]);
    expect(await etcd.call("Cluster", "MemberUpdate", { ID: 161, peerURLs: member.peerURLs })).toMatchObject({
      members,
    });
  });

  test.each<[string, number, readonly string[], number, string]>([
    ["no peer URL", 161, [], 3, "etcdserver: given member URLs are invalid"],
    ["an invalid peer URL", 161, ["127.0.0.1:1"], 3, "etcdserver: given member URLs are invalid"],
    ["another member's peer URL", 161, ["http://127.0.0.1:2390"], 9, "etcdserver: Peer URLs already exists"],
  ])("an update with %s is rejected", async (_name, ID, peerURLs, code, details) => {
    await add(["http://127.0.0.1:2390"]);
    await expect(etcd.call("Cluster", "MemberUpdate", { ID, peerURLs })).rejects.toMatchObject({ code, details });
  });

  test("responses have no revision, as in etcd", async () => {
    expect((await etcd.call("Cluster", "MemberList", {})).header).toMatchObject({ member_id: "161", revision: "0" });
  });

  test("an unknown member cannot be promoted, updated or removed", async () => {
    for (const method of ["MemberPromote", "MemberUpdate", "MemberRemove"])
      for (const ID of [0, 5])
        await expect(etcd.call("Cluster", method, { ID, peerURLs: ["http://127.0.0.1:1"] })).rejects.toMatchObject({
          code: 5,
          details: "etcdserver: member not found",
        });
  });
});
