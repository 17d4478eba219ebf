import { expect, test } from "vitest";
import { Cluster, ELECTION_TIMEOUT } from "./cluster.ts";

function ledByA(ids = ["a", "b", "c"]) {
  const cluster = new Cluster(ids);
  cluster.elect("a");
  return cluster;
}

/** Lets time pass at `a`, which keeps getting proposals. The disks of the `stalled` members finish no write. */
function run(cluster: Cluster, ticks: number, stalled: readonly string[]) {
  for (let tick = 0; tick < ticks; tick += 1) {
    cluster.tick("a");
    cluster.propose("a", "x");
    for (const [from, member] of cluster.members) {
      if (!stalled.includes(from)) member.settle();
      else if (member.core.hasReady()) member.takeReady();
      for (const { to, message } of member.outbox.splice(0)) cluster.receive(from, to, message);
    }
  }
}

test("a leader whose disk hangs hands over, and the others commit without it", () => {
  const cluster = ledByA();
  run(cluster, 3 * ELECTION_TIMEOUT, ["a"]);
  expect(cluster.status("b").role).toBe("leader");
  cluster.propose("b", "after");
  run(cluster, 3, ["a"]);
  expect(cluster.member("c").texts.at(-1)).toBe("after");
});

test("a leader whose disk is slow but keeps writing stays", () => {
  const cluster = ledByA();
  for (let write = 0; write < 5; write += 1) {
    run(cluster, ELECTION_TIMEOUT, ["a"]);
    cluster.member("a").persistNext();
  }
  expect([cluster.status("a").role, cluster.member("a").core.transferring]).toEqual(["leader", false]);
});

test.each([
  ["another disk hangs too", ["a", "b", "c"], ["a", "b"]],
  ["there are only two voters", ["a", "b"], ["a"]],
])("a leader whose disk hangs stays if no majority could go on without it: %s", (_, ids, stalled) => {
  const cluster = ledByA(ids);
  run(cluster, 5 * ELECTION_TIMEOUT, stalled);
  expect([cluster.status("a").role, cluster.member("a").core.transferring]).toEqual(["leader", false]);
});
