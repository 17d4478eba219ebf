// A connector for an imaginary SMS provider. See docs/hub/channels/custom.md.
import { createHmac, timingSafeEqual } from "node:crypto";

/** @type {import("concord-kv/connector").Connector<{ apiUrl: string, key: string }>} */
export default {
  name: "sms",
  settings: {
    type: "object",
    required: ["apiUrl", "key"],
    properties: {
      apiUrl: { type: "string", description: "The address of the provider's API." },
      key: { type: "string", writeOnly: true, description: "The API key." },
    },
  },
  limits: { perSecond: 10, perSecondInConversation: 1, burstInConversation: 3 },

  // The provider writes numbers without a plus sign. Removing it keeps a message and its reply in one history.
  address: (given) => given.replace(/^\+/, ""),

  validate({ text = "" }) {
    if (text.length < 1 || text.length > 160) throw new Error("text must have 1 to 160 characters");
  },

  *send(message, { settings }) {
    const { status, json } = yield {
      method: "POST",
      url: `${settings.apiUrl}/sms`,
      headers: { authorization: `Bearer ${settings.key}` },
      json: { to: message.address, text: message.text },
    };
    const detail = `The provider responded with status ${status}`;
    if (status === 200) return { result: "sent", channelId: json.id };
    if (status === 429 || status >= 500) return { result: "retry", cause: "channel", detail };
    return { result: "rejected", reason: "channel", code: String(status), detail };
  },

  verify({ headers, body }, { settings }) {
    const expected = createHmac("sha256", settings.key).update(body).digest();
    const given = Buffer.from(headers["x-signature"] ?? "", "hex");
    return given.length === expected.length && timingSafeEqual(given, expected);
  },

  receive({ json }) {
    return { events: json.map(({ id, from, text }) => ({ kind: "message", address: from, channelId: id, text })) };
  },
};
