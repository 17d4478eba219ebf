import { createHmac } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { loadConnectors } from "../../../hub/connectors/load.ts";
import { webhook } from "../../../hub/connectors/webhook.ts";
import { ROOT } from "../../repository/documents.ts";
import { Child } from "../../support/child.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { startTestHub } from "../../support/hub/hub.ts";
import { restOf } from "./rest.ts";
import { MockService } from "./webhook-mock.ts";

// The channels that need no account elsewhere: webhook accounts, the sandbox and loaded connectors.

const folder = temporaryFolder();

/** Saves the example of a page, so that the tested code is the documented code. */
function saveExample(page: string, adapt: (code: string) => string): string {
  const text = readFileSync(new URL(`../../../docs/hub/channels/${page}.md`, import.meta.url), "utf8");
  const path = join(folder, `${page}.mjs`);
  writeFileSync(path, adapt(/^```js\n(.+?)^```$/ms.exec(text)?.[1] ?? ""));
  return path;
}

const hub = await startTestHub({
  delivery: { connectors: await loadConnectors([join(ROOT, "examples/sms-connector.mjs")]), testing: { retryMs: 10 } },
});
const service = await new MockService().start();
const rest = restOf(hub);
await rest.put("shop", service.account);
afterAll(async () => {
  await hub[Symbol.asyncDispose]();
  await service[Symbol.asyncDispose]();
});

describe("a webhook account", () => {
  const post = async (json: unknown, id?: string) => expect(await rest.hook("shop", service.hook(json, id))).toBe(200);

  test("gets the signed message, and returns receipts and replies", async () => {
    const content = { text: "Blåbær? 🫐", choices: [{ id: "yes", text: "Yes" }] };
    const sent = await rest.send({ account: "shop", to: "ann", ...content, native: { priority: 1 } });
    expect(sent).toMatchObject({ person: "shop:ann", status: "sent", channelId: service.seen("ann")[0]?.channelId });
    expect(service.seen("ann")[0]?.request.fields).toMatchObject({ ...content, id: sent.id, priority: 1 });
    await post({
      messages: [{ from: "ann", channelId: 7, text: "Yes", choice: "yes", replyTo: sent.channelId, sender: null }],
      receipts: [{ to: "ann", id: sent.id, status: "read" }],
    });
    const [question, reply] = await rest.messages("shop:ann", "shop");
    expect([question, reply]).toMatchObject([{ status: "read" }, { channelId: "7", choice: "yes", replyTo: sent.id }]);
    await rest.send({ account: "shop", to: "ann", reaction: "👍", replyTo: reply?.id });
    expect(service.seen("ann")[1]?.request.fields).toMatchObject({ reaction: "👍", replyToChannelId: "7" });
  });

  test("gets one webhook-id for all attempts, and another for the same id of another person", async () => {
    service.fault("drop");
    for (const to of ["bob", "cy"]) await rest.send({ account: "shop", to, id: "order-17", text: "Hi" });
    const ids = [...service.seen("bob"), ...service.seen("cy")].map(({ request }) => request.headers["webhook-id"]);
    expect([ids.length, new Set(ids).size, ids[0]]).toEqual([3, 2, ids[1]]);
  });

  test.each([
    [204, {}, undefined, { result: "sent", channelId: "m" }],
    [429, {}, undefined, { result: "retry", cause: "conversation" }],
    [429, { "retry-after": "7" }, undefined, { result: "retry", cause: "account", afterMs: 7000 }],
    [503, { "retry-after": "soon" }, undefined, { result: "retry", cause: "channel", afterMs: undefined }],
    [401, {}, undefined, { result: "retry", cause: "attention" }],
    [400, {}, { reason: "whatever" }, { result: "rejected", reason: "channel", code: "400" }],
    [410, {}, { reason: "opted_out", detail: "STOP" }, { result: "rejected", reason: "opted_out", detail: "STOP" }],
  ])("reads the status %i with %j", (status, headers, json, result) => {
    const exchange = webhook.send({ id: "m", reference: "r" } as never, { settings: service.account } as never);
    exchange.next();
    expect(exchange.next({ status, headers, json, text: "" }).value).toMatchObject(result);
  });

  test("finds a repeated message without a channelId by the webhook-id", async () => {
    const json = { messages: [1, 2].map(() => ({ from: "dan", text: "Again" })) };
    for (const id of ["first", "first", "second"]) await post(json, id);
    expect(await rest.messages("shop:dan", "shop")).toHaveLength(4);
  });

  test("edits, deletes and fails messages, and keeps what it does not understand", async () => {
    const sent = await rest.send({ account: "shop", to: "eve", text: "Hi" });
    const messages = [
      { channelId: "1", text: "2 tickets" },
      { channelId: "2", text: "Oops" },
      { channelId: "1", text: "3 tickets", edited: true },
      { channelId: "2", deleted: true },
      { text: "Look", mood: "glad" },
      { text: 5 },
      { deleted: true },
    ].map((fields) => ({ from: "eve", ...fields }));
    const receipts = ["failed", "lost"].map((status) => ({ to: "eve", id: sent.id, status }));
    await post({ messages, receipts, calls: [1] });
    expect(await rest.messages("shop:eve", "shop")).toMatchObject([
      { status: "failed", error: { reason: "channel" } },
      { text: "3 tickets" },
      { text: "Look", native: { mood: "glad" } },
      ...[messages[5], messages[6], receipts[1]].map((native) => ({ role: "system", native })),
    ]);
    expect(await rest.messages("account:shop", "shop")).toMatchObject([{ native: { calls: [1] } }]);
  });

  test("rejects a signature that is 6 minutes old, and a secret that is not base64", async () => {
    expect(await rest.hook("shop", service.hook({ messages: [] }, "old", new Date(Date.now() - 360_000)))).toBe(401);
    const response = await hub.fetch("PUT", "/v1/accounts/bad", { json: { ...service.account, secret: "my secret" } });
    expect([response.status, await response.text()]).toEqual([400, expect.not.stringContaining("my secret")]);
  });

  test("works with the service from the manual", async () => {
    writeFileSync(join(folder, "sms.secret"), `${service.secret}\n`);
    const path = saveExample("webhook", (code) =>
      code
        .replace("standardwebhooks", import.meta.resolve("standardwebhooks"))
        .replace("http://127.0.0.1:8480/v1/hooks/sms", `${hub.url}/v1/hooks/manual`)
        .replace('3000, "127.0.0.1"', '0, "127.0.0.1", function () { console.log(this.address().port) }'),
    );
    await using child = Child.node([path], { cwd: folder });
    const [, port] = await child.printed(/(\d{4,5})\D/);
    await rest.put("manual", { ...service.account, url: `http://127.0.0.1:${port}` });
    await rest.send({ account: "manual", to: "15555550101", text: "On its way" });
    await expect
      .poll(() => rest.messages("manual:15555550101", "manual"))
      .toMatchObject([{ status: "delivered" }, { text: "Thanks!" }]);
  });
});

describe("the sandbox", () => {
  test("reads every message, except those to `unreachable`", async () => {
    const send = (to: string) => rest.send({ account: "sandbox", to, text: "Hi" });
    expect(await send("ann")).toMatchObject({ person: "sandbox:ann", status: "read" });
    expect(await send("unreachable")).toMatchObject({ status: "failed", error: { reason: "unreachable" } });
  });

  test("receives every kind of content, with a token only", async () => {
    const { id } = await rest.send({ account: "sandbox", to: "bob", text: "Where?" });
    const contents = [
      { text: "Here", sender: "Bob", time: "2024-05-01T10:00:00.000Z", location: { latitude: 1, longitude: 2 } },
      { files: [{ url: "https://files.example/a.png", type: "image/png" }] },
      { reaction: "👍", replyTo: id },
    ];
    const json = { messages: contents.map((content) => ({ from: "bob", ...content })) };
    expect(await rest.hook("sandbox", { headers: {}, body: JSON.stringify(json) })).toBe(401);
    expect((await hub.fetch("POST", "/v1/hooks/sandbox", { json })).status).toBe(200);
    expect((await rest.messages("sandbox:bob", "sandbox")).slice(1)).toMatchObject(contents);
  });
});

test("the connector from the manual sends, validates and receives", async () => {
  await rest.put("texts", { type: "sms", apiUrl: service.url, key: "key-1" });
  service.fault({ respond: { json: { id: "s1" } } });
  const request = { account: "texts", to: "15555550101" };
  // A customer list adds the plus sign, and the provider's reply has none.
  const first = { ...request, to: `+${request.to}`, text: "On its way" };
  expect(await rest.send(first)).toMatchObject({ status: "sent", channelId: "s1" });
  expect(service.requests.at(-1)).toMatchObject({ path: "/sms", headers: { authorization: "Bearer key-1" } });
  const rejected = await hub.fetch("POST", "/v1/messages", { json: { ...request, text: "a".repeat(161) } });
  expect([rejected.status, await rejected.text()]).toEqual([400, expect.stringContaining("1 to 160")]);

  const body = JSON.stringify([{ id: "r1", from: request.to, text: "Thanks" }]);
  const headers = { "x-signature": createHmac("sha256", "key-1").update(body).digest("hex") };
  expect([await rest.hook("texts", { headers: {}, body }), await rest.hook("texts", { headers, body })]).toEqual([
    401, 200,
  ]);
  expect(await rest.messages("sms:15555550101", "texts")).toMatchObject([{ channelId: "s1" }, { text: "Thanks" }]);
  expect(await rest.account("texts")).not.toHaveProperty("key");
});
