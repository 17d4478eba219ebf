import { afterAll, expect, onTestFinished, test } from "vitest";
import { startTestHub } from "../../support/hub/hub.ts";
import { MockInstagram } from "../channels/messenger-mock.ts";
import { startWith } from "../channels/meta-hub.ts";
import { restOf } from "../channels/rest.ts";
import { MockTelegram, telegramError } from "../channels/telegram-mock.ts";
import { departuresOf } from "../channels/telegram-spec.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";

const ANN = "15555550101";
const LINE = "0123456789".repeat(900);
const LONG_CODE = { text: `\`\`\`js\n${LINE}\n\`\`\``, format: "markdown", split: true };
const TRACK = { text: "Track", url: `https://shop.example/track?token=${"a".repeat(400)}` };

const server = await startTestHub();
afterAll(() => server[Symbol.asyncDispose]());

async function newBot(account: string) {
  const mock = await new MockTelegram().start();
  onTestFinished(async () => {
    await server.delivery.accounts.remove(account);
    await mock[Symbol.asyncDispose]();
    expect(mock.requests.flatMap(departuresOf)).toEqual([]);
  });
  const rest = restOf(server);
  await rest.put(account, mock.account);
  return {
    mock,
    rest,
    send: (fields: object) => rest.send({ account, to: "4711", ...fields }),
    shown: () => mock.seen("4711").map(({ request }) => request.fields),
  };
}

test("a part whose formatting Telegram rejects goes out plain, and the history keeps the Markdown", async () => {
  const { mock, send, shown } = await newBot("plain");
  mock.fault({ respond: telegramError(400, "Bad Request: can't parse entities: Unsupported entity") });
  const text = `**See** [this](https://a.example)\n\n**${"a".repeat(4090)}**`;
  expect(await send({ text, format: "markdown", split: true })).toMatchObject({ status: "sent", text });
  expect(shown()).toEqual([
    { chat_id: "4711", text: "See this (https://a.example)" },
    { chat_id: "4711", text: "a".repeat(4090), entities: [{ type: "bold", offset: 0, length: 4090 }] },
  ]);
});

test("the caption of an upload has its entities, and a link becomes a button", async () => {
  const { rest, send, shown } = await newBot("caption");
  const { id } = await rest.upload("telegram:4711", "a.pdf", Buffer.from("pdf"));
  const message = await send({ text: "_Hi_", format: "markdown", files: [{ id }], choices: [TRACK] });
  expect(message).toMatchObject({ status: "sent", choices: [{ ...TRACK, id: TRACK.url }] });
  expect(shown()).toMatchObject([
    {
      caption: "Hi",
      caption_entities: JSON.stringify([{ type: "italic", offset: 0, length: 2 }]),
      reply_markup: JSON.stringify({ inline_keyboard: [[TRACK]] }),
    },
  ]);
});

test("a line of 9,000 characters arrives as code blocks on Telegram", async () => {
  const { mock, send, shown } = await newBot("code");
  expect(await send(LONG_CODE)).toMatchObject({ status: "sent", channelIds: ["1", "2", "3"] });
  expect(mock.texts("4711").join("")).toBe(LINE);
  expect(shown().map(({ entities }) => entities)).toEqual(
    [4096, 4096, 808].map((length) => [{ type: "pre", offset: 0, length, language: "js" }]),
  );
});

test("a line of 9,000 characters arrives as code blocks on WhatsApp, with the link button last", async () => {
  const hub = await startWith(new MockWhatsApp());
  expect(await hub.settle(ANN, { ...LONG_CODE, choices: [TRACK] })).toMatchObject({ status: "sent" });
  expect(
    hub.mock
      .texts(ANN)
      .map((text) => /^```(\d+)```$/.exec(text ?? "")?.[1])
      .join(""),
  ).toBe(LINE);
  const action = { name: "cta_url", parameters: { display_text: "Track", url: TRACK.url } };
  expect(hub.mock.sent).toMatchObject([
    { type: "text" },
    { type: "text" },
    { interactive: { type: "cta_url", action } },
  ]);
});

test("a long text resumes at its next part after a restart", async () => {
  const hub = await startWith(new MockInstagram());
  const words = Array.from({ length: 1500 }, (_, at) => `wörd${at}`);
  const resume = hub.mock.fault("fail", { times: Infinity, when: () => hub.mock.seen(ANN).length === 3 });
  const { person, id } = await hub.send(ANN, { text: words.join(" "), split: true, choices: [TRACK] });
  await expect.poll(async () => (await hub.engine.get(person, id))?.channelIds).toHaveLength(3);
  await hub.restart();
  resume();
  await expect.poll(async () => (await hub.engine.get(person, id))?.status).toBe("sent");
  expect(hub.mock.texts(ANN).join(" ")).toBe(words.join(" "));
  expect(hub.mock.sent.at(-1)).toHaveProperty("message.attachment.payload.buttons.0.url", TRACK.url);
});

test("a template is one request with its header and buttons, also outside the window", async () => {
  const hub = await startWith(new MockWhatsApp());
  hub.mock.closedWindows.add(ANN);
  const { id } = await hub.upload(`whatsapp:${ANN}`, "a.png", "png");
  const template = { name: "order", language: "en", header: { type: "file" }, buttons: [{ type: "url", value: "17" }] };
  expect(await hub.settle(ANN, { template, files: [{ id }] })).toMatchObject({ status: "sent", template });
  expect(hub.mock.sent).toHaveLength(1);
  expect(hub.mock.sent[0]).toHaveProperty("template.components", [
    { type: "header", parameters: [{ type: "image", image: { id: [...hub.mock.media.keys()][0] } }] },
    { type: "button", sub_type: "url", index: "0", parameters: [{ type: "text", text: "17" }] },
  ]);
  await expect(hub.send(ANN, { template })).rejects.toThrow("the message has no file");
});
