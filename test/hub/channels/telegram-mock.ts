import { EventEmitter, once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { MockChannel, type MockRequest, type MockResponse } from "./mock.ts";
import { entityProblemOf, isTelegramUrl } from "./telegram-entities.ts";

type Json = Record<string, unknown>;
interface Button {
  text: string;
  callback_data?: string;
  url?: string;
}

const MB = 1024 * 1024;
const ONLY_ON_REQUEST = ["chat_member", "message_reaction", "message_reaction_count"];
const SENDS = /^(send(?!ChatAction|MessageDraft)|setMessageReaction)/;

const ok = (result: unknown): MockResponse => ({ json: { ok: true, result } });
export const telegramError = (status: number, description: string, parameters?: Json): MockResponse => ({
  status,
  json: { ok: false, error_code: status, description, parameters },
});
const bad = (description: string, parameters?: Json) => telegramError(400, `Bad Request: ${description}`, parameters);
const seconds = () => Math.floor(Date.now() / 1000);
/** In a form, objects are JSON texts. */
const parsed = (value: unknown) => (typeof value === "string" ? JSON.parse(value) : value) as Json | undefined;
const chatOf = (id: string) => ({ id: Number(id), type: id.startsWith("-") ? "supergroup" : "private" });

/** One bot on a Bot API server, with long polling, webhooks, files, and Telegram's limits and errors. */
export class MockTelegram extends MockChannel {
  readonly token: string;
  /** Chats whose person has blocked the bot. */
  readonly blocked = new Set<string>();
  /** The new ids of groups that became supergroups. */
  readonly migrated = new Map<string, string>();
  /** The ids of public channels, by `@name`. */
  readonly usernames = new Map<string, string>();
  /** The topics that exist in every forum. */
  readonly topics = new Set<number>();
  /** How the server answers `sendMessageDraft` in a private chat. An old one does not know the method. */
  drafts: "shown" | "rejected" | "unknown" = "shown";
  /** The updates that the bot has not confirmed. */
  updates: Json[] = [];
  webhook: { url: string; secret?: string | undefined } | undefined;
  /** Simulates a reverse proxy: webhooks go to this origin instead of their own. */
  proxyTo: string | undefined;
  #allowed: string[] = [];
  #lastUpdate = 500;
  #isPushing = false;
  readonly #lastMessage = new Map<string, number>();
  /** The fields that each message of the bot has now, by chat and id. */
  readonly #screens = new Map<string, Map<number, Json>>();
  readonly #files = new Map<string, Buffer | number>();
  readonly #changes = new EventEmitter();
  readonly #stopped = new AbortController();

  constructor(token = "123456:mock-token_AAH") {
    super();
    this.token = token;
  }

  /** The body for `PUT /v1/accounts/{name}`, without Telegram's low send rate. */
  get account() {
    return { type: "telegram", token: this.token, apiUrl: this.url, perSecond: 1e5, perSecondInConversation: 1e5 };
  }

  calls(method: string): MockRequest[] {
    return this.requests.filter(({ path }) => path.endsWith(`/${method}`));
  }

  /** Returns the bot's messages as the chat shows them now, after edits and deletions. */
  screen(chat: string): Json[] {
    return [...(this.#screens.get(chat)?.values() ?? [])];
  }

  /** Somebody deletes a message of the bot. */
  remove(chat: string, id: string): boolean {
    return this.#screens.get(chat)?.delete(Number(id)) === true;
  }

  /** Builds a message of a person, without delivering it. */
  message(chat: string, content: string | Json) {
    const from = { id: chat.startsWith("-") ? 7001 : Number(chat), is_bot: false, first_name: "Ann" };
    const fields = typeof content === "string" ? { text: content } : content;
    return { message_id: this.#nextId(chat), from, chat: chatOf(chat), date: seconds(), ...fields };
  }

  /** A person writes. Returns the id of the message. */
  say(chat: string, content: string | Json): string {
    const message = this.message(chat, content);
    this.emit({ message });
    return String(message.message_id);
  }

  /** A person presses a button of the last message that has it. Returns the id of the press. */
  press(chat: string, label: string): string {
    for (const { channelId, request } of this.seen(chat).toReversed()) {
      const reply_markup = parsed(request.fields["reply_markup"]);
      const button = buttonsOf(reply_markup).find(({ text }) => text === label);
      if (button === undefined) continue;
      const message = { message_id: Number(channelId), chat: chatOf(chat), date: seconds(), reply_markup };
      const id = `66600000000000${this.#lastUpdate}`;
      const { from } = this.message(chat, {});
      this.emit({ callback_query: { id, from, message, chat_instance: "1", data: button.callback_data } });
      return id;
    }
    throw new Error(`No message in ${chat} has the button ${label}`);
  }

  /** Queues an update, unless the bot has not subscribed to its type. */
  emit(update: Json): void {
    const [type = ""] = Object.keys(update);
    if (this.#allowed.length > 0 ? !this.#allowed.includes(type) : ONLY_ON_REQUEST.includes(type)) return;
    this.updates.push({ update_id: ++this.#lastUpdate, ...update });
    this.#changes.emit("change");
    void this.#push();
  }

  /** Returns a request for the account's hook, with the secret of the current webhook. */
  hook(update: unknown) {
    const body = Buffer.from(typeof update === "string" || Buffer.isBuffer(update) ? update : JSON.stringify(update));
    const secret = this.webhook?.secret ?? "";
    return { headers: { "content-type": "application/json", "x-telegram-bot-api-secret-token": secret }, body };
  }

  /** Stores a file, or only its size, and returns the fields that a message has for it. */
  file(content: Buffer | number) {
    const file_id = `file-${this.#files.size}`;
    this.#files.set(file_id, content);
    return { file_id, file_unique_id: file_id, file_size: typeof content === "number" ? content : content.length };
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort();
    await super[Symbol.asyncDispose]();
  }

  protected recipientOf({ path, fields }: MockRequest): string | undefined {
    return SENDS.test(path.split("/")[2] ?? "") ? String(fields["chat_id"]) : undefined;
  }

  protected rateLimited(retry_after: number): MockResponse {
    return telegramError(429, `Too Many Requests: retry after ${retry_after}`, { retry_after });
  }

  protected handle(request: MockRequest): MockResponse | Promise<MockResponse> {
    const { path, fields } = request;
    const [, isFile, token, method = ""] = /^(\/file)?\/bot([^/]+)\/(.+)$/.exec(path) ?? [];
    if (token !== this.token) return token ? telegramError(401, "Unauthorized") : telegramError(404, "Not Found");
    if (isFile) {
      const body = this.#files.get(method.replace("documents/", ""));
      return Buffer.isBuffer(body) ? { body } : telegramError(404, "Not Found");
    }
    if (SENDS.test(method)) return this.#send(method, request);
    switch (method) {
      case "getMe":
        return ok({ id: 123456, is_bot: true, first_name: "Mock", username: "mock_bot" });
      case "getUpdates":
        return this.#getUpdates(request);
      case "getFile":
        return this.#getFile(String(fields["file_id"]));
      case "getWebhookInfo":
        return ok({ url: this.webhook?.url ?? "", pending_update_count: this.updates.length });
      case "setWebhook":
        return this.#setWebhook(fields);
      case "deleteWebhook":
        this.webhook = undefined;
        return ok(true);
      case "sendMessageDraft":
        return this.#draft(request);
      case "editMessageText":
      case "editMessageCaption":
        return this.#edit(method, request);
      case "deleteMessage":
        return this.remove(String(fields["chat_id"]), String(fields["message_id"]))
          ? ok(true)
          : bad("message to delete not found");
      case "answerCallbackQuery":
      case "sendChatAction":
        return ok(true);
      default:
        return telegramError(404, "Not Found");
    }
  }

  #draft(request: MockRequest): MockResponse {
    const { chat_id, draft_id } = request.fields;
    if (this.drafts === "unknown") return telegramError(404, "Not Found");
    if (this.drafts === "rejected" || !(Number(chat_id) > 0)) return bad("TEXTDRAFT_PEER_INVALID");
    return Number(draft_id) ? (problemOf("sendMessageDraft", request) ?? ok(true)) : bad("RANDOM_ID_INVALID");
  }

  #edit(method: string, request: MockRequest): MockResponse {
    const { chat_id, message_id, ...content } = request.fields;
    const migrate_to_chat_id = Number(this.migrated.get(String(chat_id)));
    if (migrate_to_chat_id) return bad("group chat was upgraded to a supergroup chat", { migrate_to_chat_id });
    const screen = this.#screens.get(String(chat_id));
    const old = screen?.get(Number(message_id));
    if (old === undefined) return bad("message to edit not found");
    const isText = method === "editMessageText";
    if (isText !== "text" in old) return bad(`there is no ${isText ? "text" : "caption"} in the message to edit`);
    const problem = problemOf(isText ? "sendMessage" : method, request);
    if (problem !== undefined) return problem;
    if (JSON.stringify(visible(content)) === JSON.stringify(old))
      return bad("message is not modified: specified new message content and reply markup are exactly the same");
    screen?.set(Number(message_id), visible(content));
    return ok({ message_id, chat: chatOf(String(chat_id)), date: seconds() });
  }

  #nextId(chat: string): number {
    const id = (this.#lastMessage.get(chat) ?? 0) + 1;
    this.#lastMessage.set(chat, id);
    return id;
  }

  async #getUpdates({ fields, signal }: MockRequest): Promise<MockResponse> {
    if (this.webhook)
      return telegramError(409, "Conflict: can't use getUpdates method while webhook is active; use deleteWebhook");
    this.#allowed = (fields["allowed_updates"] as string[] | undefined) ?? this.#allowed;
    this.updates = this.updates.filter((update) => Number(update["update_id"]) >= Number(fields["offset"] ?? 0));
    this.#changes.emit("change", "other getUpdates request; make sure that only one bot instance is running");
    if (this.updates.length === 0) {
      const timeout = setTimeout(() => this.#changes.emit("change"), Number(fields["timeout"] ?? 0) * 1000);
      const [rival] = (await once(this.#changes, "change", { signal }).catch(() => [])) as [string?];
      clearTimeout(timeout);
      if (rival) return telegramError(409, `Conflict: terminated by ${rival}`);
    }
    return ok(this.updates.slice(0, Number(fields["limit"] ?? 100)));
  }

  #getFile(file_id: string): MockResponse {
    const content = this.#files.get(file_id);
    if (content === undefined) return bad("wrong file_id or the file is temporarily unavailable");
    const file_size = typeof content === "number" ? content : content.length;
    if (file_size > 20 * MB) return bad("file is too big");
    return ok({ file_id, file_unique_id: file_id, file_size, file_path: `documents/${file_id}` });
  }

  #setWebhook(fields: Json): MockResponse {
    const { url, secret_token: secret, allowed_updates } = fields as { url: string; secret_token?: string } & Json;
    if (!/^https:|^http:\/\/127\.0\.0\.1:/.test(url)) return bad("bad webhook: An HTTPS URL must be provided");
    if (secret !== undefined && !/^[\w-]{1,256}$/.test(secret)) return bad("secret token contains illegal characters");
    this.webhook = { url, secret };
    this.#allowed = (allowed_updates as string[] | undefined) ?? this.#allowed;
    this.#changes.emit("change", "setWebhook request");
    void this.#push();
    return ok(true);
  }

  /** Delivers the updates in order, and repeats each until it is accepted. It calls only addresses on loopback. */
  async #push(): Promise<void> {
    if (this.#isPushing) return;
    this.#isPushing = true;
    const { signal } = this.#stopped;
    while (this.webhook && this.updates.length > 0 && !signal.aborted) {
      const url = this.webhook.url.replace(/^\w+:\/\/[^/]+/, (origin) => this.proxyTo ?? origin);
      if (!url.startsWith("http://127.0.0.1:")) break;
      const [update] = this.updates;
      const isAccepted = await fetch(url, { method: "POST", ...this.hook(update), signal })
        .then((response) => response.arrayBuffer().then(() => response.ok))
        .catch(() => false);
      if (isAccepted) this.updates = this.updates.filter((other) => other !== update);
      else await sleep(50);
    }
    this.#isPushing = false;
  }

  #send(method: string, request: MockRequest): MockResponse {
    const { fields } = request;
    const chat = this.usernames.get(String(fields["chat_id"])) ?? String(fields["chat_id"]);
    if (!/^-?\d+$/.test(chat)) return bad("chat not found");
    if (this.blocked.has(chat)) return telegramError(403, "Forbidden: bot was blocked by the user");
    const migrate_to_chat_id = Number(this.migrated.get(chat));
    if (migrate_to_chat_id) return bad("group chat was upgraded to a supergroup chat", { migrate_to_chat_id });
    if ("message_thread_id" in fields && !this.topics.has(Number(fields["message_thread_id"])))
      return bad("message thread not found");
    if (method === "setMessageReaction") {
      const emoji = (fields["reaction"] as { emoji: string }[])[0]?.emoji ?? "";
      if (emoji.includes("\ufe0f")) return bad("REACTION_INVALID");
      this.show(chat, { channelId: String(fields["message_id"]), text: emoji, request });
      return ok(true);
    }
    const problem = problemOf(method, request);
    if (problem !== undefined) return problem;
    const message_id = this.#nextId(chat);
    const text = (fields["text"] ?? fields["caption"]) as string | undefined;
    this.show(chat, { channelId: String(message_id), text, request });
    this.#screens.set(chat, (this.#screens.get(chat) ?? new Map<number, Json>()).set(message_id, visible(fields)));
    return ok({ message_id, chat: chatOf(chat), date: seconds(), text });
  }
}

const VISIBLE = ["text", "caption", "parse_mode", "entities", "caption_entities", "reply_markup"];
const visible = (fields: Json): Json =>
  Object.fromEntries(VISIBLE.filter((name) => name in fields).map((name) => [name, fields[name]]));

const buttonsOf = (markup: Json | undefined) => ((markup?.["inline_keyboard"] ?? []) as Button[][]).flat();

function problemOf(method: string, { fields, files }: MockRequest): MockResponse | undefined {
  const { text = "", caption = "", parse_mode } = fields as Record<string, string | undefined>;
  const length = (given: string) => Array.from(parse_mode ? given.replace(/<[^>]*>/g, "") : given).length;
  if (method === "sendMessage" && text.trim() === "") return bad("message text is empty");
  if (length(text) > 4096) return bad("message is too long");
  if (length(caption) > 1024) return bad("message caption is too long");
  const problem = entityProblemOf(text, fields["entities"]) ?? entityProblemOf(caption, fields["caption_entities"]);
  if (problem !== undefined) return bad(problem);
  const buttons = buttonsOf(parsed(fields["reply_markup"]));
  if (buttons.some(({ callback_data = "" }) => Buffer.byteLength(callback_data) > 64))
    return bad("BUTTON_DATA_INVALID");
  if (buttons.some(({ url }) => url !== undefined && !isTelegramUrl(url))) return bad("BUTTON_URL_INVALID");
  if (method === "sendVenue" && !(fields["title"] && fields["address"])) return bad("VENUE_ADDRESS_INVALID");
  for (const { content } of Object.values(files)) {
    if (content.length === 0) return bad("file must be non-empty");
    if (content.length > 50 * MB) return telegramError(413, "Request Entity Too Large");
    if (method !== "sendPhoto") continue;
    if (content.length > 10 * MB) return bad(`file of size ${content.length} bytes is too big for a photo`);
    if (!/^(\xff\xd8|\x89PNG|RIFF)/.test(content.toString("latin1", 0, 4))) return bad("IMAGE_PROCESS_FAILED");
  }
  return undefined;
}
