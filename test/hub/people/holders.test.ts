import { afterAll, beforeAll, expect, test } from "vitest";
import { encrypt } from "../../../hub/history/internal.ts";
import { TestDelivery } from "../../support/hub/delivery.ts";
import { of, openShop, type Shop } from "../../support/hub/shop.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";

// The cases of changed numbers that the shop's model does not play.

const GROUP = "Y2FwaV9ncm91cDoxNTU1NTU1MDEwMDoxMjAzNjMwMDAwMDAwMDAwMDEZD";
const TODAY = Math.floor(Date.now() / 1000);

let shop: Shop;
beforeAll(async () => void (shop = await openShop()));
afterAll(() => shop.close());

let serial = 15_555_550_100;
const numbers = (): [string, string, string] => [String((serial += 3)), String(serial + 1), String(serial + 2)];
const named = (address: string): string => `whatsapp:${address}`;
const ago = (days: number) => ({ timestamp: String(TODAY - days * 86_400) });
const write = (days: number, from: string, body: string, fields = {}) =>
  shop.fromWhatsApp(from, { type: "text", text: { body }, ...ago(days), ...fields });
const move = (days: number, from: string, wa_id: string, fields = {}) =>
  shop.fromWhatsApp(from, { type: "system", system: { type: "user_changed_number", wa_id, ...fields }, ...ago(days) });
const erase = async (person: string): Promise<unknown[]> => {
  const { headers } = await shop.root(`DELETE ${of(person)}`);
  const namesIn = (name: string): unknown => JSON.parse(decodeURIComponent(headers.get(`concord-${name}`) ?? "[]"));
  return [headers.get("concord-found"), namesIn("linked"), namesIn("others")];
};

test("a stranger's old history under a new number gets nothing of its next holder", async () => {
  const [a, b] = numbers();
  await write(300, b, "stranger");
  await write(9, a, "Ann before");
  await move(8, a, b);
  await write(7, b, "Ann after");
  expect(await shop.texts(named(a))).toEqual(["Ann before", "Ann after"]);
  expect(await shop.texts(`+${b}`, await shop.hub.personToken(named(`+${b}`)))).toEqual(["Ann before", "Ann after"]);
  expect(await erase(`+${b}`)).toEqual(["false", [], [named(a), named(b)]]);
  expect(await erase(named(b))).toEqual(["true", [], [named(a)]]);
  expect(await erase(named(b))).toEqual(["false", [], [named(a)]]);
  expect(await shop.send("wa", b, { text: "reply" })).toMatchObject({ person: named(a), address: b });
});

test.each([0, 1])("the erasure of holder %i of a number spares the other's words in a group", async (at) => {
  const [a, b] = numbers();
  const words = [`first at ${a}`, `second at ${a}`];
  await write(9, a, "hello");
  await write(9, a, words[0]!, { group_id: GROUP });
  await move(8, a, b);
  await write(7, a, words[1]!, { group_id: GROUP });
  if (at === 1) await write(6, a, "hello");
  expect(await erase([named(a), named(`${a}~holder2`)][at]!)).toContain("true");
  expect((await shop.texts(named(GROUP))).filter((text) => words.includes(text))).toEqual([words[1 - at]]);
  if (at === 1) expect(await shop.send("wa", a, { text: "offer" })).toMatchObject({ person: named(`${a}~holder2`) });
});

test("a person gets their old number back, and keeps their history if the user id changes with it", async () => {
  const [a, b] = numbers();
  await write(9, a, "one", { from_user_id: "US.1" });
  await move(8, a, b, { user_id: "US.2" });
  await write(7, b, "two", { from_user_id: "US.2" });
  await write(6, a, "three", { from_user_id: "US.2" });
  await move(8, a, b, { user_id: "US.2" });
  expect(await shop.send("wa", b, { text: "four" })).toMatchObject({ person: named(a), address: a });
  expect(await shop.texts(named(a))).toEqual(["one", "two", "three", "four"]);
});

test("an erasure follows the link between two histories once a notice has connected their ids", async () => {
  const [a] = numbers();
  await write(9, a, "one", { from_user_id: "US.3" });
  await write(7, a, "two", { from_user_id: "US.4" });
  expect(await shop.texts(named("US.4"))).toEqual(["two"]);
  await shop.fromWhatsApp(a, { type: "system", system: { user_id: "US.4" }, from_user_id: "US.3", ...ago(8) });
  expect(await erase(named(a))).toEqual(["true", [named("US.4")], []]);
});

test("the redirects and links of release 0.3.0 keep their meaning", async () => {
  const rig = await TestDelivery.open();
  const meta = await rig.addAccount("wa", new MockWhatsApp());
  const [a, b, c] = numbers();
  for (const from of [a, c]) await rig.receive(meta.hook(meta.message(from, "hello")), "wa");
  await rig.engine.append("web:1", [{ role: "user", text: "hello" }], {});
  for (const other of [named(c), "web:1"]) await rig.engine.links.linkForChannel(named(a), other, false);
  await rig.engine.directory.saveAlias(named(a), { alias: named(b) });
  const [pseudonym, next] = [a, b].map((each) => rig.engine.pseudonymOf(named(each)));
  const key = (await rig.engine.keyOf(pseudonym!))!;
  const [row, movedTo] = [{ pseudonym, personId: key.id }, encrypt(key.cipher, "address", b).toString("base64")];
  await rig.restart(async () => {
    await rig.storage.store.put(`hub/data/aliases/${pseudonym}`, JSON.stringify({ ...row, movedTo }));
    await rig.storage.store.put(`hub/data/aliases/${next}`, JSON.stringify(row));
  });
  const send = (to: string) => rig.send(to, "offer", { account: "wa" });
  expect(await send(a)).toMatchObject({ person: named(a), address: b });
  await rig.receive(meta.hook(meta.message(a, "next holder")), "wa");
  expect(await send(a)).toMatchObject({ person: named(`${a}~holder2`), address: a });
  expect(await send(b)).toMatchObject({ person: named(a), address: b });
  expect(await rig.engine.erase(named(a))).toMatchObject({ linked: ["web:1"], others: [named(c)] });
});
