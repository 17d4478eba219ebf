import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { restOf } from "./rest.ts";
import { MockTelegram, telegramError } from "./telegram-mock.ts";
import { departuresOf } from "./telegram-spec.ts";

const PUBLIC_URL = "https://hub.example";
const [polling, hooked] = await Promise.all([
  startTestHub({ delivery: { testing: { retryMs: 10 } } }),
  startTestHub({ delivery: { publicUrl: PUBLIC_URL } }),
]);
afterAll(() => Promise.all([polling, hooked].map((hub) => hub[Symbol.asyncDispose]())));

const PNG = Buffer.from("\x89PNG\r\n", "latin1");
let count = 0;

/** Adds an account with a mock of its own. When the test ends, its requests are checked against the specification. */
async function newBot(hub: TestHub = polling, prepare?: (mock: MockTelegram) => unknown) {
  const name = `bot-${++count}`;
  const mock = await new MockTelegram().start();
  mock.proxyTo = hub.url;
  onTestFinished(async () => {
    await hub.delivery.accounts.remove(name);
    await mock[Symbol.asyncDispose]();
    expect(mock.requests.flatMap(departuresOf)).toEqual([]);
  });
  await prepare?.(mock);
  const rest = restOf(hub);
  await rest.put(name, mock.account);
  await expect.poll(() => mock.calls(hub === hooked ? "setWebhook" : "getUpdates")).not.toEqual([]);
  return {
    name,
    mock,
    rest,
    send: (fields: object) => rest.send({ account: name, to: "4711", ...fields }),
    messages: (length: number, chat = "4711") => rest.messages(`telegram:${chat}`, name, length),
    info: () => rest.account(name),
    shown: (chat = "4711") =>
      mock
        .seen(chat)
        .map(({ request }) => ({ method: request.path.split("/")[2], ...request.fields, ...request.files })),
  };
}

describe.each([
  ["polling", polling],
  ["webhook", hooked],
])("by %s", (_, hub) => {
  test("a person writes and gets a reply", async () => {
    const { mock, send, messages, shown } = await newBot(hub);
    const channelId = mock.say("4711", "Where is my parcel? 📦");
    const [question] = await messages(1);
    expect(question).toMatchObject({
      text: "Where is my parcel? 📦",
      status: "received",
      channelId,
      senderName: "Ann",
    });
    expect(await send({ text: "On its way", replyTo: question?.id })).toMatchObject({ status: "sent", channelId: "2" });
    expect(shown()).toMatchObject([{ text: "On its way", reply_parameters: { message_id: 1 } }]);
    await expect.poll(() => mock.updates).toEqual([]);
  });

  test("a pressed button is acknowledged while the conversation's messages wait", async () => {
    const { name, mock, rest, send, messages } = await newBot(hub);
    const question = await send({ text: "Today?", choices: [{ id: "yes", text: "Yes, please" }] });
    mock.fault("hang");
    await rest.accept({ account: name, to: "4711", text: "Stuck" });
    await expect.poll(() => mock.calls("sendMessage")).toHaveLength(2);
    const id = mock.press("4711", "Yes, please");
    await expect.poll(() => mock.calls("answerCallbackQuery")).toMatchObject([{ fields: { callback_query_id: id } }]);
    expect((await messages(3)).slice(1)).toMatchObject([
      { status: "accepted" },
      { choice: "yes", text: "Yes, please", replyTo: question.id },
    ]);
  });

  test("a file that is too big keeps its caption, and blocks nothing", async () => {
    const { mock, messages } = await newBot(hub);
    mock.say("4711", { document: { ...mock.file(60e6), file_name: "Film.mov" }, caption: "Look" });
    mock.say("4711", "Did you get it?");
    await expect
      .poll(() => messages(2))
      .toMatchObject([
        { text: "Look", files: [{ name: "Film.mov", error: expect.stringContaining("20 MB") as string }] },
        { text: "Did you get it?" },
      ]);
  });

  test("reactions arrive, because the hub subscribes to them", async () => {
    const { mock, send, messages } = await newBot(hub);
    const sent = await send({ text: "Delivered" });
    const thumb = [{ type: "emoji", emoji: "👍" }];
    const change = { chat: { id: 4711 }, user: { id: 4711 }, message_id: Number(sent.channelId), date: 1_800_000_000 };
    mock.emit({ message_reaction: { ...change, old_reaction: [], new_reaction: thumb } });
    mock.emit({ message_reaction: { ...change, old_reaction: thumb, new_reaction: [] } });
    mock.emit({ message_reaction: { ...change, old_reaction: [], new_reaction: thumb } });
    expect((await messages(4)).slice(1)).toMatchObject(
      ["👍", "", "👍"].map((reaction) => ({ reaction, replyTo: sent.id })),
    );
  });
});

describe("sending", () => {
  test("files, a location and a text are parts in order, with the buttons last", async () => {
    const { rest, send, shown } = await newBot();
    const names = ["Map.png", "Faktura år 17.pdf"];
    const files = await Promise.all(names.map((name) => rest.upload("telegram:4711", name, PNG)));
    const sent = await send({
      files: [...files, { url: "https://files.example/Tour.MP4?key=1" }],
      location: { latitude: 59.9, longitude: 10.7, name: "Pier 4" },
      text: "<b>Meet</b> here?",
      choices: [{ id: "yes", text: "Yes" }],
      native: { parse_mode: "HTML", disable_notification: true },
    });
    expect(sent).toMatchObject({ status: "sent", channelIds: ["1", "2", "3", "4", "5"] });
    const [chat_id, inForm] = ["4711", { chat_id: "4711", disable_notification: "true" }];
    expect(shown()).toEqual([
      { method: "sendPhoto", ...inForm, photo: { name: names[0], type: "image/png", content: PNG } },
      { method: "sendDocument", ...inForm, document: { name: names[1], type: "application/pdf", content: PNG } },
      ...[
        { method: "sendVideo", video: "https://files.example/Tour.MP4?key=1" },
        { method: "sendVenue", latitude: 59.9, longitude: 10.7, title: "Pier 4", address: "59.9, 10.7" },
        {
          method: "sendMessage",
          text: "<b>Meet</b> here?",
          parse_mode: "HTML",
          reply_markup: { inline_keyboard: [[{ text: "Yes", callback_data: "yes" }]] },
        },
      ].map((fields) => ({ ...fields, chat_id, disable_notification: true })),
    ]);
  });

  test("a text is a caption up to 1,024 characters, and a part of its own beyond", async () => {
    const { rest, send, shown } = await newBot();
    const files = [await rest.upload("telegram:4711", "a.png", PNG)];
    const text = "😀".repeat(1024);
    await send({ files, text, choices: [{ id: "a", text: "A" }] });
    await send({ files, text: `${text}!` });
    expect(shown()).toMatchObject([{ caption: text }, { method: "sendPhoto" }, { text: `${text}!` }]);
  });

  test("every other kind of content reaches the person", async () => {
    const { name, mock, send, shown, messages } = await newBot();
    await send({ files: ["gif", "mp3", "ogg", "zip"].map((type) => ({ url: `https://files.example/a.${type}` })) });
    const place = await send({ location: { latitude: 0, longitude: 0 } });
    await send({ reaction: "❤️", replyTo: place.id });
    await send({ reaction: "", replyTo: place.id });
    expect(shown()).toMatchObject([
      ...["Animation", "Audio", "Voice", "Document", "Location"].map((kind) => ({ method: `send${kind}` })),
      { method: "setMessageReaction", message_id: 5, reaction: [{ emoji: "❤" }] },
      { reaction: [] },
    ]);
    expect((await messages(4)).map(({ status }) => status)).toEqual(["sent", "sent", "sent", "sent"]);
    await polling.fetch("POST", "/v1/typing", { json: { account: name, to: 4711 } });
    expect(mock.calls("sendChatAction")).toMatchObject([{ fields: { chat_id: "4711", action: "typing" } }]);
  });

  test("a photo that Telegram cannot process arrives as a document", async () => {
    const { rest, send, shown } = await newBot();
    const content = Buffer.from("not a picture");
    await send({ files: [await rest.upload("telegram:4711", "Scan.jpg", content)], text: "Scan" });
    expect(shown()).toMatchObject([{ caption: "Scan", document: { name: "Scan.jpg", content } }]);
  });

  test("a blocked bot gets a notice, and its messages fail", async () => {
    const { mock, send, messages } = await newBot();
    mock.blocked.add("4711");
    mock.emit({ my_chat_member: { chat: { id: 4711 }, new_chat_member: { status: "kicked" } } });
    expect(await messages(1)).toMatchObject([{ role: "system", native: { my_chat_member: {} } }]);
    expect((await send({ text: "Hello?" })).error).toEqual({
      reason: "unreachable",
      code: "403",
      detail: "Forbidden: bot was blocked by the user",
    });
  });

  test("a wrong token keeps the messages until it is replaced, and is never shown", async () => {
    const { name, mock, rest, info } = await newBot();
    await rest.put(name, { ...mock.account, token: "123456:revoked" });
    await rest.accept({ account: name, to: "4711", text: "Later" });
    await expect.poll(info).toMatchObject({
      state: "attention",
      problem: expect.stringContaining("@BotFather") as string,
    });
    expect(JSON.stringify([await info(), polling.log])).not.toContain("revoked");
    await rest.put(name, mock.account);
    await expect.poll(() => mock.texts("4711")).toEqual(["Later"]);
  });

  test("a channel's name and its id lead to one history", async () => {
    const { mock, send, messages } = await newBot();
    mock.usernames.set("@news", "-1003");
    await send({ to: "@News", text: "Issue 1" });
    mock.emit({ channel_post: mock.message("-1003", "Issue 2") });
    expect(await messages(2, "@news")).toMatchObject([{ text: "Issue 1" }, { text: "Issue 2", address: "-1003" }]);
  });
});

test("the files of an album are downloaded into the history", async () => {
  const { mock, messages } = await newBot();
  const contents = [Buffer.from("one"), Buffer.from("two")];
  for (const content of contents) mock.say("4711", { photo: [mock.file(content)], media_group_id: "135" });
  await expect.poll(async () => (await messages(2)).filter(({ files }) => files?.[0]?.id)).toHaveLength(2);
  for (const [at, { album, files }] of (await messages(2)).entries()) {
    const response = await polling.fetch("GET", `/v1/people/telegram:4711/files/${files?.[0]?.id}`);
    expect([album, files?.[0]?.type, await response.text()]).toEqual(["135", "image/jpeg", String(contents[at])]);
  }
});

test("a message to a migrated group is sent again to its new id", async () => {
  const { mock, send, messages } = await newBot();
  mock.migrated.set("-4000000001", "-1002000000001");
  expect(await send({ to: "-4000000001", text: "One" })).toMatchObject({ status: "sent" });
  await send({ to: "-4000000001", text: "Two" });
  await send({ to: "-1002000000001", text: "Three" });
  mock.say("-1002000000001", "Four");
  expect(mock.texts("-1002000000001")).toEqual(["One", "Two", "Three"]);
  expect(mock.calls("sendMessage")).toHaveLength(4);
  expect((await messages(4, "-4000000001")).map(({ text }) => text)).toEqual(["One", "Two", "Three", "Four"]);
});

test.each([
  ["-42", "-10042", "-42", { migrate_to_chat_id: -10042 }],
  ["-43", "-10043", "-10043", { migrate_from_chat_id: -43 }],
])("an update moves the group %s", async (old, moved, chat, fields) => {
  const { mock, send, messages } = await newBot();
  mock.say(old, "Before");
  mock.say(chat, fields);
  mock.emit({ message: { ...mock.message(moved, "After"), message_id: 1 } });
  expect(await messages(3, old)).toMatchObject([{ text: "Before" }, { role: "system" }, { text: "After" }]);
  await send({ to: old, text: "Reply" });
  expect(mock.calls("sendMessage")).toMatchObject([{ fields: { chat_id: moved } }]);
});

test("another poller is named, sending goes on, and polling resumes", async () => {
  const { mock, send, messages, info } = await newBot();
  const conflict = telegramError(409, "Conflict: terminated by other getUpdates request");
  const stop = mock.fault({ respond: conflict }, { times: Infinity, when: ({ path }) => path.endsWith("getUpdates") });
  mock.say("4711", "First");
  await expect.poll(info).toMatchObject({ state: "attention", problem: expect.stringContaining("polls") as string });
  expect(await send({ text: "Still sending" })).toMatchObject({ status: "sent" });
  stop();
  mock.say("4711", "Second");
  await messages(3);
  await expect.poll(info).toMatchObject({ state: "active" });
});

test("another program's webhook is named and stays, even at the path of a hub", async () => {
  const url = `https://other.example/v1/hooks/bot-${count + 1}`;
  const { mock, send, info } = await newBot(polling, (telegram) => (telegram.webhook = { url }));
  const problem = expect.stringMatching(/webhook at other\.example,.*deleteWebhook/) as string;
  await expect.poll(info).toMatchObject({ state: "attention", problem });
  expect(await send({ text: "Still sending" })).toMatchObject({ status: "sent" });
  expect(mock.webhook).toEqual({ url });
});

test("a long text is rejected with the limit, and an emoji counts once", async () => {
  const { name, mock, send } = await newBot();
  const text = `${"a".repeat(4095)}😀`;
  const json = { account: name, to: "4711", text: text + "a".repeat(100) };
  const response = await polling.fetch("POST", "/v1/messages", { json });
  const problem = { code: "CONCORD_INVALID_ARGUMENT", detail: expect.stringContaining("at most 4096") as string };
  expect([response.status, await response.json()]).toMatchObject([400, problem]);
  await send({ text });
  expect(mock.texts("4711")).toEqual([text]);
});

test("ids beyond 2⁵³ stay exact", async () => {
  const { name, mock, rest, send, messages } = await newBot(hooked);
  const id = "122097329108006499";
  mock.fault({ respond: { body: `{"ok": true, "result": {"message_id": ${id}}}` } });
  expect(await send({ to: id, text: "Exact" })).toMatchObject({ address: id, channelId: id });
  expect(mock.calls("sendMessage")).toMatchObject([{ fields: { chat_id: id } }]);
  await rest.hook(
    name,
    mock.hook(`{"update_id": 1, "message": {"message_id": 1, "chat": {"id": ${id}}, "text": "a"}}`),
  );
  await messages(2, id);
});

test("the same id in other chats and bots is another message", async () => {
  const [first, second] = [await newBot(), await newBot()];
  const places = [
    { ...first, chat: "4711" },
    { ...first, chat: "-17" },
    { ...second, chat: "4711" },
  ];
  for (const [at, { mock, chat }] of places.entries()) mock.say(chat, { message_id: 17, text: `Text ${at}` });
  for (const [at, { messages, chat }] of places.entries())
    expect(await messages(1, chat)).toMatchObject([{ channelId: "17", text: `Text ${at}` }]);
  second.mock.emit({ edited_message: second.mock.message("4711", { message_id: 17, text: "Edited" }) });
  await expect.poll(() => second.messages(1)).toMatchObject([{ text: "Edited" }]);
  expect(await first.messages(1)).toMatchObject([{ text: "Text 0" }]);
});

test("a reply names a thread only if it is a topic", async () => {
  const { mock, send, messages, shown } = await newBot();
  mock.topics.add(33);
  mock.say("-1018", { text: "General", message_thread_id: 66 });
  mock.say("-1018", { text: "Topic", message_thread_id: 33, is_topic_message: true });
  for (const { id } of await messages(2, "-1018")) await send({ to: "-1018", text: "Reply", replyTo: id });
  for (const thread of ["33", "1"]) await send({ to: "-1018", text: "News", thread });
  expect(shown("-1018").map((fields) => Reflect.get(fields, "message_thread_id") as unknown)).toEqual([
    ...[undefined, 33, 33, undefined],
  ]);
});

test("an edit is an event, and changes the one message", async () => {
  const { mock, messages } = await newBot();
  const message = mock.message("4720", "2 tickets");
  mock.emit({ message });
  const [original] = await messages(1, "4720");
  const events = polling.engine.follow("telegram:4720", { after: original?.changed });
  await events.started;
  mock.emit({ edited_message: { ...message, text: "3 tickets", edit_date: message.date + 5 } });
  for await (const event of events) {
    expect(event).toMatchObject({ type: "message.updated", data: { id: original?.id, text: "3 tickets" } });
    break;
  }
  const edited = new Date((message.date + 5) * 1000).toISOString();
  expect(await messages(1, "4720")).toMatchObject([{ text: "3 tickets", edited }]);
});

test("an answer is not posted if its ephemeral original is deleted while it waits", async () => {
  const { name, mock, rest, messages } = await newBot();
  mock.say("-1077", { message_id: 0, ephemeral_message_id: 5, text: "/balance" });
  mock.say("-1077", "When do you close?");
  const questions = await messages(2, "-1077");
  const release = mock.hold();
  const answers = [];
  for (const [text, question] of [["First"], ["Secret", questions[0]], ["At six", questions[1]]] as const)
    answers.push(await rest.accept({ account: name, to: "-1077", text, replyTo: question?.id }));
  for (const { person, id } of questions) await polling.engine.delete(person, id);
  release();
  await expect.poll(() => mock.texts("-1077")).toEqual(["First", "At six"]);
  expect(await rest.get(answers[1]!)).toMatchObject({ status: "failed", error: { reason: "content" } });
});

test("a business chat has its own history, which is erased with its customer", async () => {
  const { name, mock, rest, send, messages, shown } = await newBot();
  await rest.put(name, { ...mock.account, businessChats: true });
  mock.say("4799", "To the bot");
  mock.emit({ business_message: mock.message("4799", { business_connection_id: "Shop1", text: "To the shop" }) });
  const [question] = await messages(1, "4799@Shop1");
  await send({ to: question?.address, text: "Hello", replyTo: question?.id });
  expect(shown("4799")).toMatchObject([{ business_connection_id: "Shop1", reply_parameters: { message_id: 2 } }]);
  expect(await messages(1, "4799")).toMatchObject([{ text: "To the bot" }]);
  mock.emit({ business_message: mock.message("47990", { business_connection_id: "Shop1", text: "Someone else" }) });
  await messages(1, "47990@Shop1");
  await send({ to: "4799@Shop2", text: "Never answered" });
  await polling.engine.append("web:kept", [{ text: "Hello" }]);
  await polling.engine.link("telegram:4799@Shop1", "web:kept");
  await polling.engine.erase("telegram:4799", { linked: false });
  expect(await polling.engine.getPerson("web:kept")).toMatchObject({ linked: [] });
  const { items } = await polling.engine.people({ limit: 1000 });
  expect(items.map((person) => person.name).filter((each) => each.includes(":4799"))).toEqual(["telegram:47990@Shop1"]);
  // This customer has never written to the bot itself.
  expect(await polling.engine.erase("telegram:47990")).toMatchObject({ found: true });
  expect((await polling.engine.list("telegram:47990@Shop1", {})).items).toEqual([]);
});
