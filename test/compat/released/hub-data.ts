import { bearer } from "./access.ts";
import type { HttpRequest } from "./apis.ts";
import { get, json, post, remove } from "./http-requests.ts";
import type { HubRequest } from "./hub-client.ts";
import { SECRET, SERVICE_URL } from "./hub-service.ts";

// The data that is written to a released hub, and the questions that later versions must answer in the same way.

/** The content of a release's `hub/secrets.json`. */
export interface HubSecrets {
  readonly root: string;
  /** The token of a user who may read only Ann's history. */
  readonly user: string;
  /** A token that the hub issued for Ann. */
  readonly person: string;
  /** A token with which Ann may only read and post in the conversation `ai`. Releases before 0.3.0 have none. */
  readonly narrow: string;
  /** The token of an agent who has signed in. Releases before 0.4.0 have none. */
  readonly agent?: string;
  /** The token of the tenant `acme`. Releases before 0.7.0 have none. */
  readonly tenant?: string;
  /** A person's token that was revoked. Releases before 0.7.0 have none. */
  readonly revoked?: string;
  /** When the recording ended. Tests set their clock to it, so that nothing has expired. */
  readonly timeMs: number;
}

export type Tokens = Required<Omit<HubSecrets, "timeMs">>;

export const ANN = "/v1/people/ann";
export const IDA = "/v1/people/web:ida";
export const CLUB = "/v1/people/group:club";

export const upload = (person: string, name: string, body: string): HttpRequest => ({
  method: "POST",
  path: `${person}/files?name=${name}`,
  headers: { "content-type": "text/plain" },
  body,
});

/** Repeating these requests must add nothing. */
const retriable = (round: number): readonly HttpRequest[] => [
  post(`${ANN}/messages`, { messages: [{ text: "One" }, { text: "Two" }] }, { "idempotency-key": `batch-${round}` }),
  post("/v1/hooks/sandbox", { messages: [{ from: "ann", channelId: `in-${round}`, text: "Where is my parcel?" }] }),
  post("/v1/messages", { account: "sms", to: "1555", text: `Waiting ${round}` }, { "idempotency-key": `sms-${round}` }),
];

const SETUP: readonly HubRequest[] = [
  json("PUT", "/v1/accounts/sms", { type: "webhook", url: `${SERVICE_URL}/send`, secret: SECRET, perSecond: 500 }),
  json("PUT", "/v1/accounts/promo", { type: "sandbox", optOutWords: ["stop"], optInWords: ["start"] }),
  json("PUT", "/v1/endpoints/app", {
    url: `${SERVICE_URL}/events`,
    secret: SECRET,
    types: ["message.received"],
    conversations: ["sandbox"],
  }),
  json("PUT", "/v1/endpoints/bot", { pull: true, conversations: ["support"] }),
  json("PUT", "/v1/endpoints/broken-bot", { pull: true, conversations: ["complaints"] }),
  json("PUT", "/v1/endpoints/desk", { url: `${SERVICE_URL}/handovers`, secret: SECRET, types: ["person.handover"] }),
  json("PUT", "/v1/accounts/support", { type: "sandbox" }),
  json("PUT", "/v1/accounts/complaints", { type: "sandbox" }),
  json("PUT", "/v1/accounts/acme:shop", { type: "sandbox" }),
  json("PUT", "/v1/endpoints/agent", { pull: true, conversations: ["agent-1", "agent-2"], allTenants: true }),
];

export const AGENT = { name: "kim", password: "correct horse battery" };
export const NOTICE = { text: "Shipped", transactional: true, recipientName: "Bo Example" };

/** Scheduled messages are due this long after the recording. */
export const SCHEDULED_MS = 3_600_000;

export const say = (account: string, from: string, text: string): HttpRequest =>
  post(`/v1/hooks/${account}`, { messages: [{ from, text, senderName: "Kim Example", senderLanguage: "en" }] });

export const nextTurn = (endpoint: string, options: object = {}): HttpRequest =>
  post(`/v1/endpoints/${endpoint}/next`, { quietMs: 0, ...options });

/**
 * Leaves two opt-outs, one of an erased person, a scheduled message, a paused campaign with a parked message, and a
 * cancelled one.
 */
function campaignWrites(round: number): readonly HubRequest[] {
  const campaign = `sale-${round}`;
  const offer = (to: string) => ({ account: "promo", to, id: campaign, text: "Sale", campaign });
  const sendAt = new Date(Date.now() + SCHEDULED_MS).toISOString();
  return [
    ...["quiet", "gone"].map((name) => say("promo", `${name}-${round}`, "Stop!")),
    remove(`/v1/people/sandbox:gone-${round}`),
    post("/v1/messages", { messages: ["reader", "unreachable", `quiet-${round}`].map(offer) }),
    { ...get(`/v1/campaigns/${campaign}`), until: '"accepted":0' },
    post(`/v1/campaigns/${campaign}/pause`),
    post("/v1/messages", offer("parked")),
    post("/v1/messages", { account: "promo", to: "later", id: `due-${round}`, text: "Reminder", sendAt }),
    post("/v1/messages", { ...offer("spared"), campaign: `cancelled-${round}`, id: `cancelled-${round}`, sendAt }),
    post(`/v1/campaigns/cancelled-${round}/cancel`),
    { ...get(`/v1/campaigns/cancelled-${round}`), until: '"accepted":0' },
  ];
}

/** Leaves a turn that was set aside. The bot takes none, so that all of its turns wait. */
const turnWrites = (round: number): readonly HubRequest[] => [
  say("complaints", `angry-${round}`, "It is broken"),
  nextTurn("broken-bot", { attempts: 1 }),
  post("/v1/endpoints/broken-bot/fail", { lease: "<lease>", problem: "The model is down" }),
  say("support", `asks-${round}`, `Question ${round}`),
];

const directoryWrites = (round: number): readonly HubRequest[] => [
  json("PATCH", ANN, { displayName: "Ann Example", attributes: { round }, handledBy: "human" }),
  post(`/v1/people/web:${round}/messages`, { role: "user", text: "Is anybody there?" }),
  post(`${ANN}/links`, { person: `web:${round}` }),
  post(`${ANN}/links`, { person: "bob" }),
  remove(`${ANN}/links/bob`),
];

/** Leaves a person whom an agent holds, one who is done, and one with a name from the sender. */
const handoverWrites = (round: number): readonly HubRequest[] => [
  say("promo", `held-${round}`, "A human, please"),
  json("PATCH", `/v1/people/sandbox:held-${round}`, { handledBy: "human", heldBy: "kim", reason: "requested" }),
  say("promo", `done-${round}`, "Thanks"),
  json("PATCH", `/v1/people/sandbox:done-${round}`, { done: true }),
  post("/v1/messages", { account: "promo", to: "buyer", id: `notice-${round}`, ...NOTICE }),
  { ...get(`/v1/people/sandbox:buyer/messages/notice-${round}`), until: '"status":"read"' },
];

/** Leaves a private note, a deleted one, and a saved reply. */
const staffWrites = (round: number): readonly HubRequest[] => [
  ...["kept", "deleted"].map((id) => post(`${ANN}/notes`, { id: `${id}-${round}`, text: `Note ${round}` })),
  remove(`${ANN}/notes/deleted-${round}`),
  json("PUT", `/v1/saved-replies/hours-${round}`, { text: "We are open from 9 to 5." }),
];

/** Leaves a chat with a title, a read mark and an earlier version, a stopped answer, and a group with members. */
function assistantWrites(round: number): readonly HubRequest[] {
  const conversation = `trip-${round}`;
  const write = (id: string, role: string, fields: object) =>
    post(`${ANN}/messages`, { id: `${id}-${round}`, conversation, role, ...fields });
  return [
    write("question", "user", { text: "Where shall we go?" }),
    write("first", "assistant", { text: "To Oslo." }),
    write("second", "assistant", { text: "To Bergen.", replaces: `first-${round}` }),
    json("PATCH", `${ANN}/conversations/${conversation}`, { title: `Trip ${round}`, pinned: true, data: { round } }),
    post(`${ANN}/conversations/${conversation}/read`, { message: `question-${round}` }),
    write("stopped", "assistant", { text: "Or to", status: "open" }),
    post(`${ANN}/conversations/${conversation}/stop`),
    json("PATCH", `${CLUB}/conversations/club`, { title: `Club ${round}`, members: ["cleo", "dan"] }),
    post(`${CLUB}/messages`, { id: `c-${round}`, conversation: "club", text: "Monday?", copyTo: ["cleo", "dan"] }),
    post("/v1/people/cleo/conversations/club/read", { message: `c-${round}` }),
  ];
}

/** Leaves a tenant's customer, and an erased tenant. */
const tenantWrites = (round: number): readonly HubRequest[] => [
  say("acme:shop", "ann", `Do you ship to Norway? ${round}`),
  json("PUT", `/v1/tenants/closed-${round}`, {}),
  post(`/v1/people/closed-${round}:ann/messages`, { text: "Private" }),
  remove(`/v1/tenants/closed-${round}`),
  { ...get(`/v1/tenants/closed-${round}`), until: '"erased"' },
];

/** Takes a turn, and answers with a stored tool call, reasoning, a source and data. It also reports the usage. */
export function agentTurn(endpoint: string): readonly HubRequest[] {
  const route = (name: string, body: object) => post(`/v1/endpoints/${endpoint}/${name}`, body);
  const [lease, show] = ["<lease>", { tools: ["weather"], sources: true }];
  const call = { lease, show, toolCallId: "call-1", toolName: "weather", input: { city: "Oslo" } };
  const streamed = (type: string, delta: string) => [
    { type: `${type}-start`, id: type },
    { type: `${type}-delta`, id: type, delta },
    { type: `${type}-end`, id: type },
  ];
  const chunks = [
    ...streamed("reasoning", "The tool says so."),
    { type: "source-url", sourceId: "1", url: "https://example.com/oslo" },
    { type: "data-forecast", id: "1", data: { degrees: 21.5 } },
    ...streamed("text", "It is sunny."),
    { type: "finish" },
  ];
  return [
    nextTurn(endpoint, { leaseMs: 120_000 }),
    ...[route("tool", call), route("tool", { ...call, output: { sky: "clear" } })],
    route("reply", { lease, show, sequence: 0, chunks, repeatTools: true }),
    route("usage", { lease, model: "small", inputTokens: 120, cachedTokens: 100, outputTokens: 7, reasoningTokens: 3 }),
    route("confirm", { leases: [lease] }),
  ];
}

/** Leaves a rated answer with parts, its row of usage, and a conversation that has switched back to its first answer. */
function agentWrites(round: number): readonly HubRequest[] {
  const question = { text: "How is the weather?", body: { model: "small" }, recordFailure: true };
  const conversation = `switch-${round}`;
  const answer = (id: string, fields: object = {}) =>
    post(`${IDA}/messages`, { id: `${id}-${round}`, conversation, role: "assistant", text: id, ...fields });
  return [
    post(`${IDA}/tokens`, { verbs: ["read", "post"] }),
    post(`${IDA}/messages`, { id: `weather-${round}`, conversation: `agent-${round}`, ...question }, bearer("<token>")),
    ...agentTurn("agent"),
    ...[answer("first"), answer("second", { replaces: `first-${round}` })],
    post(`${IDA}/conversations/${conversation}/choose`, { message: `first-${round}` }),
    json("PATCH", `${IDA}/messages/first-${round}`, { rating: "positive" }),
  ];
}

export const USAGE: HttpRequest = post("/v1/sql", {
  sql: "SELECT person, conversation, endpoint, outcome, model, inputTokens, cachedTokens, outputTokens, reasoningTokens FROM usage WHERE model = 'small' ORDER BY conversation",
});

/** These follow the backup, whose restore must repeat them from the records in `removals/`. */
export const WITHDRAWALS: readonly HubRequest[] = [
  remove(`${ANN}/messages/edited-2`),
  remove("/v1/people/dan"),
  say("promo", "buyer", "Stop!"),
  { ...get("/v1/people/sandbox:buyer"), until: '"optedOut":true' },
  post("/v1/campaigns/sale-2/cancel"),
  remove("/v1/tenants/acme"),
  { ...get("/v1/tenants/acme"), until: '"erased"' },
];

/** The first round ends in Parquet files. The second changes some of those messages, and stays in the journal. */
export function hubWrites(round: 1 | 2): readonly HubRequest[] {
  const [group, erased] = ["/v1/people/group:hikers", `/v1/people/erased-${round}`];
  const content = { tool: "search", results: [1.5, null, "Tromsø 🙂"] };
  const send = (to: string, status: string): readonly HubRequest[] => [
    post("/v1/messages", { account: "sandbox", to, id: `out-${round}`, text: "On its way" }),
    { ...get(`/v1/people/sandbox:${to}/messages/out-${round}`), until: `"status":"${status}"` },
  ];
  return [
    ...(round === 1 ? SETUP : []),
    ...retriable(round),
    post(`${ANN}/messages`, { id: `json-${round}`, role: "tool", content, metadata: { round }, conversation: "ai" }),
    post(`${ANN}/messages`, { id: `edited-${round}`, text: "Helo", sender: "ann", time: "2020-01-01T10:00:00Z" }),
    json("PATCH", `${ANN}/messages/edited-1`, { text: `Hello ${round}` }),
    post(`${ANN}/messages`, { messages: [`deleted-${round}`, `later-${round}`].map((id) => ({ id, text: id })) }),
    remove(`${ANN}/messages/${round === 1 ? "deleted-1" : "later-1"}`),
    post(`${ANN}/messages`, { id: `open-${round}`, role: "assistant", status: "open" }),
    json("PATCH", `${ANN}/messages/open-${round}`, { delta: "Tromsø", offset: 0 }),
    upload(group, `list-${round}.txt`, `Pack ${round} boots.`),
    post(`${group}/messages`, { id: `g-${round}`, text: "Saturday?", files: [{ id: "<fi>" }], copyTo: ["ann", "bob"] }),
    upload(erased, "private.txt", "Private"),
    post(`${erased}/messages`, { text: "Private", files: [{ id: "<fi>" }] }),
    remove(erased),
    ...send("ann", "read"),
    ...send("unreachable", "failed"),
    ...campaignWrites(round),
    ...turnWrites(round),
    ...directoryWrites(round),
    ...handoverWrites(round),
    ...staffWrites(round),
    ...assistantWrites(round),
    ...tenantWrites(round),
    ...agentWrites(round),
    // A deletion waits for the continuous backup, which then has all of the above.
    post(`${IDA}/messages`, { id: `last-${round}`, text: "Deleted" }),
    remove(`${IDA}/messages/last-${round}`),
  ];
}

/** @param files - the ids of the group's attachments */
export function hubQuestions(round: 1 | 2, files: readonly string[], tokens: Tokens): HubRequest[] {
  const people = ["ann", "bob", "group:hikers", "sandbox:ann", "sms:1555", "erased-1", "erased-2"];
  return [
    ...people.map((person) => get(`/v1/people/${person}/messages`)),
    ...["conversations", "messages?limit=2", "pseudonym", "import-salt"].map((path) => get(`${ANN}/${path}`)),
    { ...get(`${ANN}/events?after=0`), messages: 8 },
    ...files.map((id) => get(`/v1/people/bob/files/${id}`)),
    ...["people", "accounts", "accounts/sandbox/failed", "endpoints"].map((path) => get(`/v1/${path}`)),
    ...[ANN, `${ANN}/messages?linked=true&limit=3`, "/v1/people/sandbox:later/messages"].map((path) => get(path)),
    ...["optedOut=true", "waiting=true", "search=ann+exam"].map((query) => get(`/v1/people?${query}&sort=active`)),
    ...["/v1/me", "/v1/people?heldBy=kim", "/v1/people/sandbox:buyer/messages", "/v1/accounts/promo"].map((path) =>
      get(path, bearer(tokens.agent)),
    ),
    ...[`${ANN}/notes`, "/v1/saved-replies"].map((path) => get(path, bearer(tokens.agent))),
    ...["campaigns", `campaigns/sale-${round}/failed`, "endpoints/broken-bot/failed"].map((path) => get(`/v1/${path}`)),
    ...["/v1/me", `${ANN}/messages?conversation=ai`, `${ANN}/messages/edited-1`].map((path) =>
      get(path, bearer(tokens.narrow)),
    ),
    ...[tokens.user, tokens.person].flatMap((token) => [
      get(`${ANN}/messages/edited-1`, bearer(token)),
      get("/v1/people/bob/messages", bearer(token)),
    ]),
    ...[`${ANN}/conversations/trip-1`, `${ANN}/conversations/trip-2`, `${ANN}/search?search=oslo`].map((path) =>
      get(path),
    ),
    ...[`${CLUB}/conversations/club/members`, "/v1/people/dan/conversations"].map((path) => get(path)),
    ...["/v1/tenants", `${IDA}/messages`, `${IDA}/conversations`].map((path) => get(path)),
    ...["/v1/me", "/v1/people", "/v1/people/acme:sandbox:ann/messages", `${ANN}/messages`].map((path) =>
      get(path, bearer(tokens.tenant)),
    ),
    get(`${IDA}/messages`, bearer(tokens.revoked)),
    USAGE,
    ...retriable(round),
    get("/v1/people/sandbox:ann/messages"),
  ];
}
