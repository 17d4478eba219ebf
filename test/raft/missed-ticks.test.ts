import { expect, test } from "vitest";
import { Cluster } from "./cluster.ts";

test("ticks that a busy member missed make its heartbeat due, but start no election", () => {
  const cluster = new Cluster(["a", "b", "c"]);
  cluster.elect("a");
  for (const id of ["a", "b"]) cluster.member(id).core.step({ type: "tick", missed: 1000 });
  expect(cluster.sent("a").map(({ to }) => to)).toEqual(["b", "c"]);
  expect([cluster.member("a").core.role, cluster.sent("b")]).toEqual(["leader", []]);
});
