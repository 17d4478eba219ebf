import { buffer, text } from "node:stream/consumers";
import { unzipSync } from "fflate";
import { describe, expect, test } from "vitest";
import type { Message } from "../../../hub/history/model/schema.ts";
import { MockInstagram, MockMessenger } from "./messenger-mock.ts";
import { startWith } from "./meta-hub.ts";

const ANN = "20000000000000011";
const IMAGE = { url: "https://files.example/cat.png" };

describe.each([
  { channel: "messenger", Mock: MockMessenger },
  { channel: "instagram", Mock: MockInstagram },
])("$channel", ({ channel, Mock }) => {
  const start = (id?: string) => startWith<MockMessenger>(new Mock(id));

  test("repeated reactions and postbacks, which have no id, are stored once", async () => {
    const hub = await start();
    const react = (action: string, timestamp: number) =>
      hub.mock.event(ANN, { timestamp, reaction: { mid: "m_1", action, emoji: "❤" } });
    const postback = hub.mock.event(ANN, { postback: { title: "Start", payload: "start" } });
    const deliveries = [react("react", 1e12), react("unreact", 1e12 + 1), react("react", 1e12 + 2), postback];
    for (const delivery of [...deliveries, ...deliveries]) await hub.deliver(delivery);
    expect((await hub.messages()).map(({ reaction, choice }) => reaction ?? choice)).toEqual(["❤", "", "❤", "start"]);
  });

  test.each(["before", "after"])("echoes %s the responses add no message", async (order) => {
    const hub = await start();
    const responses = [hub.mock.hold(), hub.mock.hold()];
    await hub.send(ANN, { text: "Here it is", files: [IMAGE] });
    for (const [part, respond] of responses.entries()) {
      await expect.poll(() => hub.mock.seen(ANN)).toHaveLength(part + 1);
      if (order === "before") await hub.deliver(hub.mock.echo(ANN));
      respond();
    }
    await expect.poll(hub.messages).toMatchObject([{ status: "sent", channelIds: { length: 2 } }]);
    await hub.restart();
    for (const seen of hub.mock.seen(ANN)) await hub.deliver(hub.mock.echo(ANN, seen));
    await hub.settle(ANN, { text: "last" });
    expect((await hub.messages()).map((message) => message.text)).toEqual(["Here it is", "last"]);
  });

  test("an echo from Meta's inbox during a send is kept, even with the same text", async () => {
    const hub = await start();
    const respond = hub.mock.hold();
    await hub.send(ANN, { text: "Hello" });
    await expect.poll(() => hub.mock.seen(ANN)).toHaveLength(1);
    const message = { mid: "m_inbox", is_echo: true, text: "Hello" };
    await hub.deliver(hub.mock.event(hub.mock.id, { recipient: { id: ANN }, message }));
    await hub.deliver(hub.mock.echo(ANN));
    respond();
    await expect.poll(hub.messages).toMatchObject([{ status: "sent" }, { direction: "out", channelId: "m_inbox" }]);
  });

  test("a read receipt can overtake the response", async () => {
    const hub = await start();
    const respond = hub.mock.hold();
    await hub.send(ANN, { text: "hello" });
    await expect.poll(() => hub.mock.seen(ANN)).toHaveLength(1);
    const mid = hub.mock.seen(ANN)[0]?.channelId;
    await hub.deliver(hub.mock.event(ANN, { read: channel === "instagram" ? { mid } : { watermark: Date.now() } }));
    respond();
    await expect.poll(hub.messages).toMatchObject([{ status: "read" }]);
    await hub.deliver(hub.mock.event(ANN, { delivery: { mids: [mid], watermark: Date.now() } }));
    expect(await hub.messages()).toMatchObject([{ status: "read" }]);
  });

  test("long ids stay exact, also as JSON numbers", async () => {
    const [account, person] = ["122097329108006499", "122097329108006497"];
    const hub = await start(account);
    await hub.deliver(Buffer.from(JSON.stringify(hub.mock.message(person, "hello")).replace(/"(\d{18})"/g, "$1")));
    await hub.settle(person, { text: "reply" });
    const expected = { person: `${channel}:${person}`, address: person };
    expect(await hub.messages()).toMatchObject([expected, expected]);
    expect(hub.mock.seen(person)[0]?.request.path).toBe(`/v27.0/${account}/messages`);
    await expect(hub.send(Number(person), { text: "rounded" })).rejects.toThrow("as a string");
  });

  test("an edit replaces the text, and an older edit does not undo it", async () => {
    const hub = await start();
    const edit = (text: string, timestamp: number) =>
      hub.mock.event(ANN, { timestamp, message_edit: { mid: "m_1", text } });
    await hub.deliver(hub.mock.message(ANN, "2 tickets", "m_1"));
    await hub.deliver(edit("3 tickets", Date.now() + 2));
    await hub.deliver(edit("33 tickets", Date.now() - 60_000));
    expect(await hub.messages()).toMatchObject([{ text: "3 tickets", edited: expect.any(String) }]);
  });

  test("outside the window, only a message with the tag HUMAN_AGENT is sent, with all of its parts", async () => {
    const hub = await start();
    hub.mock.closedWindows.add(ANN);
    expect(await hub.settle(ANN, { text: "late" })).toMatchObject({ error: { reason: "window_closed", code: "10" } });
    const files = [await hub.upload(`${channel}:${ANN}`, "März.pdf", "%PDF")];
    const native = { messaging_type: "MESSAGE_TAG", tag: "HUMAN_AGENT" };
    expect(await hub.settle(ANN, { text: "by a human", files, native })).toMatchObject({ status: "sent" });
    expect(hub.mock.texts(ANN)).toEqual([undefined, "by a human"]);
    const name = channel === "instagram" ? "M_rz.pdf" : "März.pdf";
    expect([...hub.mock.media.values()]).toEqual([{ name, type: "application/pdf", content: Buffer.from("%PDF") }]);
  });

  test("typing, a reply, a reaction and its removal", async () => {
    const hub = await start();
    await hub.deliver(hub.mock.message(ANN, "hello", "m_1"));
    const replyTo = (await hub.messages())[0]!.id;
    await hub.delivery.typing({ account: "shop", to: ANN });
    for (const fields of [{ text: "reply" }, { reaction: "🎉" }, { reaction: "" }])
      expect(await hub.settle(ANN, { ...fields, replyTo })).toMatchObject({ status: "sent" });
    const recipient = { id: ANN };
    expect(hub.mock.sent).toEqual([
      { recipient, sender_action: "mark_seen" },
      { recipient, sender_action: "typing_on" },
      expect.objectContaining({ reply_to: { mid: "m_1" } }),
      { recipient, sender_action: "react", payload: { message_id: "m_1", reaction: "🎉" } },
      { recipient, sender_action: "unreact", payload: { message_id: "m_1" } },
    ]);
  });

  test("the subscription gets the missing fields, and keeps the others", async () => {
    const mock = new Mock();
    mock.subscriptions.set(mock.appId, ["feed", "messages"]);
    await startWith(mock);
    await expect
      .poll(() => mock.subscriptions.get(mock.appId))
      .toEqual(expect.arrayContaining(["feed", "message_reactions"]));
    expect(mock.sent).toEqual([]);
  });
});

test("all attachments are downloaded in order and without the token, although one is gone", async () => {
  const hub = await startWith(new MockMessenger());
  const names = ["1.png", "2.png", "gone.png", "3.png"];
  for (const name of names) hub.mock.media.set(name, { name, type: "image/png", content: Buffer.from(name) });
  hub.mock.media.delete("gone.png");
  const attachments = names.map((name) => ({ type: "image", payload: { url: `${hub.mock.url}/cdn/${name}?oe=1` } }));
  await hub.deliver(hub.mock.message(ANN, { attachments }));
  const error = expect.stringContaining("404");
  await expect
    .poll(hub.messages)
    .toMatchObject([{ files: [{ name: "1.png" }, { name: "2.png" }, { error }, { name: "3.png" }] }]);
  const [{ person, files }] = (await hub.messages()) as [Message];
  for (const { id, name } of files!)
    if (id) expect(await text((await hub.engine.download(person, id)).content)).toBe(name);
  const downloads = hub.mock.requests.filter(({ path }) => path.startsWith("/cdn/"));
  expect(downloads.filter(({ headers }) => headers.authorization)).toEqual([]);
});

test("Instagram's media stay links, and an unsent message leaves nothing behind", async () => {
  const hub = await startWith(new MockInstagram());
  const { mock } = hub;
  const url = `${mock.url}/cdn/private-link`;
  const content = {
    text: "private words",
    attachments: ["story_mention", "image"].map((type) => ({ type, payload: { url: url + type } })),
  };
  await hub.deliver(mock.message(ANN, content, "m_1"));
  expect((await hub.messages())[0]?.files).toEqual([
    { url: `${url}story_mention` },
    { url: `${url}image`, type: "image/*" },
  ]);
  await hub.deliver(mock.event(ANN, { message_edit: { mid: "m_1", text: "private correction" } }));
  await hub.deliver(mock.event(ANN, { message: { mid: "m_2", ...content } }, "standby"));
  await hub.engine.flush();
  await hub.restart();

  for (const mid of ["m_1", "m_2", "m_3"]) await hub.deliver(mock.message(ANN, { is_deleted: true }, mid));
  // Neither a repeated nor a late delivery brings the content back.
  for (const mid of ["m_1", "m_3"]) await hub.deliver(mock.message(ANN, content, mid));
  const person = `instagram:${ANN}`;
  const exported = unzipSync(await buffer(hub.engine.export(person)))["messages.jsonl"]!;
  const rows = await hub.engine.sql(person, { sql: "select * from messages" }, "json");
  for (const view of [JSON.stringify(await hub.messages()), exported, rows])
    expect(Buffer.from(view as string).toString()).not.toContain("private");
  expect(mock.requests.filter(({ path }) => path.startsWith("/cdn/"))).toEqual([]);
});

test("a deletion also reaches a message for an account that the hub does not have", async () => {
  const hub = await startWith(new MockInstagram());
  const stranger = new MockInstagram("17841400000000003");
  await hub.deliver(stranger.message(ANN, "private words", "m_1"));
  expect(await hub.messages()).toMatchObject([{ person: "account:shop", role: "system" }]);
  await hub.deliver(stranger.message(ANN, { is_deleted: true }, "m_1"));
  expect(JSON.stringify(await hub.messages())).not.toContain("private");
});

test("Instagram's token is renewed and stored", async () => {
  const mock = new MockInstagram();
  mock.isTokenNew = false;
  const hub = await startWith(mock);
  await expect.poll(() => hub.delivery.accounts.find("shop")?.settings["token"]).toMatch("IGrenewed");
  await hub.restart();
  expect(await hub.settle(ANN, { text: "hello" })).toMatchObject({ status: "sent" });
  expect(await hub.delivery.accounts.get("shop")).toMatchObject({ state: "active" });
});
