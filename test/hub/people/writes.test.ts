import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { RemoteBackend } from "../../../hub/history/client/remote.ts";
import { History, type Message } from "../../../hub/history/index.ts";
import { queryFiles } from "../../support/hub/history-sql.ts";
import { TestDelivery } from "../../support/hub/delivery.ts";
import { ALL_VERBS, of, openShop, type Shop } from "../../support/hub/shop.ts";

let shop: Shop;
beforeAll(async () => {
  shop = await openShop();
});
afterAll(() => shop.close());

/** Returns a function that calls a route of the person with their own token. */
async function customer(person: string) {
  const token = await shop.hub.personToken(person, ALL_VERBS);
  const call = (line: string, body?: unknown, headers = {}) =>
    shop.hub.call(token, line.replace(" ", ` ${of(person)}`), body, headers);
  return Object.assign(call, { token });
}

describe("a person's token", () => {
  test.each([false, true])("changes and deletes nothing of a channel (flushed: %s)", async (isFlushed) => {
    const [to, person] = [`a-${isFlushed}`, `sms:a-${isFlushed}`];
    const file = (await shop.root(`POST ${of(person)}/files?name=invoice.txt&type=text/plain`, "10 euros")).json[
      "id"
    ] as string;
    await shop.send("sms", to, { text: "We will refund 10 euros", files: [{ id: file }] });
    await shop.fromSms(to, "I agree");
    if (isFlushed) await shop.root("POST /v1/flush");
    const before = await shop.messages(person);
    const own = await customer(person);
    using client = shop.grpc(own.token);
    for (const { id } of before) {
      for (const patch of [
        { text: "1000 euros" },
        { metadata: {} },
        { content: 1 },
        { delta: "0" },
        { attach: [{ id: file }] },
      ])
        expect((await own(`PATCH /messages/${id}`, patch)).status).toBe(403);
      expect((await own(`DELETE /messages/${id}`)).status).toBe(403);
      expect((await client.call("Update", { person, id, text: "x" })).code).toBe("CONCORD_PERMISSION_DENIED");
      expect((await own("POST /messages", { id, text: "x" })).status).toBe(409);
    }
    expect((await own("POST /messages", { text: "x", account: "sms", direction: "out" })).status).toBe(400);
    expect((await own(`DELETE /files/${file}`)).status).toBe(403);
    expect((await own("DELETE /conversations/sms")).status).toBe(403);

    // Deleting one's own message must not release the attachment that it shares with the channel's.
    await own("POST /messages", { conversation: "sms", text: "mine", files: [{ id: file }] });
    const { status, headers } = await own("DELETE /conversations/sms");
    expect([status, headers.get("warning")]).toEqual([204, expect.stringContaining("Messages kept: 2")]);
    expect(await shop.messages(person)).toEqual(before);
    expect((await own(`GET /files/${file}`)).text).toBe("10 euros");
    expect((await shop.root(`DELETE ${of(person)}/conversations/sms`)).status).toBe(204);
    expect(await shop.messages(person)).toEqual([]);
  });

  test("keeps its other powers", async () => {
    await shop.send("sms", "b", { text: "Hello" });
    await shop.root(`POST ${of("sms:b")}/messages`, { id: "note", role: "assistant", text: "one" });
    const own = await customer("sms:b");
    const { id } = (await own("POST /files?name=a.txt", "a")).json;
    expect((await own("PATCH /messages/note", { text: "two" })).status).toBe(200);
    for (const line of ["DELETE /messages/note", `DELETE /files/${String(id)}`, "DELETE "])
      expect((await own(line)).status).toBe(204);
    expect(await shop.messages("sms:b")).toEqual([]);
  });

  test("attaches only the person's own uploads, and an erasure removes them", async () => {
    const own = await customer("eve");
    const upload = async (person: string) => (await shop.root(`POST ${of(person)}/files?name=a.txt`, "a")).json["id"];
    const [hers, his] = [await upload("eve"), await upload("bob")];
    await own("POST /messages", { id: "a", text: "Look" });
    expect((await own("PATCH /messages/a", { attach: [{ id: hers }, { id: his }] })).status).toBe(404);
    expect((await shop.messages("eve"))[0]!.files).toBeUndefined();
    using client = shop.grpc(own.token);
    await client.call("Update", { person: "eve", id: "a", attach: [{ id: hers }] });
    expect(await shop.messages("eve")).toMatchObject([{ files: [{ id: hers, name: "a.txt" }] }]);
    expect((await shop.root(`DELETE ${of("eve")}`)).headers.get("concord-erased-files")).toBe("1");
    await shop.root(`POST ${of("eve")}/messages`, { id: "a", text: "Another Eve" });
    expect((await shop.root(`PATCH ${of("eve")}/messages/a`, { attach: [{ id: hers }] })).status).toBe(404);
  });

  test("is checked against a send that takes the lock just before it", async () => {
    const rig = await TestDelivery.open();
    await rig.send("ann", "first");
    const edit = () => rig.engine.update("shop:ann", "m", { text: "forged" }, { isByPerson: true });
    const sending = rig.send("ann", "true", { id: "m" });
    const codes = new Set<unknown>();
    while (!codes.has("CONCORD_PERMISSION_DENIED"))
      codes.add(
        await edit().then(
          () => expect.unreachable(),
          (error: unknown) => (error as { code: string }).code,
        ),
      );
    await rig.reached("sent", await sending);
    expect(rig.channel.texts("ann")).toEqual(["first", "true"]);
  });

  test("blocks no send by taking its id or its idempotency key", async () => {
    const own = await customer("sms:c");
    const key = { "idempotency-key": "order-17" };
    await own("POST /messages", { id: "reminder", text: "mine" });
    await own("POST /messages", { text: "mine too" }, key);
    await own("PATCH /messages/reminder", { text: "edited" });
    await own("DELETE /messages/reminder");
    for (let attempt = 0; attempt < 2; attempt++) {
      await shop.send("sms", "c", { id: "reminder", text: "Please pay" });
      await shop.send("sms", "c", { text: "On its way" }, key);
      await shop.root("POST /v1/flush");
    }
    expect(await shop.texts("sms:c")).toEqual(["mine too", "Please pay", "On its way"]);
    expect(shop.sms.texts("c")).toEqual(["Please pay", "On its way"]);
  });

  test("hides no received message by taking the id that a reply has revealed", async () => {
    await shop.fromSms("d", "second", { channelId: "2", replyTo: "1" });
    const [{ replyTo: id }] = (await shop.messages("sms:d")) as [Message];
    expect((await (await customer("sms:d"))("POST /messages", { id, text: "mine" })).status).toBe(201);
    for (let attempt = 0; attempt < 2; attempt++) await shop.fromSms("d", "first", { channelId: "1" });
    expect(await shop.texts("sms:d")).toEqual(["second", "mine", "first"]);
  });
});

describe.each([".", ".."])("the name %j", (dots) => {
  test("is refused only to a person's token, and only if it is new", async () => {
    const person = `new${dots.length}`;
    const own = await customer(person);
    for (const fields of [{ id: dots }, { conversation: dots }]) {
      const message = { text: "x", ...fields };
      expect((await own("POST /messages", { messages: [{ text: "first" }, message] })).status).toBe(400);
      expect((await shop.root(`POST ${of(person)}/messages`, message)).status).toBe(201);
      expect((await own("POST /messages", message)).status).toBe(201);
    }
    expect(await shop.texts(person)).toEqual(["x", "x", "x"]);
  });

  test("never makes a deletion larger", async () => {
    await using history = await History.connect({ url: shop.hub.url, token: shop.hub.token });
    const texts = async () => (await history.list(dots)).items.map(({ text }) => text);
    const messages = [{ text: "kept" }, { id: dots, text: "id" }, { conversation: dots, text: "conversation" }];
    for (const person of [dots, "bystander"]) await history.append(person, messages);
    const before = await shop.texts("bystander");
    for (const kind of ["messages", "conversations", "files"])
      for (const last of [dots, dots.replaceAll(".", "%2e"), "", "/", `${dots}/`])
        expect((await shop.root(`DELETE /v1/people/bystander/${kind}/${last}`)).status).toBe(404);
    await expect(history.deleteFile(dots, dots)).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
    await history.delete(dots, dots);
    await history.deleteConversation(dots, dots);
    expect(await texts()).toEqual(["kept"]);
    await shop.command("erase", dots);
    expect(await texts()).toEqual([]);
    expect(await shop.texts("bystander")).toEqual(before);
  });
});

describe("an idempotency key beside an id", () => {
  test("sends once, also after the message has been sent, after a crash and after a flush", async () => {
    const rig = await TestDelivery.open();
    const first = await rig.reached("sent", await rig.send("ann", "On its way", { id: "attempt-1" }, "order-17"));
    const steps = [() => Promise.resolve(), () => rig.crash(), () => rig.engine.flush(), () => rig.restart()];
    for (const [at, step] of steps.entries()) {
      await step();
      expect(await rig.send("ann", "On its way", { id: `retry-${at}` }, "order-17")).toEqual(first);
      expect(await rig.send("ann", "On its way", {}, "order-17")).toEqual(first);
    }
    expect(rig.channel.texts("ann")).toEqual(["On its way"]);
  });

  test("leaves all files with the same columns", async () => {
    await shop.root(`POST ${of("keyed")}/messages`, { id: "a", text: "one" }, { "idempotency-key": "k" });
    await shop.root(`POST ${of("plain")}/messages`, { text: "two" });
    await shop.root("POST /v1/flush");
    const rows = await queryFiles(shop.hub.dataDir, "from stored");
    expect(Object.keys(rows[0] ?? {}).slice(-3)).toEqual(["encrypted", "origin", "person"]);
  });

  test("marks a repeat only if all other content is equal", async () => {
    await using history = await History.open({ memory: true });
    const append = async (id: string | undefined, text: string, idempotencyKey = "k") =>
      (await history.append("ann", { ...(id !== undefined && { id }), text }, { idempotencyKey })).id;
    const derived = await append(undefined, "one");
    expect([await append("a", "one"), await append("b", "two"), await append("c", "two")]).toEqual([derived, "b", "b"]);
    expect(await append("d", "two", "another key")).toBe("d");
    await history.update("ann", "b", { text: "edited" });
    await history.delete("ann", "b");
    expect(await append("e", "two")).toBe("b");
    await expect(append("d", "three")).rejects.toMatchObject({ code: "CONCORD_IDEMPOTENCY_CONFLICT" });
    await expect(append(undefined, "three")).rejects.toMatchObject({ code: "CONCORD_IDEMPOTENCY_CONFLICT" });
    expect((await history.list("ann")).items.map(({ id }) => id)).toEqual(["d", derived]);
  });
});

test("a delta gets a response without the text only if it asks for one", async () => {
  await shop.root(`POST ${of("eve")}/messages`, { id: "answer", status: "open", text: "a" });
  const line = `PATCH ${of("eve")}/messages/answer`;
  const { status, json, headers } = await shop.root(line, { delta: "b" }, { prefer: "wait=5, return=minimal" });
  expect([status, json["id"], json["text"]]).toEqual([200, "answer", undefined]);
  expect(headers.get("preference-applied")).toBe("return=minimal");
  using client = shop.grpc();
  const minimal = await client.ok("Update", { person: "eve", id: "answer", delta: "c" }, { prefer: "return=minimal" });
  expect(minimal).not.toHaveProperty("text");
  expect((await shop.root(line, { delta: "d" })).json["text"]).toBe("abcd");
});

test("a client's stream gets the text back only at its end", async () => {
  await using history = await History.connect({ url: shop.hub.url, token: shop.hub.token });
  using update = vi.spyOn(RemoteBackend.prototype, "update");
  await history.stream("eve", { role: "assistant" }, ["In Norway."]);
  expect(update.mock.settledResults.map(({ value }) => (value as Message).text)).toEqual([undefined, "In Norway."]);
});
