import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterSettings } from "../../../node/contract/cluster/settings.ts";
import type { ClusterStatus } from "../../../node/contract/cluster/status.ts";
import { Concord } from "../../../node/index.ts";
import { freeUrl } from "../../support/free-port.ts";

const TOKEN = "a-token-that-stays-here";
let stores: Concord[] = [];

const get = async <T>(path: string): Promise<T> =>
  (await (await fetch(`${stores[0]!.clientUrls[0]}/api/v1/${path}`)).json()) as T;

beforeAll(async () => {
  const members = await Promise.all(["r1", "r2", "r3"].map(async (name) => ({ name, peerUrls: [await freeUrl()] })));
  const own = [{ listenClientUrls: ["http://127.0.0.1:0"] }, {}, { quotaBytes: 5_000_000 }];
  stores = await Promise.all(
    members.map(({ name }, at) => Concord.open({ name, memory: true, cluster: { members, token: TOKEN }, ...own[at] })),
  );
});
afterAll(() => Promise.all(stores.map((store) => store.close())));

test("the status has the details and the watches of members that serve no clients", async () => {
  await using _first = await stores[0]!.live("flags/");
  await using _second = await stores[1]!.live("flags/");
  const watches = async () => (await get<ClusterStatus>("cluster")).members.map(({ details }) => details?.watches);
  await expect.poll(watches).toEqual([1, 1, 0]);
  expect(await stores[1]!.metrics()).toContain("concord_watches_open 1");
  const { health, members } = await get<ClusterStatus>("cluster");
  expect(health.members.map(({ state }) => state)).toEqual(["running", "running", "running"]);
  const [first, second, third] = members.map(({ details }) => details?.settingsHash);
  expect([second === first, third === first]).toEqual([true, false]);
});

test("the settings are the options of each member, without the token", async () => {
  await expect.poll(async () => (await get<ClusterSettings>("cluster/settings")).missing).toEqual([]);
  const { settings } = await get<ClusterSettings>("cluster/settings");
  const named = (name: string) => settings.find((setting) => setting.name === name);
  expect(named("name")?.values).toContainEqual({ member: "r2", from: "option", value: "r2" });
  expect(named("quotaBytes")?.values).toContainEqual({ member: "r1", from: "default", value: 2 ** 30 });
  expect(settings.filter(({ differs }) => differs).map(({ name }) => name)).toEqual(["quotaBytes"]);
  expect(named("cluster.token")).toMatchObject({ isSecret: true });
  expect(JSON.stringify(settings)).not.toContain(TOKEN);
});
