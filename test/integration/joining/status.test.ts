import { expect, onTestFinished, test } from "vitest";
import type { ClusterSettings } from "../../../node/contract/cluster/settings.ts";
import type { ClusterStatus } from "../../../node/contract/cluster/status.ts";
import { Concord } from "../../../node/index.ts";
import { runCommand } from "../../support/command.ts";
import { freePort } from "../../support/free-port.ts";
import { temporaryFolder } from "../../support/folder.ts";

const SECRET = "a secret that no page or command shows";

async function open(name: string, port: number, seeds: readonly number[], dataDir?: string): Promise<Concord> {
  const join = seeds.map((seed) => `127.0.0.1:${seed}`);
  const store = await Concord.open({
    name,
    ...(dataDir === undefined ? { memory: true } : { dataDir }),
    listenClientUrls: name === "a" ? ["http://127.0.0.1:0"] : [],
    cluster: { join, size: 1, secret: SECRET, listenPeerUrls: [`https://127.0.0.1:${port}`] },
  });
  onTestFinished(() => store.close());
  return store;
}

const outputOf = async ({ clientUrls }: Concord, ...argv: string[]): Promise<string> =>
  (await runCommand(argv, { endpoints: clientUrls[0] })).out;

const get = async <T>({ clientUrls }: Concord, path: string): Promise<T> =>
  (await (await fetch(`${clientUrls[0]}/api/v1/${path}`)).json()) as T;

test("the commands, the console's data and the metrics show a spare, and why it is gone", async () => {
  const [seed, port] = [await freePort(), await freePort()];
  const a = await open("a", seed, [seed]);
  // The history begins once the member has been seen to be caught up.
  await get(a, "cluster");
  const b = await open("b", port, [seed]);
  await expect.poll(() => outputOf(a, "status")).toMatch(/^b +spare +\d+\.\d+/m);
  expect(await outputOf(a, "status")).not.toContain("promote");
  expect(await outputOf(a, "members", "list")).toMatch(/ b +spare [^]*1 voter and 1 spare; the configured size is 1/);
  expect(await outputOf(a, "status", "--cluster", "--output=json")).not.toContain('"error"');
  const settings = await get<ClusterSettings>(a, "cluster/settings");
  expect(settings.settings.find(({ name }) => name === "cluster.size")?.values[0]).toMatchObject({ value: 1 });
  expect(JSON.stringify(settings)).not.toContain(SECRET);

  await b.close();
  await expect.poll(() => outputOf(a, "status")).toContain("Recent departures, oldest first:\n  b shut down\n");
  await expect
    .poll(async () => (await get<ClusterStatus>(a, "cluster")).history?.events)
    .toContainEqual(expect.objectContaining({ type: "memberRemoved", member: "b", reason: "closed" }));
  const metrics = await (await fetch(`${a.clientUrls[0]}/metrics`)).text();
  expect(metrics).toContain('concord_cluster_changes_total{change="remove",reason="closed"} 1');
  expect(metrics).toContain("concord_cluster_size 1");
});

test("a second cluster with the same secret is a finding and a metric", async () => {
  const [first, second] = [await freePort(), await freePort()];
  const dataDir = temporaryFolder();
  // Each founds its cluster before it learns of the other.
  await (await open("a", first, [first], dataDir)).close();
  const other = await open("other", second, [second]);
  const a = await open("a", first, [first, second], dataDir);
  await expect
    .poll(() => outputOf(a, "status"))
    .toContain(`A second cluster has the same secret: ${other.status().clusterId}`);
  expect(await a.metrics()).toContain("concord_cluster_others 1");
});
