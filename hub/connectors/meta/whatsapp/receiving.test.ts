import { expect, test } from "vitest";
import { address, eventsOf } from "../../../../test/support/hub/meta.ts";
import { whatsapp } from "./whatsapp.ts";

const read = (value: object, field = "messages") => eventsOf(whatsapp, { entry: [{ changes: [{ field, value }] }] });
const message = (fields: object) => ({ messages: [{ from: 15555550101, id: "w", ...fields }] });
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
  [message({ type: "request_welcome" }), notice],
  [message({ type: "edit", edit: { original_message_id: "o" } }), notice],
  [message({ type: "revoke" }), notice],
  [message({ type: "system", system: { type: "customer_identity_changed" } }), notice],
  [
    {
      messages: [
        { type: "system", system: { body: "User from US.7 to US.8 changed from US.1 to US.2", user_id: "US.2" } },
      ],
    },
    { kind: "moved", address: "US.1", to: "US.2" },
  ],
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
