import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { type Feature, FEATURE_LEVELS, OLDEST_PEER } from "../../../hub/cluster/features.ts";
import { op } from "../../../node/client/store/operations.ts";
import { type ClusterHub, HubCluster } from "../../support/hub/cluster.ts";

const KEY = "hub/data/cluster/hubs/older";
const OWNERS = "hub/data/cluster/owners/";
/** The entry that a hub of 0.6.0 writes. */
const OLDER = { version: "0.6.0", reads: 3, features: 4, state: "active", url: "http://127.0.0.1:1" };

const logged = ({ log }: ClusterHub) => log.filter(({ event }) => event === "hub.peer_too_old");
const owned = ({ engine }: ClusterHub) => engine.status().ownedPartitions;

test("a hub does not start beside older ones, and changes nothing", async () => {
  const cluster = await HubCluster.open();
  await cluster.store.put(KEY, JSON.stringify(OLDER));
  await cluster.store.put(`${KEY}2`, JSON.stringify({ version: "0.2.0", reads: 2, state: "starting" }));
  const { revision } = cluster.store.status();
  await expect(cluster.join()).rejects.toMatchObject({
    code: "CONCORD_MEMBERS_TOO_OLD",
    message: expect.stringContaining(
      "http://127.0.0.1:1 (0.6.0), one that is starting (0.2.0). Upgrade them to 0.7.0 first",
    ) as string,
  });
  expect(cluster.store.status().revision).toBe(revision);
  expect(readdirSync(cluster.directory)).toEqual([]);
});

test("a hub starts once the registration of a killed older hub has expired", async () => {
  const cluster = await HubCluster.open();
  await cluster.store.put(KEY, JSON.stringify(OLDER), { lease: (await cluster.store.lease(2)).id });
  const hub = await cluster.join();
  expect([owned(hub), logged(hub)]).toEqual([4, []]);
});

test("a hub starts beside one of the oldest release that it supports", async () => {
  const cluster = await HubCluster.open();
  const row = { version: OLDEST_PEER, reads: 3, features: FEATURE_LEVELS[OLDEST_PEER], state: "starting" };
  await cluster.store.put(KEY, JSON.stringify(row));
  expect(logged(await cluster.join())).toEqual([]);
});

test("an older hub that joins later is reported once, and gets no partition when another hub leaves", async () => {
  const cluster = await HubCluster.open();
  const a = await cluster.join();
  const b = await cluster.join();
  await cluster.store.put(KEY, JSON.stringify(OLDER));
  await expect.poll(() => [a, b].flatMap(logged)).toHaveLength(2);
  await b.leave();
  expect(owned(a)).toBe(4);
  expect(logged(a)).toMatchObject([{ level: "error", url: OLDER.url, version: "0.6.0" }]);
});

test("the partitions that an older hub has locked are taken back, with their changes", async () => {
  const cluster = await HubCluster.open();
  const hub = await cluster.join();
  await hub.engine.append("ann", [{ text: "one" }]);
  const locks = [0, 1, 2, 3].map((serial) => op.put(OWNERS + String(serial), JSON.stringify({ hub: "older", serial })));
  const { revision } = await cluster.store.txn({ then: [op.put(KEY, JSON.stringify(OLDER)), ...locks] });
  const retaken = async () =>
    (await cluster.store.list({ prefix: OWNERS })).filter((row) => row.modRevision > revision);
  await expect.poll(retaken).toHaveLength(4);
  await hub.engine.append("ann", [{ text: "two" }]);
  expect((await hub.engine.list("ann")).items.map(({ text }) => text)).toEqual(["two", "one"]);
});

test("a feature is unavailable while a hub that lacks it is registered", async () => {
  const cluster = await HubCluster.open();
  const { hubs } = (await cluster.join()).engine;
  const feature: Feature = { since: "0.7.0", subject: "A poll" };
  await cluster.store.put(KEY, JSON.stringify(OLDER));
  await expect.poll(() => hubs.supports(feature)).toBe(false);
  expect(() => hubs.require(feature)).toThrow("A poll needs a newer version of these hubs: http://127.0.0.1:1 (0.6.0)");
  await cluster.store.delete(KEY);
  await expect.poll(() => hubs.supports(feature)).toBe(true);
  expect(() => hubs.require(feature)).not.toThrow();
});

test("a call that another hub does not know fails with the next step", async () => {
  const cluster = await HubCluster.open();
  const a = await cluster.join();
  const b = await cluster.join();
  const poll = a.engine.hubs.atHub("poll", () => Promise.resolve());
  await expect(poll(b.url, undefined)).rejects.toThrow('Another hub does not support "poll" yet. Finish the upgrade');
});
