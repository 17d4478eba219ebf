import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { PeopleOptions, PersonPatch } from "../../../hub/history/model/schema.ts";
import { commitProgress } from "../../../hub/delivery/progress.ts";
import { findRow } from "../../../hub/history/partition/reads.ts";
import { appendMessages } from "../../../hub/history/partition/writes.ts";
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

  test("a colleague takes a person whom a bot has handed over, and the list filters and counts them", async () => {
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
    const list = async (options: PeopleOptions) => {
      const { items, total } = await rig.engine.people({ search: "web", total: true, ...options });
      return [total, ...items.map(({ name }) => name)];
    };
    expect(await list({ heldBy: "Tom" })).toEqual([1, first]);
    expect(await list({ handledBy: "human", heldBy: "" })).toEqual([1, second]);
    expect(await list({ handledBy: "bot" })).toEqual([1, third]);
    const { cursor, total } = await rig.engine.people({ search: "web", sort: "active", limit: 1, total: true });
    expect([total, (await list({ sort: "active", cursor }))[0]]).toEqual([3, 3]);
    expect(await rig.engine.directory.list({ total: true }, { mayRead: () => false })).toEqual({ items: [] });
    await expect(rig.engine.updatePerson(third, { heldBy: "Tom" })).rejects.toThrow('Add "handledBy": "human"');
  });

  test("a handover that only the journal has survives a crash and the next trim", async () => {
    await say("cem");
    await rig.engine.runner.use(rig.engine.pseudonymOf("cem"), ({ partition }) =>
      vi.spyOn(partition.fileStates, "saveProfile").mockRejectedValueOnce(new Error("Killed")),
    );
    await rig.engine.updatePerson("cem", { handledBy: "human", heldBy: "Maria" });
    for (let round = 0; round < 2; round++) {
      await rig.crashAndRestart();
      expect(await rig.engine.getPerson("cem")).toMatchObject({ handledBy: "human", heldBy: "Maria" });
      await rig.engine.flush();
    }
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
