import { expect, test } from "vitest";
import { eventsOf } from "../../../../test/support/hub/meta.ts";
import type { Connector } from "../../connector.ts";
import { instagram, messenger } from "./messenger.ts";

const item = (fields: object) => ({ sender: { id: 2 }, recipient: { id: 1 }, timestamp: 17e11, ...fields });
const read = (connector: Connector, fields: object) =>
  eventsOf(connector, { entry: [{ id: 1, messaging: [null, item(fields)] }] }).slice(1);
const attached = (...types: string[]) => ({
  message: { mid: "m", attachments: types.map((type) => ({ type, payload: { url: "u" } })) },
});
const template = (payload: object) => ({ message: { mid: "m", attachments: [{ type: "template", payload }] } });
const fromAccount = { sender: { id: 1 }, recipient: { id: 2 } };
const notice = { kind: "notice", address: "2" };

test.each<[Connector, object, object]>([
  [messenger, { message: { mid: "m", text: "a" } }, { accountId: "1", address: "2", native: undefined }],
  [messenger, { message: { mid: "m", text: "Yes", quick_reply: { payload: "yes" } } }, { text: "Yes", choice: "yes" }],
  [messenger, attached("image", "sticker"), { files: [{ channelId: "u" }] }],
  [messenger, attached("reel"), { files: [{ url: "u" }] }],
  [messenger, attached("fallback"), { files: undefined, native: attached("fallback") }],
  [messenger, attached("fallback"), { links: [{ type: "page", url: "u" }] }],
  [messenger, template({ product: { elements: [{ retailer_id: "p" }] } }), { links: [{ type: "product", id: "p" }] }],
  [messenger, { ...fromAccount, ...template({ text: "Which?" }) }, { kind: "echo", text: "Which?" }],
  [messenger, { postback: { payload: "go", referral: { ref: "r" } } }, { links: [{ type: "referral", id: "r" }] }],
  [messenger, { message: { mid: "m", text: "a", referral: { ad_id: 7 } } }, { links: [{ type: "ad", id: "7" }] }],
  [instagram, { message: { mid: "m", reply_to: { story: { id: 7 } } } }, { links: [{ type: "story", id: "7" }] }],
  [instagram, attached("ig_post"), { links: [{ type: "post", url: "u" }], files: [{ url: "u" }] }],
  [instagram, { message: { mid: "m", is_unsupported: true } }, { placeholder: true }],
  [instagram, { sender: { id: 2, username: "ann" }, message: { mid: "m", text: "a" } }, { senderUsername: "ann" }],
  [messenger, { referral: { ref: "ad" } }, notice],
  [messenger, { ...fromAccount, message: { mid: "m", is_echo: true, app_id: 7 } }, { postedBy: "bot" }],
  [
    messenger,
    { ...fromAccount, message: { mid: "m", is_echo: true, app_id: 263902037430900 } },
    { postedBy: undefined },
  ],
  [messenger, { optin: {} }, notice],
  [messenger, { policy_enforcement: { action: "block" } }, { problem: expect.stringContaining("blocked") }],
  [messenger, { ...fromAccount, reaction: { mid: "m", emoji: "👍" } }, { kind: "echo", address: "2", reaction: "👍" }],
  [messenger, { ...fromAccount, read: { watermark: 17e11 } }, notice],
  [instagram, attached("ig_reel"), { files: [{ url: "u" }] }],
  [instagram, { message: { mid: "m", attachments: [{ type: "ephemeral" }] } }, { kind: "message", native: {} }],
  [
    instagram,
    { ...fromAccount, message: { mid: "m", is_echo: true, is_deleted: true } },
    { kind: "delete", address: "2" },
  ],
  [instagram, { message_edit: { mid: "m", num_edit: 0 } }, notice],
])("reads case %#", (connector, fields, event) => expect(read(connector, fields)).toMatchObject([event]));

test("the dashboard's test message, which is a change, is read", () => {
  const changes = [{ field: "messages", value: item({ timestamp: "1527459824", message: { mid: "m", text: "a" } }) }];
  expect(eventsOf(instagram, { entry: [{ id: "1", changes }] })).toMatchObject([{ text: "a", timeMs: 1527459824000 }]);
});
