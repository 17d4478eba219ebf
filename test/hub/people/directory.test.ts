import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connect } from "../../../hub/client/index.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import { History } from "../../../hub/history/index.ts";
import type { PeopleOptions, PersonInfo } from "../../../hub/history/model/schema.ts";
import { Release } from "../../compat/released/release.ts";
import { allPages } from "../../support/hub/reading.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { sized } from "../../support/depth.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";
import { ignore } from "../../../common/concurrency.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { of, openShop, type Shop } from "../../support/hub/shop.ts";

const ask = (engine: Engine, name: string, minutesAgo = 0) =>
  engine.append(name, [{ role: "user", text: "Hello?", time: new Date(Date.now() - 60_000 * minutesAgo) }]);

async function namesOf(engine: Pick<Engine, "people">, options: PeopleOptions = {}): Promise<string[]> {
  const people = await allPages((cursor) => engine.people({ sort: "active", ...options, cursor }));
  return people.map(({ name }) => name);
}

/** Waits until a start would trust the saved entries. */
const confirmed = (rig: TestHistory) =>
  rig.engine.flush().then(() => rig.engine.directory.maintain(new AbortController().signal));

describe("the list", () => {
  test("has the newest first, and a cursor that survives new activity and erasures", async () => {
    await using rig = await TestHistory.open({ partitions: 3 });
    const { engine } = rig;
    const names = Array.from({ length: 12 }, (_, at) => `web:${at}`);
    await Promise.all(names.map((name, at) => ask(engine, name, at)));
    expect(await namesOf(engine, { limit: 5 })).toEqual(names);
    const { cursor } = await engine.people({ sort: "active", limit: 3 });
    await Promise.all([engine.erase("web:2"), ask(engine, "web:1"), ask(engine, "web:new")]);
    expect((await engine.people({ sort: "active", cursor })).items.map(({ name }) => name)).toEqual(names.slice(3));
    await expect(engine.people({ cursor })).rejects.toThrow("The cursor does not belong to this list");

    const pseudonyms = (await namesOf(engine, { sort: undefined, limit: 5 })).map((name) => engine.pseudonymOf(name));
    expect(pseudonyms).toEqual(pseudonyms.toSorted());
    expect((await engine.people({ limit: 5 })).cursor).toBe(pseudonyms[4]);
    expect(await namesOf(engine, { sort: undefined, search: "web", limit: 5 })).toHaveLength(12);
  });

  test("keeps its first page after a campaign", async () => {
    const rig = await TestDelivery.open({ checkpointMs: NEVER_MS }, { perSecond: 0.001 });
    await Promise.all(["0", "1", "2"].map((to, at) => ask(rig.engine, `shop:${to}`, at)));
    const page = async () =>
      (await rig.engine.people({ sort: "active", last: true, limit: 3 })).items.map((info) => ({
        ...info,
        changed: 0,
      }));
    const before = await page();
    for (let left = sized(200, 10_000); left > 0; left -= 200)
      await rig.sendMany(200, (at) => ({ to: String(left - 1 - at), bulk: true }));
    expect(await page()).toEqual(before);
  });

  test("is the same at every hub, also after partitions have moved", async () => {
    const cluster = await HubCluster.open();
    const first = await cluster.join();
    const names = Array.from({ length: 10 }, (_, at) => `web:${at}`);
    await Promise.all(names.map((name, at) => ask(first.engine, name, at)));
    const second = await cluster.join();
    const moved = names.find((name) => second.owns(name)) ?? "web:0";
    await first.engine.updatePerson(moved, { displayName: "Zoë", optedOut: true });
    for (const { engine } of [first, second]) {
      expect(await namesOf(engine, { limit: 4, waiting: true })).toEqual(names);
      expect(await namesOf(engine, { search: "zoe", optedOut: true, last: true })).toEqual([moved]);
    }
    await second.leave();
    expect(await namesOf(first.engine, { optedOut: false })).toEqual(names.filter((name) => name !== moved));
  });
});

describe("the entries", () => {
  test("reflect every acknowledged write right after a crash, and a start reads no file for them", async () => {
    await using rig = await TestHistory.open();
    await Promise.all([ask(rig.engine, "ann", 2), ask(rig.engine, "bob", 1)]);
    await confirmed(rig);
    await rig.engine.append("ann", [{ role: "assistant", text: "Yes" }]);
    rig.crash();
    const operations: string[] = [];
    rig.intercept = (name, perform) => (operations.push(name), perform());
    await rig.recover();
    expect([await namesOf(rig.engine), await namesOf(rig.engine, { waiting: true })]).toEqual([
      ["ann", "bob"],
      ["bob"],
    ]);
    await rig.restart();
    operations.length = 0;
    expect(await namesOf(rig.engine)).toEqual(["ann", "bob"]);
    expect(operations.filter((name) => /^folder\.read.*parquet/.test(name))).toEqual([]);
    expect(rig.engine.status().cachedPeople).toBe(0);
  });

  test("do not show a write that the journal has rejected", async () => {
    await using rig = await TestHistory.open();
    await ask(rig.engine, "ann");
    const held = rig.hold(/journal\.append/);
    const lost = rig.engine.append("ann", [{ role: "assistant", text: "Lost" }]).catch(ignore);
    await held.reached;
    const listed = namesOf(rig.engine, { waiting: true }).catch(() => ["ann"]);
    held.release(new Error("The journal is down"));
    await lost;
    expect([await listed, await namesOf(rig.engine, { waiting: true })]).toEqual([["ann"], ["ann"]]);
  });

  test("are rebuilt if a restored store is older than the files", async () => {
    const rig = await TestDelivery.open();
    await ask(rig.engine, "ann");
    await confirmed(rig.storage);
    const restore = await rig.backUpStore();
    await rig.engine.append("ann", [{ role: "assistant", text: "Yes" }]);
    await rig.engine.flush();
    await restore();
    expect([await namesOf(rig.engine), await namesOf(rig.engine, { waiting: true })]).toEqual([["ann"], []]);
  });

  test("are rebuilt if a hub that does not keep them has trimmed the journal", async () => {
    await using rig = await TestHistory.open();
    await ask(rig.engine, "ann");
    await confirmed(rig);
    const rows = [
      ...(await rig.store.list({ prefix: "hub/data/people/" })),
      ...(await rig.store.list({ prefix: "hub/data/directory/" })),
    ];
    await rig.engine.append("ann", [{ role: "assistant", text: "Yes" }]);
    await rig.engine.flush();
    for (const { key, value } of rows) await rig.store.put(key, value);
    await rig.restart();
    expect(await namesOf(rig.engine, { waiting: true })).toEqual([]);
  });

  test("are listed while the store is full, and while one person's file is damaged", async () => {
    await using rig = await TestHistory.open({}, { quotaBytes: 2 ** 21 });
    await ask(rig.engine, "ann", 1);
    await rig.engine.flush();
    const folder = join(rig.directory, "history/messages");
    const [file] = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) =>
      name.endsWith("parquet"),
    );
    writeFileSync(join(folder, file!), "damaged");
    await rig.restart();
    await ask(rig.engine, "bob");
    await rig.fillStore();
    await expect(rig.engine.updatePerson("bob", { displayName: "Robert" })).rejects.toThrow();
    await expect(ask(rig.engine, "ann")).rejects.toThrow();
    expect(await namesOf(rig.engine, { last: true })).toEqual(["bob", "ann"]);
    expect(await namesOf(rig.engine, { search: "robert" })).toEqual([]);
  });

  test("are built for the data directory of a killed hub of 0.2.0", async () => {
    const parent = temporaryFolder();
    const release = new Release("0.2.0");
    release.unpack("hub/killed", join(parent, "data"));
    const options = { dataDir: join(parent, "data"), encryptionKeyFile: release.path("hub/encryption.key") };
    const listed = [];
    while (listed.length < 2) {
      await using history = await History.open({ ...options, partitions: 4, interruptAfterMs: Infinity });
      expect((await namesOf(history, { search: "ANN" })).toSorted()).toEqual(["ann", "sandbox:ann"]);
      listed.push((await history.people({ sort: "active", last: true })).items);
    }
    expect(listed[0]).toEqual(listed[1]);
    expect(listed[0]!.find(({ name }) => name === "sandbox:ann")).toMatchObject({ last: { person: "sandbox:ann" } });
  });

  test("that are still being built delay a list only as long as it wants to wait", async () => {
    await using rig = await TestHistory.open();
    await ask(rig.engine, "ann");
    await rig.engine.close();
    await rig.store.delete({ prefix: "hub/data/directory/" });
    await rig.restart();
    const held = rig.hold(/folder\.list/);
    const { missing } = await rig.engine.directory.list({ search: "bob" }, { waitMs: 1 });
    held.release();
    expect(missing).toMatchObject([{ code: "CONCORD_TIMEOUT" }]);
    await expect.poll(async () => (await rig.store.list({ prefix: "hub/data/directory/" })).length).toBe(1);
  });
});

describe("a hub", () => {
  const ANN = "whatsapp:4915123456789";
  const HOSTILE = "Eve\u001b[2J\u202e\u009b\nweb:boss";
  let shop: Shop;
  const items = async (token: string, query: string) =>
    (await shop.hub.call(token, `GET /v1/people?${query}`)).json["items"] as PersonInfo[];
  beforeAll(async () => {
    shop = await openShop();
    await shop.root("POST /v1/people/web:1017/messages", { role: "assistant", text: "Welcome" });
    await shop.fromSms("1555", "Hi", { senderName: HOSTILE });
    const contacts = [{ profile: { name: "Ann Example" }, wa_id: "4915123456789", user_id: "DE.1000001" }];
    const timestamp = String(Math.ceil(Date.now() / 1000));
    const message = { from: "4915123456789", from_user_id: "DE.1000001", id: "wamid.1", timestamp, type: "text" };
    const { headers, body } = shop.meta.hook(
      shop.meta.delivery({ contacts, messages: [{ ...message, text: { body: "Hi" } }] }),
    );
    await shop.hub.call(undefined, "POST /v1/hooks/wa", body.toString(), headers);
    await shop.root(`PATCH ${of(ANN)}`, { attributes: { customer: 1017 } });
    await shop.root(`POST ${of(ANN)}/links`, { person: "web:1017" });
  });
  afterAll(() => shop.close());

  test("describes a person, and finds them by each address", async () => {
    const { json } = await shop.root(`GET ${of(ANN)}`);
    const time = (await shop.messages(ANN))[0]!.time;
    expect(json).toEqual({
      name: ANN,
      changed: 1,
      conversation: "wa",
      historyId: (await shop.hub.engine.keyOf(shop.hub.engine.pseudonymOf(ANN)))!.id,
      displayName: "Ann Example",
      addresses: [ANN, "whatsapp:DE.1000001"],
      linked: ["web:1017"],
      attributes: { customer: 1017 },
      optedOut: false,
      handledBy: "bot",
      lastActive: time,
      waitingSince: time,
    });
    for (const search of ["exam", "0151 23456789", "DE.1000001"])
      expect(await items(shop.hub.token, `search=${encodeURIComponent(search)}`)).toEqual([json]);
    expect((await shop.root(`GET ${of("web:nobody")}`)).status).toBe(404);
  });

  test.each([
    [{}, 400, "patch is empty"],
    [{ displayName: "A\u001b[2J" }, 400, "control character"],
    [{ attributes: [] }, 400, "patch.attributes"],
    [{ attributes: { note: "x".repeat(4096) } }, 413, "expected at most 4096"],
  ])("rejects a patch (%#)", async (patch, status, detail) => {
    const response = await shop.root(`PATCH ${of(ANN)}`, patch);
    expect([response.status, response.json["detail"]]).toEqual([status, expect.stringContaining(detail)]);
  });

  test("shows and searches only what the caller may read", async () => {
    const admin = await shop.hub.user(
      "operator",
      "read hub/admin",
      "read hub/person/web: --prefix",
      `write hub/person/${ANN}`,
    );
    expect((await items(admin, "last=true")).find(({ name }) => name === ANN)).toEqual({ name: ANN, changed: 1 });
    for (const query of ["search=example", "waiting=true"]) expect(await items(admin, query)).toEqual([]);
    const { json: page } = await shop.hub.call(admin, "GET /v1/people?sort=active&limit=1");
    expect(page).toEqual({ items: [expect.objectContaining({ name: "web:1017", linked: [] })] });
    const patched = await shop.hub.call(admin, `PATCH ${of(ANN)}`, { handledBy: "bot" });
    expect(patched.json).toEqual({ name: ANN, changed: 1, handledBy: "bot" });
    expect(await items(await shop.hub.user("support", "read hub/person/ --prefix"), "search=example")).toHaveLength(1);

    const own = await shop.hub.personToken(ANN, { verbs: ["read", "write"] });
    const { json } = await shop.hub.call(own, `GET ${of(ANN)}`);
    expect([json["displayName"], json["attributes"], json["linked"]]).toEqual(["Ann Example", undefined, undefined]);
    expect((await shop.hub.call(own, `PATCH ${of(ANN)}`, { optedOut: true })).status).toBe(403);
    expect((await shop.hub.call(own, "GET /v1/people?search=a")).status).toBe(403);
  });

  test("tells followers who take a person, and keeps that from the person's token", async () => {
    const client = await connect({ url: shop.hub.url, token: shop.hub.token });
    const events = (await client.followAll({ types: ["person.handover", "person.handback"] }))[Symbol.asyncIterator]();
    await shop.command("person", "handle", ANN, "human", "--held-by=Maria");
    expect((await events.next()).value).toMatchObject({ type: "person.handover", data: { heldBy: "Maria" } });
    expect(await client.people({ heldBy: "Maria" })).toMatchObject({ items: [{ name: ANN }] });
    const own = await shop.hub.personToken(ANN, { verbs: ["read"] });
    expect((await shop.hub.call(own, `GET ${of(ANN)}`)).text).not.toContain("Maria");
    await shop.command("person", "handle", ANN, "bot");
    expect((await events.next()).value).toMatchObject({ type: "person.handback", data: { done: false } });
    expect((await shop.root("GET /v1/events?types=person.handoff")).status).toBe(400);
    await client.close();
  });

  test("answers the commands, in which names stay text", async () => {
    const { out } = await shop.command("people", "--waiting");
    expect(out.split("\n").map((line) => line.split(" ")[0])).toEqual(["name", ANN, "sms:1555", ""]);
    const shown = [await shop.command("person", "show", "sms:1555"), await shop.command("people", "-o", "json")];
    for (const text of [out, ...shown.map((each) => each.out)])
      expect(text).toContain("Eve\\u001b[2J\\u202e\\u009b\\nweb");
    expect((await shop.command("people", "--limit=1")).err).toContain("Raise --limit");

    await shop.command("person", "set", "sms:1555", "--name=Eve Example", "--opted-out", '--attributes={"vip":true}');
    expect((await shop.command("people", "--opted-out", "--search=eve ex")).out).toMatch(
      /\nsms:1555 .* Eve Example\n$/,
    );
    const cleared = await shop.command("person", "set", "sms:1555", "--name=", "--no-opted-out", "-o", "json");
    expect(JSON.parse(cleared.out)).toMatchObject({ displayName: HOSTILE, optedOut: false, attributes: { vip: true } });
    expect((await shop.command("person", "set", "sms:1555")).err).toContain("There is nothing to set");
    expect((await shop.command("person", "done", "sms:1555")).out).not.toContain("waitingSince");
  });
});
