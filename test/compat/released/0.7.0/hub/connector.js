// A connector written for 0.7.0. It stays as it is.
export default {
  name: "pager",
  isStable: () => true,
  ignoresMetadata: true,
  settings: { type: "object", required: ["key"], properties: { key: { type: "string", writeOnly: true } } },
  limits: { perSecond: 10, perSecondInConversation: 1, burstInConversation: 3 },
  typingMs: 10_000,
  closedWindowAdvice: "Call the pager's owner.",
  replyRules: () => ({ text: { limit: 20, unit: "characters" } }),
  isOwnFile: () => false,
  isPrivate: () => false,
  address: (given) => given.replaceAll("-", ""),
  validate({ text = "" }) {
    if (text.length > 20) throw new Error("text must have at most 20 characters");
  },
  *send({ address, text }) {
    const { json } = yield { method: "POST", url: "http://127.0.0.1:21480/page", json: { address, text } };
    return { result: "sent", channelId: json.channelId, status: "delivered" };
  },
  validateChange(change, { text = "" }) {
    if (change === "edit" && text.length > 20) throw new Error("text must have at most 20 characters");
  },
  *edit({ address, channelId, text }) {
    yield { method: "POST", url: "http://127.0.0.1:21480/page", json: { address, channelId, text } };
    return { result: "changed" };
  },
  *delete({ address, channelId }) {
    yield { method: "POST", url: "http://127.0.0.1:21480/page", json: { address, channelId } };
    return { result: "changed" };
  },
  verify: ({ headers }, { settings }) => headers["x-key"] === settings.key,
  receive: ({ json }) => ({ events: [{ kind: "message", address: json.from, channelId: json.id, text: json.text }] }),
};
