import { expect, onTestFinished, test, vi } from "vitest";
import { MockTelegram } from "../channels/telegram-mock.ts";
import { started } from "../../support/hub/delivery.ts";
import { HubCluster } from "../../support/hub/cluster.ts";

test("a stream and its edit keep one message through another hub and a handover", async () => {
  const cluster = await HubCluster.open();
  const [a, b, telegram] = [await cluster.join(), await cluster.join(), await started(new MockTelegram())];
  await a.delivery.accounts.put("tg", telegram.account);
  const chat = a.own("-100", (address) => `telegram:${address}`);
  const path = `/v1/people/telegram:${chat}/messages/answer`;
  const shown = () => telegram.screen(chat).map(({ text }) => text);
  const stored = async () => (await b.call(`GET ${path}`)).json;

  await b.call("POST /v1/messages", { account: "tg", to: chat, id: "answer", status: "open", text: "One" });
  await expect.poll(stored).toHaveProperty("previewId");
  await a.leave();
  await b.call(`PATCH ${path}`, { delta: " two", offset: 3, status: "complete" });
  await expect.poll(stored).toMatchObject({ status: "sent" });
  expect(shown()).toEqual(["One two"]);

  const c = await cluster.join();
  const other = b.owns(`telegram:${chat}`) ? c : b;
  await other.call(`PATCH ${path}`, { text: "Three", onChannel: true });
  await expect.poll(shown).toEqual(["Three"]);
  await other.call(`DELETE ${path}?onChannel=true`);
  await expect.poll(shown).toEqual([]);
  expect(telegram.seen(chat)).toHaveLength(1);
});

test("what a hub of 0.2.0 would misread is rejected while one is registered", async () => {
  const hub = await (await HubCluster.open()).join();
  await hub.delivery.accounts.put("try", { type: "sandbox" });
  const send = (fields: object) => hub.call("POST /v1/messages", { account: "try", to: "ann", text: "Hi", ...fields });
  const older = vi.spyOn(hub.engine.hubs.ownership, "olderHubs").mockReturnValue(["http://old (0.2.0)"]);
  onTestFinished(() => older.mockRestore());
  const template = { name: "a", language: "en" };
  expect((await send({ id: "plain", choices: [{ id: "a", text: "A" }], template, split: false })).status).toBe(202);
  const path = "/v1/people/sandbox:ann/messages/plain";
  const responses = [
    await send({ format: "markdown" }),
    await send({ split: true }),
    await send({ status: "open" }),
    await send({ choices: [{ text: "Shop", url: "https://example.com" }] }),
    await send({ template: { ...template, header: { type: "text" } } }),
    await send({ template: { ...template, buttons: [] } }),
    await hub.call(`PATCH ${path}`, { text: "New", onChannel: true }),
    await hub.call(`PATCH ${path}`, { status: "open" }),
    await hub.call(`DELETE ${path}?onChannel=true`),
  ];
  expect(responses.map(({ code }) => code)).toEqual(responses.map(() => "CONCORD_MEMBERS_TOO_OLD"));
});
