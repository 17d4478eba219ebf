import { setImmediate as nextIteration } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ParquetFiles } from "../../../hub/history/parquet/files.ts";
import { LoadedPeople } from "../../../hub/history/partition/loaded-people.ts";
import { ConcordJournal } from "../../../hub/journal/concord-journal.ts";
import { MockTelegram } from "../channels/telegram-mock.ts";
import { FAULTS } from "../../support/hub/faults.ts";
import { ignore } from "../../../common/concurrency.ts";
import { ALWAYS, TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";

/** Nothing is saved unless the test says so. */
const MANUAL = { checkpointMs: NEVER_MS };
const THREE_PARTS = {
  account: "bot",
  files: ["a", "b", "c"].map((name) => ({ url: `https://files.invalid/${name}.pdf` })),
};
const partsAt = (telegram: MockTelegram) =>
  telegram.seen("7").map(({ request }) => /(\w)\.pdf/.exec(request.body.toString())?.[1]);

test("after a crash, a message that was recorded as sent is not sent again", async () => {
  const rig = await TestDelivery.open(MANUAL);
  const release = rig.channel.hold();
  const first = await rig.send("ann", "first");
  // The saved task outlives the message's turn.
  await rig.checkpoint();
  release();
  await rig.reached("sent", first);
  await rig.crash();
  await rig.reached("sent", await rig.send("ann", "second"));
  expect(rig.channel.texts("ann")).toEqual(["first", "second"]);
});

test("a conversation's next message waits until the result is durable", async () => {
  const rig = await TestDelivery.open(MANUAL);
  const release = rig.channel.hold();
  await rig.sendMany(2, () => ({ to: "ann" }));
  const { reached, release: fail } = rig.storage.hold(/journal.append/);
  release();
  await reached;
  rig.storage.crash();
  fail();
  await rig.restart();
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["0", "0", "1"]);
});

test("a stop waits for a running call, so that nothing is sent twice", async () => {
  const rig = await TestDelivery.open({ graceMs: NEVER_MS });
  const release = rig.channel.hold();
  await rig.sendMany(2, () => ({ to: "ann" }));
  await expect.poll(() => rig.channel.texts("ann")).toEqual(["0"]);
  const restarted = rig.restart(() => expect(rig.channel.texts("ann")).toEqual(["0"]));
  for (let turn = 0; turn < 20; turn++) await nextIteration();
  release();
  await restarted;
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["0", "1"]);
});

test("a request that races with a stop is rejected, or else sent after the restart", async () => {
  const rig = await TestDelivery.open();
  const closed = rig.delivery.close();
  const racing = rig.send("ann", "racing").catch(ignore);
  await closed;
  await Promise.all([racing, rig.send("ann", "late").catch(ignore)]);
  await rig.restart();
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual((await rig.history("shop:ann")).map(({ text }) => text));
});

test.each(["restart", "crash"] as const)("a backlog survives a flush and a %s, in order", async (end) => {
  const rig = await TestDelivery.open(MANUAL);
  const app = await rig.addEndpoint();
  const repairs = [rig.channel.fault("hang", ALWAYS), app.fault("hang", ALWAYS)];
  await rig.sendMany(12, () => ({ to: "ann" }));
  await rig.checkpoint();
  await rig.send("ann", "12");
  await rig.engine.flush();
  await expect.poll(() => rig.channel.requests.length + app.requests.length).toBe(2);
  await rig[end](() => repairs.forEach((repair) => repair()));
  await expect.poll(() => app.events("shop:ann").length).toBe(26);
  const numbers = Array.from({ length: 26 }, (_, at) => at);
  expect(rig.channel.texts("ann")).toEqual(numbers.slice(0, 13).map(String));
  expect(app.events("shop:ann").map(({ data }) => data.changed - 1)).toEqual(numbers);
  await expect
    .poll(async () => (await rig.checkpoint(), rig.storage.store.count({ prefix: "hub/data/tasks/" })))
    .toBe(0);
});

describe("a backlog in a file", () => {
  /** Resolves when the first of five messages is at the channel, and the others have been read ahead. */
  async function draining() {
    const rig = await TestDelivery.open(MANUAL);
    const repair = rig.channel.fault("hang", ALWAYS);
    const messages = await rig.sendMany(5, () => ({ to: "ann" }));
    await expect.poll(() => rig.channel.requests.length).toBe(1);
    await rig.engine.flush();
    const reads = vi.spyOn(ParquetFiles.prototype, "content");
    onTestFinished(() => reads.mockRestore());
    repair();
    const release = rig.channel.hold();
    await rig.restart();
    await expect.poll(() => rig.channel.requests.length).toBe(2);
    return { rig, ids: messages.map(({ id }) => id), reads, release };
  }

  test("is sent without asking for the file again", async () => {
    const { rig, reads, release } = await draining();
    reads.mockClear();
    release();
    await rig.drained();
    expect(rig.channel.texts("ann")).toEqual(["0", "1", "2", "3", "4"]);
    expect(reads).not.toHaveBeenCalled();
  });

  test.each([true, false])("is sent as it was last edited (flushed again: %s)", async (isFlushed) => {
    const { rig, ids, release } = await draining();
    await rig.engine.update("shop:ann", ids[1]!, { text: "edited" });
    await rig.engine.delete("shop:ann", ids[2]!);
    if (isFlushed) await rig.engine.flush();
    release();
    await rig.drained();
    expect(rig.channel.texts("ann")).toEqual(["0", "edited", "3", "4"]);
  });
});

test("the journal keeps a flushed message until its task is saved", async () => {
  const rig = await TestDelivery.open(MANUAL);
  rig.channel.fault("hang");
  await rig.send("ann", "only in the journal");
  await rig.engine.flush();
  await expect.poll(() => rig.channel.requests.length).toBe(1);
  await rig.crash();
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["only in the journal"]);
  await rig.checkpoint();
  await rig.engine.flush();
  expect(await rig.storage.firstJournalEntry()).toBeUndefined();
});

test("the replay after a crash reads the keys of many entries at once", async () => {
  const rig = await TestDelivery.open(MANUAL);
  const pseudonyms = new Set<string>();
  for (let at = 0; pseudonyms.size < 5; at++) {
    const pseudonym = rig.engine.pseudonymOf(`person-${at}`);
    if (rig.engine.hubs.partitionOf(pseudonym) !== 0) continue;
    await rig.engine.append(`person-${at}`, [{ text: "a" }]);
    pseudonyms.add(pseudonym);
  }
  const { promise: released, resolve: release } = Promise.withResolvers<undefined>();
  onTestFinished(() => release(undefined));
  const asked: string[] = [];
  using _keyOf = vi.spyOn(LoadedPeople.prototype, "keyOf").mockImplementation(async (pseudonym) => {
    asked.push(pseudonym);
    return released;
  });
  const restarted = rig.crash();
  await expect.poll(() => new Set(asked)).toEqual(pseudonyms);
  release(undefined);
  await restarted;
});

test("the hub after a checkpoint that was cut short sends an event once, even if the journal is slow", async () => {
  const rig = await TestDelivery.open(MANUAL);
  const app = await rig.addEndpoint();
  const repair = app.fault("hang", ALWAYS);
  await rig.engine.append("ann", [{ text: "a" }, { text: "b" }]);
  await expect.poll(() => app.requests.length).toBe(1);
  rig.storage.arm("crash after", 0, /store.txn/);
  await expect(rig.checkpoint()).rejects.toThrow("Injected fault");
  repair();
  const { promise: released, resolve: release } = Promise.withResolvers<undefined>();
  using read = vi.spyOn(ConcordJournal.prototype, "read");
  const restarted = rig.restart(async () => {
    // The partition recovers first, so that only the feed has to wait.
    await rig.history("ann");
    read.mockImplementationOnce(async function* (this: ConcordJournal, ...args) {
      await released;
      yield* this.read(...args);
    });
  });
  const texts = () => app.events("ann").map(({ data }) => data.text);
  await expect.poll(texts).toEqual(["a", "b"]);
  release(undefined);
  await restarted;
  await rig.engine.append("ann", [{ text: "c" }]);
  await expect.poll(texts).toContain("c");
  expect(texts()).toEqual(["a", "b", "c"]);
});

describe.each(FAULTS)("with the fault '%s'", (fault) => {
  test("a checkpoint that is cut short at any write loses no task", async () => {
    let step = 0;
    for (let wasHit = true; wasHit; step += 1) {
      const rig = await TestDelivery.open(MANUAL);
      const release = rig.channel.hold();
      const first = await rig.send("ann", "first");
      await rig.checkpoint();
      release();
      await rig.reached("sent", first);
      rig.channel.fault("hang");
      await rig.sendMany(2, () => ({ to: "ann" }));
      await expect.poll(() => rig.channel.requests.length).toBe(2);
      // The checkpoint removes a row, marks an attempt, and then adds two rows and moves the position.
      rig.storage.arm(fault, step, /store.txn/);
      await rig.checkpoint().catch((error: unknown) => expect(String(error)).toContain("Injected fault"));
      wasHit = rig.storage.faults.length > 0;
      if (!wasHit) await rig.storage.calm();
      if (!rig.storage.isCrashed) await rig.checkpoint();
      await rig.crash();
      await rig.drained();
      expect(rig.channel.texts("ann")).toEqual(["first", "0", "1"]);
    }
    expect(step).toBeGreaterThan(3);
  });

  test("while a part is recorded, every part arrives, and only a crash repeats that part", async () => {
    const rig = await TestDelivery.open(MANUAL);
    const telegram = await rig.addAccount("bot", new MockTelegram());
    // The first append accepts the message, and the second records its first part.
    rig.storage.arm(fault, 2, /journal.append/);
    const message = await rig.send("7", "caption", THREE_PARTS);
    await expect.poll(() => rig.storage.faults).toHaveLength(1);
    if (rig.storage.isCrashed) await rig.restart();
    expect((await rig.reached("sent", message)).channelIds).toHaveLength(3);
    expect(partsAt(telegram)).toEqual(fault === "crash before" ? ["a", "b", "b", "c"] : ["a", "b", "c"]);
  });

  test("while a request is accepted, its repetition makes one message", async () => {
    const rig = await TestDelivery.open(MANUAL);
    const app = await rig.addEndpoint();
    rig.storage.arm(fault, 0, /journal.append/);
    await expect(rig.send("ann", "once", {}, "key")).rejects.toMatchObject({ outcome: "unknown" });
    if (rig.storage.isCrashed) await rig.restart();
    await rig.reached("sent", await rig.send("ann", "once", {}, "key"));
    expect(rig.channel.texts("ann")).toEqual(["once"]);
    await expect
      .poll(() => [...new Set(app.events("shop:ann").map(({ type }) => type))])
      .toEqual(["message.accepted", "message.sent"]);
  });
});

test("a part that fails is retried without the parts before it", async () => {
  const rig = await TestDelivery.open();
  const telegram = await rig.addAccount("bot", new MockTelegram());
  telegram.fault("fail", { times: 2, when: ({ body }) => body.includes("b.pdf") });
  const message = await rig.reached("sent", await rig.send("7", "caption", THREE_PARTS));
  expect(partsAt(telegram)).toEqual(["a", "b", "c"]);
  expect(message).toMatchObject({ channelId: "3", channelIds: ["1", "2", "3"] });
});

test("while the store fails, the delivery reports the problem and recovers by itself", async () => {
  const rig = await TestDelivery.open();
  rig.channel.fault("hang");
  await rig.reached("accepted", await rig.send("ann", "first"));
  const { intercept } = rig.storage;
  rig.storage.intercept = (name, perform) =>
    name === "store.txn" ? Promise.reject(new Error("Disk full")) : perform();
  await rig.send("ann", "second");
  await expect.poll(() => rig.delivery.problem).toBe("Disk full");
  rig.storage.intercept = intercept;
  await expect.poll(() => rig.delivery.problem).toBeUndefined();
  await expect.poll(() => rig.channel.requests.length).toBe(1);
  await rig.crash();
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["first", "second"]);
});

test("a file that cannot be read delays its conversation, and is not a problem of the account", async () => {
  const rig = await TestDelivery.open();
  const repair = rig.channel.fault("fail", ALWAYS);
  const message = await rig.send("ann", "flushed");
  await rig.engine.flush();
  await rig.restart(() => {
    repair();
    rig.storage.arm("fail before", 0, /folder.read .*parquet/);
  });
  await expect.poll(() => rig.channel.texts("ann")).toEqual(["flushed"]);
  await rig.reached("sent", message);
  expect(rig.errors).toEqual(["A task failed and will be retried"]);
});

test.each(["restart", "crash"] as const)("the library can use the data between a %s and the next hub", async (end) => {
  const rig = await TestDelivery.open(MANUAL);
  const app = await rig.addEndpoint("app", { types: ["message.sent"] });
  const mirror = await rig.addEndpoint("mirror", { types: ["message.stored", "message.deleted"] });
  rig.channel.fault("hang");
  const [, deleted] = await rig.sendMany(3, () => ({ to: "ann" }));
  await expect.poll(() => rig.channel.requests.length).toBe(1);
  await rig[end](async () => {
    await rig.engine.delete("shop:ann", deleted!.id);
    await rig.engine.append("shop:ann", [{ text: "A note" }]);
    await rig.engine.flush();
    await rig.storage.restart();
  });
  await rig.send("ann", "3");
  await expect.poll(() => app.events("shop:ann").map(({ data }) => data.text)).toEqual(["0", "2", "3"]);
  expect(rig.channel.texts("ann")).toEqual(["0", "2", "3"]);
  await expect
    .poll(() => mirror.events("shop:ann"))
    .toMatchObject([{ data: { id: deleted!.id, status: "deleted" } }, { data: { text: "A note" } }]);
});

test("a stopped hub without endpoints lets the library trim the journal", async () => {
  const rig = await TestDelivery.open(MANUAL);
  await rig.reached("sent", await rig.send("ann", "Hello"));
  await rig.restart(async () => {
    await rig.engine.append("shop:ann", [{ text: "A note" }]);
    await rig.engine.flush();
    expect(await rig.storage.firstJournalEntry()).toBeUndefined();
  });
});
