import { globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { mapInParallel } from "../../../common/concurrency.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import type { SearchResult } from "../../../hub/history/model/schema.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { of, openShop } from "../../support/hub/shop.ts";

const search = (engine: Engine, query: object) => engine.across.searcher.search(query, { caller: "test" });
const idsIn = ({ items }: SearchResult) =>
  items.flatMap(({ person, matches }) => matches.map(({ id }) => `${person.name}/${id}`));
const day = (number: number) => new Date(Date.UTC(2020, 0, number)).toISOString();

test("a search sees files and newer changes, and never what was edited, deleted or erased", async () => {
  await using rig = await TestHistory.open();
  for (const [at, name] of ["ann", "bob", "eve"].entries())
    await rig.engine.append(
      name,
      ["kept", "edited", "deleted"].map((id) => ({ id, role: "user", text: `Order #1017 ${id}`, time: day(at + 1) })),
    );
  await rig.engine.flush();
  await rig.restart();
  const { engine } = rig;
  await engine.update("ann", "edited", { text: "Never mind" });
  await engine.delete("ann", "deleted");
  await engine.append("ann", [{ id: "new", role: "user", text: "1017!", time: day(9) }]);
  await engine.erase("eve");
  for (const step of ["in the journal", "in files"]) {
    const all = ["ann/new", "ann/kept", "bob/deleted", "bob/edited", "bob/kept"];
    expect(idsIn(await search(engine, { search: "1017" })), step).toEqual(all);
    expect(idsIn(await search(engine, { search: "1017", since: "2020-01-03" }))).toEqual(["ann/new"]);
    expect(idsIn(await search(engine, { search: "KEPT order", until: "2020-01-02" }))).toEqual(["ann/kept"]);
    // These words are in the stored JSON, but not in a text.
    expect(await search(engine, { search: "user complete" })).toEqual({ items: [] });
    await engine.flush();
  }
});

test("a search that stops at its limit or its time says so, and its cursor finds everybody once", async () => {
  await using rig = await TestHistory.open({ partitions: 2 });
  const { engine } = rig;
  const names = Array.from({ length: 600 }, (_, at) => `p${at}`);
  await mapInParallel([...names.entries()], ([at, name]) =>
    // Many people share a time, so the order must also hold among them.
    engine.append(name, [{ id: "a", role: "user", text: at % 10 ? "hello" : "rare", time: day(1 + (at % 7)) }]),
  );
  engine.across.searcher.timeLimitMs = 0;
  for (const word of ["rare", "hello"]) {
    const results = [await search(engine, { search: word, limit: 50 })];
    for (let last = results[0]!; last.cursor !== undefined; results.push(last))
      last = await search(engine, { search: word, limit: 50, cursor: last.cursor });
    expect(results[0]).toMatchObject({ timedOut: true, activeSince: day(7) });
    const expected = names.filter((_, at) => (at % 10 === 0) === (word === "rare"));
    expect(results.flatMap(idsIn).sort()).toEqual(expected.map((name) => `${name}/a`).sort());
  }
  engine.across.searcher.timeLimitMs = Infinity;
  const first = await search(engine, { search: "rare", limit: 35 });
  const second = await search(engine, { search: "rare", limit: 35, cursor: first.cursor });
  expect([first.items.length, first.timedOut, second.items.length, second.cursor]).toEqual([
    35,
    undefined,
    25,
    undefined,
  ]);
});

test("a search returns each person's newest matches, and names a person whose file is damaged", async () => {
  await using rig = await TestHistory.open();
  for (const name of ["ann", "bob"])
    for (const file of "ab") {
      await rig.engine.append(
        name,
        [1, 2, 3].map((at) => ({ id: `${file}${at}`, text: "lamp" })),
      );
      await rig.engine.flush();
    }
  await rig.restart();
  const { id } = (await rig.engine.keyOf(rig.engine.pseudonymOf("bob")))!;
  writeFileSync(globSync(join(rig.directory, `history/messages/person=${id}/1-*`))[0]!, "damaged");
  const result = await search(rig.engine, { search: "lamp" });
  expect(idsIn(result)).toEqual(["b3", "b2", "b1", "a3", "a2"].map((each) => `ann/${each}`));
  expect(result.missing).toMatchObject([{ person: "bob", code: "CONCORD_STORAGE_DAMAGED" }]);
});

test("a search finds the values of templates, only among the people whom the caller may read", async () => {
  const shop = await openShop();
  onTestFinished(() => shop.close());
  await shop.fromSms("ann", "Is 4711 on its way?");
  const template = { name: "shipped", language: "en_US", values: ["4711"] };
  const { json: sent } = await shop.root("POST /v1/messages", { account: "wa", to: "4915112345678", template });
  const peopleFor = async (token: string, query = "search=4711") => {
    const { status, json } = await shop.hub.call(token, `GET /v1/search?${query}`);
    return status === 200 ? (json as SearchResult).items.map(({ person }) => person.name).sort() : status;
  };
  expect(await peopleFor(shop.hub.token)).toEqual(["sms:ann", sent["person"]]);
  expect(await peopleFor(await shop.hub.user("sms", "read hub/admin", "read hub/person/sms: --prefix"))).toEqual([
    "sms:ann",
  ]);
  expect(await peopleFor(await shop.hub.personToken("sms:ann"))).toBe(403);
  for (const wrong of [
    "",
    `search=${"a".repeat(257)}`,
    "search=a&cursor=x",
    "search=a&since=monday",
    "search=a&limit=0",
  ])
    expect(await peopleFor(shop.hub.token, wrong), wrong).toBe(400);
  await shop.root(`DELETE ${of("sms:ann")}`);
  expect(await peopleFor(shop.hub.token)).toEqual([sent["person"]]);
});
