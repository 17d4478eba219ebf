import { expect, test } from "vitest";
import { ConcordError, type ErrorCode } from "../../../common/errors.ts";
import { TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";
import { TestHistory } from "../../support/hub/history.ts";

const NO_SPACE = { code: "CONCORD_NO_SPACE", outcome: "failed" };
const texts = async ({ engine }: TestHistory) => (await engine.list("ann")).items.map(({ text }) => text);

/** Lets this many journal entries pass, and rejects the next one. */
function rejectEntry(rig: TestHistory, passing: number, code: ErrorCode): void {
  let count = 0;
  rig.intercept = (name, perform) =>
    name === "journal.append" && count++ === passing ? Promise.reject(new ConcordError(code)) : perform();
}

test("a full store rejects every kind of write as failed, and accepts writes again once it has space", async () => {
  await using rig = await TestHistory.open({}, { quotaBytes: 2 ** 21 });
  const { engine } = rig;
  await engine.append("ann", [{ id: "a", conversation: "trip", text: "Kept" }]);
  const freeSpace = await rig.fillStore();

  const writes: (() => Promise<unknown>)[] = [
    () => engine.append("ann", [{ id: "b", text: "Later" }]),
    () => engine.append("bob", [{ text: "From a new person" }]),
    () => engine.update("ann", "a", { text: "Edited" }),
    () => engine.delete("ann", "a"),
    () => engine.deleteConversation("ann", "trip"),
  ];
  for (const write of writes) await expect(write()).rejects.toMatchObject(NO_SPACE);
  expect(await texts(rig)).toEqual(["Kept"]);

  await freeSpace();
  await expect.poll(writes[0]!).toMatchObject({ added: 1 });
  expect(await texts(rig)).toEqual(["Later", "Kept"]);
});

test("writes that keep coming to a full store do not fail reads", async () => {
  await using rig = await TestHistory.open({}, { quotaBytes: 2 ** 21 });
  const { engine } = rig;
  await engine.append("ann", [{ text: "Kept" }]);
  await rig.fillStore();
  const write = () => expect(engine.append("ann", [{ text: "Later" }])).rejects.toMatchObject(NO_SPACE);
  await write();

  for (let round = 0; round < 5; round++) {
    const [, people, found] = await Promise.all([write(), engine.people({ sort: "active" }), texts(rig)]);
    expect(people.items).toMatchObject([{ name: "ann" }]);
    expect(found).toEqual(["Kept"]);
  }
});

test("a full tenant rejects a write as failed", async () => {
  await using rig = await TestHistory.open();
  rejectEntry(rig, 0, "CONCORD_TENANT_FULL");
  await expect(rig.engine.append("ann", [{ text: "a" }])).rejects.toMatchObject({ code: "CONCORD_TENANT_FULL" });
});

test("a batch whose first journal entry still had space has an unknown outcome", async () => {
  await using rig = await TestHistory.open();
  const batch = Array.from({ length: 8 }, (_, at) => ({ id: `m${at}`, text: "a".repeat(200_000) }));
  rejectEntry(rig, 1, "CONCORD_NO_SPACE");
  await expect(rig.engine.append("ann", batch)).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
  const stored = (await texts(rig)).length;
  expect(stored).toBeGreaterThan(0);
  expect(await rig.engine.append("ann", batch)).toMatchObject({ added: batch.length - stored });
});

test("a batch to several addresses has failed if no part of it had space", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  rig.storage.intercept = (name, perform) =>
    /journal.append|store.(txn|put)/.test(name) ? Promise.reject(new ConcordError("CONCORD_NO_SPACE")) : perform();
  await expect(rig.sendMany(2, (at) => ({ to: `person${at}` }))).rejects.toMatchObject(NO_SPACE);
  expect((await rig.engine.people()).items).toEqual([]);
});
