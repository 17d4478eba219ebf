import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Message, MessageChunk } from "../../../hub/client/index.ts";
import { commitChunks, findRow, type Row } from "../../../hub/history/internal.ts";
import { importFile } from "../../../hub/history/transfer/import.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { collect } from "../../support/hub/imports.ts";
import { Shop } from "../bots/shop.ts";
import { ask, call, FINISH, pageOf, PICTURE, SOURCE, take, thought, word } from "./streams.ts";

const results = (count: number) =>
  Array.from({ length: count }, (_, at) => call("search", "r".repeat(2000), `call_${at}`)).flat();

// A worker sends about five tokens of reasoning in each request.
test.for<[string, MessageChunk[], number]>([
  ["5 results", results(5), 10_000],
  ["50 results", results(50), 100_000],
  ["10,000 tokens of reasoning", Array.from({ length: 2000 }, () => thought("thinking it over once more, ")), 56_000],
])("an answer with %s costs at most three times their size", async ([name, chunks, size], { annotate }) => {
  const shop = await Shop.open();
  const { engine, delivery } = shop.server;
  const { lease } = await ask(shop);
  const journalBytes = () => engine.runner.read(engine.pseudonymOf("ann"), ({ partition }) => partition.newBytes);
  const before = await journalBytes();
  const authorization = `Bearer ${await shop.server.personToken("ann", { verbs: ["read"] })}`;
  const events = await shop.server.fetch("GET", "/v1/people/ann/events", { headers: { authorization } });
  const show = { reasoning: true, tools: ["*"] };
  for (const chunk of [...chunks, word("Done"), FINISH])
    await delivery.turns.reply("bot", { lease, chunks: [chunk], show });
  let followed = "";
  for await (const text of events.body!.pipeThrough(new TextDecoderStream()))
    if (/"status":"complete".*\n\n$/.test((followed += text))) break;
  const costs = [(await journalBytes()) - before, followed.length];
  await annotate(`${name}: ${size} bytes cost ${costs[0]} in the journal, and ${costs[1]} to a follower`);
  for (const bytes of costs) expect([bytes > size, bytes <= 3 * size]).toEqual([true, true]);
});

test("a replay of the journal gives the same parts after a crash at each chunk", async () => {
  await using history = await TestHistory.open();
  await history.engine.append("ann", [{ id: "a", status: "open", text: "Let me" }]);
  const approval = { type: "tool-approval-request", toolCallId: "pay", approvalId: "1" };
  const steps = [
    thought("H"),
    thought("m"),
    " see",
    ...call("clock", 1),
    SOURCE,
    "Noon",
    { ...call("pay", 1)[0]!, hidden: true },
    approval,
  ];
  for (const step of steps) {
    const { engine } = history;
    if (typeof step === "string") await engine.update("ann", "a", { delta: step });
    else
      await engine.runner.write(engine.pseudonymOf("ann"), async (person) =>
        commitChunks(person, (await findRow(person, "a")) as Row, [step]),
      );
    const before = await engine.get("ann", "a");
    await history.crashAndRestart();
    expect(await history.engine.get("ann", "a")).toEqual(before);
  }
  expect((await history.engine.get("ann", "a"))!.parts).toHaveLength(7);
});

test("an export imports whole, with parts, their attachments, versions and the title", async () => {
  const shop = await Shop.open();
  const { hub, server } = shop;
  const page = await pageOf(shop);
  await page.append("ann", { conversation: "trip", text: "When?", body: { model: "small" } });
  const first = await take(shop);
  const { id } = await first.send([...call("read", "first ".repeat(9000)), word("One"), FINISH]);
  await first.confirm();
  await page.regenerate("ann", "trip", id);
  await (await take(shop)).send([thought("Hm"), ...call("read", "second ".repeat(9000)), word("Two"), PICTURE, FINISH]);
  await hub.updateConversation("ann", "trip", { title: "Oslo" });
  const path = join(temporaryFolder(), "ann.zip");
  writeFileSync(path, await collect(hub.export("ann")));
  expect(await importFile(server.engine, "bob", path)).toMatchObject({ added: 3, problems: [] });
  expect(await importFile(server.engine, "bob", path)).toMatchObject({ added: 0, problems: [] });

  /** Replaces the id of each attachment with its content. */
  async function contentOf(person: string): Promise<string> {
    let json = JSON.stringify(
      (await shop.history(person)).map(({ text, parts, files, body }: Message) => [text, parts, files, body]),
    );
    for (const id of new Set(json.match(/fi_\w{32}/g)))
      json = json.replaceAll(id, (await collect((await hub.download(person, id)).content)).toString("base64"));
    return JSON.parse(json) as string;
  }
  expect(await contentOf("bob")).toEqual(await contentOf("ann"));
  for (const person of ["ann", "bob"]) expect((await hub.chooseVersion(person, "trip", id)).title).toBe("Oslo");
  expect(await contentOf("bob")).toEqual(await contentOf("ann"));
});
