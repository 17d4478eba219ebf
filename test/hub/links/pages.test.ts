import { expect, test } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import type { ListOptions, Message } from "../../../hub/history/model/schema.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { TestHistory } from "../../support/hub/history.ts";

const at = (minute: number): string => new Date(Date.UTC(2026, 0, 1, 0, minute)).toISOString();
const label = ({ person, id }: Message): string => `${person}/${id}`;

async function listAll(engine: Engine, name: string, options: ListOptions, between?: () => Promise<unknown>) {
  const all: Message[] = [];
  for (let cursor: string | undefined; ; await between?.()) {
    const page = await engine.list(name, { ...options, linked: true, cursor });
    all.push(...page.items);
    if ((cursor = page.cursor) === undefined) return all;
  }
}

test("pages have every message once and in the order of time, although times repeat and run backwards", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  const stored: Message[] = [];
  for (let round = 0; round < 4; round++) {
    for (const [person, count] of Object.entries({ a: 400, b: 30, c: 1 })) {
      const batch = Array.from({ length: count }, (_, number) => ({
        time: at(round === 1 ? 20 : (number * 37 + round * 11) % 50),
        conversation: `talk${number % 3}`,
        text: "Hello",
      }));
      stored.push(...(await engine.append(person, batch)).messages);
    }
    if (round === 2) await engine.flush();
  }
  await engine.link("a", "b");
  await engine.link("b", "c");
  await engine.delete("a", stored.shift()!.id);
  await engine.update("a", stored[0]!.id, { text: "Edited" });

  const writeMore = () => engine.append("b", [{ conversation: "new", text: "New" }]).then(() => engine.flush());
  const listed = await listAll(engine, "c", { limit: 333 }, writeMore);
  expect(listed.map(label).sort()).toEqual(stored.map(label).sort());
  expect(listed.map(({ time }) => time)).toEqual(
    stored
      .map(({ time }) => time)
      .sort()
      .reverse(),
  );
  expect(listed.filter(({ text }) => text === "Edited")).toHaveLength(1);
  const talk = await listAll(engine, "a", { limit: 100, conversation: "talk1" });
  expect(talk).toEqual(listed.filter(({ conversation }) => conversation === "talk1"));
});

test("large messages, whole turns, conversations and wrong cursors", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  for (let minute = 0; minute < 24; minute++) {
    const [person, role] = [minute < 4 ? "b" : "a", minute % 23 === 2 ? "user" : "assistant"];
    await engine.append(person, [
      { time: at(minute), role, conversation: `c${minute % 2}`, text: "x".repeat(250_000) },
    ]);
  }
  await engine.link("a", "b");
  expect((await listAll(engine, "a", {})).map(({ time }) => time)).toEqual(
    Array.from({ length: 24 }, (_, minute) => at(23 - minute)),
  );
  const turn = await engine.list("a", { linked: true, limit: 1, wholeTurns: true });
  expect([turn.items.length, turn.items.at(-1)?.role, turn.changed]).toEqual([22, "user", 20]);

  const first = await engine.conversations("b", { linked: true, limit: 3 });
  const second = await engine.conversations("b", { linked: true, limit: 3, cursor: first.cursor });
  const rows = [...first.items, ...second.items].map(({ name, count, last }) => `${last.person} ${name} ${count}`);
  expect([rows, second.cursor]).toEqual([["a c1 10", "a c0 10", "b c1 2", "b c0 2"], undefined]);
  await expect(engine.list("a", { linked: true, cursor: "12" })).rejects.toThrow("does not belong to this list");
  await expect(engine.list("a", { cursor: turn.cursor })).rejects.toThrow("does not belong to this list");
  expect(await engine.list("nobody", { linked: true })).toEqual({ items: [], changed: 0 });
});

test("histories of different hubs are linked, listed, exported and erased through any hub", async () => {
  const cluster = await HubCluster.open();
  const [one, two] = [await cluster.join(), await cluster.join()];
  const [a, b, c] = [one.own("a"), two.own("b"), one.own("c")];
  for (const [minute, name] of [a, b, c, a].entries())
    await one.engine.append(name, [{ text: name, time: at(minute) }]);
  expect((await two.call(`POST /v1/people/${a}/links`, { person: b })).json).toMatchObject({ linked: [b] });
  await one.call(`POST /v1/people/${b}/links`, { person: c });
  expect((await listAll(two.engine, a, { limit: 1 })).map(({ text }) => text)).toEqual([a, c, b, a]);
  expect((await two.call(`GET /v1/people/${a}/export`)).text).toContain("linked/2/person.json");

  await two.engine.erase(c, { linked: false });
  expect((await two.engine.keyOf(two.engine.pseudonymOf(b)))?.profile.links).toHaveLength(1);
  const three = await cluster.join();
  await one.leave();
  const { headers } = await three.call(`DELETE /v1/people/${a}`);
  expect([headers.get("concord-linked"), headers.get("concord-erased-messages")]).toEqual([`%5B%22${b}%22%5D`, "3"]);
  expect((await three.engine.list(b)).items).toEqual([]);
});
