import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { NameServer } from "../../../test/support/network/name-server.ts";
import { SILENT_LOGGER } from "../../../test/support/silent-logger.ts";
import type { Discovery, Found } from "../discovery.ts";
import { NameResolver } from "../tcp/resolver.ts";
import { NetworkDiscovery, type NetworkDiscoveryOptions } from "./network-discovery.ts";
import { temporaryFolder } from "../../../test/support/folder.ts";

const directory = temporaryFolder();
const files = { hosts: join(directory, "hosts"), resolv: join(directory, "resolv.conf") };
writeFileSync(files.hosts, "127.0.0.7 listed\n127.0.0.8 listed\n");
writeFileSync(files.resolv, "search shop.svc.test svc.test\noptions ndots:5\n");
const addresses: Record<string, string> = { "app.svc.test": "127.0.0.2 127.0.0.3 0:0:0:0:0:0:0:1" };
const server = await NameServer.start({
  addresses,
  services: { "_peer._tcp.app.shop.svc.test": [{ host: "app.svc.test", port: 2391 }] },
  failing: ["broken.shop.svc.test"],
});
afterAll(() => server.close());

function discover(entries: readonly string[], options: Partial<NetworkDiscoveryOptions> = {}): Discovery {
  return new NetworkDiscovery({
    join: entries,
    size: 3,
    token: "",
    secret: undefined,
    advertiseUrls: [],
    listenUrls: () => ["https://0.0.0.0:2390"],
    logger: SILENT_LOGGER,
    resolver: new NameResolver({ files, servers: [server.address] }),
    ...options,
  });
}

const find = (discovery: Discovery, known: readonly string[] = []): Promise<Found> =>
  new Promise((resolve) => discovery.find(known, resolve));

it.each([
  [
    ["127.0.0.2:1", "[::1]:2", "app:3", "https://127.0.0.2:1"],
    ["127.0.0.2:1", "[::1]:2", "app:3"],
  ],
  [["dns://app:1"], ["127.0.0.2:1", "127.0.0.3:1", "[::1]:1"]],
  [["dns://listed:1"], ["127.0.0.7:1", "127.0.0.8:1"]],
  [["srv://_peer._tcp.app"], ["app.svc.test:2391"]],
])("%j finds its replicas through the search list, and the address that reaches them", async (entries, found) => {
  const discovery = discover(entries);
  expect(discovery.ownUrls).toEqual([]);
  expect(await find(discovery)).toEqual({ urls: found.map((each) => `https://${each}`), problems: [] });
  expect(discovery.ownUrls).toEqual(["https://127.0.0.1:2390"]);
});

it("a name is looked up in each search, and an empty answer is a problem with a hint", async () => {
  const discovery = discover(["dns://late:1"]);
  const problems = [expect.stringMatching(/no address for "late".*publishNotReadyAddresses/) as string];
  expect(await find(discovery)).toEqual({ urls: [], problems });
  expect(discovery.ownUrls).toEqual([]);
  addresses["late.svc.test"] = "127.0.0.4";
  expect(await find(discovery)).toEqual({ urls: ["https://127.0.0.4:1"], problems: [] });
  addresses["late.svc.test"] = "";
  expect(await find(discovery)).toEqual({ urls: [], problems });
  expect(discovery.ownUrls).toEqual(["https://127.0.0.1:2390"]);
});

it("a failed lookup is a problem, also beside a source that works", async () => {
  expect(await find(discover(["dns://broken", "srv://broken", "srv://missing", "127.0.0.2"]))).toEqual({
    urls: ["https://127.0.0.2:2380"],
    problems: [
      expect.stringContaining('lookup of "broken" failed (ESERVFAIL)'),
      expect.stringContaining('lookup of "broken" failed (ESERVFAIL)'),
      expect.stringMatching(/no SRV record for "missing".*publishNotReadyAddresses/),
    ],
  });
});

it("advertised URLs come first, and then a listen URL with a specific host", async () => {
  const listenUrls = (): string[] => ["https://127.0.0.9:2390"];
  const advertised = discover(["missing"], { listenUrls, advertiseUrls: ["https://app:1"] });
  const listening = discover(["missing"], { listenUrls });
  for (const each of [advertised, listening])
    expect(await find(each)).toEqual({ urls: ["https://missing:2380"], problems: [] });
  expect([advertised.ownUrls, listening.ownUrls]).toEqual([["https://app:1"], ["https://127.0.0.9:2390"]]);
});

it("a replica that calls reveals the own address, but loopback waits for a seed that does not resolve yet", async () => {
  const discovery = discover(["missing"]);
  expect((await find(discovery)).problems).toEqual([expect.stringContaining("cannot determine its own address")]);
  let searches = 1;
  for (; discovery.ownUrls.length === 0; searches += 1) await find(discovery, ["https://127.0.0.2:1", "no URL"]);
  expect([searches, discovery.ownUrls]).toEqual([10, ["https://127.0.0.1:2390"]]);
});

it("a search does not finish after close", async () => {
  const [discovery, results] = [discover(["127.0.0.2"]), [] as Found[]];
  discovery.find([], (found) => results.push(found));
  discovery.close();
  await find(discover(["dns://app"]));
  expect(results).toEqual([]);
});

it("multicast needs a secret", () => {
  expect(() => discover(["multicast://"])).toThrow("set a secret");
});
