import { hash, timingSafeEqual } from "node:crypto";
import type { Connector, Exchange, Polled, Retry } from "../connector.ts";
import { fieldsOf, numberOf, present, textOf } from "../content.ts";
import { address, chatFieldsOf, isGroup, ownerOf, topicOf } from "./address.ts";
import { type Bot, botIdOf, call, descriptionOf, isOk, resultOf, Settings, urlOf } from "./api.ts";
import { deletePart, edit, preview, sendOverPreview, validateChange } from "./changes.ts";
import { diagnose, hostOf } from "./diagnosis.ts";
import { isEphemeral } from "./ephemeral.ts";
import { failureOf, problemOf } from "./errors.ts";
import { receiveUpdates } from "./receive.ts";
import { UPDATE_TYPES } from "./updates.ts";
import { replyRules, validate } from "./validate.ts";

const POLL_SECONDS = 25;

/** Returns the updates in a response of `getUpdates`. */
function updatesIn(json: unknown): readonly unknown[] | undefined {
  const { result } = fieldsOf(json);
  return Array.isArray(result) ? result : undefined;
}

/** Connects a Telegram bot through the Bot API. It receives by webhook, or by polling if the hub has no public URL. */
export const telegram: Connector<Bot["settings"]> = {
  name: "telegram",
  ignoresMetadata: true,
  settings: Settings,
  limits: { perSecond: 30, perSecondInConversation: 1, burstInConversation: 1 },
  limitsFor: (message) => (isGroup(message.address) ? { perSecondInConversation: 20 / 60 } : {}),
  idOf: botIdOf,
  address,
  isGroup,
  isStable: (given) => !given.startsWith("@"),
  isPrivate: isEphemeral,
  ownerOf,
  validate,
  replyRules,
  closedWindowAdvice: "Wait until the person writes again, or reply in the Telegram app of the business.",
  diagnose,
  send: sendOverPreview,
  preview,
  validateChange,
  edit,
  delete: deletePart,

  verify({ headers }, { hookSecret }) {
    // The hashes have the same length, which `timingSafeEqual` requires.
    const digest = (secret = ""): Buffer => hash("sha256", secret, "buffer");
    return timingSafeEqual(digest(headers["x-telegram-bot-api-secret-token"]), digest(hookSecret));
  },

  receive({ json }, bot) {
    if (json === undefined) throw new Error("The body is not JSON. Send an update of the Bot API");
    return receiveUpdates(updatesIn(json) ?? [json], bot);
  },

  *poll(bot, after) {
    const fields = { offset: Number(after) || undefined, timeout: POLL_SECONDS, allowed_updates: UPDATE_TYPES };
    const response = yield { ...call(bot, "getUpdates", fields), timeoutMs: (POLL_SECONDS + 15) * 1000 };
    const updates = updatesIn(response.json);
    if (updates !== undefined) {
      const last = updates.flatMap((update) => numberOf(fieldsOf(update)["update_id"]) ?? []).sort((a, b) => b - a)[0];
      return { result: "polled", ...receiveUpdates(updates, bot), after: last === undefined ? after : `${last + 1}` };
    }
    if (response.status !== 409) return problemOf(response, "Check the account's `token` and `apiUrl`");
    if (/webhook/i.test(descriptionOf(response))) return yield* removeOwnWebhook(bot, after);
    return conflict("Another program polls with this bot's token. Stop it, or give the hub a bot of its own");
  },

  *typing(chat, last, bot) {
    // The whole group would see that the bot is answering somebody.
    if (isEphemeral(last)) return;
    const fields = { ...chatFieldsOf(chat), message_thread_id: topicOf(last?.thread), action: "typing" };
    yield call(bot, "sendChatAction", fields);
  },

  *download(fileId, bot) {
    const response = yield call(bot, "getFile", { file_id: fileId });
    if (descriptionOf(response).includes("too big")) {
      const detail = "The file is too big: a Telegram bot can download at most 20 MB. Request a smaller one";
      return { result: "rejected", reason: "content", code: "400", detail };
    }
    if (!isOk(response)) return failureOf(response);
    const file = resultOf(response);
    const path = textOf(file["file_path"]);
    if (path === undefined)
      return { result: "rejected", reason: "channel", detail: "Telegram returned no link to the file" };
    // A local server returns the path on its disk, in a folder that is named after the token.
    const segments = (path.split(`/${bot.settings.token}/`).at(-1) ?? "").split("/").filter(Boolean);
    const url = urlOf(bot, "file/bot", segments.map(encodeURIComponent).join("/"));
    return { result: "located", request: { method: "GET", url }, bytes: numberOf(file["file_size"]) || undefined };
  },

  *check(bot) {
    const { hookUrl: url, hookSecret } = bot;
    const response = yield url === undefined
      ? call(bot, "getMe")
      : call(bot, "setWebhook", { url, secret_token: hookSecret, allowed_updates: UPDATE_TYPES });
    if (!isOk(response))
      return problemOf(response, url ? "--public-url must be HTTPS on port 443, 80, 88 or 8443" : "Check `apiUrl`");
    const me = resultOf(url === undefined ? response : yield call(bot, "getMe"));
    return { result: "checked", settings: present({ lastWebhook: url, botUsername: textOf(me["username"]) }) };
  },
};

const conflict = (detail: string): Retry => ({ result: "retry", cause: "attention", code: "409", detail });

/**
 * Removes a webhook that prevents polling, if this hub has set it. The whole URL is compared, because another hub can
 * have an account with the same name.
 */
function* removeOwnWebhook(bot: Bot, after: string): Exchange<Polled | Retry> {
  const url = textOf(resultOf(yield call(bot, "getWebhookInfo"))["url"]);
  if (url !== undefined && url === bot.settings.lastWebhook && isOk(yield call(bot, "deleteWebhook")))
    return { result: "polled", events: [], after };
  return conflict(
    `Telegram sends this bot's updates to a webhook at ${hostOf(url)}, so the hub cannot poll. ` +
      "If that webhook is no longer needed, remove it with the Bot API's deleteWebhook",
  );
}
