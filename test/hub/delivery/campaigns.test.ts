import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CAMPAIGNS_FOR_ACCOUNT } from "../../../hub/delivery/registry/campaign-states.ts";
import { DELIVERY_LIMITS } from "../../../hub/delivery/schema.ts";
import { DELIVERIES } from "../../../hub/delivery/telemetry.ts";
import type { Message } from "../../../hub/history/model/schema.ts";
import { sized } from "../../support/depth.ts";
import { MockTelegram } from "../channels/telegram-mock.ts";
import { MockService } from "../channels/webhook-mock.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { FAULTS } from "../../support/hub/faults.ts";
import { ALWAYS, NEVER_MS, NO_RETRIES, started, TestDelivery } from "../../support/hub/delivery.ts";
import { skipTime, SLOWLY } from "../../support/hub/clock.ts";

const DAY_MS = 86_400_000;
const SPRING = { campaign: "spring" };
const rejection = (reason: string) => ({ respond: { status: 400, json: { reason } } });
const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `p${at}`);

/** Returns the counts and the reasons in one object. */
async function countsAt({ delivery }: Pick<TestDelivery, "delivery">): Promise<Record<string, number>> {
  const { counts, reasons } = await delivery.campaigns.get("spring");
  return { ...counts, ...reasons };
}

const settle = (at: Pick<TestDelivery, "delivery">, counts: object) =>
  expect.poll(() => countsAt(at)).toEqual({ accepted: 0, sent: 0, failed: 0, ...counts });

/** Starts the campaign with one message, which is sent, and pauses it. */
async function pausedRig(...options: Parameters<typeof TestDelivery.open>): Promise<TestDelivery> {
  const rig = await TestDelivery.open(...options);
  await rig.reached("sent", await rig.send("first", "Offer", SPRING));
  await rig.delivery.campaigns.setState("spring", "paused");
  return rig;
}

const offer = (rig: TestDelivery, count: number) => rig.sendMany(count, (at) => ({ to: `p${at}`, ...SPRING }));

const receipt = (rig: TestDelivery, { address, id }: Message, status: string, error?: object) =>
  rig.receive(rig.channel.hook({ receipts: [{ to: address, id, status, error }] }));

const campaignRows = async (rig: TestDelivery) => rig.storage.store.list({ prefix: "hub/data/campaign" });

test("a campaign begins with its first message, and its counts reflect every acknowledged write", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  await expect(countsAt(rig)).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
  const release = rig.channel.hold();
  const message = await rig.send("ann", "Offer", SPRING, "key");
  await rig.send("ann", "Offer", SPRING, "key");
  expect(await rig.delivery.campaigns.get("spring")).toEqual({
    name: "spring",
    state: "active",
    created: expect.stringMatching(/Z$/) as string,
    accounts: ["shop"],
    counts: { accepted: 1, sent: 0, failed: 0 },
    reasons: {},
  });
  release();
  await rig.reached("sent", message);
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 1, failed: 0 });
  await receipt(rig, message, "failed", { reason: "unreachable" });
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 0, failed: 1, unreachable: 1 });
  await receipt(rig, message, "delivered");
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 1, failed: 0 });
  expect(await rig.delivery.campaigns.failed("spring")).toEqual({ items: [] });
});

test.each([1, 2])("a rejected batch to %i people creates no campaign", async (people) => {
  const rig = await TestDelivery.open();
  const batch = rig.sendMany(2, (at) => ({
    to: `p${at % people}`,
    ...SPRING,
    ...(at === 1 && { replyTo: "unknown" }),
  }));
  await expect(batch).rejects.toThrow("replyTo");
  expect(await rig.delivery.campaigns.list({}, () => true)).toEqual({ items: [] });
});

test("a campaign that was paused for a week, across a restart, still reaches everyone once", async () => {
  const rig = await pausedRig({ graceMs: NEVER_MS });
  await offer(rig, 20);
  await rig.crash(() => skipTime(7 * DAY_MS));
  await rig.reached("sent", await rig.send("p0", "Reply"));
  expect(await countsAt(rig)).toEqual({ accepted: 20, sent: 1, failed: 0 });
  await rig.delivery.campaigns.setState("spring", "active");
  await rig.restart();
  await settle(rig, { sent: 21 });
  expect(names(20).map((name) => rig.channel.texts(name).at(-1))).toEqual(names(20).map((_, at) => String(at)));
  expect(rig.channel.requests).toHaveLength(22);
});

test("a campaign leaves the first page of the conversations unchanged", async () => {
  const rig = await TestDelivery.open({}, { perSecond: 1e6 });
  for (const from of names(3)) await rig.receive(rig.channel.hook({ messages: [{ from, text: "Hello" }] }));
  const firstPage = async () =>
    (await rig.engine.people({ sort: "active", limit: 3 })).items.map(({ name, lastActive }) => [name, lastActive]);
  const [before, size] = [await firstPage(), sized(10, 500)];
  for (let first = 0; first < sized(10, 10_000); first += size) {
    await rig.sendMany(size, (at) => ({ to: `p${first + at}`, ...SPRING }));
    await settle(rig, { sent: first + size });
  }
  expect(await firstPage()).toEqual(before);
});

test("a pause returns only when the running calls have ended", async () => {
  const rig = await TestDelivery.open();
  const release = rig.channel.hold();
  await rig.send("ann", "Offer", SPRING);
  await expect.poll(() => rig.channel.requests.length).toBe(1);
  const paused = rig.delivery.campaigns.setState("spring", "paused");
  await expect.poll(async () => (await rig.delivery.campaigns.get("spring")).state).toBe("paused");
  release();
  expect((await paused).counts).toEqual({ accepted: 0, sent: 1, failed: 0 });
});

test("a cancellation is final, and only a repeated request is still accepted", async () => {
  const rig = await pausedRig();
  const { campaigns } = rig.delivery;
  const waiting = await rig.send("ann", "Offer", SPRING, "key");
  await rig.send("bob", "Offer", { ...SPRING, sendAt: new Date(Date.now() + DAY_MS).toISOString() });
  const steps = vi.fn<() => void>();
  DELIVERIES.subscribe(steps);
  onTestFinished(() => DELIVERIES.unsubscribe(steps));
  expect((await campaigns.setState("spring", "cancelled")).reasons).toEqual({ cancelled: 2 });
  expect(steps).not.toHaveBeenCalled();
  expect(await campaigns.setState("spring", "cancelled")).toMatchObject({ state: "cancelled" });
  expect(await rig.send("ann", "Offer", SPRING, "key")).toMatchObject({ id: waiting.id, status: "failed" });
  for (const request of [
    () => rig.send("eve", "Offer", SPRING),
    () => campaigns.setState("spring", "active"),
    () => campaigns.setState("spring", "paused"),
    () => campaigns.retry("spring", { reasons: ["cancelled"] }),
  ])
    await expect(request()).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
  expect(rig.channel.requests).toHaveLength(1);
});

test("failed recipients can be listed and retried, and nobody else gets a second message", async () => {
  const rig = await TestDelivery.open();
  const { campaigns } = rig.delivery;
  for (const address of ["p1", "p2"]) rig.channel.fault(rejection("template"), { address });
  rig.channel.fault(rejection("opted_out"), { address: "p3" });
  const messages = await offer(rig, 6);
  await rig.reached("sent", messages[4]!);
  await receipt(rig, messages[4]!, "failed", { reason: "held_back" });
  await settle(rig, { sent: 2, failed: 4, template: 2, opted_out: 1, held_back: 1 });
  const first = await campaigns.failed("spring", { limit: 3 });
  const second = await campaigns.failed("spring", { cursor: first.cursor! });
  expect([...first.items, ...second.items].map(({ address }) => address).sort()).toEqual(["p1", "p2", "p3", "p4"]);
  await expect(campaigns.retry("spring", { reasons: ["templates"] })).rejects.toThrow("reasons[0] must be one of");

  skipTime(2 * DAY_MS);
  const reports = await Promise.all([1, 2].map(() => campaigns.retry("spring", { reasons: ["template"] })));
  expect(reports[0]!.retried + reports[1]!.retried).toBe(2);
  expect(await campaigns.retry("spring")).toEqual({ retried: 1 });
  await settle(rig, { sent: 5, failed: 1, opted_out: 1 });
  expect(await campaigns.retry("spring")).toEqual({ retried: 0 });
  expect(names(6).map((name) => rig.channel.texts(name).length)).toEqual([1, 1, 1, 0, 2, 1]);
  expect(await rig.history("shop:p1")).toEqual([expect.not.objectContaining({ error: expect.anything() as object })]);
});

test("a retry delays a message that was held back until a day after its latest failure", async () => {
  const rig = await TestDelivery.open();
  rig.channel.fault(rejection("held_back"), { address: "ann", times: 2 });
  const message = await rig.reached("failed", await rig.send("ann", "Offer", SPRING));
  for (const requests of [1, 2]) {
    await settle(rig, { failed: 1, held_back: 1 });
    skipTime(DAY_MS / 2);
    expect(await rig.delivery.campaigns.retry("spring")).toEqual({ retried: 1, delayed: 1 });
    await rig.crash();
    await rig.reached("sent", await rig.send("bob", "Later", { bulk: true }));
    const { sendAt = "", expires = "" } = await rig.reached("accepted", message);
    expect(Math.round((Date.parse(sendAt) - Date.now()) / 3_600_000)).toBe(12);
    expect(Date.parse(expires) - Date.parse(sendAt)).toBe(DAY_MS);
    expect(rig.channel.requests.filter(({ body }) => String(body).includes("Offer"))).toHaveLength(requests);
    skipTime(DAY_MS / 2 + 1000);
  }
  await settle(rig, { sent: 1 });
});

test("repeated receipts of an earlier attempt neither end nor fail a retried message", async () => {
  const rig = await TestDelivery.open();
  const { campaigns } = rig.delivery;
  const [meta, to] = [await rig.addAccount("wa", new MockWhatsApp()), "4915123456789"];
  const report = (status: string, attempt: number) =>
    rig.receive(meta.hook(meta.receipt(to, status, {}, meta.seen(to)[attempt])), "wa");
  await rig.reached("sent", await rig.send(`+${to}`, "Offer", { ...SPRING, account: "wa" }));
  await report("failed", 0);
  await campaigns.setState("spring", "paused");
  expect(await campaigns.retry("spring")).toEqual({ retried: 1 });
  for (const status of ["sent", "failed"]) await report(status, 0);
  expect(await countsAt(rig)).toEqual({ accepted: 1, sent: 0, failed: 0 });
  await campaigns.setState("spring", "active");
  await settle(rig, { sent: 1 });
  await report("failed", 0);
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 1, failed: 0 });
  await report("failed", 1);
  await campaigns.setState("spring", "paused");
  expect(await campaigns.retry("spring")).toEqual({ retried: 1 });
  await report("delivered", 1);
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 1, failed: 0 });
});

test("a retry gets a new webhook-id, which its own attempts share", async () => {
  const rig = await TestDelivery.open();
  rig.channel.fault(rejection("template"));
  await rig.reached("failed", await rig.send("ann", "Offer", SPRING));
  rig.channel.fault("fail");
  await rig.delivery.campaigns.retry("spring");
  await settle(rig, { sent: 1 });
  const [first, second, third] = rig.channel.requests.map(({ headers }) => headers["webhook-id"]);
  expect([first === second, second === third]).toEqual([false, true]);
});

test("a message that fails after an unknown outcome says so, and a receipt still counts", async () => {
  const rig = await TestDelivery.open(NO_RETRIES, { optOutWords: ["stop"] });
  const { campaigns, accounts } = rig.delivery;
  rig.channel.fault("fail", { times: 3 });
  const [cancelled, optedOut] = await offer(rig, 2);
  const rejected = await rig.send("ann", "Hello");
  await expect.poll(() => rig.channel.requests.length).toBe(3);
  await rig.receive(rig.channel.hook({ messages: [{ from: optedOut!.address, text: "STOP" }] }));
  rig.channel.chooseFault = (address) => (address === "ann" ? rejection("unreachable") : "fail");
  await campaigns.setState("spring", "paused");
  await accounts.put("shop", rig.channel.account);
  expect((await rig.reached("failed", rejected)).error).toMatchObject({ reason: "unreachable", mayHaveArrived: true });
  await campaigns.setState("spring", "active");
  expect((await rig.reached("failed", optedOut!)).error).toMatchObject({ reason: "opted_out", mayHaveArrived: true });
  await campaigns.setState("spring", "cancelled");
  const { error } = await rig.reached("failed", cancelled!);
  expect(error).toMatchObject({ reason: "expired", code: "cancelled", mayHaveArrived: true });
  await receipt(rig, cancelled!, "delivered");
  await settle(rig, { sent: 1, failed: 1, opted_out: 1 });
});

test("a retry never sends a message that was cancelled", async () => {
  const rig = await pausedRig();
  const { person, id, account } = await rig.send("ann", "Offer", SPRING);
  await rig.delivery.cancels.cancel(person, { id, account });
  await expect(rig.delivery.campaigns.retry("spring", { reasons: ["cancelled"] })).rejects.toThrow("must be one of");
});

test("a retried message whose call a crash has interrupted cannot be cancelled", async () => {
  const rig = await pausedRig({ checkpointMs: NEVER_MS });
  const { store } = rig.storage;
  const [paused] = await store.list({ prefix: "hub/data/campaigns/" });
  await rig.delivery.campaigns.setState("spring", "active");
  const message = await rig.reached("sent", await rig.send("ann", "Offer", SPRING));
  await receipt(rig, message, "failed", { reason: "template" });
  rig.channel.fault("hang");
  await rig.delivery.campaigns.retry("spring");
  await expect.poll(() => rig.channel.requests.length).toBe(3);
  // Another hub pauses the campaign while this one is down.
  await rig.crash(() => store.put(paused!.key, paused!.value));
  const cancelled = rig.delivery.cancels.cancel(message.person, { id: message.id, account: "shop" });
  await expect(cancelled).rejects.toThrow("may have reached the channel");
});

test("a retry leaves out a split message of which the person has a part", async () => {
  const rig = await TestDelivery.open();
  const telegram = await rig.addAccount("bot", new MockTelegram());
  let calls = 0;
  const blocked = { status: 403, json: { ok: false, error_code: 403, description: "bot was blocked by the user" } };
  telegram.chooseFault = () => (++calls === 2 ? { respond: blocked } : undefined);
  await rig.send("1017", "word ".repeat(1000), { ...SPRING, account: "bot", split: true });
  await expect.poll(() => countsAt(rig)).toMatchObject({ failed: 1 });
  expect(await rig.delivery.campaigns.retry("spring")).toEqual({ retried: 0 });
});

test.each(FAULTS)("an interrupted retry sends nothing twice, with a %s any step", async (fault) => {
  for (let steps = sized(3, 0); steps < 12; steps += sized(6, 1)) {
    const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
    rig.channel.fault(rejection("template"), { times: 4 });
    await offer(rig, 4);
    await settle(rig, { failed: 4, template: 4 });
    await rig.delivery.campaigns.setState("spring", "paused");
    rig.storage.arm(fault, steps);
    await Promise.allSettled([rig.delivery.campaigns.retry("spring").then(() => countsAt(rig))]);
    rig.storage.arm(fault, Infinity);
    await rig.crash();
    await rig.delivery.campaigns.retry("spring");
    expect(await countsAt(rig)).toEqual({ accepted: 4, sent: 0, failed: 0 });
    await rig.delivery.campaigns.setState("spring", "active");
    await settle(rig, { sent: 4 });
    expect(rig.channel.requests).toHaveLength(8);
  }
});

test("changes that are counted, and replayed after a crash, count once", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  rig.channel.fault(rejection("content"), { address: "p1" });
  const count = sized(10, 300);
  const messages = await offer(rig, count);
  await settle(rig, { sent: count - 1, failed: 1, content: 1 });
  for (const { person, id } of messages.slice(0, 2)) await rig.engine.delete(person, id);
  await countsAt(rig);
  await rig.crash();
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: count - 1, failed: 1, content: 1 });
  expect(await rig.delivery.campaigns.failed("spring")).toEqual({ items: [] });
});

test("a message that expired while its hub was down for weeks is counted", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  rig.channel.fault("hang");
  const message = await rig.send("ann", "Offer", SPRING);
  await rig.crash(() => skipTime(14 * DAY_MS));
  await rig.reached("failed", message);
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 0, failed: 1, expired: 1 });
});

test("a deletion or an erasure cancels a waiting message, and no row is left of an erased person", async () => {
  const rig = await TestDelivery.open();
  rig.channel.fault(rejection("content"), { ...ALWAYS, address: "p0" });
  await rig.send("p0", "Offer", SPRING);
  await rig.send("p0", "Offer", { campaign: "Offer for Ann Example" });
  await rig.send("p1", "Offer", SPRING);
  await settle(rig, { sent: 1, failed: 1, content: 1 });
  await rig.delivery.campaigns.setState("spring", "paused");
  const [, , deleted] = await offer(rig, 3);
  await rig.engine.delete(deleted!.person, deleted!.id);
  const ids = await Promise.all(names(2).map((name) => rig.engine.keyOf(rig.engine.pseudonymOf(`shop:${name}`))));
  const stored = async () => (await campaignRows(rig)).map(({ key, value }) => key + String(Buffer.from(value))).join();
  expect(await stored()).toContain(ids[0]!.id);
  expect(await stored()).not.toMatch(/spring|Ann Ex|shop/);
  for (const name of names(2)) await rig.engine.erase(`shop:${name}`);
  for (const key of ids) expect(await stored()).not.toContain(key!.id);
  await rig.crash();
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 1, failed: 4, content: 1, cancelled: 3 });
});

test("after a restore, the counts follow the histories", async () => {
  const rig = await pausedRig();
  const [deleted] = await offer(rig, 4);
  await rig.checkpoint();
  const restore = await rig.backUpStore();
  await rig.engine.delete(deleted!.person, deleted!.id);
  await rig.engine.erase("shop:p1");
  await rig.delivery.campaigns.setState("spring", "active");
  await rig.send("late", "Offer", SPRING);
  await rig.reached("sent", await rig.send("p3", "Offer", { campaign: "summer" }));
  await settle(rig, { sent: 4, failed: 2, cancelled: 2 });
  await rig.engine.flush();
  await restore();
  // The store has lost the key of the person who came after the backup.
  await expect.poll(() => countsAt(rig), SLOWLY).toMatchObject({ sent: 3 });
  await rig.restart();
  await settle(rig, { sent: 3, failed: 2, cancelled: 2 });
  expect(await rig.delivery.campaigns.get("summer")).toMatchObject({ counts: { sent: 1 } });
});

test("a restore pauses the campaigns that have waiting messages, and no others", async () => {
  const rig = await TestDelivery.open(NO_RETRIES);
  const stateOf = async (name: string) => (await rig.delivery.campaigns.get(name)).state;
  await rig.reached("sent", await rig.send("ann", "Offer", { campaign: "winter" }));
  const repair = rig.channel.fault({ respond: { status: 429 } }, ALWAYS);
  await offer(rig, 2);
  await expect.poll(() => rig.channel.requests.length).toBe(3);
  await rig.restart();
  await expect.poll(() => rig.channel.requests.length).toBe(5);
  const restore = await rig.backUpStore();
  await rig.delivery.campaigns.setState("spring", "paused");
  repair();
  await restore();
  expect(await stateOf("spring")).toBe("paused");
  await expect.poll(() => stateOf("winter")).toBe("active");
  await rig.reached("sent", await rig.send("bob", "Offer", { campaign: "winter" }));
  await rig.reached("sent", await rig.send("eve", "Offer", { campaign: "summer" }));
  await rig.restart();
  expect(await Promise.all(["spring", "winter", "summer"].map(stateOf))).toEqual(["paused", "active", "active"]);
  expect(rig.channel.requests).toHaveLength(7);
  await rig.delivery.campaigns.setState("spring", "active");
  await settle(rig, { sent: 2 });
});

test("cancelling a campaign after a restore sends nothing, and calls only certain messages cancelled", async () => {
  const rig = await pausedRig();
  await offer(rig, 2);
  await rig.send("bob", "Offer", { ...SPRING, sendAt: new Date(Date.now() + DAY_MS).toISOString() });
  const restore = await rig.backUpStore();
  await restore();
  await rig.send("eve", "Offer", SPRING);
  await rig.delivery.campaigns.setState("spring", "cancelled");
  await settle(rig, { sent: 1, failed: 4, cancelled: 2, expired: 2 });
  // Without its marker, a second restore undoes the cancellation of the campaign, but not that of its messages.
  rmSync(join(rig.storage.directory, "history/removals/campaigns"), { recursive: true });
  await rig.engine.flush();
  await restore();
  await settle(rig, { sent: 1, failed: 3, cancelled: 1, expired: 2 });
  expect(await rig.delivery.campaigns.retry("spring", { reasons: ["expired"] })).toMatchObject({ retried: 0 });
  expect(rig.channel.requests).toHaveLength(1);
});

test("an account has a limit of parked messages, which stops no reply and ends with a cancellation", async () => {
  const { parkedForAccount } = DELIVERY_LIMITS;
  Object.assign(DELIVERY_LIMITS, { parkedForAccount: 4 });
  onTestFinished(() => void Object.assign(DELIVERY_LIMITS, { parkedForAccount }));
  const rig = await pausedRig();
  const later = { sendAt: new Date(Date.now() + DAY_MS).toISOString() };
  const remind = () => rig.send("ann", "Reminder", later).catch((error: unknown) => error);
  await expect.poll(() => rig.storage.store.count({ prefix: "hub/data/tasks-parked/" })).toBe(0);
  await expect.poll(() => offer(rig, 4).catch(() => [])).toHaveLength(4);
  await expect.poll(() => offer(rig, 1).catch(String)).toContain("at most 4");
  await rig.reached("sent", await rig.send("ann", "Reply"));
  await rig.delivery.campaigns.setState("spring", "cancelled");
  await expect.poll(remind).toMatchObject({ status: "accepted" });
});

test("with a full store, the counts can be read and a recipient can be erased", async () => {
  const rig = await TestDelivery.open({}, {}, {}, { quotaBytes: 1 << 20 });
  await offer(rig, 2);
  await settle(rig, { sent: 2 });
  await rig.checkpoint();
  const { id } = (await rig.engine.keyOf(rig.engine.pseudonymOf("shop:p0")))!;
  await rig.storage.fillStore();
  await rig.engine.erase("shop:p0");
  expect((await campaignRows(rig)).filter(({ key }) => key.includes(id))).toEqual([]);
  expect(await countsAt(rig)).toEqual({ accepted: 0, sent: 2, failed: 0 });
});

test("a finished campaign goes away after 30 days, and its name starts anew", async () => {
  const rig = await TestDelivery.open();
  rig.channel.fault(rejection("content"), { address: "p0" });
  const [, old] = await offer(rig, 2);
  await settle(rig, { sent: 1, failed: 1, content: 1 });
  skipTime(29 * DAY_MS);
  await rig.delivery.campaigns.prune(new AbortController().signal);
  await settle(rig, { sent: 1, failed: 1, content: 1 });
  skipTime(2 * DAY_MS);
  await rig.delivery.campaigns.prune(new AbortController().signal);
  expect((await campaignRows(rig)).map(({ key }) => key)).toEqual(["hub/data/campaigns"]);
  await rig.send("ann", "Offer", SPRING);
  await receipt(rig, old!, "read");
  await settle(rig, { sent: 1 });
});

test("a campaign with a waiting message stays, and the rows of its finished messages go", async () => {
  const rig = await pausedRig();
  await offer(rig, 1);
  await countsAt(rig);
  skipTime(60 * DAY_MS);
  await rig.delivery.campaigns.prune(new AbortController().signal);
  expect((await campaignRows(rig)).filter(({ key }) => key.includes("messages"))).toHaveLength(1);
  await receipt(rig, (await rig.history("shop:first"))[0]!, "read");
  expect(await countsAt(rig)).toEqual({ accepted: 1, sent: 1, failed: 0 });
  await rig.delivery.campaigns.setState("spring", "active");
  await settle(rig, { sent: 2 });
});

test("an account has a limit of campaigns, which does not affect another account", async () => {
  const rig = await TestDelivery.open();
  await rig.addAccount("other", new MockService());
  rig.channel.fault("hang", ALWAYS);
  for (let first = 0; first < CAMPAIGNS_FOR_ACCOUNT; first += 500)
    await rig.sendMany(500, (at) => ({ to: `p${first}`, campaign: `c${first + at}` }));
  await expect(rig.send("ann", "Offer", SPRING)).rejects.toMatchObject({ code: "CONCORD_TOO_MANY_REQUESTS" });
  await rig.send("ann", "Offer", { campaign: "c1" });
  await rig.send("ann", "Offer", { ...SPRING, account: "other" });
  const first = await rig.delivery.campaigns.list({ limit: 2 }, () => true);
  const second = await rig.delivery.campaigns.list({ limit: 2, cursor: first.cursor! }, () => true);
  expect(first.items.map(({ name }) => name)).toContain("spring");
  expect(new Set([...first.items, ...second.items].map(({ name }) => name)).size).toBe(4);
});

test("a pause at one hub holds the messages of all, and the counts survive handovers", async () => {
  const cluster = await HubCluster.open();
  const [a, b, channel] = [await cluster.join(), await cluster.join(), await started(new MockService())];
  await a.delivery.accounts.put("shop", channel.account);
  const send = (people: string[], fields?: object) =>
    b.delivery.send(people.map((to) => ({ account: "shop", to, text: "Offer", ...fields })));
  channel.fault(rejection("template"), { times: 5 });
  await send(names(20), SPRING);
  await settle(a, { sent: 15, failed: 5, template: 5 });
  await a.delivery.campaigns.setState("spring", "paused");
  await send(names(20), SPRING);
  expect(await b.delivery.campaigns.retry("spring")).toEqual({ retried: 5 });
  const c = await cluster.join();
  await send(names(20));
  await expect.poll(() => channel.requests.length).toBe(40);
  await a.leave();
  expect(await countsAt(c)).toEqual({ accepted: 25, sent: 15, failed: 0 });
  await c.delivery.campaigns.setState("spring", "active");
  await b.leave();
  await settle(c, { sent: 40 });
  expect(channel.requests).toHaveLength(65);
});
