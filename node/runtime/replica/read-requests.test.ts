import { expect, test } from "vitest";
import { ReadRequests } from "./read-requests.ts";

function requests(): { reads: ReadRequests; responses: string[]; add: (name: string, deadline?: number) => void } {
  const reads = new ReadRequests(100);
  const responses: string[] = [];
  const add = (name: string, deadline = 1_000): void =>
    reads.add(deadline, (result) => responses.push(`${name} ${result.ok ? "ok" : result.error.code}`));
  return { reads, responses, add };
}

test("reads from one event loop iteration share a confirmation, and wait until its index is applied", () => {
  const { reads, responses, add } = requests();
  add("a");
  add("b");
  const context = reads.assignContext();
  add("c");
  reads.confirmed(context, 7);
  reads.applied(6);
  expect(responses).toEqual([]);
  reads.applied(7);
  expect(responses).toEqual(["a ok", "b ok"]);
  expect(reads.unresolved).toBe(1);
});

test("reads are retried after the leader is lost", () => {
  const { reads, responses, add } = requests();
  add("a");
  const lost = reads.assignContext();
  reads.failed(lost);
  expect(reads.collected).toBe(1);
  const again = reads.assignContext();
  expect(again).not.toBe(lost);
  reads.confirmed(lost, 1);
  reads.applied(5);
  expect(responses).toEqual([]);
  reads.confirmed(again, 5);
  reads.applied(5);
  expect(responses).toEqual(["a ok"]);
});

test("a read fails at its deadline, at any stage", () => {
  const { reads, responses, add } = requests();
  add("confirmed", 10);
  reads.confirmed(reads.assignContext(), 9);
  add("asked", 10);
  reads.assignContext();
  add("collected", 10);
  add("later", 20);
  reads.expire(10, { noLeader: "No leader", isLost: false });
  expect(responses.sort()).toEqual([
    "asked CONCORD_NO_LEADER",
    "collected CONCORD_NO_LEADER",
    "confirmed CONCORD_NO_LEADER",
  ]);
  reads.stop();
  expect(responses.at(-1)).toBe("later CONCORD_STOPPED");
  expect(reads.unresolved).toBe(0);
});
