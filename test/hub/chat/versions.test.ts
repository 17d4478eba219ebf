import { unzipSync } from "fflate";
import { expect, test, vi } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import { LIMITS } from "../../../hub/history/model/limits.ts";
import type { Message } from "../../../hub/history/model/schema.ts";
import { skipTime } from "../../support/hub/clock.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { FAULTS } from "../../support/hub/faults.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { collect } from "../../support/hub/imports.ts";
import { Prng } from "../../support/prng.ts";

const conversation = "trip";
const DAY_MS = 86_400_000;

const say = (engine: Engine, id: string, fields: object = {}) =>
  engine.append("ann", [
    { id, conversation, text: `word ${id}`, role: id[0] === "q" ? "user" : "assistant", ...fields },
  ]);
const act = (engine: Engine, action: "regenerate" | "choose", id: string) =>
  engine.details.act("ann", conversation, action, id);
const idsOf = (items: readonly { id: string }[] = []) => items.map(({ id }) => id);
const listed = async (engine: Engine) =>
  idsOf((await engine.list("ann", { conversation, limit: 1000 })).items).reverse();

async function exported(engine: Engine, name: string): Promise<Record<string, unknown>[]> {
  const lines = Buffer.from(unzipSync(await collect(engine.export("ann")))[name] ?? []).toString();
  return lines.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as Record<string, unknown>]));
}

/** A client that copies the messages from events, and connects anew for each read. */
class Mirror {
  readonly messages = new Map<string, Message>();
  #after = 0;

  /** Reads up to a change that has an event. */
  async read(engine: Engine, upTo: number): Promise<void> {
    for await (const { type, data } of engine.follow("ann", { after: this.#after })) {
      const message = data as Message;
      expect([type === "message.deleted", "text" in message, "details" in message]).toEqual(
        message.status === "deleted" ? [true, false, false] : [false, true, false],
      );
      if (type === "message.deleted") this.messages.delete(message.id);
      else if (message.conversation === conversation) this.messages.set(message.id, message);
      if ((this.#after = data.changed) === upTo) return;
    }
  }
}

interface Node {
  readonly id: string;
  readonly children: Node[];
  chosen?: Node | undefined;
}

const pathFrom = ({ chosen }: Node): Node[] => (chosen === undefined ? [] : [chosen, ...pathFrom(chosen)]);
const below = ({ children }: Node): Node[] => children.flatMap((child) => [child, ...below(child)]);

test.for([1, 2, 3, 4, 5, 6, 7, 8])(
  "versions behave like a tree, through flushes and faults (seed %i)",
  async (seed) => {
    const random = new Prng(seed);
    await using rig = await TestHistory.open();
    const root: Node = { id: "", children: [] };
    const mirror = new Mirror();
    for (let step = 0; step < 40; step++) {
      const path = pathFrom(root);
      const forks = [root, ...path];
      const others = forks.flatMap((fork) =>
        fork.children.flatMap((child) => (child === fork.chosen ? [] : [{ fork, child }])),
      );
      const questions = path.filter(({ id }) => id.startsWith("q"));
      const kind = random.pick(["add", "add", "add", "replace", "regenerate", "choose", "choose"]);
      let request: () => Promise<unknown>;
      if (kind === "choose" && others.length > 0) {
        const { fork, child } = random.pick(others);
        request = () => act(rig.engine, "choose", child.id);
        fork.chosen = child;
      } else if (kind === "regenerate" && questions.length > 0) {
        const question = random.pick(questions);
        request = () => act(rig.engine, "regenerate", question.id);
        question.chosen = undefined;
      } else {
        const fork = kind === "replace" ? random.pick(forks) : forks.at(-1)!;
        const [node, replaces] = [{ id: random.pick(["q", "a"]) + String(step), children: [] }, fork.chosen?.id];
        request = () => say(rig.engine, node.id, replaces === undefined ? {} : { replaces });
        fork.children.push((fork.chosen = node));
      }
      if (random.chance(0.2)) rig.arm(random.pick(FAULTS), random.below(2));
      const isDone = await request().then(Boolean, () => false);
      await rig.calm();
      if (!isDone) await expect.poll(() => request().then(Boolean)).toBe(true);
      const { messages } = await rig.engine.append("ann", [{ conversation: "other", text: "elsewhere" }]);
      if (random.chance(0.25)) await rig.engine.flush();
      if (random.chance(0.1)) await rig.crashAndRestart();

      const { engine } = rig;
      const live = pathFrom(root);
      expect(await listed(engine), `step ${step}`).toEqual(idsOf(live));
      if (step % 3 === 0) {
        await mirror.read(engine, messages[0]!.changed);
        expect([...mirror.messages.keys()].sort()).toEqual(idsOf(live).sort());
      }
      const branches = [root, ...live].flatMap(({ children, chosen }) => children.filter((each) => each !== chosen));
      expect(idsOf((await engine.details.get("ann", conversation)).branches).sort()).toEqual(idsOf(branches).sort());
      const { items } = await engine.conversations("ann");
      expect(items.find(({ name }) => name === conversation)).toMatchObject({
        count: live.length,
        last: { id: live.at(-1)!.id },
      });
    }
    const live = idsOf(pathFrom(root));
    expect(idsOf((await rig.engine.search("ann", { search: "word", limit: 100 })).items).reverse()).toEqual(live);
    const earlier = idsOf(below(root)).filter((id) => !live.includes(id));
    expect((await exported(rig.engine, "versions.jsonl")).map(({ id }) => id).sort()).toEqual(earlier.sort());
  },
);

async function withTwoVersions(options = {}): Promise<TestHistory> {
  const rig = await TestHistory.open(options);
  for (const id of ["q1", "a1"]) await say(rig.engine, id);
  await say(rig.engine, "q2", { replaces: "q1" });
  await rig.engine.details.update("ann", conversation, { title: "Oslo" });
  await rig.engine.flush();
  return rig;
}

test("a plain edit keeps no earlier version, and a history without details exports no further file", async () => {
  await using rig = await TestHistory.open();
  await say(rig.engine, "q1");
  await rig.engine.update("ann", "q1", { text: "edited" });
  expect(await rig.engine.details.get("ann", conversation)).toEqual({ name: conversation, changed: 0 });
  const names = Object.keys(unzipSync(await collect(rig.engine.export("ann"))));
  expect(names).toEqual(["messages.parquet", "messages.jsonl", "files.jsonl", "person.json"]);
});

test("an earlier version cannot be read, edited or replaced, and deleting it removes its text", async () => {
  await using rig = await withTwoVersions();
  const { engine } = rig;
  expect(await engine.get("ann", "q1")).toBeUndefined();
  await expect(engine.update("ann", "a1", { text: "new" })).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
  await expect(say(engine, "q3", { replaces: "q1" })).rejects.toThrow("has been replaced already");
  await expect(say(engine, "q3", { replaces: "q2", conversation: "other" })).rejects.toThrow("q2");
  await expect(act(engine, "choose", "a1")).rejects.toThrow("does not begin one of the conversation's branches");
  await engine.delete("ann", "a1");
  expect(await exported(engine, "versions.jsonl")).toMatchObject([{ id: "q1", branch: "q1", status: "complete" }]);
  await act(engine, "choose", "q1");
  expect(await listed(engine)).toEqual(["q1"]);
});

test("deleting a conversation removes its versions and details", async () => {
  await using rig = await withTwoVersions();
  expect(await exported(rig.engine, "conversations.jsonl")).toMatchObject([
    { title: "Oslo", branches: [{ id: "q1" }] },
  ]);
  await rig.engine.deleteConversation("ann", conversation);
  await rig.crashAndRestart();
  for (const name of ["versions.jsonl", "conversations.jsonl"]) expect(await exported(rig.engine, name)).toEqual([]);
  await expect(act(rig.engine, "choose", "q1")).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
});

test("deleting the last message of a conversation removes its versions, which nobody could find any more", async () => {
  await using rig = await withTwoVersions();
  await say(rig.engine, "a2");
  await rig.engine.delete("ann", "q2");
  expect(await exported(rig.engine, "versions.jsonl")).toHaveLength(2);
  await rig.engine.delete("ann", "a2");
  expect(await exported(rig.engine, "versions.jsonl")).toEqual([]);
  expect((await rig.engine.details.get("ann", conversation)).branches).toBeUndefined();
});

test.for(FAULTS)("a switch between two large versions is whole or absent after the fault %s", async (fault) => {
  await using rig = await TestHistory.open();
  // Each version is larger than an entry of the journal.
  const version = (name: string) =>
    Array.from({ length: 12 }, (_, at) => ({ id: `${name}${at}`, conversation, text: "x".repeat(200_000) }));
  for (const each of version("a")) await rig.engine.append("ann", [each]);
  for (const each of version("b"))
    await say(rig.engine, each.id, { ...each, ...(each.id === "b0" && { replaces: "a0" }) });
  await rig.engine.flush();
  for (const after of [0, 1, 2]) {
    const [other] = (await rig.engine.details.get("ann", conversation)).branches!;
    rig.arm(fault, after);
    await act(rig.engine, "choose", other!.id).catch(() => undefined);
    await rig.calm();
    await rig.crashAndRestart();
    const { branches } = await rig.engine.details.get("ann", conversation);
    expect([branches!.length, await listed(rig.engine)]).toEqual([
      1,
      idsOf(version(branches![0]!.id === "a0" ? "b" : "a")),
    ]);
  }
});

test("a switch of 200 messages takes one small record", async () => {
  const cluster = await HubCluster.open();
  const { engine } = await cluster.join();
  const long = Array.from({ length: 200 }, (_, at) => ({ id: `a${at}`, conversation, text: "Hi" }));
  await engine.append("ann", long);
  await say(engine, "b", { replaces: "a0" });
  const partition = await engine.runner.read(engine.pseudonymOf("ann"), (person) => person.partition);
  const [add, before] = [vi.spyOn(partition, "add"), partition.writer.offset];
  await act(engine, "choose", "a0");
  expect(add).toHaveBeenCalledTimes(1);
  expect(partition.writer.offset - before).toBeLessThan(1500);
  expect(await listed(engine)).toEqual(idsOf(long));
});

test("a batch can replace its own messages, and is rejected whole if it names another", async () => {
  await using rig = await withTwoVersions();
  const batch = (...all: string[]) =>
    rig.engine.append(
      "ann",
      all
        .map((each) => each.split("/"))
        .map(([id = "", replaces]) => ({ id, conversation, text: id, ...(replaces && { replaces }) })),
    );
  await expect(batch("a2", "q3/q2")).rejects.toThrow('"q2" is not in the batch');
  await batch("q3/q2", "a3", "a4/a3", "q4/q3", "a5", "a6/a5");
  await rig.crashAndRestart();
  expect(await listed(rig.engine)).toEqual(["q4", "a6"]);
  expect(idsOf((await rig.engine.details.get("ann", conversation)).branches)).toEqual(["q1", "q2", "q3", "a5"]);
  for (const id of ["q3", "a3"]) await act(rig.engine, "choose", id);
  expect(await listed(rig.engine)).toEqual(["q3", "a3"]);
});

test("the retention removes versions by their age, and details with the last message", async () => {
  await using rig = await withTwoVersions({ keepHistoryMs: 10 * DAY_MS });
  skipTime(8 * DAY_MS);
  await say(rig.engine, "a2");
  await say(rig.engine, "q9", { conversation: "other" });
  skipTime(4 * DAY_MS);
  await rig.restart();
  await expect.poll(() => exported(rig.engine, "versions.jsonl")).toEqual([]);
  expect(await exported(rig.engine, "conversations.jsonl")).toEqual([
    { name: conversation, title: "Oslo", changed: expect.any(Number) as number },
  ]);
  await say(rig.engine, "q10", { conversation: "other" });
  skipTime(8 * DAY_MS);
  await rig.restart();
  await expect.poll(() => exported(rig.engine, "conversations.jsonl")).toEqual([]);
});

test("a conversation's versions and details are limited", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  const update = (patch: object) => engine.details.update("ann", conversation, patch);
  await expect(update({ title: "a".repeat(LIMITS.titleCharacters + 1) })).rejects.toThrow("title");
  await expect(update({ data: { a: "a".repeat(LIMITS.dataBytes) } })).rejects.toThrow("patch.data");
  await expect(update({})).rejects.toThrow("patch is empty");
  await say(engine, "q");
  const batch = Array.from({ length: LIMITS.batchMessages }, () => ({ conversation, text: "a" }));
  for (let count = 0; count < LIMITS.branchMessages; count += batch.length) await engine.append("ann", batch);
  await expect(say(engine, "q2", { replaces: "q" })).rejects.toThrow("can replace at most");
  await say(engine, "a0");
  for (let at = 0; at < LIMITS.branches; at++) await say(engine, `a${at + 1}`, { replaces: `a${at}` });
  await expect(say(engine, "a", { replaces: `a${LIMITS.branches}` })).rejects.toThrow("which is the limit");
  await act(engine, "choose", "a0");
});

test("a person waits again if a late answer is interrupted", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  await engine.append("ann", [{ text: "Welcome" }]);
  for (const id of ["q1", "a1", "q2"]) await say(engine, id);
  skipTime(600_000);
  await say(engine, "a2", { status: "open" });
  await engine.update("ann", "a2", { status: "interrupted" });
  expect((await engine.people()).items).toMatchObject([{ waitingSince: expect.any(String) as string }]);
});
