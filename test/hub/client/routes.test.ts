import { buffer } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { ROUTES } from "../../../hub/api/routes.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { exportKeyOf } from "../../support/hub/backups.ts";
import { CONNECTS, requestsOf, TRANSPORTS } from "./clients.ts";

/** Other names of `livez` and `readyz`, for orchestrators that expect them. */
const ALIASES = ["health", "ready"];

let hub: TestHub;
beforeAll(async () => void (hub = await startTestHub()));
afterAll(() => hub[Symbol.asyncDispose]());

describe.each(TRANSPORTS)("%s", (transport, connect) => {
  const root = () => connect({ url: hub.url, token: hub.token });

  test("every route has a method that succeeds at a real hub", async () => {
    const from = hub.log.length;
    const client = await root();
    const [person, name] = [`shop:${transport}/ann`, transport];

    const events = await client.followAll();
    const following = client.follow(person);
    await following.started;
    const file = await client.upload(person, new Blob(["plan"]), { name: "plan.txt" });
    const { id } = await client.append(person, { conversation: "trip", text: "Helo" });
    for (const stream of [events, following]) for await (const event of stream) if (event.data.text === "Helo") break;
    expect(await client.update(person, id, { text: "Hello" })).toEqual(await client.get(person, id));
    expect((await client.list(person)).items).toMatchObject([{ text: "Hello" }]);
    expect((await client.conversations(person)).items).toMatchObject([{ name: "trip", count: 1 }]);
    expect((await client.sql(person, "SELECT text FROM messages")).rows).toEqual([{ text: "Hello" }]);
    expect((await buffer((await client.download(person, file.id)).content)).toString()).toBe("plan");
    expect((await buffer(client.export(person))).subarray(0, 2).toString()).toBe("PK");
    expect(await client.createToken(person, { verbs: ["post"] })).toHaveProperty("token");
    await client.revokeTokens(person);
    expect([await client.pseudonym(person), await client.importSalt(person)]).toEqual([
      expect.any(String),
      expect.any(String),
    ]);
    expect((await client.people()).items).toContainEqual(expect.objectContaining({ name: person }));
    await client.updatePerson(person, { handledBy: "human" });
    expect(await client.getPerson(person)).toMatchObject({ name: person, handledBy: "human" });
    await client.append(name, { text: "On the web" });
    expect(await client.link(person, name)).toMatchObject({ linked: [name] });
    expect((await client.sql(person, "FROM messages", undefined, { linked: true })).rows).toHaveLength(2);
    await client.unlink(person, name);
    const everyone = await client.sqlAll("SELECT text FROM messages WHERE person = ?", [name], { since: new Date(0) });
    expect(everyone.rows).toEqual([{ text: "On the web" }]);
    expect(await client.exportMessages([{ name }])).toMatchObject({ items: [{ text: "On the web" }], rest: [] });
    const note = await client.addNote(person, { text: "Prefers calls" });
    expect([await client.listNotes(person), await client.exportNotes()]).toEqual([
      { items: [note] },
      { items: [note] },
    ]);
    await client.deleteNote(person, note.id);
    expect(await client.forwardFile(name, { from: person, id: file.id })).toMatchObject({ name: "plan.txt" });
    await client.updateConversation(person, "trip", { title: "Oslo", members: [name] });
    expect(await client.listMembers(person, "trip")).toEqual({ items: [{ person: name }] });
    expect((await client.search(person, { search: "hello" })).items).toMatchObject([{ id }]);
    const question = await client.append(person, { conversation: "trip", role: "user", text: "Hi", replaces: id });
    await client.regenerate(person, "trip", question.id);
    await client.stop(person, "trip");
    await client.chooseVersion(person, "trip", id);
    await client.markRead(person, "trip", id);
    expect(await client.getConversation(person, "trip")).toMatchObject({ title: "Oslo", read: id, unread: 0 });
    await client.deleteFile(person, file.id);
    await client.delete(person, id);
    await client.deleteConversation(person, "trip");
    expect(await client.erase(person, { report: true })).toMatchObject({ person, found: true });

    const meta = { type: "whatsapp", apiUrl: "http://127.0.0.1:1", phoneNumberId: "1", token: "a", appSecret: "b" };
    await client.putAccount(name, { ...meta, verifyToken: "c" });
    const challenge = { "hub.mode": "subscribe", "hub.verify_token": "c", "hub.challenge": "4711" };
    expect(await client.verifyHook(name, challenge)).toBe("4711");
    expect(await client.getAccount(name)).toMatchObject({ name, type: "whatsapp" });
    expect((await client.listAccounts({ limit: 1 })).items).toMatchObject([{ name }]);
    await expect(client.listTemplates(name)).rejects.toThrow("businessAccountId");
    expect(await client.getReplyRules(name, "15555550101")).toMatchObject({ window: { isOpen: false } });
    await client.deleteAccount(name);
    expect(await client.checkAccount("sandbox")).toEqual({ findings: [] });
    const to = { account: "sandbox", to: name };
    expect(
      await client.send([
        { ...to, text: "One" },
        { ...to, text: "Two" },
      ]),
    ).toMatchObject([{ text: "One" }, { text: "Two" }]);
    await client.typing(to);
    expect(await client.checkMessages([{ ...to, text: "Three" }])).toEqual({ outcomes: ["send"], problems: [] });
    const sendAt = new Date(Date.now() + 86_400_000).toISOString();
    const later = await client.send({ ...to, text: "Later", sendAt, campaign: name });
    expect(await client.pauseCampaign(name)).toMatchObject({ state: "paused", counts: { accepted: 1 } });
    expect(await client.resumeCampaign(name)).toMatchObject({ state: "active" });
    const cancelled = await client.cancel(later.person, later.id);
    expect((await client.listCampaignFailures(name)).items).toMatchObject([{ id: cancelled.id }]);
    expect((await client.listFailedMessages("sandbox")).items.map(({ text }) => text)).not.toContain("One");
    expect(await client.retryCampaign(name)).toEqual({ retried: 0 });
    expect(await client.cancelCampaign(name)).toEqual(await client.getCampaign(name));
    expect((await client.listCampaigns({ limit: 1 })).items).toMatchObject([{ name, reasons: { cancelled: 1 } }]);
    await expect(client.send([to, { ...to, text: "Valid" }, to])).rejects.toMatchObject({
      details: { errors: [{ index: 0 }, { index: 2 }] },
    });

    await client.putEndpoint(name, { pull: true });
    expect((await client.listEndpoints()).items).toMatchObject([await client.getEndpoint(name)]);
    await client.receiveHook("sandbox", JSON.stringify({ messages: [{ from: name, text: "Hi" }] }));
    const take = async () => (await client.next(name, { quietMs: 0 })).items[0]!.lease;
    await client.fail(name, { lease: await take() });
    const lease = await take();
    await client.handOver(name, { lease });
    expect(await client.extend(name, { leases: [lease] })).toEqual({ lost: [] });
    expect((await client.context(name, { lease })).items.at(-1)).toEqual({ role: "user", text: "Hi" });
    expect(await client.tool(name, { lease, toolCallId: "c", toolName: "clock", input: {} })).toEqual({ run: true });
    await client.usage(name, { lease, inputTokens: 1 });
    expect(await client.reply(name, { lease, text: "Hello" })).toMatchObject({ text: "Hello", address: name });
    const deltas = [{ lease, delta: "!", offset: 5 }];
    expect(await client.addDeltas(name, { deltas })).toEqual({ unconfirmed: [{ index: 0 }] });
    expect(await client.confirm(name, { leases: [lease] })).toEqual({ lost: [] });
    expect(await client.wait(name, { leases: [lease] })).toEqual({ lost: [lease] });
    expect([await client.listFailed(name), await client.retry(name)]).toEqual([{ items: [] }, { retried: 0 }]);
    await client.deleteEndpoint(name);

    await client.flush();
    expect(await client.convert()).toMatchObject({ fileFormat: 2 });
    await exportKeyOf(hub.dataDir);
    expect(await client.backup(temporaryFolder())).toMatchObject({ damagedFiles: [] });
    expect(await client.status()).toMatchObject({ failedPartitions: 0 });
    for (const probe of ["livez", "readyz", "writez"] as const) await client.probe(probe);
    expect(await client.metrics()).toContain("# TYPE");
    expect(await client.openapi()).toMatchObject({ openapi: "3.1.0" });
    expect(await client.searchMessages({ search: "nowhere" })).toEqual({ items: [] });
    const saved = await client.putSavedReply(name, { text: "Thanks" });
    expect(await client.listSavedReplies()).toEqual({ items: [saved] });
    await client.deleteSavedReply(name);
    const tenant = await client.putTenant(`of-${name}`, { keepHistorySeconds: 60 });
    expect(await client.getTenant(tenant.name)).toEqual(tenant);
    expect((await client.listTenants()).items).toContainEqual(tenant);
    expect((await client.eraseTenant(tenant.name)).state).not.toBe("active");
    expect(await client.me()).toEqual(client.identity);
    expect(await client.getPermissions({ person: name })).toMatchObject({ write: true, send: true, writeAdmin: true });
    expect(await client.updateMe({ displayName: "" })).toEqual(client.identity);
    expect(await client.signIn(await hub.agent(name))).toHaveProperty("token");
    await client.signOut();

    const reached = () => new Set([...ALIASES, ...requestsOf(hub, from).map((request) => request.split(" ")[0])]);
    await expect.poll(() => ROUTES.map((route) => route.id).filter((route) => !reached().has(route))).toEqual([]);
  });

  test("a streamed send is sent once, and a repeat takes over an abandoned one", async () => {
    const client = await root();
    const request = { account: "sandbox", to: `stream-${transport}`, id: "answer" };
    async function* failing(): AsyncGenerator<string> {
      yield await Promise.resolve("A first try");
      throw new RangeError("The model failed");
    }
    await expect(client.send({ ...request, text: failing() })).rejects.toThrow(RangeError);
    const person = `sandbox:${request.to}`;
    expect(await client.get(person, "answer")).toMatchObject({ status: "interrupted" });
    const sent = await client.send({ ...request, text: ["In Norway ", "\ud83d", "\ude00"] });
    expect(sent).toMatchObject({ text: "In Norway 😀", split: true });
    await expect.poll(() => client.get(person, "answer")).toMatchObject({ status: "read" });
    expect(await client.send({ ...request, text: ["Another text"] })).toMatchObject({ text: "In Norway 😀" });
    await expect(client.send({ ...request, text: Promise.resolve("a") as never })).rejects.toThrow("await it first");
    expect((await client.list(person)).items).toHaveLength(1);
  });

  test("update and delete reach the channel with onChannel", async () => {
    const client = await root();
    const { person, id } = await client.send({ account: "sandbox", to: `edit-${transport}`, text: "Helo" });
    await expect.poll(() => client.get(person, id)).toMatchObject({ status: "read" });
    await client.update(person, id, { text: "Hello", onChannel: true });
    await expect.poll(() => client.get(person, id)).toMatchObject({ text: "Hello", channelChange: { status: "sent" } });
    const stored = await client.append(person, { text: "Not on a channel" });
    await expect(client.delete(person, stored.id, { onChannel: true })).rejects.toThrow(/channel/);
    await client.delete(person, id, { onChannel: true });
    await expect.poll(() => client.get(person, id)).toBeUndefined();
  });
});

test("a change that does not reach the channel gets one warning", async () => {
  using warned = vi.spyOn(process, "emitWarning").mockReturnValue();
  const client = await CONNECTS.node({ url: hub.url, token: hub.token });
  const { person, id } = await client.send({ account: "sandbox", to: "warned", text: "One" });
  await expect.poll(() => client.get(person, id)).toMatchObject({ status: "read" });
  for (const text of ["Two", "Three"]) await client.update(person, id, { text });
  await client.delete(person, id);
  expect(warned.mock.calls.map(([text]) => text)).toEqual([
    expect.stringContaining("Set onChannel"),
    expect.stringContaining("the person still sees it"),
  ]);
});

test("record, transcript and session work on a server, and say so in a browser", async () => {
  const options = { url: hub.url, token: hub.token };
  const [client, text] = [await CONNECTS.node(options), "a".repeat(300_000)];
  await client.record("model", [{ conversation: "trip", role: "user", text }]);
  expect(await client.transcript("model")).toMatchObject([{ role: "user", text }]);
  expect(await client.session("model", "trip").getItems()).toMatchObject([{ role: "user", content: text }]);
  await expect((await CONNECTS.fetch(options)).transcript("model")).rejects.toThrow("Call them on your server");
});
