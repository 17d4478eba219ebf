import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, expect, test, vi } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import { openEngine } from "../../../hub/history/open.ts";
import type { HistoryEvent } from "../../../hub/history/model/schema.ts";
import { JournalWriter } from "../../../hub/journal/writer.ts";
import { nextEvent } from "../model/reader.ts";
import { ignore } from "../../../common/concurrency.ts";
import { injected } from "../../support/hub/faults.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { rowsOf, textsOf } from "../../support/hub/reading.ts";
import { temporaryFolder } from "../../support/folder.ts";

// The rules that the history must keep. mutants.ts lists the broken variants of the history that these tests must find.

const CONFLICT = { code: "CONCORD_IDEMPOTENCY_CONFLICT" };
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at + 1);
const report = async (engine: Engine, person: string, id: string, copyTo?: string[]) =>
  (await engine.append(person, [{ id, text: id, ...(copyTo && { copyTo }) }])).messages[0]!;

async function follow(engine: Engine, person: string, after?: number) {
  const following = engine.follow(person, { after });
  await following.started;
  const events = following[Symbol.asyncIterator]();
  const describeEvent = ({ type, data }: HistoryEvent) =>
    `${data.changed} ${type} ${data.text?.slice(0, 20) ?? ""}`.trim();
  return async (count: number) => {
    const taken: string[] = [];
    while (taken.length < count) taken.push(describeEvent((await nextEvent(events.next()))!));
    return taken;
  };
}

/** Anything that does not wait for the held storage operation has finished when these round trips have. */
async function otherWork(rig: TestHistory): Promise<void> {
  for (const each of numbers(10)) await rig.store.put("other", String(each));
}

describe("a repeated request makes one message", () => {
  const byId = (engine: Engine, text = "Hello") => engine.append("ann", [{ id: "m1", text, content: { a: 1, b: 2 } }]);
  const byKey = (engine: Engine, text = "Hello") =>
    engine.append("ann", [{ text: "First" }, { text }], { idempotencyKey: "k1" });

  test("when the requests are concurrent", async () => {
    await using rig = await TestHistory.open();
    for (const request of [byId, byKey]) {
      const results = await Promise.all(numbers(20).map(() => request(rig.engine)));
      expect(results.filter(({ added }) => added > 0)).toHaveLength(1);
      for (const { messages } of results) expect(messages).toEqual(results[0]?.messages);
    }
    expect(await textsOf(rig.engine, "ann")).toEqual(["Hello", "First", "Hello"]);
  });

  test("after a crash, a flush and a restart, and other content is rejected", async () => {
    await using rig = await TestHistory.open();
    const first = [await byId(rig.engine), await byKey(rig.engine)];
    for (const event of [undefined, () => rig.crashAndRestart(), () => rig.engine.flush(), () => rig.restart()]) {
      await event?.();
      for (const [at, request] of [byId, byKey].entries()) {
        expect(await request(rig.engine)).toEqual({ ...first[at], added: 0 });
        await expect(request(rig.engine, "Other")).rejects.toMatchObject(CONFLICT);
      }
    }
    expect(await textsOf(rig.engine, "ann")).toEqual(["Hello", "First", "Hello"]);
  });

  test("when the response of the journal was lost", async () => {
    await using rig = await TestHistory.open();
    rig.arm("fail after", 0, /journal.append/);
    await expect(byKey(rig.engine)).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
    expect(await byKey(rig.engine)).toMatchObject({ added: 0 });
    expect(await textsOf(rig.engine, "ann")).toEqual(["First", "Hello"]);
  });

  test("whatever the order of its fields, and also after an edit or a deletion", async () => {
    await using rig = await TestHistory.open();
    await byId(rig.engine);
    const reordered = { content: { b: 2, a: 1 }, conversation: "default", text: "Hello", id: "m1" };
    await rig.engine.update("ann", "m1", { text: "Edited" });
    expect(await rig.engine.append("ann", [reordered])).toMatchObject({ added: 0, messages: [{ text: "Edited" }] });
    await rig.engine.delete("ann", "m1");
    expect(await byId(rig.engine)).toMatchObject({ added: 0, messages: [{ status: "deleted" }] });
    expect(await textsOf(rig.engine, "ann")).toEqual([]);
  });

  test("a conflict rejects its whole batch, and ids of other people do not count", async () => {
    await using rig = await TestHistory.open();
    await byId(rig.engine);
    const batch = [{ text: "New" }, { id: "m1", text: "Other" }];
    await expect(rig.engine.append("ann", batch)).rejects.toMatchObject(CONFLICT);
    expect(await textsOf(rig.engine, "ann")).toEqual(["Hello"]);
    expect(await rig.engine.append("bob", batch)).toMatchObject({ added: 2 });
  });

  test("a crash keeps all of a batch of up to 1 MiB, or none of it", async () => {
    await using rig = await TestHistory.open();
    const batch = numbers(4).map(() => ({ text: "x".repeat(250_000) }));
    // Both batches wait behind the first entry, so the writer could combine them.
    const held = rig.hold(/journal.append/);
    const first = report(rig.engine, "ann", "first");
    await held.reached;
    using add = vi.spyOn(JournalWriter.prototype, "add");
    const batches = Promise.allSettled([rig.engine.append("ann", batch), rig.engine.append("ann", batch)]);
    await expect.poll(() => add).toHaveBeenCalledTimes(2 * batch.length);
    rig.arm("crash after", 1, /journal.append/);
    held.release();
    await Promise.all([first, batches]);
    await rig.recover();
    expect((await rig.engine.list("ann")).changed).toBe(5);
  });

  test("a repeated delta is added once", async () => {
    await using rig = await TestHistory.open();
    await rig.engine.append("ann", [{ id: "m1", status: "open", text: "ø" }]);
    await Promise.all(numbers(3).map(() => rig.engine.update("ann", "m1", { delta: "ha", offset: 2 })));
    await expect(rig.engine.update("ann", "m1", { delta: "ho", offset: 2 })).rejects.toMatchObject({
      code: "CONCORD_CONDITION_FAILED",
    });
    expect(await rig.engine.get("ann", "m1")).toMatchObject({ text: "øha", changed: 2 });
  });

  test("a group's deltas that are repeated after a crash change nothing", async () => {
    await using rig = await TestHistory.open();
    await rig.engine.append("group", [{ id: "g1", text: "a", status: "open", copyTo: ["ann"] }]);
    await rig.calm();
    rig.arm("crash before", 2, /journal.append/);
    await rig.engine.update("group", "g1", { delta: "b" });
    await rig.calm();
    await rig.engine.flush();
    expect(rig.faults).toHaveLength(1);
    expect(await rig.engine.list("ann")).toMatchObject({ changed: 2, items: [{ text: "ab" }] });
  });

  test("a group's copy that is repeated after a crash changes nothing", async () => {
    await using rig = await TestHistory.open();
    // The group's message and the copy are written, but the record that confirms the copy is not.
    rig.arm("crash before", 2, /journal.append/);
    await report(rig.engine, "group", "g1", ["ann"]).catch(ignore);
    await rig.calm();
    await rig.engine.update("ann", "g1", { text: "Ann's edit" });
    await rig.engine.flush();
    expect(rig.faults).toHaveLength(1);
    expect(await rig.engine.list("ann")).toMatchObject({ changed: 2, items: [{ text: "Ann's edit" }] });
  });
});

describe("order is kept", () => {
  test("a member loses an attachment with the deleted copy, although the group keeps it", async () => {
    await using rig = await TestHistory.open();
    const file = await rig.engine.upload("group", ReadableStream.from([Buffer.from("plan")]), { name: "plan.txt" });
    await rig.engine.append("group", [
      { id: "shared", files: [file], copyTo: ["ann"] },
      { id: "kept", files: [file] },
    ]);
    expect(await rig.engine.download("ann", file.id)).toMatchObject(file);
    await rig.engine.delete("group", "shared");
    await expect(rig.engine.download("ann", file.id)).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
    expect(await rig.engine.download("group", file.id)).toMatchObject(file);
  });

  test("followers and members get concurrent changes in the order of the group", async () => {
    await using rig = await TestHistory.open({ partitions: 4 });
    const people = ["group", "ann", "bob"];
    const followers = await Promise.all(people.map((person) => follow(rig.engine, person)));
    await Promise.all(
      numbers(5).map(async (writer) => {
        const id = `w${writer}`;
        await rig.engine.append("group", [{ id, text: id, status: "open", copyTo: ["ann", "bob"] }]);
        for (const each of numbers(4)) await rig.engine.update("group", id, { delta: `${id}.${each}` });
        await rig.engine.delete("group", id);
      }),
    );
    const [group, ...members] = await Promise.all(followers.map((take) => take(30)));
    expect(group?.map((event) => Number.parseInt(event))).toEqual(numbers(30));
    for (const member of members) expect(member).toEqual(group);
  });

  test("members get a group's changes in order when a crash interrupts the copying", async () => {
    await using rig = await TestHistory.open();
    await report(rig.engine, "group", "g1", ["ann"]);
    await rig.calm();
    rig.arm("crash before", 0, /store.read/);
    await Promise.allSettled([
      rig.engine.update("group", "g1", { text: "one" }),
      report(rig.engine, "group", "g2", ["ann", "bob"]),
      rig.engine.update("group", "g1", { text: "two" }),
    ]);
    await rig.calm();
    await rig.engine.flush();
    const take = await follow(rig.engine, "ann", 0);
    expect((await take(2)).map((event) => event.split(" ")[2])).toEqual(["g2", "two"]);
    expect(await textsOf(rig.engine, "bob")).toEqual(["g2"]);
  });

  test("a follower that resumes first gets what it missed, by the last change", async () => {
    await using rig = await TestHistory.open();
    for (const id of ["a", "b", "c"]) await report(rig.engine, "ann", id);
    await rig.engine.update("ann", "a", { text: "edited" });
    await rig.engine.delete("ann", "b");
    const take = await follow(rig.engine, "ann", 2);
    for (const id of ["d", "e", "f", "g"]) await report(rig.engine, "ann", id);
    expect(await take(4)).toEqual([
      "3 message.stored c",
      "4 message.stored edited",
      "5 message.deleted",
      "6 message.stored d",
    ]);
  });

  test("a follower that is too slow for its queue misses no message", async () => {
    await using rig = await TestHistory.open();
    const take = await follow(rig.engine, "ann");
    for (const each of numbers(24)) await rig.engine.append("ann", [{ text: String(each).padEnd(200_000) }]);
    expect(await take(3)).toEqual(numbers(3).map((each) => `${each} message.stored ${each}`));
  });

  test("a slow follower gets nothing of an erased history, and then the new one", async () => {
    await using rig = await TestHistory.open();
    const take = await follow(rig.engine, "ann");
    for (const id of ["a", "b"]) await report(rig.engine, "ann", id);
    expect(await take(1)).toEqual(["1 message.stored a"]);
    await rig.engine.erase("ann");
    await report(rig.engine, "ann", "new");
    expect(await take(2)).toEqual(["0 person.erased", "3 message.stored new"]);
  });
});

describe("a read sees every acknowledged write", () => {
  test("while flushes replace the files", async () => {
    await using rig = await TestHistory.open();
    const { engine } = rig;
    await report(engine, "ann", "counter");
    const state = { acknowledged: 0, isDone: false };
    const repeat = async (work: () => Promise<unknown>) => {
      while (!state.isDone) await work().then(() => otherWork(rig));
    };
    const reads = async () => {
      const { acknowledged } = state;
      const [found, page] = await Promise.all([engine.get("ann", "counter"), engine.list("ann")]);
      for (const each of [found, page.items.at(-1)])
        expect(Number(each?.content ?? 0)).toBeGreaterThanOrEqual(acknowledged);
    };
    const writes = async () => {
      for (const content of numbers(15)) {
        await engine.update("ann", "counter", { content });
        state.acknowledged = content;
        await engine.flush();
      }
    };
    await Promise.all([writes().finally(() => (state.isDone = true)), repeat(reads), repeat(reads)]);
  });

  test("when it fails while a flush replaces the files, and is repeated", async () => {
    await using rig = await TestHistory.open();
    await report(rig.engine, "ann", "a");
    await rig.engine.flush();
    await rig.engine.get("ann", "a");
    await report(rig.engine, "ann", "b");
    await rig.engine.flush();
    const held = rig.hold(/folder.read .*\/2-2-2/);
    const reading = textsOf(rig.engine, "ann");
    await held.reached;
    rig.intercept = (_, perform) => perform();
    await rig.engine.update("ann", "a", { text: "edited" });
    await rig.engine.flush();
    held.release(injected("a read of a replaced file"));
    expect(await reading).toEqual(["edited", "b"]);
  });

  test("because a write is acknowledged only after the journal has it", async () => {
    await using rig = await TestHistory.open();
    const held = rig.hold(/journal.append/);
    const writing = report(rig.engine, "ann", "a").catch((error: unknown) => error);
    await held.reached;
    await otherWork(rig);
    held.release(injected("the append"));
    expect(await writing).toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
    expect(await textsOf(rig.engine, "ann")).toEqual([]);
  });

  test("because a write that arrives late cannot overwrite its successor", async () => {
    await using rig = await TestHistory.open();
    await report(rig.engine, "ann", "a");
    const late = rig.delayNext(/journal.append/);
    await expect(report(rig.engine, "ann", "late")).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
    await report(rig.engine, "ann", "b");
    await late().catch(ignore);
    await rig.crashAndRestart();
    expect(await textsOf(rig.engine, "ann")).toEqual(["a", "b"]);
  });

  test("because the journal is trimmed only after the file is durable", async () => {
    await using rig = await TestHistory.open();
    await report(rig.engine, "bob", "flushed");
    await report(rig.engine, "ann", "a");
    // Ann's file is the one with the change number 2.
    await report(rig.engine, "ann", "b");
    const held = rig.hold(/folder.write .*-2.parquet/);
    const flushing = rig.engine.flush().catch(ignore);
    await held.reached;
    // The engine trims in the background. It can discard Bob's entry, and no other.
    await expect.poll(() => rig.firstJournalEntry()).not.toBe(0);
    rig.crash();
    held.release();
    await flushing;
    await rig.recover();
    expect(await textsOf(rig.engine, "ann")).toEqual(["a", "b"]);
  });

  test("including deltas that arrive during a flush", async () => {
    await using rig = await TestHistory.open();
    await rig.engine.append("ann", [{ id: "m1", status: "open", text: "a" }]);
    const held = rig.hold(/folder.write/);
    const flushing = rig.engine.flush();
    await held.reached;
    for (const delta of ["b", "c"]) await rig.engine.update("ann", "m1", { delta });
    held.release();
    await flushing;
    expect(await textsOf(rig.engine, "ann")).toEqual(["abc"]);
    await rig.crashAndRestart();
    expect(await textsOf(rig.engine, "ann")).toEqual(["abc"]);
  });

  test("when a merged file arrives after its write has timed out", async () => {
    await using rig = await TestHistory.open();
    const late = rig.delayNext(/folder.write .*\/1-17-17/);
    for (const each of numbers(17)) {
      await report(rig.engine, "ann", `m${each}`);
      await rig.engine.flush().catch(ignore);
    }
    await rig.engine.delete("ann", "m5");
    rig.arm("fail before", 0, /folder.write .*\/1-17-18/);
    await rig.engine.flush().catch(ignore);
    await late();
    await rig.crashAndRestart();
    expect(await textsOf(rig.engine, "ann")).toEqual(
      numbers(17)
        .filter((each) => each !== 5)
        .map((each) => `m${each}`),
    );
  });

  test("and with sync: false, readers and followers see only what is durable", async () => {
    await using rig = await TestHistory.open({ sync: false });
    const { engine } = rig;
    await report(engine, "ann", "durable");
    const take = await follow(engine, "ann");
    const held = rig.hold(/journal.append/);
    await report(engine, "ann", "lost");
    const reads = Promise.allSettled([
      take(1),
      engine.get("ann", "lost"),
      engine.list("ann"),
      engine.conversations("ann"),
      engine.people(),
      engine.follow("ann").started,
      buffer(engine.export("ann")),
    ]);
    await otherWork(rig);
    held.release(injected("the append"));
    expect((await reads).map(({ status }) => status)).toEqual(Array(7).fill("rejected"));
    expect(await textsOf(engine, "ann")).toEqual(["durable"]);
    rig.crash();
    await expect(engine.close()).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
  });
});

describe("one person never reaches another's data", () => {
  test("with SQL, even if both histories have the same numbers", async () => {
    await using rig = await TestHistory.open();
    for (const person of ["ann", "bob"]) await rig.engine.append(person, [{ id: "m1", text: `${person}'s` }]);
    for (const person of ["ann", "bob", "ann"])
      expect(await rowsOf(rig.engine, person, "select text from messages")).toEqual([{ text: `${person}'s` }]);
    await rig.engine.erase("ann");
    await report(rig.engine, "ann", "new");
    expect(await rowsOf(rig.engine, "ann", "select text from messages")).toEqual([{ text: "new" }]);
  });

  test("with a similar name, the id of a message or the id of an attachment", async () => {
    await using rig = await TestHistory.open();
    const { engine } = rig;
    const file = await engine.upload("ann", ReadableStream.from([Buffer.from("x")]), { name: "a.txt" });
    await report(engine, "ann", "m1");
    const NOT_FOUND = { code: "CONCORD_NOT_FOUND" };
    for (const other of ["Ann", "ann ", "ann/", "bob/../ann", "%61nn"]) {
      await report(engine, other, "own");
      expect(await textsOf(engine, other)).toEqual(["own"]);
      await expect(engine.delete(other, "m1")).rejects.toMatchObject(NOT_FOUND);
      await expect(engine.download(other, file.id)).rejects.toMatchObject(NOT_FOUND);
      await expect(engine.append(other, [{ files: [file] }])).rejects.toMatchObject(NOT_FOUND);
    }
  });

  test("with a group's copy that has the id of the member's own message", async () => {
    await using rig = await TestHistory.open();
    await rig.engine.append("ann", [{ id: "m1", text: "Ann's own" }]);
    await report(rig.engine, "group", "m1", ["ann"]);
    await rig.engine.update("group", "m1", { text: "The group's" });
    expect(await textsOf(rig.engine, "ann")).toEqual(["Ann's own", "The group's"]);
    expect(await rig.engine.get("ann", "m1")).toMatchObject({ text: "Ann's own" });
    await rig.engine.delete("group", "m1");
    expect(await textsOf(rig.engine, "ann")).toEqual(["Ann's own"]);
  });
});

describe("content is never stored or logged in plain text", () => {
  test("in the store, the journal, the files, the attachments or the log", async () => {
    const directory = temporaryFolder();
    const log: unknown[] = [];
    const write = (...line: unknown[]) => void log.push(line);
    const logger = { debug: write, info: write, warn: write, error: write };
    // Each value is unique, because compression would hide a repeated one.
    const secrets = {
      person: "Qz7person",
      member: "Wx3member",
      text: "Kv9text",
      sender: "Jy2sender",
      content: "Hb5content",
    };
    const more = { delta: "Gn4delta", file: "Fm8bytes", name: "Dp6name", key: "Sr1key" };
    const visible = "Tc0conversation";
    const found = () => {
      const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
      const files = entries.filter((each) => each.isFile()).map(({ parentPath, name }) => join(parentPath, name));
      const stored = files.map((path) => path + readFileSync(path, "latin1")).join() + JSON.stringify(log);
      return [visible, ...Object.values({ ...secrets, ...more })].filter((each) => stored.includes(each));
    };

    const engine = await openEngine({ dataDir: directory, logger });
    try {
      const { person, member, ...fields } = secrets;
      const file = await engine.upload(person, ReadableStream.from([Buffer.from(more.file)]), { name: more.name });
      const message = { ...fields, conversation: visible, status: "open" as const, files: [file], copyTo: [member] };
      const { messages } = await engine.append(person, [message], { idempotencyKey: more.key });
      await engine.update(person, messages[0]!.id, { delta: more.delta });
      expect(found()).toEqual([]);
      await engine.flush();
      // The name of a conversation is not encrypted, which shows that the search reads the files.
      expect(found()).toEqual([visible]);
    } finally {
      await engine.close();
    }
  });
});

describe("an erasure is final", () => {
  test("when the journal still has the person's changes after a crash", async () => {
    await using rig = await TestHistory.open();
    await report(rig.engine, "bob", "keeps the journal from being trimmed");
    for (const id of ["a", "b"]) await report(rig.engine, "ann", id);
    await rig.engine.erase("ann");
    await report(rig.engine, "ann", "new");
    await rig.crashAndRestart();
    expect(await rig.engine.list("ann")).toMatchObject({ changed: 3, items: [{ text: "new" }] });
  });

  test("when a group repeats its copies after a crash", async () => {
    await using rig = await TestHistory.open();
    rig.arm("crash before", 2, /journal.append/);
    await report(rig.engine, "group", "g1", ["ann"]).catch(ignore);
    await rig.calm();
    expect(await textsOf(rig.engine, "ann")).toEqual(["g1"]);
    await rig.engine.erase("ann");
    await rig.engine.flush();
    expect((await rig.engine.people()).items).toMatchObject([{ name: "group" }]);
  });

  test("when the response to the creation of the key was lost", async () => {
    await using rig = await TestHistory.open();
    rig.arm("fail after", 0, /store.txn/);
    await expect(report(rig.engine, "ann", "a")).rejects.toThrow("Injected");
    await rig.engine.erase("ann");
    await rig.restart();
    expect((await rig.engine.people()).items).toEqual([]);
  });
});

describe("an erasure ends", () => {
  test("while the group is being written to", async () => {
    await using rig = await TestHistory.open({ partitions: 4 });
    const state = { writes: 0, isErased: false };
    const writers = numbers(5).map(async (writer) => {
      // Writers that start at different times keep the group from ever being idle.
      for (const each of numbers(writer)) await rig.store.put("other", String(each));
      while (!state.isErased && state.writes < 500)
        await report(rig.engine, "group", `g${(state.writes += 1)}`, ["ann", "bob"]);
    });
    await report(rig.engine, "group", "before", ["ann", "bob"]);
    await otherWork(rig);
    await rig.engine.erase("group");
    state.isErased = true;
    await Promise.all(writers);
    expect(state.writes).toBeLessThan(500);
    expect(await textsOf(rig.engine, "group")).not.toContain("before");
    expect(await textsOf(rig.engine, "ann")).toHaveLength(state.writes + 1);
  });

  test("when another person's key is damaged", async () => {
    await using rig = await TestHistory.open();
    await report(rig.engine, "bob", "b");
    const [row] = await rig.store.list({ prefix: "hub/data/people/" });
    await report(rig.engine, "ann", "a");
    await rig.store.put(row!.key, "damaged");
    await rig.crashAndRestart();
    await rig.engine.erase("ann");
    expect(await textsOf(rig.engine, "ann")).toEqual([]);
  });
});
