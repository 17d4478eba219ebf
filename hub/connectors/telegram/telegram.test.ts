import { describe, expect, test } from "vitest";
import type { Draft, Exchange, HttpRequest, Outgoing } from "../connector.ts";
import { telegram } from "./telegram.ts";

const MB = 1024 * 1024;
const bot = { name: "bot", hookUrl: undefined, hookSecret: "s", settings: { token: "1:a", apiUrl: "http://tg.test" } };
const ok = (result: unknown = { message_id: 9 }): Record<string, unknown> => ({ ok: true, result });
const error = (error_code: number, description: string, parameters?: object) => ({
  ok: false,
  error_code,
  description,
  parameters,
});

/** Runs a step with these response bodies. */
function run<Result>(exchange: Exchange<Result> | undefined, ...bodies: Record<string, unknown>[]) {
  const requests: HttpRequest[] = [];
  let step = exchange!.next();
  while (step.done !== true) {
    const json = bodies[requests.push(step.value) - 1] ?? ok();
    step = exchange!.next({ status: Number(json["error_code"] ?? 200), headers: {}, text: "", json });
  }
  return { result: step.value, requests, methods: requests.map(({ url }) => url.split("/").at(-1)) };
}
const outgoing = (fields: object) => ({ address: "4711", part: 0, ...fields }) as Outgoing;
const send = (fields: object, ...bodies: Record<string, unknown>[]) =>
  run(telegram.send(outgoing(fields), bot), ...bodies);

describe("validation", () => {
  const validate = (draft: Partial<Draft>, localServer = false) =>
    telegram.validate?.({ address: "4711", ...draft }, { ...bot, settings: { ...bot.settings, localServer } });
  const choices = (count: number, id = "a") => Array.from({ length: count }, () => ({ id, text: "A" }));

  test.each<Partial<Draft>>([
    { text: "😀".repeat(4096) },
    { text: `<b>${"a".repeat(4095)}&amp;</b>`, native: { parse_mode: "HTML" } },
    { text: `[${"a".repeat(4096)}](https://example.com)`, native: { parse_mode: "MarkdownV2" } },
    { text: "\\.".repeat(4096), native: { parse_mode: "MarkdownV2" } },
    { text: " ", files: [{ id: "f", bytes: 50 * MB }] },
    { text: "a", choices: choices(100, "ö".repeat(32)) },
    ...["❤️", "❤", "❤️‍🔥", "🤷‍♂️", ""].map((reaction) => ({ reaction })),
  ])("accepts case %#", (draft) => {
    expect(() => validate(draft)).not.toThrow();
  });

  test.each<[Partial<Draft>, string]>([
    [{ text: "a".repeat(4097) }, "4097 characters, but Telegram allows at most 4096"],
    [{ text: `<b>${"a".repeat(4097)}</b>`, native: { parse_mode: "HTML" } }, "at most 4096"],
    [{ text: "a", native: { text: "a".repeat(4097) } }, "at most 4096"],
    [{ text: "_".repeat(4097), native: { parse_mode: "html" } }, "at most 4096"],
    [{ text: "\\!".repeat(4097), native: { parse_mode: "MarkdownV2" } }, "at most 4096"],
    [{ text: `<a href="${"a".repeat(32_768)}">a</a>`, native: { parse_mode: "HTML" } }, "at most 32768"],
    [{ files: [{ id: "f" }], native: { caption: "a".repeat(1025) } }, "native.caption has 1025"],
    [{ address: "4711@Shop1", text: "a" }, "businessChats"],
    [{ text: " \n\u200b\u2800\0" }, "empty or invisible"],
    [{ choices: choices(1) }, "empty or invisible"],
    [{ text: "a", choices: choices(101) }, "at most 100"],
    [{ text: "a", choices: choices(1, "ö".repeat(33)) }, "choices[0].id has 66 bytes, but Telegram allows at most 64"],
    [{ text: "a", choices: [{ id: "a", text: " " }] }, "Give the button a label"],
    [{ template: { name: "a", language: "en" } }, "no templates"],
    [{ reaction: "😂" }, "Telegram's 73 emoji"],
    [{ text: "a", thread: "general" }, "thread is not the number"],
    [{ text: "a", native: { chat_id: 1 } }, "another person"],
    [{ files: [{ id: "f", bytes: 50 * MB + 1 }] }, "at most 50 MB"],
    [{ files: [{ id: "f", bytes: 0 }] }, "files[0] is empty"],
    [{ files: [{ url: "https://files.example/a.pdf", bytes: 21 * MB }] }, "at most 20 MB"],
    [{ files: [{ url: "file:///etc/hostname" }] }, "not an HTTP or HTTPS URL"],
  ])("rejects case %#", (draft, cause) => {
    expect(() => validate(draft)).toThrow(cause);
  });

  test("a local server takes larger uploads", () => {
    expect(() => validate({ files: [{ id: "f", bytes: 2000 * MB }] }, true)).not.toThrow();
    expect(() => validate({ files: [{ id: "f", bytes: 2001 * MB }] }, true)).toThrow("at most 2000 MB");
  });

  test("an address is a chat id or a public name", () => {
    expect([" 4711\n", "-1002", "@News_1"].map((given) => telegram.address?.(given))).toEqual([
      ...["4711", "-1002", "@news_1"],
    ]);
    for (const given of ["+4712345678", "ann", "007", "1e3", "@", ""])
      expect(() => telegram.address?.(given)).toThrow("not a Telegram chat");
  });
});

describe("sending", () => {
  test.each([
    [{ name: "a.JPG", bytes: 10 * MB }, "sendPhoto"],
    [{ name: "a.jpg", bytes: 10 * MB + 1 }, "sendDocument"],
    [{ id: undefined, url: "https://files.example/a.png", bytes: 6 * MB }, "sendDocument"],
    [{ name: "a.heic" }, "sendDocument"],
    [{ name: "a.svg" }, "sendDocument"],
    [{ name: "a.gif" }, "sendAnimation"],
    [{ name: "a.mp4" }, "sendVideo"],
    [{ name: "a.mov" }, "sendDocument"],
    [{ name: "a.m4a" }, "sendAudio"],
    [{ type: "audio/m4a" }, "sendAudio"],
    [{ type: "audio/mp3" }, "sendAudio"],
    [{ type: "image/pjpeg" }, "sendPhoto"],
    [{ type: "Audio/Ogg; codecs=opus" }, "sendVoice"],
    [{ name: "a.opus" }, "sendVoice"],
    [{ name: "a.wav" }, "sendDocument"],
  ])("the file %j goes to %s", (file, method) => {
    expect(send({ files: [{ id: "f", ...file }] }).methods).toEqual([method]);
  });

  test.each([
    ["a.ogg", "VOICE_MESSAGES_FORBIDDEN"],
    ["a.ogg", "user restricted receiving of voice note messages"],
    ["a.png", "photo has unsupported extension. Use one of .jpg, .jpeg, .gif, .png, .tif or .bmp"],
    ["a.mp4", "VIDEO_CONTENT_TYPE_INVALID"],
  ])("%s is sent as a document after %s", (name, description) => {
    const { methods, result } = send({ files: [{ id: "f", name }] }, error(400, `Bad Request: ${description}`));
    expect([methods[1], result.result]).toEqual(["sendDocument", "sent"]);
  });

  test("each fallback is tried once", () => {
    const [moved, broken] = [error(400, "", { migrate_to_chat_id: -1002 }), error(400, "PHOTO_INVALID_DIMENSIONS")];
    const { methods, result } = send({ files: [{ id: "f", name: "a.png" }] }, moved, broken, moved, broken);
    expect([methods, result.result]).toEqual([["sendPhoto", "sendPhoto", "sendDocument"], "rejected"]);
  });

  test("an id from before a migration is neither quoted nor reacted to", () => {
    const reply = { address: "-1002", original: { address: "-4", channelId: "17" } };
    expect(send({ ...reply, text: "a" }).requests[0]?.json).toEqual({ chat_id: "-1002", text: "a" });
    expect(send({ ...reply, reaction: "👍" })).toMatchObject({ requests: [], result: { result: "rejected" } });
  });

  test("groups and channels have a lower send rate", () => {
    const paceOf = (address: string) => telegram.limitsFor?.(outgoing({ address })).perSecondInConversation;
    expect(["4711", "-4", "@news"].map(paceOf)).toEqual([undefined, 1 / 3, 1 / 3]);
  });
});

describe("errors", () => {
  const bad = (description: string) => error(400, `Bad Request: ${description}`);

  test.each([
    [error(429, "Too Many Requests", { retry_after: 14 }), { cause: "conversation", afterMs: 14_000 }],
    [error(429, "Too Many Requests", { retry_after: 60 }), { cause: "account", afterMs: 60_000 }],
    [error(502, "Bad Gateway"), { cause: "channel" }],
    [error(500, "Internal Server Error: restart"), { cause: "channel" }],
    [error(401, "Unauthorized"), { cause: "attention" }],
    [error(401, "Unauthorized: invalid api-id/api-hash"), { cause: "attention" }],
    [error(400, "Logged out"), { cause: "attention" }],
    [bad("the bot has already been closed"), { cause: "attention" }],
    [bad("FROZEN_METHOD_INVALID"), { cause: "attention" }],
    [error(421, "Misdirected Request: unallowed token specified"), { cause: "attention" }],
    [error(404, "Not Found"), { cause: "attention" }],
    [{ welcome: "to a proxy" }, { cause: "attention" }],
  ])("a message waits after %j", (body, result) => {
    expect(send({ text: "a" }, body).result).toMatchObject({ result: "retry", ...result });
  });

  test("a group's limit of a minute stops only that group", () => {
    const { result } = send({ address: "-4", text: "a" }, error(429, "", { retry_after: 60 }));
    expect(result).toMatchObject({ cause: "conversation" });
  });

  test.each([
    ...[
      ...["bot was blocked by the user", "user is deactivated", "bot can't initiate conversation with a user"],
      ...["bot was kicked from the group chat", "the group chat was deleted", "the bot can't send messages to the bot"],
    ].map((description) => [error(403, `Forbidden: ${description}`), "unreachable"] as const),
    ...[
      ...["chat not found", "not enough rights to send text messages to the chat", "have no write access to the chat"],
      ...["need administrator rights in the channel chat", "CHAT_WRITE_FORBIDDEN", "CHAT_SEND_PLAIN_FORBIDDEN"],
      ...["CHAT_RESTRICTED", "CHANNEL_PRIVATE", "USER_BANNED_IN_CHANNEL", "TOPIC_CLOSED", "BUSINESS_PEER_INVALID"],
    ].map((description) => [bad(description), "unreachable"] as const),
    ...[
      ...["message is too long", "message thread not found", "failed to get HTTP URL content", "BUTTON_DATA_INVALID"],
      ...["wrong file identifier/HTTP URL specified", "file must be non-empty", "REACTION_INVALID"],
      "can't parse entities: Unsupported start tag FROZEN_ logged out chat not found",
    ].map((description) => [bad(description), "content"] as const),
    [error(413, ""), "content"] as const,
    [bad("BUSINESS_PEER_USAGE_MISSING"), "window_closed"] as const,
  ])("%j fails one message as %s", (body, reason) => {
    const [code, detail] = [String(body.error_code), expect.stringContaining(body.description) as string];
    expect(send({ text: "a" }, body).result).toEqual({ result: "rejected", reason, code, detail });
  });

  test.each([
    [bad("PEER_FLOOD"), "content"],
    [error(403, "Forbidden"), "unreachable"],
    [error(406, "Not Acceptable"), "channel"],
  ])("%j may concern the whole bot", (body, reason) => {
    expect(send({ text: "a" }, body).result).toMatchObject({ result: "rejected", reason, isUnknown: true });
  });

  test.each([
    [bad("wrong file_id or the file is temporarily unavailable"), { result: "retry", cause: "conversation" }],
    [bad("logged out"), { result: "retry", cause: "attention" }],
    [bad("invalid file_id"), { result: "rejected" }],
    [bad("file is too big"), { result: "rejected" }],
  ])("a download that gets %j gives %j", (body, result) => {
    expect(run(telegram.download?.("f", bot), body).result).toMatchObject(result);
  });
});

/** Sends every part of a message, and returns the method and the parameters of each request. */
function requestsOf(fields: object, ...bodies: Record<string, unknown>[]): Record<string, unknown>[] {
  const all: HttpRequest[] = [];
  for (let part = 0, more = true; more; part++) {
    const { requests, result } = send({ ...fields, part }, ...bodies.splice(0));
    all.push(...requests);
    more = result.result === "sent" && result.more === true;
  }
  return all.map(({ url, json }) => ({ method: url.split("/").at(-1), ...(json as object) }));
}

const photo = { url: "https://files.example/a.png" };

describe("parts", () => {
  const [chat_id, long, entities] = ["4711", "a".repeat(1025), [{ type: "bold", offset: 0, length: 1 }]];
  const asPhoto = { method: "sendPhoto", chat_id, photo: photo.url };
  const asText = { method: "sendMessage", chat_id };

  test("a caption of emoji that Telegram finds too long follows its file", () => {
    const text = "😀".repeat(513);
    expect(requestsOf({ files: [photo, photo], text })).toHaveLength(2);
    expect(requestsOf({ files: [photo], text }, error(400, "Bad Request: message caption is too long"))).toEqual([
      { ...asPhoto, caption: text },
      asPhoto,
      { ...asText, text },
    ]);
  });

  test("a text of emoji that Telegram finds too long arrives in halves, with the buttons below", () => {
    const [text, tooLong] = ["👍🏽".repeat(1025), error(400, "Bad Request: message is too long")];
    const [, ...halves] = requestsOf({ text, choices: [{ id: "a", text: "A" }] }, tooLong);
    expect(halves.map((each) => [each["text"], "reply_markup" in each])).toEqual([
      ["👍🏽".repeat(512), false],
      ["👍🏽".repeat(513), true],
    ]);
    expect(send({ text, native: { parse_mode: "HTML" } }, tooLong).result).toMatchObject({ reason: "content" });
  });

  test.each([
    [
      { files: [photo, photo], text: long, native: { has_spoiler: true, caption_entities: entities } },
      [...[1, 2].map(() => ({ ...asPhoto, has_spoiler: true })), { ...asText, text: long, entities }],
    ],
    [{ files: [photo], text: "a", native: { entities } }, [{ ...asPhoto, caption: "a", caption_entities: entities }]],
    [{ files: [photo], text: "a", native: { text: "b" } }, [{ ...asPhoto, caption: "b" }]],
    [
      { files: [photo], text: long, native: { caption: "b", parse_mode: "HTML" } },
      [
        { ...asPhoto, caption: "b", parse_mode: "HTML" },
        { ...asText, text: long, parse_mode: "HTML" },
      ],
    ],
    [
      { location: { latitude: 1, longitude: 2 }, text: "a", native: { live_period: 60, message_effect_id: "5" } },
      [
        { method: "sendLocation", chat_id, latitude: 1, longitude: 2, live_period: 60 },
        { ...asText, text: "a", message_effect_id: "5" },
      ],
    ],
    [
      {
        files: [photo, photo],
        original: { address: "4711", channelId: "7" },
        native: { reply_parameters: { quote: "b" } },
      },
      [{ ...asPhoto, reply_parameters: { message_id: 7, allow_sending_without_reply: true, quote: "b" } }, asPhoto],
    ],
  ])("each field of `native` goes to the request that takes it, case %#", (message, requests) => {
    expect(requestsOf(message)).toEqual(requests);
  });
});

const chat = { id: 4711 };
const receive = (json: unknown, settings = {}) =>
  telegram.receive(
    { json, headers: {}, body: new Uint8Array() },
    { ...bot, settings: { ...bot.settings, ...settings } },
  );
const eventOf = (fields: object, type = "message", settings = {}) =>
  receive({ update_id: 1, [type]: { message_id: 17, chat, date: 1_700_000_000, ...fields } }, settings).events[0];

describe("who sees an answer", () => {
  const [group, from] = [{ id: -1002, type: "supergroup" }, { id: 7 }];
  const whisper = { chat: group, message_id: 0, ephemeral_message_id: 5 };
  const command = eventOf({ ...whisper, from, text: "/balance" });
  const pressIn = (message: object) => receive({ callback_query: { id: "6", from, data: "a", message } }).events[0];
  const answer = (original: unknown, fields = {}) => ({
    address: "-1002",
    replyTo: "m",
    text: "a",
    original,
    ...fields,
  });
  const toMember = { receiver_user_id: 7, ephemeral_message_parameters: { receiver_user_id: 7 } };

  test("every part of an answer to an ephemeral message goes to its author alone", () => {
    const part = { ...toMember, reply_parameters: { ephemeral_message_id: 5 } };
    expect(requestsOf(answer(command, { files: [photo, photo] }))).toMatchObject([part, part]);
  });

  test.each([
    ["version 0.2.0 stored it", answer({ ...command, channelId: undefined })],
    ["an erasure has removed its `native`", answer({ ...command, native: undefined })],
    ["it was edited", answer(eventOf({ ...whisper, from, text: "b" }, "edited_message"))],
    ["it is a press", answer(pressIn({ ...whisper, from: { id: 1 }, receiver_user: from }))],
    ["the bot sent it", answer({ direction: "out", sender: "agent", native: { receiver_user_id: 7 } })],
    ["`native` names the receiver", answer(undefined, { files: [photo, photo], native: { receiver_user_id: 7 } })],
  ])("an answer is ephemeral when %s", (_, message) => {
    const requests = requestsOf(message);
    expect(requests).not.toEqual([]);
    for (const request of requests) expect(request).toMatchObject(toMember);
  });

  test("a late answer is tried without its quote, but never in public", () => {
    const late = error(400, "Bad Request: message to be replied not found");
    const [, second, ...rest] = requestsOf(answer(command), late, late);
    expect([second, rest]).toEqual([{ method: "sendMessage", chat_id: "-1002", text: "a", ...toMember }, []]);
  });

  test("nothing is posted if the original may be ephemeral and its member is unknown", () => {
    const { result } = send(answer(command), ok({ message_id: 0, ephemeral_message_id: 8 }));
    const refused = [
      answer({ ...result, direction: "out" }),
      answer(undefined, { deletedChannelId: "ephemeral/5" }),
      answer(undefined),
      answer(command, { reaction: "👍" }),
    ];
    for (const message of refused) expect(send(message)).toMatchObject({ requests: [], result: { reason: "content" } });
    expect(send(answer(undefined, { deletedChannelId: "17" })).methods).toEqual(["sendMessage"]);
    expect(run(telegram.typing?.("-1002", command as never, bot)).requests).toEqual([]);
  });

  test("a reused ephemeral id is a new message", () => {
    expect(command).toMatchObject({ channelId: "ephemeral/5", key: "update/1/1700000000" });
  });

  const direct = { chat: group, from, text: "a", direct_messages_topic: { topic_id: 5 } };
  test.each([
    eventOf(direct),
    eventOf(direct, "edited_message"),
    pressIn(direct),
    { native: { direct_messages_topic_id: 5 } },
  ])("an answer in a channel's direct messages names their topic, case %#", (original) => {
    expect(requestsOf(answer(original))).toMatchObject([{ direct_messages_topic_id: 5 }]);
  });

  test("an answer to a guest message does not go to the bot's own chat with that id", () => {
    const original = eventOf({ from, text: "@bot help", guest_query_id: "g" }, "guest_message");
    const result = { input_message_content: { message_text: "a", parse_mode: "HTML" } };
    expect(requestsOf({ text: "a", original, native: { parse_mode: "HTML" } })).toMatchObject([
      { method: "answerGuestQuery", guest_query_id: "g", result },
    ]);
    expect(send({ files: [photo], original })).toMatchObject({ requests: [], result: { reason: "content" } });
  });
});

describe("business chats", () => {
  const [settings, address] = [{ businessChats: true }, "4711@Shop_1"];
  const written = { business_connection_id: "Shop_1", from: chat, text: "a" };

  test("they are notices unless the account asks for them", () => {
    expect(eventOf(written, "business_message")).toMatchObject({ kind: "notice", address: "4711" });
  });

  test.each([
    ["business_message", {}, { kind: "message", text: "a", sender: "4711", channelId: "17", native: undefined }],
    ["business_message", { from: { id: 9 } }, { kind: "echo" }],
    ["business_message", { pinned_message: {} }, { kind: "notice" }],
    ["edited_business_message", {}, { kind: "edit", byAccount: false }],
    ["edited_business_message", { from: { id: 9 } }, { kind: "edit", byAccount: true }],
    ["deleted_business_messages", { message_ids: [3, 4] }, { kind: "delete", channelId: "3" }],
    ["callback_query", { id: "6", data: "a", message: written }, { kind: "message", choice: "a" }],
  ])("%s with %j has an address of its own", (type, fields, event) => {
    expect(eventOf({ ...written, ...fields }, type, settings)).toMatchObject({ ...event, address });
  });

  test("requests name the connection", () => {
    const named = { chat_id: "4711", business_connection_id: "Shop_1" };
    expect(telegram.address?.(` ${address}`)).toBe(address);
    expect(requestsOf({ address, files: [photo, photo] })).toMatchObject([named, named]);
    expect(run(telegram.typing?.(address, undefined, bot)).requests).toMatchObject([{ json: named }]);
  });

  test.each([{ reaction: "👍" }, { text: "a", native: { business_connection_id: "other" } }])(
    "%j would reach another chat",
    (draft) => {
      const account = { ...bot, settings: { ...bot.settings, ...settings } };
      expect(() => telegram.validate?.({ address, ...draft }, account)).toThrow(/business chat|another chat/);
    },
  );
});

describe("receiving", () => {
  test("a rich message has its words, files and map", () => {
    const paragraph = (text: unknown) => ({ type: "paragraph", text });
    const blocks = [
      paragraph(["Please ", { type: "bold", text: [{ type: "url", text: "cancel" }] }, { alternative_text: "🙏" }]),
      { type: "divider" },
      { type: "list", items: [{ label: "1.", has_checkbox: true, is_checked: true, blocks: [paragraph("Tea")] }] },
      { type: "table", cells: [[{ text: "a" }, {}, { text: { expression: "x^2" } }]], caption: ["Pri", "ces"] },
      {
        type: "details",
        summary: "More",
        blocks: [{ type: "photo", photo: [{ file_id: "p" }], caption: { text: "Box", credit: "Ann" } }],
      },
      { type: "voice_note", voice_note: { file_id: "v" } },
      { type: "map", location: { latitude: 1, longitude: 2 } },
      { type: "buttons", buttons: [{ text: "Pay" }] },
    ];
    expect(eventOf({ rich_message: { blocks } })).toMatchObject({
      text: "Please cancel🙏\n1. [x] Tea\na\t\tx^2\nPrices\nMore\nBox\nAnn\nPay",
      files: [{ channelId: "p" }, { channelId: "v", type: "audio/ogg" }],
      location: { latitude: 1, longitude: 2 },
      native: { update_id: 1 },
    });
  });

  test.each([
    [{ poll: { question: "Lunch?", options: [{ text: "Yes" }, { text: "No" }] } }, { text: "Lunch?\nYes\nNo" }],
    [{ checklist: { title: "Order", tasks: [{ text: "Tea" }] } }, { text: "Order\nTea" }],
    [
      { photo: [{ file_id: "p" }], live_photo: { file_id: "v", photo: [{ file_id: "p" }] } },
      { files: [{ channelId: "p" }, { channelId: "v", type: "video/mp4" }] },
    ],
    [
      { paid_media: { paid_media: [{ type: "preview" }, { video: { file_id: "v" } }] } },
      { files: [{ channelId: "v" }] },
    ],
    [
      { text: "Oi", from: { id: 4711, username: "ann", language_code: "pt-br" } },
      { senderUsername: "ann", senderLanguage: "pt-br", native: undefined },
    ],
    [
      { contact: { phone_number: "+15555550103", first_name: "Bob", last_name: "Lee" } },
      { contacts: [{ name: "Bob Lee", phones: ["+15555550103"] }], forwarded: undefined },
    ],
    [{ text: "Sale", forward_origin: { type: "hidden_user" } }, { forwarded: true }],
    [{ community_chat_added: {} }, { kind: "notice" }],
    [{ community_chat_removed: {} }, { kind: "notice" }],
    [{ community_chat_joined: {} }, { kind: "notice" }],
  ])("reads %j", (fields, event) => {
    expect(eventOf(fields)).toMatchObject(event);
  });

  const [bob, byBob] = [
    { id: 2, first_name: "Bob" },
    { sender: "2", senderName: "Bob" },
  ];
  test.each([
    [{ reply_to_message: { message_id: 2, from: bob, caption: "At six" } }, { text: "At six", ...byBob }],
    [
      { reply_to_message: { message_id: 2, from: bob, text: "At six" }, quote: { text: "six", is_manual: true } },
      { text: "six", partial: true, ...byBob },
    ],
    [
      { external_reply: { origin: { sender_user: bob } }, quote: { text: "At six" } },
      { text: "At six", ...byBob },
    ],
    [{ reply_to_message: { message_id: 2, from: bob, forum_topic_created: {} } }, undefined],
  ])("finds the quote in %j", (fields, quote) => {
    expect(eventOf({ text: "Really?", ...fields })).toHaveProperty("quote", quote);
  });

  test("a quoted file that the bot may not have received stays in `native`", () => {
    const reply = { text: "What is this?", reply_to_message: { message_id: 2, photo: [{ file_id: "p" }] } };
    expect(eventOf({ ...reply, chat: { id: -4, type: "group" } })).toMatchObject({ native: { message: reply } });
    expect(eventOf({ ...reply, chat: { id: 4711, type: "private" } })).toMatchObject({ native: undefined });
  });

  test("a malformed update does not hide the others", () => {
    const good = { update_id: 5, message: { message_id: 1, chat, text: "a" } };
    const { events } = receive(ok([null, 7, { message: { chat: [] } }, { message: { chat } }, good]));
    expect(events.map(({ kind }) => kind)).toEqual(["notice", "notice", "notice", "notice", "message"]);
  });

  test("only a message with more than the hub translates has `native`", () => {
    expect(eventOf({ text: "a", photo: null })).toMatchObject({ timeMs: 1_700_000_000_000, native: undefined });
    for (const fields of [{ text: "a", forward_origin: {} }, { hologram: {} }, { location: { latitude: 91 } }])
      expect(eventOf(fields)).toMatchObject({ kind: "message", native: { message: fields } });
  });

  test.each([
    [{ photo: [800, 1280, 90].map((width) => ({ width, file_id: `w${width}` })) }, "w1280", "file.jpg", "image/jpeg"],
    [{ document: { file_id: "d", file_name: "Plan.pdf" } }, "d", "Plan.pdf", "application/pdf"],
    [{ sticker: { file_id: "s" } }, "s", "file.webp", "image/webp"],
    [{ sticker: { file_id: "s", is_video: true } }, "s", "file.webm", "video/webm"],
    [{ video_note: { file_id: "v" } }, "v", "file.mp4", "video/mp4"],
  ])("finds the file in %j", (fields, channelId, name, type) => {
    expect(eventOf(fields)).toMatchObject({ files: [{ channelId, name, type }] });
  });

  test("a post on behalf of a chat has that chat as its sender", () => {
    const fields = { text: "a", from: { id: 777000 }, sender_chat: { id: -1003, title: "News" } };
    expect(eventOf(fields)).toMatchObject({ sender: "-1003", senderName: "News" });
  });

  test("a custom reaction is not mistaken for a removal", () => {
    const event = eventOf({ new_reaction: [{ type: "custom_emoji", custom_emoji_id: "1" }] }, "message_reaction");
    expect(event).toMatchObject({ reaction: undefined, replyTo: "17", native: { update_id: 1 } });
  });

  test("a press without data is a notice, and its spinner is stopped too", () => {
    expect(receive({ callback_query: { id: "6", from: chat, game_short_name: "chess" } })).toMatchObject({
      events: [{ kind: "notice", address: "4711" }],
      requests: [{ json: { callback_query_id: "6" } }],
    });
  });

  test("a poll confirms the highest update, and keeps its offset if there is none", () => {
    expect(run(telegram.poll?.(bot, "3"), ok([{ update_id: 8 }, { update_id: 7 }, {}])).result).toMatchObject({
      after: "9",
    });
    expect(run(telegram.poll?.(bot, "3"), ok([])).result).toMatchObject({ after: "3" });
  });

  test("a poll removes the webhook that `check` has set before", () => {
    const hookUrl = "https://hub.example/v1/hooks/bot";
    const { result: checked } = run(telegram.check?.({ ...bot, hookUrl }));
    const later = { ...bot, settings: { ...bot.settings, ...(checked.result === "checked" && checked.settings) } };
    const conflict = error(409, "Conflict: can't use getUpdates method while webhook is active");
    expect(run(telegram.poll?.(later, ""), conflict, ok({ url: hookUrl }))).toMatchObject({
      methods: ["getUpdates", "getWebhookInfo", "deleteWebhook"],
      result: { result: "polled" },
    });
  });

  test("a rejected webhook needs attention", () => {
    const { result } = run(telegram.check?.({ ...bot, hookUrl: "http://hub.example" }), error(400, "bad webhook"));
    expect(result).toMatchObject({ cause: "attention", detail: expect.stringContaining("--public-url") as string });
  });

  test.each(["documents/a b.pdf", "/var/lib/telegram-bot-api/1:a/documents/a b.pdf"])("locates %s", (file_path) => {
    expect(run(telegram.download?.("f", bot), ok({ file_path })).result).toMatchObject({
      request: { url: "http://tg.test/file/bot1:a/documents/a%20b.pdf" },
    });
  });

  test.each([
    [5, 5],
    [0, undefined],
    [undefined, undefined],
  ])("a download with the file_size %s is checked against %s", (file_size, bytes) => {
    expect(run(telegram.download?.("f", bot), ok({ file_path: "a", file_size })).result).toMatchObject({ bytes });
  });
});

test.each<[object, object]>([
  [{ from: { id: 2 } }, { kind: "echo", postedBy: undefined }],
  [
    { from: { id: 2 }, sender_business_bot: { id: 3 } },
    { kind: "echo", postedBy: "bot" },
  ],
  [
    { from: { id: 2 }, is_from_offline: true },
    { kind: "echo", postedBy: "bot", automatic: true },
  ],
  [
    { from: { id: 7 }, is_from_offline: true },
    { kind: "message", postedBy: undefined },
  ],
])("a business chat tells the owner's programs from the owner: %j", (fields, event) => {
  const json = { business_message: { message_id: 1, chat: { id: 7 }, business_connection_id: "c", ...fields } };
  const business = { ...bot, settings: { ...bot.settings, businessChats: true } };
  expect(telegram.receive({ json, headers: {}, body: new Uint8Array() }, business).events).toMatchObject([event]);
});
