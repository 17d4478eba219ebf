import { expect, test } from "vitest";
import { address, eventsOf } from "../../../../test/support/hub/meta.ts";
import { whatsapp } from "./whatsapp.ts";

const read = (value: object, field = "messages") => eventsOf(whatsapp, { entry: [{ changes: [{ field, value }] }] });
const message = (fields: object) => ({ messages: [{ from: 15555550101, id: "w", ...fields }] });
const text = { type: "text", text: { body: "a" } };
const mention = (body: string) => ({
  metadata: { display_phone_number: "15555550100" },
  ...message({ type: "text", text: { body }, group_id: "G" }),
});
const notice = { kind: "notice", address };

test.each<[object, object]>([
  [message({ type: "text", text: { body: "a" }, timestamp: "1700000000" }), { native: undefined, timeMs: 17e11 }],
  [message({ type: "text", text: { body: "a" }, referral: { source_id: "ad" } }), { native: { referral: {} } }],
  [message({ type: "hologram", hologram: { x: 1 } }), { kind: "message", address, native: { hologram: { x: 1 } } }],
  [
    message({ type: "document", document: { id: 7, filename: "a.pdf" } }),
    { files: [{ channelId: "7", name: "a.pdf" }] },
  ],
  [
    message({ type: "location", location: { latitude: 0, longitude: "0", name: "Buoy" } }),
    { location: { latitude: 0, longitude: 0, name: "Buoy" } },
  ],
  [message({ type: "location", location: { latitude: 91 } }), { location: undefined, native: { location: {} } }],
  [message({ type: "order", order: { text: "Quickly" } }), { text: "Quickly" }],
  [mention("@15555550100"), { mentioned: true }],
  [mention("@155555501007"), { mentioned: undefined }],
  [message({ type: "request_welcome" }), notice],
  [message({ type: "edit", edit: { original_message_id: "o" } }), notice],
  [message({ type: "revoke" }), notice],
  [message({ type: "system", system: { type: "customer_identity_changed" } }), notice],
  [
    { contacts: [{ user_id: "US.1", profile: { name: "Bob", username: "@bob" } }], ...message({ from: "", ...text }) },
    { kind: "message", address: "US.1", senderName: "Bob", senderUsername: "bob" },
  ],
  [
    { contacts: [{ wa_id: "1" }, { wa_id: "2" }], ...message({ from: null, ...text }) },
    { kind: "notice", native: { value: { contacts: [{ wa_id: "1" }, { wa_id: "2" }] } } },
  ],
  [message({ from: null, from_parent_user_id: "US.ENT.1", ...text }), { address: "US.ENT.1" }],
  [message({ type: "unsupported", errors: [{ code: 131060 }] }), { placeholder: true, files: undefined }],
  [message({ type: "unsupported", errors: [{ code: 131052, title: "Too big" }] }), { files: [{ error: "Too big" }] }],
  [message({ type: "interactive" }), { placeholder: true }],
  [message({ type: "voice", voice: { id: "7", mime_type: "audio/ogg" } }), { files: [{ channelId: "7" }] }],
  [message({ ...text, context: { frequently_forwarded: true } }), { forwarded: true, placeholder: undefined }],
  [message({ ...text, referral: { source_id: "1", headline: "Sale" } }), { links: [{ type: "ad", title: "Sale" }] }],
  [message({ ...text, context: { referred_product: { product_retailer_id: "p" } } }), { links: [{ id: "p" }] }],
  [
    message({ type: "contacts", contacts: [{ name: { first_name: "Eve" }, phones: [{ wa_id: "49151" }] }] }),
    { contacts: [{ name: "Eve", phones: ["49151"] }], aliases: [], native: { type: "contacts" } },
  ],
  [
    message({ type: "contacts", contacts: [{ origin: "contact_request", phones: [{ phone: "+49 151" }] }] }),
    { aliases: ["49151"] },
  ],
  [
    message({
      type: "order",
      order: { product_items: [{ product_retailer_id: "p", quantity: "2", item_price: 1.5 }] },
    }),
    { order: [{ id: "p", quantity: 2, price: 1.5 }] },
  ],
  [
    message({ type: "interactive", interactive: { nfm_reply: { response_json: '{"size":9}' } } }),
    { form: { size: 9 } },
  ],
  [message({ type: "interactive", interactive: { nfm_reply: { response_json: "{" } } }), { form: undefined }],
  [
    { message_echoes: [{ to: address, id: "w", type: "text", text: { body: "a" } }] },
    { kind: "echo", address, text: "a" },
  ],
  [{ statuses: [{ id: "w", recipient_id: address, status: "warning" }] }, notice],
  [{ statuses: [{ id: "w", recipient_id: address, status: "failed", type: "payment" }] }, notice],
  [
    { statuses: [{ id: "w", recipient_id: address, status: "failed", errors: [{ code: 131000 }] }] },
    { kind: "receipt", error: { reason: "channel", code: "131000" } },
  ],
  [{ calls: [{ from: "15555550100", to: address, direction: "BUSINESS_INITIATED" }] }, notice],
  [{ errors: [{ code: 130429 }] }, { kind: "notice", native: { value: { errors: [{ code: 130429 }] } } }],
])("reads %j", (value, event) => expect(read(value)).toMatchObject([event]));

test("an unknown field beside messages is kept", () => {
  expect(read({ ...message({ text: { body: "a" } }), new: 1 })).toMatchObject([
    { text: "a" },
    { native: { value: { new: 1 } } },
  ]);
});

test("a restriction is a problem, and its end is not", () => {
  const update = (state: string) =>
    read({ event: "DISABLED_UPDATE", ban_info: { waba_ban_state: state } }, "account_update");
  expect(update("DISABLE")).toMatchObject([{ problem: expect.stringContaining("WhatsApp Manager") }]);
  expect(update("REINSTATE")).toMatchObject([{ problem: undefined }]);
});

test("a new user id moves the person", () => {
  const system = { body: "User from US.7 to US.8 changed from US.1 to US.2", user_id: "US.2" };
  expect(read({ messages: [{ type: "system", system }] })).toMatchObject([
    { kind: "moved", address: "US.1", to: "US.2" },
  ]);
});

const [SHOP, ANN] = ["15555550100", "5531988887777"];
const synced = (thread: object, ...messages: object[]) => {
  const history = [{ metadata: { progress: 100 }, threads: [{ ...thread, messages }] }];
  return read({ metadata: { display_phone_number: SHOP }, history }, "history");
};

test.each<[object, object, object]>([
  [{ id: ANN }, { from: ANN }, { kind: "message", address: ANN, synced: true }],
  [{ id: ANN }, { from: "553188887777" }, { kind: "message", address: ANN, aliases: ["553188887777"] }],
  [{ id: ANN }, { from: SHOP, history_context: { status: "played" } }, { kind: "echo", address: ANN, status: "read" }],
  [{ id: ANN }, { history_context: { from_me: true, status: "ERROR" } }, { kind: "echo", status: "failed" }],
  [{ id: ANN }, { from: SHOP, type: "media_placeholder" }, { kind: "echo", aliases: [], placeholder: true }],
  [{ context: { user_id: "US.1", username: "bob" } }, {}, { kind: "message", address: "US.1", senderUsername: "bob" }],
  [{ context: { user_id: "US.1" } }, { from: SHOP }, { kind: "echo", address: "US.1" }],
  [{ id: ANN }, { from: ANN, type: "system", system: { wa_id: "1" } }, { kind: "notice", address: ANN, synced: true }],
])("reads a message of the earlier chat %j: %j", (thread, fields, event) => {
  const progress = { native: { field: "history", value: { history: [{ metadata: { progress: 100 } }] } } };
  expect(synced(thread, { id: "w", ...text, ...fields })).toEqual([
    expect.objectContaining(event),
    expect.objectContaining(progress),
  ]);
});

test("an earlier chat that starts with its newest message is put in order", () => {
  const messages = [20, 10, 10].map((timestamp, at) => ({ id: `w${at}`, from: ANN, timestamp, ...text }));
  const ids = ["w2", "w1", "w0"].map((channelId) => ({ channelId }));
  expect(synced({ id: ANN }, ...messages).slice(0, 3)).toMatchObject(ids);
});
