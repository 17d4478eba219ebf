import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { PeopleOptions, PersonPatch } from "../../../hub/history/model/schema.ts";
import type { EndpointEvent } from "../../../hub/delivery/schema.ts";
import { commitProgress } from "../../../hub/delivery/progress.ts";
import { findRow } from "../../../hub/history/partition/reads.ts";
import { appendMessages } from "../../../hub/history/partition/writes.ts";
import { ALWAYS, NEVER_MS, TestDelivery } from "../../support/hub/delivery.ts";
import { TestHistory } from "../../support/hub/history.ts";

describe("a person's handling", () => {
  let rig: TestHistory;
  beforeAll(async () => void (rig = await TestHistory.open({ partitions: 2 })));
  afterAll(() => rig[Symbol.asyncDispose]());

  const say = async (name: string, role = "user", id?: string) =>
    (await rig.engine.append(name, [{ role, text: "Text", ...(id && { id }) }])).messages[0]!;
  const waitOf = async (name: string) => (await rig.engine.getPerson(name)).waitingSince;

  test("done ends the wait until the next message, through a crash, a flush and a repair", async () => {
    const { changed } = await say("ann");
    await rig.engine.updatePerson("ann", { handledBy: "human", heldBy: "Maria" });
    await say("ann", "assistant");
    const unseen = await say("ann");
    const late = rig.engine.updatePerson("ann", { done: true, seen: changed });
    await expect(late).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    expect(await rig.engine.getPerson("ann")).toMatchObject({ heldBy: "Maria", waitingSince: unseen.time });
    await say("ann", "system");
    const info = await rig.engine.updatePerson("ann", { done: true, seen: unseen.changed });
    expect([info.handledBy, info.heldBy, info.waitingSince]).toEqual(["bot", undefined, undefined]);
    const stays = async (expected: string | undefined) => {
      const repair = () => rig.engine.runner.use(rig.engine.pseudonymOf("ann"), (it) => (it.activity.stale = "all"));
      for (const event of [() => rig.crashAndRestart(), () => rig.engine.flush(), repair]) {
        await event();
        expect(await waitOf("ann")).toBe(expected);
        expect((await rig.engine.people({ search: "ann", waiting: true })).items).toHaveLength(expected ? 1 : 0);
      }
    };
    await stays(undefined);
    await stays((await say("ann")).time);
  });

  test("a reply that fails after done starts a new wait, and a fixed text ends none", async () => {
    const pseudonym = rig.engine.pseudonymOf("bob");
    const { time } = await say("bob");
    await say("bob", "assistant", "re_1_1_fallback_x");
    expect(await waitOf("bob")).toBe(time);
    const reply = { id: "reply", account: "shop", direction: "out", status: "accepted", text: "Text" } as const;
    await rig.engine.runner.write(pseudonym, (person) => appendMessages(person, "bob", [reply], {}));
    await rig.engine.updatePerson("bob", { done: true });
    await rig.engine.runner.write(pseudonym, async (person) =>
      commitProgress(person, (await findRow(person, "reply"))!, { status: "failed" }),
    );
    expect(await waitOf("bob")).toBeDefined();
    expect((await rig.engine.updatePerson("bob", { done: true })).waitingSince).toBeUndefined();
  });

  test("a colleague takes a person whom a bot has handed over, and the list filters them", async () => {
    const [first, second, third] = ["web:1", "web:2", "web:3"];
    for (const name of [first, second, third]) await say(name);
    const steps: [PersonPatch, string | undefined, string | undefined][] = [
      [{ handledBy: "human", reason: "failed" }, undefined, "failed"],
      [{ handledBy: "human", heldBy: "Maria" }, "Maria", "failed"],
      [{ handledBy: "human", reason: "loop" }, "Maria", "failed"],
      [{ handledBy: "human", heldBy: null }, undefined, "failed"],
      [{ handledBy: "bot" }, undefined, undefined],
      [{ handledBy: "human", heldBy: "Tom" }, "Tom", undefined],
    ];
    for (const [patch, ...expected] of steps) {
      const { heldBy, handoverReason } = await rig.engine.updatePerson(first, patch);
      expect([heldBy, handoverReason]).toEqual(expected);
    }
    expect((await rig.engine.updatePerson(second, { handledBy: "human" })).handoverReason).toBe("requested");
    const list = async (options: PeopleOptions) =>
      (await rig.engine.people({ search: "web", ...options })).items.map(({ name }) => name);
    expect(await list({ heldBy: "Tom" })).toEqual([first]);
    expect(await list({ handledBy: "human", heldBy: "" })).toEqual([second]);
    expect(await list({ handledBy: "bot" })).toEqual([third]);
    await expect(rig.engine.updatePerson(third, { heldBy: "Tom" })).rejects.toThrow('Add "handledBy": "human"');
  });

  test("a handover that only the journal has survives a crash and the next trim", async () => {
    await say("cem");
    await rig.engine.runner.use(rig.engine.pseudonymOf("cem"), ({ partition }) =>
      vi.spyOn(partition.fileStates, "saveProfile").mockRejectedValueOnce(new Error("Killed")),
    );
    const patch = rig.engine.updatePerson("cem", { handledBy: "human", heldBy: "Maria" });
    await expect(patch).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
    for (let round = 0; round < 2; round++) {
      await rig.crashAndRestart();
      expect(await rig.engine.getPerson("cem")).toMatchObject({ handledBy: "human", heldBy: "Maria" });
      await rig.engine.flush();
    }
  });

  test("a handover is acknowledged only when the profile has it, also when it is repeated", async () => {
    const pseudonym = rig.engine.pseudonymOf("eva");
    await say("eva");
    await rig.engine.runner.use(pseudonym, ({ partition }) =>
      vi.spyOn(partition.fileStates, "saveProfile").mockRejectedValueOnce(new Error("The store is full")),
    );
    await expect(rig.engine.updatePerson("eva", { handledBy: "human" })).rejects.toThrow("Repeat");
    await rig.engine.updatePerson("eva", { handledBy: "human" });
    expect(await rig.engine.runner.use(pseudonym, ({ key }) => key?.savedProfile.handledBy)).toBe("human");
  });

  test("a handover with a reason starts a wait for someone who was answered or done", async () => {
    const ask = () => rig.engine.updatePerson("finn", { handledBy: "human", reason: "requested" });
    await say("finn");
    await rig.engine.append("finn", [{ role: "assistant", sender: "Maria", text: "Text" }]);
    expect((await rig.engine.updatePerson("finn", { handledBy: "human" })).waitingSince).toBeUndefined();
    await rig.engine.updatePerson("finn", { done: true });
    const { waitingSince } = await ask();
    await say("finn", "assistant", "re_1_1_last_words");
    await rig.engine.updatePerson("finn", { handledBy: "human", heldBy: "Maria" });
    await rig.crashAndRestart();
    expect((await rig.engine.people({ search: "finn", waiting: true })).items).toMatchObject([{ waitingSince }]);
    const { id } = await say("finn", "assistant");
    expect(await waitOf("finn")).toBeUndefined();
    await rig.engine.delete("finn", id);
    expect(await waitOf("finn")).toBe(waitingSince);
    expect((await rig.engine.updatePerson("finn", { handledBy: "human", done: true })).waitingSince).toBeUndefined();
  });

  test("a person is named before their first message only with create", async () => {
    await expect(rig.engine.updatePerson("new", { displayName: "Dora" })).rejects.toThrow("no such person");
    await rig.engine.updatePerson("new", { displayName: "Dora", handledBy: "human", create: true });
    await rig.crashAndRestart();
    await rig.engine.flush();
    const { time } = await say("new");
    expect((await rig.engine.people({ search: "dora" })).items).toMatchObject([{ name: "new", waitingSince: time }]);
  });
});

describe("the events of handovers", () => {
  const types = ["message.stored", "person.handover", "person.handback"];
  const write = (rig: TestDelivery, name: string) => rig.engine.append(name, [{ role: "user", text: "Help" }]);

  test.each(["journal", "rows"])("keep their order and ids through a crash, from the %s", async (source) => {
    const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
    const [staff, other] = [await rig.addEndpoint("staff", { types }), await rig.addEndpoint("other")];
    const repair = staff.fault("fail", ALWAYS);
    await write(rig, "ann");
    const patches: PersonPatch[] = [{ handledBy: "human" }, { handledBy: "human", heldBy: "Maria" }, { done: true }];
    for (const patch of patches.flatMap((each) => [each, each])) await rig.engine.updatePerson("ann", patch);
    await write(rig, "ann");
    await write(rig, "bob");
    await rig.engine.updatePerson("bob", { handledBy: "human" });
    await rig.engine.erase("bob");
    if (source === "rows") await rig.checkpoint().then(() => rig.engine.flush());
    await rig.crash(repair);
    await expect.poll(() => staff.events("ann").length).toBe(5);
    expect(
      (staff.events("ann") as EndpointEvent[]).map(({ type, data }) => ("id" in data ? type : [type, data])),
    ).toEqual([
      "message.stored",
      ["person.handover", { person: "ann", changed: 1, reason: "requested" }],
      ["person.handover", { person: "ann", changed: 1, reason: "requested", heldBy: "Maria" }],
      ["person.handback", { person: "ann", changed: 1, done: true }],
      "message.stored",
    ]);
    const idsOf = () => staff.seen("ann").map(({ request }) => request.headers["webhook-id"]);
    expect(new Set(idsOf()).size).toBe(5);
    if (source === "journal") {
      await rig.crash();
      await expect.poll(() => idsOf().length).toBe(10);
      expect(idsOf().slice(5)).toEqual(idsOf().slice(0, 5));
    }
    expect(staff.events("bob")).toEqual([]);
    expect(other.requests.filter(({ fields }) => fields["type"] !== "message.stored")).toEqual([]);
  });

  test("reach the followers and the pulled endpoints that ask, and can be retried", async () => {
    const rig = await TestDelivery.open();
    const { turns, endpoints, webhooks } = rig.delivery;
    await endpoints.put("desk", { pull: true, types: ["person.handover"] });
    const [asking, plain] = [["person.handover"], undefined].map((each) => rig.engine.followAll(undefined, each));
    await write(rig, "ann");
    await rig.engine.updatePerson("ann", { handledBy: "human", reason: "loop" });
    await write(rig, "ann");
    const data = { person: "ann", changed: 1, reason: "loop" };
    expect((await asking![Symbol.asyncIterator]().next()).value).toMatchObject({ type: "person.handover", data });
    const others = plain![Symbol.asyncIterator]();
    for (const changed of [1, 2])
      expect((await others.next()).value).toMatchObject({ data: { changed, text: "Help" } });

    const take = async () => (await turns.next("desk", { waitMs: 20_000, attempts: 1 })).items[0]!;
    const { id, lease, ...turn } = await take();
    expect(turn).toMatchObject({ type: "person.handover", person: "ann", messages: [], handover: data });
    expect(await turns.context("desk", { lease })).toEqual({ items: [{ role: "user", text: "[no new message]" }] });
    await expect(turns.reply("desk", { lease, text: "Hello" })).rejects.toThrow("about a handover");
    await turns.fail("desk", { lease, problem: "The pager is down" });
    await expect.poll(async () => (await webhooks.failed("desk")).items).toMatchObject([{ data }]);
    await webhooks.retry("desk", {});
    expect(await take()).toMatchObject({ id, handover: data });
  });
});
