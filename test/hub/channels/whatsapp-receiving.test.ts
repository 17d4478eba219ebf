import { hash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { ALWAYS, TestDelivery, started } from "../../support/hub/delivery.ts";
import { allMessages } from "./expected.ts";
import { graphError } from "./meta-mock.ts";
import type { MockRequest } from "./mock.ts";
import { MockWhatsApp } from "./whatsapp-mock.ts";

const [SHOP, ANN, BOB] = ["15555550100", "15555550101", "15555550102"];
const PHOTO = { name: "photo.jpg", type: "image/jpeg", content: Buffer.from("photo") };

const item = (from: string, id: string, fields: object) => ({ from, id, timestamp: "1700000000", ...fields });
const text = (body: string) => ({ type: "text", text: { body } });
const image = (id: string) => ({ type: "image", image: { id, caption: "Elm Road" } });
const chats = (threads: Record<string, object[]>) => ({
  history: [{ threads: Object.entries(threads).map(([id, messages]) => ({ id, messages })) }],
});

async function open() {
  const rig = await TestDelivery.open();
  const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
  whatsapp.media.set("77", PHOTO);
  const post = (value: object, field = "history") => rig.receive(whatsapp.hook(whatsapp.delivery(value, field)), "wa");
  return { rig, whatsapp, post, history: (address = ANN) => rig.history(`whatsapp:${address}`) };
}

describe("WhatsApp's sync of earlier chats", () => {
  test("stores each message and file once, in any order, and announces none as new", async () => {
    const { rig, post, history } = await open();
    const app = await rig.addEndpoint();
    const media = { messages: [item(SHOP, "w2", image("77")), item(ANN, "w3", image("77"))] };
    const placeholder = { type: "media_placeholder", history_context: { status: "READ" } };
    const threads = chats({
      [ANN]: [item(ANN, "w1", text("Hi")), item(SHOP, "w2", placeholder), item(ANN, "w3", placeholder)],
    });
    await post(media);
    await rig.crash();
    for (const value of [threads, threads, media]) await post(value);
    const filled = { synced: true, text: "Elm Road", files: [{ bytes: 5 }] };
    await expect
      .poll(() => history())
      .toMatchObject([
        { ...filled, direction: "in", status: "complete" },
        { text: "Hi", direction: "in", status: "complete", time: "2023-11-14T22:13:20.000Z" },
        { ...filled, direction: "out", status: "read", address: ANN },
      ]);
    await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ waiting: 0 });
    expect(new Set(app.events(`whatsapp:${ANN}`).map(({ type }) => type))).toEqual(new Set(["message.stored"]));
    expect((await rig.engine.people()).items.map(({ name }) => name).sort()).toEqual(["account:wa", `whatsapp:${ANN}`]);
  });

  test("leaves nothing after an erasure, and does not bring the person back", async () => {
    const { rig, post, history } = await open();
    const threads = chats({ [ANN]: [item(ANN, "w1", text("Elm Road"))], [BOB]: [item(BOB, "w2", text("Hi"))] });
    const contact = (phone_number: string, action: string) => ({ contact: { phone_number }, action });
    const contacts = { state_sync: [contact(ANN, "add"), contact(BOB, "add"), contact("15555550103", "remove")] };
    const sync = async () => {
      await post(threads);
      await post(contacts, "smb_app_state_sync");
    };
    await sync();
    expect(await history()).toHaveLength(2);
    await rig.engine.erase(`whatsapp:${ANN}`);
    await sync();
    expect(JSON.stringify(await allMessages(rig.engine))).not.toMatch(new RegExp(`${ANN}|Elm Road|0103"`));
    expect(await history(BOB)).toMatchObject([{ text: "Hi" }, { role: "system" }]);
  });
});

describe("WhatsApp", () => {
  test("a live message replaces its placeholder or its synced copy, and is announced once", async () => {
    const { rig, post, history } = await open();
    const app = await rig.addEndpoint();
    const unavailable = (id: string) => item(ANN, id, { type: "unsupported", errors: [{ code: 131060 }] });
    const [first, second, third] = ["w1", "w2", "w3"].map((id) => item(ANN, id, text(id)));
    await post(chats({ [ANN]: [item(ANN, "w3", text("w3"))] }));
    const messages = [unavailable("w1"), first, second, unavailable("w2"), third];
    await post({ messages }, "messages");
    await rig.engine.flush();
    await post({ messages }, "messages");
    expect(await history()).toMatchObject(["w1", "w2", "w3"].map((id) => ({ text: id, status: "received" })));
    await expect.poll(() => rig.delivery.endpoints.get("app")).toMatchObject({ waiting: 0 });
    const received = app.events(`whatsapp:${ANN}`).filter(({ type }) => type === "message.received");
    expect(received.map(({ data }) => data.text)).toEqual([undefined, "w1", "w2", "w3"]);
  });

  test("a download outlasts a missing file and a web page, and follows a redirect without the token", async () => {
    const { whatsapp, post, history } = await open();
    const other = await started(new MockWhatsApp());
    other.fault({ respond: { body: PHOTO.content } }, { ...ALWAYS, when: () => true });
    const isLookup = ({ path }: MockRequest) => /(?<!links)\/77$/.test(path);
    const isLink = ({ path }: MockRequest) => path.includes("links/");
    whatsapp.fault({ respond: graphError(100, 33) }, { when: isLookup });
    whatsapp.fault(
      { respond: { headers: { "content-type": "text/html" }, body: Buffer.from("<html>") } },
      { when: isLink },
    );
    whatsapp.fault({ respond: { status: 302, headers: { location: `${other.url}/file` } } }, { when: isLink });
    await post({ messages: [item(ANN, "w1", image("77"))] }, "messages");
    await expect.poll(() => history()).toMatchObject([{ files: [{ bytes: 5, type: "image/jpeg" }] }]);
    expect(other.requests.map(({ headers }) => headers["authorization"])).toEqual([undefined]);
  });

  test("a file with a wrong digest or endless redirects ends with an error", async () => {
    const { whatsapp, post, history } = await open();
    const always = (end: string) => ({ ...ALWAYS, when: ({ path }: MockRequest) => path.endsWith(end) });
    whatsapp.fault(
      { respond: { json: { url: `${whatsapp.url}/links/77`, sha256: hash("sha256", "") } } },
      always("/78"),
    );
    whatsapp.fault({ respond: { json: { url: `${whatsapp.url}/loop` } } }, always("/79"));
    whatsapp.fault({ respond: { status: 307, headers: { location: "loop" } } }, always("/loop"));
    await post({ messages: [item(ANN, "w1", image("78")), item(ANN, "w2", image("79"))] }, "messages");
    const failed = (cause: string) => ({ files: [{ error: expect.stringContaining(cause) }] });
    await expect.poll(() => history()).toMatchObject([failed("SHA-256"), failed("redirects")]);
  });
});
