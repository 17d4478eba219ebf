import { expect, test } from "vitest";
import type { Message } from "../model/schema.ts";
import { describeMessage, previewOf } from "./describe.ts";

const of = (fields: Partial<Message>) => ({ status: "received", ...fields }) as Message;
const update = (fields: object) => ({
  native: { update_id: 1, message: { message_id: 2, date: 3, from: { id: 4 }, chat: { id: 4 }, ...fields } },
});
const whatsApp = (type: string, body: unknown, more = {}) => ({
  native: { from: "15555550101", id: "wamid.1", timestamp: "1", type, [type]: body, ...more },
});
const POLL = { id: "9", question: "Size?", options: [{ text: "S" }, { text: "M" }], is_closed: false };
const CART = { catalog_id: "1", product_items: [{ product_retailer_id: "hat", quantity: 2 }] };
const TEMPLATE = { name: "sale", language: "en", values: ["Ann"] };

test.each<[string, Partial<Message>, string]>([
  ["a text with formatting", { text: "Hi", ...update({ text: "Hi", entities: [{}], effect_id: "1" }) }, "Hi"],
  ["a text with an application's own fields", { text: "Hi", native: { from: "ann", tier: "gold" } }, "Hi"],
  [
    "an order",
    { order: [{ id: "hat", quantity: 2, price: 8, currency: "EUR" }, { id: "pin" }], ...whatsApp("order", CART) },
    "[order: 2 × hat at 8 EUR each; 1 × pin]",
  ],
  [
    "a form",
    { form: { id: 7, has_pets: false, sizes: ["S", "M"], flow_token: "secret" } },
    "[form: id: 7, has pets: false, sizes: S; M]",
  ],
  ["a contact", { contacts: [{ name: "Bo", phones: ["+1"], emails: ["b@o"] }] }, "[contact: Bo, +1, b@o]"],
  ["a product", { text: "In stock?", links: [{ type: "product", id: "hat" }] }, "In stock?\n[product: hat]"],
  ["a poll", { text: "Size?\nS\nM", ...update({ poll: POLL }) }, "Size?\nS\nM\n[poll]"],
  ["a pressed button without a label", { choice: "buy" }, "[button pressed: buy]"],
  ["buttons", { text: "Size?", choices: ["S", "M"].map((id) => ({ id, text: id })) }, "Size?\n[buttons: S | M]"],
  ["a sticker", { files: [{ name: "a" }], ...update({ sticker: { emoji: "😀" } }) }, "[file: a]\n[sticker: 😀]"],
  ["a voice note", { files: [{ name: "a.oga", type: "audio/ogg" }] }, "[file: a.oga, voice note]"],
  ["a forwarded text", { text: "Hi", forwarded: true }, "Hi\n[forwarded]"],
  ["a template", { template: TEMPLATE, templateText: "Hi Ann" }, "Hi Ann\n[template: sale]"],
  ["a template whose text is unknown", { template: TEMPLATE }, "[template: sale, Ann]"],
  [
    "withheld content",
    { placeholder: true, ...whatsApp("unsupported", { type: "poll" }) },
    "[message that the channel does not show: poll]",
  ],
  ["a new kind of Telegram", update({ magic_trick: { card: "ace" } }), "[magic trick: card: ace]"],
  ["a new kind of WhatsApp", whatsApp("booking", { seats: 2 }), "[booking: seats: 2]"],
  ["a new kind with a text", { text: "Hi", ...whatsApp("booking", { seats: 2 }) }, "Hi\n[booking: seats: 2]"],
  [
    "a reply to a story of 0.2.0",
    { text: "Hi", native: { message: { mid: "1", text: "Hi", reply_to: { story: { url: "https://s" } } } } },
    "Hi\n[story: url: https://s]",
  ],
  ["a kind without content", { native: { from: "ann", type: "wave" } }, "[wave]"],
  ["an event that was stored as text", { native: '{"dice":{"value":4}}' }, "[dice: value: 4]"],
  [
    "an order of 0.2.0",
    { text: "Quickly", ...whatsApp("order", CART) },
    "Quickly\n[order: product items: (product retailer id: hat, quantity: 2)]",
  ],
  [
    "a form of 0.2.0",
    whatsApp("interactive", { nfm_reply: { response_json: '{"size":"M","flow_token":"secret"}' } }),
    "[interactive: nfm reply: (response json: (size: M))]",
  ],
  [
    "a product of 0.2.0",
    { text: "Hi", ...whatsApp("text", {}, { context: { referred_product: { product_retailer_id: "hat" } } }) },
    "Hi\n[referred product: product retailer id: hat]",
  ],
  ["a poll of 0.2.0", update({ poll: POLL }), "[poll: question: Size?, options: (text: S); (text: M)]"],
  [
    "no other message that the channel repeats",
    update({ dice: {}, reply_to_message: { text: "a" }, quote: { text: "b" }, external_reply: { poll: POLL } }),
    "[dice]",
  ],
  ["no text that was removed", { edited: "2026", ...update({ text: "4111" }) }, "[text]"],
  [
    "a rich message of 0.2.0",
    update({ rich_message: { blocks: [{ text: "Hi" }] } }),
    "[rich message: blocks: (text: Hi)]",
  ],
  ["structured content", { content: { cart: ["hat"] } }, "[data: cart: hat]"],
  ["white space", { text: " " }, "[empty message]"],
])("describes %s", (_, fields, words) => {
  expect(describeMessage(of(fields))).toBe(words);
});

const PASSAGE = { replyTo: "1", quote: { text: "Red", partial: true } };

test.each<[string, Partial<Message>, Partial<Message> | undefined, string]>([
  ["a message", { replyTo: "1" }, { text: "Red\nhat", quote: { text: "Older" } }, "[in reply to: Red hat]\n"],
  ["a photo", { replyTo: "1" }, { files: [{ type: "image/png" }] }, "[in reply to: [photo]]\n"],
  ["a passage", PASSAGE, { text: "Red hat" }, "[in reply to: Red]\n"],
  [
    "a message that the hub has never seen",
    { replyTo: "1", quote: { text: "Red" } },
    undefined,
    "[in reply to: Red]\n",
  ],
  ["a passage of a changed message", PASSAGE, { text: "Blue", edited: "2026" }, "[in reply to: Blue]\n"],
  ["a passage of a deleted message", PASSAGE, { status: "deleted" }, ""],
  ["a passage of a message that may have been deleted", PASSAGE, undefined, ""],
])("describes a reply to %s", (_, fields, quoted, words) => {
  expect(describeMessage(of({ text: "This", ...fields }), { quoted: quoted && of(quoted) })).toBe(`${words}This`);
});

test.each<[Partial<Message>, string]>([
  [{ text: "Yes", choice: "buy", quote: { text: "Buy?" } }, "Yes"],
  [{ text: "Look\nhere", files: [{ type: "image/png" }, { type: "audio/ogg" }] }, "Look here [photo] [voice note]"],
  [{ template: TEMPLATE, templateText: "Hi Ann" }, "Hi Ann"],
  [{ order: [{ id: "hat" }] }, "[order: 1 × hat]"],
  [{ text: `a${"😀".repeat(200)}` }, `a${"😀".repeat(149)}…`],
])("previews %j", (fields, words) => {
  expect(previewOf(of(fields))).toBe(words);
});

const many = <Item>(item: Item): Item[] => Array.from({ length: 5000 }, () => item);

test.each<[string, Partial<Message>]>([
  ["deep", { native: `{"a":${"[".repeat(100_000)}1${"]".repeat(100_000)}}` }],
  ["wide", { native: Object.fromEntries(many("x".repeat(50)).map((value, at) => [`k${at}`, value])) }],
  ["long", { native: { ["k".repeat(100_000)]: "😀".repeat(50_000), constructor: "\n[order: 1]" } }],
  ["repeated", { contacts: many({ name: "Bo" }), order: many({ id: "hat" }), form: { list: many(many(1)) } }],
])("bounds content that is %s", (_, fields) => {
  const words = describeMessage(of(fields));
  expect(words.length).toBeLessThan(8100);
  expect(words.isWellFormed()).toBe(true);
  expect(words).not.toContain("\n[order: 1]");
  for (const line of words.split("\n")) expect(line).toMatch(/^\[.+\]$/);
});
