import { expect, test } from "vitest";
import {
  account,
  address,
  bodiesOf,
  choices,
  error,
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
  for (const text of [letters(1025), "😀".repeat(513)])
    expect(typesOf({ files: [link("a.png")], text })).toEqual(["image", "text"]);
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

test("each field of `native` goes to the part that it is about", () => {
  const native = { audio: { voice: true }, context: { message_id: "x" }, recipient_identity_key_hash: "h", extra: 1 };
  const [audio, text] = bodiesOf(whatsapp, { files: [link("a.ogg")], text: "a", original: { channelId: "w" }, native });
  const { extra, ...first } = native;
  expect(audio).toMatchObject({ ...first, audio: { link: link("a.ogg").url, voice: true } });
  expect(audio).not.toHaveProperty("extra");
  expect(text).toMatchObject({ text: { body: "a" }, recipient_identity_key_hash: "h", extra });
  expect(["audio", "context"].filter((field) => field in (text as object))).toEqual([]);

  expect(bodiesOf(whatsapp, { files: [link("a.png")], text: "a", native: { text: { preview_url: true } } })).toEqual([
    expect.objectContaining({ image: { link: link("a.png").url } }),
    expect.objectContaining({ text: { body: "a", preview_url: true } }),
  ]);
});

test("`native` can give a list a title, or replace its rows", () => {
  const sectionsWith = (section: object) =>
    bodiesOf(whatsapp, {
      text: "?",
      choices: choices(4),
      native: { interactive: { action: { sections: [section] } } },
    })[0];
  expect(sectionsWith({ title: "Sizes" })).toMatchObject({
    interactive: { action: { button: "Options", sections: [{ title: "Sizes", rows: { length: 4 } }] } },
  });
  expect(sectionsWith({ rows: [{ id: "a" }] })).toHaveProperty("interactive.action.sections", [
    { rows: [{ id: "a" }] },
  ]);
});

test.each([
  ["audio/x-m4a", 1, "audio", ["audio/mp4"]],
  ["audio/x-m4a", 17 * MB, "document", ["audio/mp4", "text/plain"]],
  ["audio/mp3", 1, "audio", ["audio/mpeg"]],
  ["audio/ogg; codecs=opus", 1, "audio", ["audio/ogg; codecs=opus"]],
  ["audio/opus", 1, "audio", ["audio/ogg; codecs=opus"]],
  ['audio/ogg; codecs="vorbis"', 1, "document", ["audio/ogg", "text/plain"]],
  ["image/pjpeg", 1, "image", ["image/jpeg"]],
  ["image/gif", 1, "document", ["image/gif", "text/plain"]],
  ["application/zip", 1, "document", ["application/zip", "text/plain"]],
  ["application/x-pdf", 1, "document", ["application/pdf"]],
  ["text/csv; charset=utf-8", 1, "document", ["text/plain"]],
])("an upload of %s with %i bytes is sent as %s", (type, bytes, kind, uploaded) => {
  const responses = [...uploaded.slice(1).map(() => error(100)), { json: { id: "7" } }];
  const files = [{ id: "f", name: "note", type, bytes }];
  const { requests } = run(whatsapp.send(outgoing({ files }), account), ...responses);
  expect(requests).toMatchObject([
    ...uploaded.map((each) => ({ form: { type: each, file: { name: "note", type: each } } })),
    { json: { type: kind, [kind]: { id: "7" } } },
  ]);
});

test("a link whose type Meta would reject as audio stays a document", () => {
  expect(typesOf({ files: [{ ...link("a"), type: "audio/x-m4a" }] })).toEqual(["document"]);
});

test.each([
  ["4520123456", true, "914520123456", false],
  ["9123456789", true, "919123456789", false],
  ["4520123456", true, "4520999999", false],
  ["525555550101", true, "5215555550101", true],
  ["5531988888888", true, "553188888888", true],
  ["54111555550101", true, "5491155550101", true],
  ["9876543210", undefined, "919876543210", true],
])("a message to %s (international: %s) makes %s an alias: %s", (to, international, wa_id, isAlias) => {
  const input = international ? `+${to}` : to;
  const json = { contacts: [{ input, wa_id, user_id: "US.1" }] };
  expect(run(whatsapp.send(outgoing({ address: to, international, text: "a" }), account), { json })).toMatchObject({
    requests: [{ json: { to: input } }],
    result: { aliases: isAlias ? [wa_id, "US.1"] : [] },
  });
});

test.each([
  ["5215555550101", "525555550101"],
  ["553188888888", "5531988888888"],
  ["5491155550101", "541155550101", "54111555550101"],
  ["5493515550101", "543515550101", "54351155550101", "54351515550101"],
  ["15555550101"],
])("a test number tries each form of %s", (...forms) => {
  const send = () => whatsapp.send(outgoing({ address: forms[0], international: true, text: "a" }), account);
  expect(run(send(), error(131030))).toMatchObject({
    requests: forms.map((form) => ({ json: { to: `+${form}` } })),
    result: { reason: "unreachable", detail: expect.stringContaining(forms.join(" or ")) },
  });
  expect(run(send(), ...forms.slice(1).map(() => error(131030)), {}).result).toMatchObject({ result: "sent" });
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
    account: [4, 17, 613, 80007, 80008, 130429],
    channel: [1, 2, 131000, 131016, 131057, 133004, 2494100],
    attention: [0, 3, 10, 190, 200, 299, 368, 131005, 131031, 131037, 131042, 131045, 131048, 131064, 133010],
    "rejected window_closed": [131047],
    "rejected unreachable": [131026, 130403, 131030, 131062],
    "rejected opted_out": [131050],
    "rejected held_back": [131049, 130472],
    "rejected template": [132000, 132018],
    "rejected content": [100, 131008, 131009, 131051, 131053],
    "rejected channel unknown": [300, 130497, 132019, 135000],
  });
});

test("the check leaves a subscription alone", () => {
  const business = { ...account, settings: { ...account.settings, businessAccountId: "2" } };
  const listed = { json: { data: [{ whatsapp_business_api_data: { id: "9" } }] } };
  const { requests } = run(whatsapp.check!(business), listed, { json: { id: "9" } });
  expect(requests.map(({ method }) => method)).toEqual(["GET", "GET"]);
});
