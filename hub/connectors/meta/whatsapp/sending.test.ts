import { expect, test } from "vitest";
import {
  account,
  address,
  bodiesOf,
  choices,
  expectMeanings,
  letters,
  link,
  location,
  MB,
  outgoing,
  run,
} from "../../../../test/support/hub/meta.ts";
import type { Draft } from "../../connector.ts";
import { whatsapp } from "./whatsapp.ts";

test.each<[number, (size: number) => Omit<Draft, "address">]>([
  [4096, (size) => ({ text: "😀".repeat(size) })],
  [1024, (size) => ({ text: letters(size), choices: choices(1) })],
  [10, (size) => ({ text: "?", choices: choices(size) })],
  [20, (size) => ({ text: "?", choices: [{ id: "a", text: letters(size) }] })],
  [256, (size) => ({ text: "?", choices: [{ id: letters(size), text: "a" }] })],
  [24, (size) => ({ text: "?", choices: [...choices(3), { id: "a", text: letters(size) }] })],
  [200, (size) => ({ text: "?", choices: [...choices(3), { id: letters(size), text: "a" }] })],
  [5 * MB, (size) => ({ files: [link("a.JPG", size)] })],
  [16 * MB, (size) => ({ files: [link("a.mp3", size)] })],
  [16 * MB, (size) => ({ files: [link("a.mp4", size)] })],
  [100 * MB, (size) => ({ files: [link("a.gif", size)] })],
])("accepts up to its limit of %d, and reports the limit when it is exceeded", (limit, draftOf) => {
  const validate = (size: number) => () => whatsapp.validate!({ address, ...draftOf(size) }, account);
  expect(validate(limit)).not.toThrow();
  expect(validate(limit + 1)).toThrow(`at most ${limit}.`);
});

test.each<[string, Omit<Draft, "address">]>([
  ["nothing that WhatsApp can show", { text: " \n", native: {} }],
  ["only below a text", { files: [link("a.png")], choices: choices(1) }],
  ["same text", { text: "?", choices: [...choices(1), { id: "other", text: "Choice 0" }] }],
  ["outer spaces", { text: "?", choices: [{ id: " a", text: "a" }] }],
  ["one emoji", { reaction: "👍👍" }],
  ["is empty", { files: [{ id: "f", name: "a.pdf", bytes: 0 }] }],
  ["no HTTP or HTTPS URL", { files: [{ url: "ftp://files.example/a.pdf" }] }],
  ["cannot change the recipient", { text: "a", native: { to: "15555550102" } }],
])("rejects a message: %s", (cause, draft) => {
  expect(() => whatsapp.validate!({ address, ...draft }, account)).toThrow(cause);
});

test.each(["❤", "❤️", "👍🏽", "🇳🇴", "1️⃣", "👨‍👩‍👧‍👦", ""])("%j is a reaction", (reaction) => {
  expect(() => whatsapp.validate!({ address, reaction }, account)).not.toThrow();
});

const typesOf = (fields: object) => bodiesOf(whatsapp, fields).map((body) => (body as { type: string }).type);

test("text is a caption only where one is allowed", () => {
  expect(bodiesOf(whatsapp, { files: [link("a.png"), link("b.heic")], text: "both" })).toMatchObject([
    { image: expect.not.objectContaining({ caption: "both" }) },
    { document: { filename: "b.heic", caption: "both" } },
  ]);
  expect(typesOf({ files: [link("a.ogg")], text: "listen" })).toEqual(["audio", "text"]);
  expect(typesOf({ files: [link("a.png")], text: letters(1025) })).toEqual(["image", "text"]);
});

test("the first part quotes, and the last has the reference and `native`", () => {
  const fields = { location, text: "a", original: { channelId: "w" }, native: { text: { preview_url: true } } };
  const common = { messaging_product: "whatsapp", recipient_type: "individual", to: address };
  expect(bodiesOf(whatsapp, fields)).toEqual([
    { ...common, context: { message_id: "w" }, type: "location", location: { latitude: "59.9", longitude: "10.7" } },
    { ...common, biz_opaque_callback_data: "ref", type: "text", text: { body: "a", preview_url: true } },
  ]);
  expect(typesOf({ native: { type: "sticker", sticker: { id: "1" } } })).toEqual(["sticker"]);
});

test("three choices are buttons, and four are a list", () => {
  expect([3, 4].flatMap((count) => bodiesOf(whatsapp, { text: "?", choices: choices(count) }))).toMatchObject([
    {
      interactive: {
        type: "button",
        action: { buttons: { length: 3, 0: { reply: { id: "c0", title: "Choice 0" } } } },
      },
    },
    { interactive: { type: "list", action: { sections: [{ rows: { length: 4 } }] } } },
  ]);
});

test("a response about another number gives no alias", () => {
  const json = { contacts: [{ input: "15555550102", wa_id: "15555550102" }], messages: [{ id: "w" }] };
  expect(run(whatsapp.send(outgoing({ text: "a" }), account), { json }).result).toMatchObject({ aliases: [] });
});

test.each([
  ["https://lookaside.fbsbx.com/a", true],
  ["https://api.example/a", true],
  ["http://lookaside.fbsbx.com/a", false],
  ["http://api.example/a", false],
  ["https://notfbsbx.com/a", false],
  ["https://lookaside.fbsbx.com.example/a", false],
  ["https://lookaside.fbsbx.com@files.example/a", false],
])("the link %s gets the token: %s", (url, isTrusted) => {
  const { result } = run(whatsapp.download!("7", account), { json: { url } });
  expect(result).toHaveProperty("request.headers", isTrusted ? { authorization: "Bearer t" } : {});
});

test("classifies its error codes", () => {
  expectMeanings(whatsapp, {
    conversation: [131056],
    account: [4, 17, 80007, 130429],
    channel: [1, 2, 131000, 131016, 131057, 133004],
    attention: [0, 10, 190, 200, 299, 368, 131005, 131031, 131042, 131048, 133010],
    "rejected window_closed": [131047],
    "rejected unreachable": [131026, 130403],
    "rejected opted_out": [131050],
    "rejected held_back": [131049, 130472],
    "rejected template": [132000, 132018],
    "rejected content": [100, 131008, 131009, 131051, 131053],
    "rejected channel": [300, 132019],
  });
});

test("the check leaves a subscription alone", () => {
  const business = { ...account, settings: { ...account.settings, businessAccountId: "2" } };
  const listed = { json: { data: [{ whatsapp_business_api_data: { id: "9" } }] } };
  const { requests } = run(whatsapp.check!(business), listed, { json: { id: "9" } });
  expect(requests.map(({ method }) => method)).toEqual(["GET", "GET"]);
});
