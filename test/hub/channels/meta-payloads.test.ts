import { hash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { allMessages, deliveriesOf, expectStored, responsesOf } from "./expected.ts";
import { HAS_SAMPLES } from "../../support/hub/samples.ts";
import { MockInstagram, MockMessenger } from "./messenger-mock.ts";
import { startWith } from "./meta-hub.ts";
import { MockWhatsApp } from "./whatsapp-mock.ts";

const CHANNELS = [
  { channel: "whatsapp", Mock: MockWhatsApp, second: { phoneNumberId: "100000000000003" } },
  { channel: "messenger", Mock: MockMessenger, second: { pageId: "100000000000013" } },
  { channel: "instagram", Mock: MockInstagram, second: { userId: "17841400000000003" } },
];
const ANN = "15555550101";

describe.runIf(HAS_SAMPLES).each(CHANNELS)("the recorded payloads of $channel", ({ channel, Mock, second }) => {
  const start = () => startWith<MockWhatsApp | MockMessenger>(new Mock());

  test.each(deliveriesOf(channel))("$file", async ({ body, events }) => {
    const hub = await start();
    const { mock } = hub;
    await hub.delivery.accounts.put("second", { ...mock.account, ...second });
    // Messenger's links are fetched, so they must lead to the mock.
    const local = Buffer.from(body.toString().replaceAll("https://media.example", `${mock.url}/cdn`));
    await expectStored(
      { body: local, events },
      {
        deliver: hub.deliver,
        messages: hub.messages,
        accountOf: ({ account }) => (account === null || account === mock.id ? "shop" : "second"),
        async create({ address, up_to }, id, direction) {
          if (direction === "in") return hub.deliver(mock.message(address!, "original", id));
          const echo = { recipient: { id: address }, timestamp: up_to, message: { mid: id, text: "original" } };
          if (up_to !== undefined) return hub.deliver((mock as MockMessenger).event(mock.id, echo));
          mock.fault({ respond: { json: { message_id: id, messages: [{ id }] } } });
          return hub.settle(address!, { text: "original" });
        },
      },
    );
    expect(events.some(({ account }) => account !== null && account !== mock.id)).toBe(
      (await allMessages(hub.engine, "second")).length > 0,
    );

    for (const { address, aliases = [], new_address, kind } of events) {
      if (kind === "other" && new_address === undefined) continue;
      const all = [address!, ...aliases, ...(new_address ? [new_address] : [])];
      const people = await Promise.all(all.map(async (to) => (await hub.send(to, { text: "reply" })).person));
      expect(new Set(people).size, `the people of ${all.join(", ")}`).toBe(1);
    }
  });

  test.each(responsesOf(channel))("$file", async ({ body, response }) => {
    const hub = await start();
    const { mock } = hub;
    const { http: status, result, address = ANN, aliases = [], message_id, error_code } = response;
    const respond = { status, body: body.toString().replace("https://media.example", mock.url) };
    if (result === "file_url") {
      const lookup = { ...respond, body: respond.body.replace(/\b[\da-f]{64}\b/, hash("sha256", "png")) };
      mock.fault({ respond: lookup }, { when: ({ path }) => path.endsWith("/17") });
      mock.fault({ respond: { body: "png" } }, { when: ({ path }) => path === "/media-url/url" });
      await hub.deliver(mock.message(ANN, { type: "image", image: { id: "17" } }));
      await expect.poll(hub.messages).toMatchObject([{ files: [{ type: "image/png", bytes: 3 }] }]);
    } else if (result === "file_id") {
      mock.fault({ respond }, { when: ({ path }) => path.endsWith("/media") });
      await hub.settle(ANN, { files: [await hub.upload(`whatsapp:${ANN}`, "a.png", "png")] });
      expect(mock.sent).toMatchObject([{ image: { id: (JSON.parse(respond.body) as { id: string }).id } }]);
    } else if (result === "account_problem") {
      mock.fault({ respond }, { times: Infinity });
      await hub.send(ANN, { text: "hello" });
      await expect.poll(() => hub.delivery.accounts.get("shop")).toMatchObject({ state: "attention", waiting: 1 });
    } else {
      mock.fault({ respond });
      const message = await hub.settle((aliases as string[])[0] ?? (address as string), { text: "hello" });
      if (result === "refused")
        expect(message).toMatchObject({ status: "failed", error: { code: String(error_code) } });
      else if (result === "retry") expect([message.status, mock.sent.length]).toEqual(["sent", 2]);
      else expect(message).toMatchObject({ status: "sent", channelId: message_id });
      expect((await hub.send(address as string, { text: "again" })).person).toBe(message.person);
    }
  });
});
