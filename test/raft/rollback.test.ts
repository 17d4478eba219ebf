import { expect, test } from "vitest";
import type { MemberId } from "../../node/raft/types.ts";
import { Cluster, diskWithTerms, ELECTION_TIMEOUT, NOTHING_KNOWN } from "./cluster.ts";
import { type Disk, diskOf } from "./member.ts";

const IDS = ["1", "2", "3"];

/** Elects member 1, and gives `id` back the disk that it had before two writes. */
function rolledBack(cluster: Cluster, id: MemberId): Cluster {
  cluster.elect("1");
  const image = structuredClone(cluster.member(id).disk);
  cluster.propose("1", "a", "b");
  cluster.settle();
  restore(cluster, id, image);
  return cluster;
}

function restore(cluster: Cluster, id: MemberId, image: Disk): void {
  Object.assign(cluster.member(id).disk, image);
  cluster.member(id).restart();
}

function run(cluster: Cluster, ticks: number, ids: readonly MemberId[] = ["1"]): void {
  for (let tick = 0; tick < ticks; tick += 1) {
    for (const id of ids) cluster.tick(id);
    cluster.settle();
  }
}

function grantsVote(cluster: Cluster, id: MemberId): boolean {
  const request = { term: 9, preVote: false, lastIndex: 9, lastTerm: 8, transfer: true, known: NOTHING_KNOWN };
  cluster.receive("2", id, { type: "voteRequest", ...request });
  return cluster.sent(id).some(({ message }) => message.type === "voteResponse" && message.granted);
}

test("a voter that has lost acknowledged entries is dismissed, even while nothing is written", () => {
  const cluster = rolledBack(new Cluster(IDS), "3");
  run(cluster, 4);
  expect(cluster.status("1").peers[1]).toMatchObject({ id: "3", replication: "rolledBack", active: false });
  expect(cluster.member("3").core.rollback).toBe("dismissed");
  expect(grantsVote(cluster, "3")).toBe(false);
});

test("the leader finds the loss from a rejected append alone", () => {
  const cluster = rolledBack(new Cluster(IDS), "3");
  cluster.propose("1", "c");
  cluster.settle();
  expect(cluster.status("1").peers[1]?.replication).toBe("rolledBack");
});

test("an old rejection that arrives late, and a repeated response to the query, prove nothing", () => {
  const cluster = new Cluster(IDS);
  cluster.elect("1");
  cluster.propose("1", "a", "b");
  cluster.settle();
  const rejection = { term: 1, index: 1, refused: true, hintIndex: 0, hintTerm: 0, needSnapshot: false };
  cluster.receive("3", "1", { type: "appendResponse", ...rejection });
  for (const { to, message } of cluster.sent("1")) cluster.receive("1", to, message);
  const responses = cluster.sent("3");
  expect(responses).toHaveLength(1);
  for (const text of ["c", "d"]) {
    for (const { message } of responses) cluster.receive("3", "1", message);
    cluster.propose("1", text);
    cluster.settle();
  }
  expect(cluster.status("1").peers[1]).toMatchObject({ match: 5, replication: undefined });
});

test("a tail that the leader had replaced is not committed when a rollback brings it back", () => {
  const image = diskWithTerms(IDS, [1, 1, 1, 1]);
  const disks = { "1": diskWithTerms(IDS, [1, 2]), "2": diskWithTerms(IDS, [1, 2]), "3": structuredClone(image) };
  const cluster = new Cluster(IDS, {}, disks);
  cluster.elect("1");
  restore(cluster, "3", image);
  run(cluster, 2);
  expect(cluster.member("3").texts).toEqual([]);
  cluster.propose("1", "a");
  run(cluster, 4);
  expect(cluster.member("3").core.rollback).toBe("dismissed");
});

test("a learner keeps its ID, and gets the entries again", () => {
  const configuration = { voters: ["1", "2"], learners: ["3"] };
  const cluster = new Cluster(IDS, {}, Object.fromEntries(IDS.map((id) => [id, diskOf(configuration)])));
  run(rolledBack(cluster, "3"), 4);
  expect(cluster.member("3")).toMatchObject({ texts: ["a", "b"], core: { rollback: undefined } });
});

test("one of two voters keeps its ID, and catches up after an election", () => {
  const cluster = rolledBack(new Cluster(["1", "2"]), "2");
  run(cluster, 6 * ELECTION_TIMEOUT, ["1", "2"]);
  expect(cluster.status("1")).toMatchObject({ role: "leader", term: 2 });
  expect(cluster.member("2")).toMatchObject({ texts: ["a", "b"], core: { rollback: undefined } });
});

test("a voter that the cluster cannot spare keeps its ID, and does not vote until it has caught up", () => {
  const cluster = rolledBack(new Cluster(IDS), "3");
  const image = structuredClone(cluster.member("3").disk);
  cluster.isolated.add("3").add("2");
  // The leader last heard from member 2 an election timeout ago, but never misses a quorum.
  for (let tick = 0; tick < ELECTION_TIMEOUT; tick += 1) {
    cluster.receive("3", "1", { type: "heartbeatResponse", term: 1, round: 0, needSnapshot: false });
    run(cluster, 1);
  }
  cluster.isolated.delete("3");
  run(cluster, 4 * ELECTION_TIMEOUT, ["1", "3"]);
  expect(cluster.member("3")).toMatchObject({ disk: image, core: { rollback: "behind", leader: "" } });
  cluster.isolated.clear();
  cluster.tick("2", ELECTION_TIMEOUT);
  run(cluster, 4 * ELECTION_TIMEOUT);
  expect(cluster.member("3").texts).toEqual(["a", "b"]);
  expect(grantsVote(cluster, "3")).toBe(true);
});

test("without the leader, no member can tell a lost acknowledgement from an entry that never arrived", () => {
  const withoutLeader = (hasAcknowledged: boolean): Cluster => {
    const cluster = new Cluster(IDS);
    cluster.elect("1");
    run(cluster, 2);
    const image = structuredClone(cluster.member("3").disk);
    cluster.isolated.add("2");
    if (!hasAcknowledged) cluster.isolated.add("3");
    cluster.propose("1", "a");
    cluster.settle();
    expect(cluster.member("1").texts).toEqual(hasAcknowledged ? ["a"] : []);
    cluster.isolated.clear();
    cluster.isolated.add("1");
    if (hasAcknowledged) restore(cluster, "3", image);
    else cluster.member("3").restart();
    return cluster;
  };
  const [reverted, restarted] = [withoutLeader(true), withoutLeader(false)];
  for (const id of ["2", "3"]) expect(reverted.member(id).disk).toEqual(restarted.member(id).disk);
  // Two of three members must be able to elect a leader after a restart, so they also do after a rollback.
  for (const cluster of [reverted, restarted]) {
    run(cluster, 2 * ELECTION_TIMEOUT, ["2"]);
    expect(cluster.status("2").role).toBe("leader");
  }
});
