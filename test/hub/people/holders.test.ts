import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { AddressResolver } from "../../../hub/delivery/accounts/address-resolver.ts";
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

test("a stranger's old history loses its number to an id that arrives without a notice", async () => {
  const [a, b] = numbers();
  await write(300, b, "stranger");
  await write(9, a, "Ann before", { from_user_id: "US.5" });
  await write(7, b, "Ann after", { from_user_id: "US.5" });
  expect(await shop.texts(`+${b}`)).toEqual(["Ann before", "Ann after"]);
  expect(await erase(`+${b}`)).toEqual(["false", [], [named(a), named(b)]]);
});

test("a sender's name for a number with two holders names neither", async () => {
  const [a, b] = numbers();
  await write(9, a, "first");
  await move(8, a, b);
  await write(7, a, "second");
  const { person } = await shop.send("wa", a, { text: "offer", recipientName: "Ann" });
  expect(person).toBe(named(`${a}~holder2`));
  const { engine } = shop.hub;
  for (const name of [named(a), named(`${a}~holder2`)])
    expect((await engine.keyOf(engine.pseudonymOf(name)))?.profile).not.toHaveProperty("recipientName");
});

test.each([undefined, "US.21"])(
  "a next holder with the id %s stays apart if the hub dies before it learns",
  async (id) => {
    const [a, b, c] = numbers();
    const first = { from_user_id: `US.${a}` };
    await write(9, a, "first", first);
    await move(8, a, b);
    await move(6, b, c);
    vi.spyOn(AddressResolver.prototype, "learn").mockResolvedValueOnce();
    await write(5, b, "next", { from_user_id: id });
    await write(7, b, "first, late", first);
    await write(4, b, "next again", { from_user_id: id });
    expect(await shop.texts(named(a))).toEqual(["first", "first, late"]);
    expect(await shop.texts(named(b))).toEqual(["next", "next again"]);
    expect(await shop.send("wa", b, { text: "reply" })).toMatchObject({ person: named(b), address: b });
  },
);

test("a next holder's id leads to one history if the hub dies before it learns", async () => {
  const [a, b] = numbers();
  await write(9, a, "first", { from_user_id: "US.22" });
  await write(8, b, "first again", { from_user_id: "US.22" });
  vi.spyOn(AddressResolver.prototype, "learn").mockResolvedValueOnce();
  for (const text of ["next", "next again"]) await write(5, b, text, { from_user_id: "US.23" });
  expect(await shop.texts(named(b))).toEqual(["next", "next again"]);
});

test("messages from a new number stay in the history that it has already", async () => {
  // The ids of histories are random, and must not decide.
  for (let count = 0; count < 5; count++) {
    const [a, b] = numbers();
    for (const from of [a, b]) await write(0, from, "before");
    await move(0, a, b);
    await write(0, b, "after");
    expect(await shop.texts(named(b))).toEqual(["before", "after"]);
  }
});

test("the response to a send proves two forms of a number to be one person", async () => {
  shop.meta.waIds.set("525512345678", "5215512345678");
  await write(9, "5215512345678", "Hola");
  await shop.send("wa", "+525512345678", { text: "Hello" });
  expect(await erase(named("5215512345678"))).toEqual(["true", [named("525512345678")], []]);
});

test("a response that a move has overtaken does not move the person back", async () => {
  const [a, b] = numbers();
  await write(9, a, "hello", { from_user_id: "US.6" });
  shop.meta.userIdOf = (number) => (number === a ? "US.6" : undefined);
  const respond = shop.meta.hold();
  const sent = shop.send("wa", a, { text: "first" });
  await expect.poll(() => shop.meta.texts(a)).toEqual(["first"]);
  await move(0, a, b);
  respond();
  await sent;
  expect(await shop.send("wa", b, { text: "second" })).toMatchObject({ address: b });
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
  const system = { body: "User Ann changed from US.3 to US.4", user_id: "US.4" };
  await shop.fromWhatsApp(a, { type: "system", system, ...ago(8) });
  expect(await erase(named(a))).toEqual(["true", [named("US.4")], []]);
});

test("the redirects and links of release 0.3.0 keep their meaning", async () => {
  const rig = await TestDelivery.open();
  const meta = await rig.addAccount("wa", new MockWhatsApp());
  const [a, b, c] = numbers();
  for (const from of [a, c]) await rig.receive(meta.hook(meta.message(from, "hello")), "wa");
  for (const name of ["web:1", "web:2"]) await rig.engine.append(name, [{ role: "user", text: "hello" }], {});
  await rig.engine.links.linkForChannel("web:1", "web:2", false);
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
  expect(await rig.engine.erase(named(a))).toMatchObject({ linked: ["web:1", "web:2"], others: [named(c)] });
});
