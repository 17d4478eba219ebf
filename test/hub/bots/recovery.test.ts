import { expect, test, vi } from "vitest";
import { connect } from "../../../hub/client/index.ts";
import type { LeasedTurn } from "../../../hub/delivery/turn-schema.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";
import { gate, startBot } from "./shop.ts";

// Turns through crashes, restores, erasures and handovers of the hub.

const LOST = { code: "CONCORD_LEASE_NOT_FOUND" };

async function open(checkpointMs = NEVER_MS) {
  const rig = await TestDelivery.open({ checkpointMs });
  await rig.delivery.endpoints.put("bot", { pull: true });
  return {
    rig,
    say: (...texts: string[]) =>
      rig.receive(rig.channel.hook({ messages: texts.map((text) => ({ from: "ann", text })) })),
    next: async (waitMs = 20_000) => (await rig.delivery.turns.next("bot", { quietMs: 0, waitMs })).items[0],
    reply: ({ lease, text }: LeasedTurn) => rig.delivery.turns.reply("bot", { lease, text: `Re: ${text}` }),
    confirm: ({ lease }: LeasedTurn) => rig.delivery.turns.settle("bot", "confirm", { leases: [lease] }),
    answers: async () =>
      (await rig.history("shop:ann")).filter(({ direction }) => direction === "out").map(({ text }) => text),
  };
}

test.each(["the journal", "saved rows", "files"])(
  "after a crash, turns that come back from %s keep their messages and their one answer",
  async (source) => {
    const { rig, say, next, reply, confirm, answers } = await open();
    await say("silent");
    await confirm((await next())!);
    await say("one", "two");
    const answered = (await next())!;
    await reply(answered);
    await say("three", "four");
    if (source !== "the journal") await rig.checkpoint();
    if (source === "files") await rig.engine.flush();
    await rig.crash();

    await expect(reply(answered)).rejects.toMatchObject(LOST);
    await expect.poll(async () => (await rig.delivery.endpoints.get("bot")).waiting).toBeGreaterThanOrEqual(4);
    const texts = [];
    for (let turn = await next(); turn !== undefined; turn = turn.text.endsWith("four") ? undefined : await next()) {
      if (turn.text !== "silent") texts.push((await reply(turn)).text);
      await confirm(turn);
    }
    expect([texts, await answers()]).toEqual([0, 1].map(() => ["Re: one\ntwo", "Re: three\nfour"]));
  },
);

test("a reply that has been deleted is not sent again after a crash", async () => {
  const { rig, say, next, reply, answers } = await open();
  await say("one");
  await rig.engine.delete("shop:ann", (await reply((await next())!)).id);
  await say("two");
  await rig.crash();
  expect(await reply((await next())!)).toMatchObject({ status: "deleted" });
  expect(await answers()).toEqual([]);
});

test("after a restore of the store, a turn that the files have answered gets no second answer", async () => {
  const { rig, say, next, reply, confirm, answers } = await open();
  await say("one");
  await rig.checkpoint();
  const restore = await rig.backUpStore();
  const turn = (await next())!;
  await rig.reached("sent", await reply(turn));
  await confirm(turn);
  await rig.engine.flush();
  await restore();
  await say("two");
  for (const text of ["one", "two"]) {
    const again = (await next())!;
    expect((await reply(again)).text).toBe(`Re: ${text}`);
    await confirm(again);
  }
  expect(await answers()).toEqual(["Re: one", "Re: two"]);
});

test("an erasure ends the turn, and its reply does not bring the person back", async () => {
  const { rig, say, next, reply } = await open();
  await say("one");
  const turn = (await next())!;
  await say("two");
  await rig.engine.updatePerson("shop:ann", { handledBy: "human", lease: turn.lease });
  await rig.engine.erase("shop:ann");
  await expect(reply(turn)).rejects.toMatchObject(LOST);
  await expect(rig.delivery.turns.context("bot", { lease: turn.lease })).rejects.toMatchObject(LOST);
  await expect(rig.engine.getPerson("shop:ann")).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
  expect((await rig.delivery.endpoints.get("bot")).waiting).toBe(0);
  await say("new");
  expect(await next()).toMatchObject({ text: "new", attempt: 1 });
});

test("a turn has the messages as they are now, and none if all were deleted", async () => {
  const { rig, say, next, confirm } = await open();
  await say("deleted", "typo");
  const [first, second] = await rig.history("shop:ann");
  await rig.engine.delete("shop:ann", first!.id);
  await rig.engine.update("shop:ann", second!.id, { text: "fixed" });
  const turn = (await next())!;
  expect(turn.messages.map(({ text }) => text)).toEqual(["fixed"]);
  expect([await confirm(turn), await confirm(turn)]).toEqual([{ lost: [] }, { lost: [turn.lease] }]);
});

test("a takeover survives a flush and a crash", async () => {
  const { rig, say, next } = await open();
  await say("one");
  await Promise.all([rig.engine.flush(), rig.engine.updatePerson("shop:ann", { handledBy: "human" })]);
  await say("two");
  await rig.engine.flush();
  await rig.crash();
  expect((await rig.engine.getPerson("shop:ann")).handledBy).toBe("human");
  await expect.poll(async () => (await rig.delivery.endpoints.get("bot")).waiting).toBe(0);
  expect(await next(0)).toBeUndefined();
});

test("waiting and leased turns go to the URL when the endpoint gets one, and go with the endpoint", async () => {
  const { rig, say, next, reply } = await open(10);
  await say("one");
  const turn = (await next())!;
  const mock = await rig.addEndpoint("bot");
  await expect.poll(() => mock.requests).toHaveLength(1);
  await expect(reply(turn)).rejects.toMatchObject(LOST);

  await rig.delivery.endpoints.put("bot", { pull: true });
  const waiting = next();
  await rig.delivery.endpoints.remove("bot");
  expect(await waiting).toBeUndefined();
  await expect(next()).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
});

test("an endpoint that is added again inherits no leased turn, even while its stream is being closed", async () => {
  const { rig, say, next } = await open();
  await say("old");
  const { lease } = (await next())!;
  await rig.delivery.turns.reply("bot", { lease, status: "open" });
  const unlocked = gate();
  const locked = rig.engine.runner.write(rig.engine.pseudonymOf("shop:ann"), () => unlocked.promise);
  await rig.delivery.endpoints.remove("bot");
  await rig.delivery.endpoints.put("bot", { pull: true });
  unlocked.resolve(undefined);
  await locked;
  await say("new");
  expect(await next()).toMatchObject({ text: "new" });
});

test("an endpoint that is added again inherits nothing of a queue that takes a while to discard", async () => {
  const { rig, say, next } = await open();
  const { endpoints, webhooks } = rig.delivery;
  await say("old");
  await expect.poll(async () => (await endpoints.get("bot")).waiting).toBe(1);
  const slowCleanup = gate();
  vi.spyOn(webhooks, "changed").mockImplementationOnce((name) =>
    slowCleanup.promise.then(() => webhooks.changed(name)),
  );
  await endpoints.remove("bot");
  const added = endpoints.put("bot", { pull: true });
  // These writes take longer than saving an endpoint would.
  for (let write = 0; write < 5; write++) await rig.delivery.accounts.put("shop", rig.channel.account);
  slowCleanup.resolve(undefined);
  await added;
  await say("new");
  expect(await next()).toMatchObject({ text: "new" });
});

test.each(["", "x", "1.", "99999.a", "-1.a", "0.unknown"])("the lease %j is lost", async (lease) => {
  const { rig } = await open();
  const code = lease === "" ? "CONCORD_INVALID_ARGUMENT" : LOST.code;
  await expect(rig.delivery.turns.reply("bot", { lease, text: "Hi" })).rejects.toMatchObject({ code });
  if (lease !== "")
    expect(await rig.delivery.turns.settle("bot", "extend", { leases: [lease] })).toEqual({ lost: [lease] });
});

test("a worker at one hub answers the people of all hubs, also through a handover during their turns", async () => {
  const cluster = await HubCluster.open();
  const [first, second] = [await cluster.join(), await cluster.join()];
  const hub = await connect({ url: first.url });
  await hub.putEndpoint("bot", { pull: true });
  const people = [first, second].map((each) => each.own("p", (name) => `sandbox:${name}`));
  const say = (text: string) => hub.receiveHook("sandbox", { messages: people.map((from) => ({ from, text })) });
  const answers = () =>
    Promise.all(
      people.map(async (name) => (await hub.list(`sandbox:${name}`)).items.map(({ text }) => text).reverse()),
    );
  const moved = gate();
  const bot = startBot(hub, async (turn) => {
    const [{ content } = { content: "" }] = (await turn.modelMessages()).slice(-1);
    await turn.reply(
      (async function* () {
        yield "Re: ";
        if (turn.text === "two") await moved.promise;
        yield content;
      })(),
    );
  });
  await say("one");
  await expect.poll(answers).toEqual(people.map(() => ["one", "Re: one"]));
  await say("two");
  await expect.poll(answers).toEqual(people.map(() => ["one", "Re: one", "two", "Re: "]));
  await second.leave();
  moved.resolve(undefined);
  await expect.poll(answers).toEqual(people.map(() => ["one", "Re: one", "two", "Re: two"]));
  await expect.poll(async () => (await hub.getEndpoint("bot")).waiting).toBe(0);
  await bot.stop();
  expect(bot.errors).toEqual([]);
});
