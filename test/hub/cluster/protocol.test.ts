import { readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { Hubs } from "../../../hub/cluster/hubs.ts";
import { HubCluster } from "../../support/hub/cluster.ts";

// The report is read from the source, so it would miss a call that is defined in a way that its generator does not know.
test("the report of the protocol lists exactly the calls that a hub defines", async () => {
  const definers = [vi.spyOn(Hubs.prototype, "atOwner"), vi.spyOn(Hubs.prototype, "atHub")];
  onTestFinished(() => definers.forEach((definer) => definer.mockRestore()));
  await (await HubCluster.open()).join();
  const defined = definers.flatMap(({ mock }) => mock.calls.map(([name]) => name));
  const report = readFileSync(new URL("../../../hub/cluster/protocol.txt", import.meta.url), "utf8");
  const listed = [...report.matchAll(/^call "(.*)"/gm)].map(([, name]) => name);
  expect(defined.sort()).toEqual(listed.sort());
});
