import { bearer } from "./access.ts";
import { get, json, post, remove } from "./http-requests.ts";
import type { HubRequest } from "./hub-client.ts";
import { agentTurn, ANN, CLUB, IDA, nextTurn, NOTICE, say, upload, USAGE } from "./hub-data.ts";
import { SECRET, SERVICE_URL } from "./hub-service.ts";

// The requests that are recorded with a new hub. A placeholder such as `<fi>` stands for the last such value.

const TIME = "2020-01-01T10:00:00Z";
const KEY = { "idempotency-key": "request-17" };
const statusOf = (person: string, id: string, status: string): HubRequest => ({
  ...get(`/v1/people/${person}/messages/${id}`),
  until: `"status":"${status}"`,
});

const HISTORY: readonly HubRequest[] = [
  post(`${ANN}/messages`, { id: "q", role: "user", text: "Helo", time: TIME, metadata: { language: "en" } }),
  post(`${ANN}/messages`, { id: "q", text: "Other" }),
  post(`${ANN}/messages?onConflict=skip`, { id: "q", text: "Other" }),
  ...[1, 2].map(() => post(`${ANN}/messages`, { messages: [{ text: "One" }, { content: [1, null] }] }, KEY)),
  post(`${ANN}/messages`, { text: "Typo", txet: "" }),
  json("PATCH", `${ANN}/messages/q`, { text: "Hello" }),
  post(`${ANN}/messages`, { id: "a/b", conversation: "trip", role: "assistant", status: "open", replyTo: "q" }),
  json("PATCH", "/v1/people/-/messages/-?person=ann&id=a%2Fb", { delta: "Tromsø", offset: 0 }),
  json("PATCH", `${ANN}/messages/-?id=a%2Fb`, { delta: "?", offset: 3 }),
  json("PATCH", `${ANN}/messages/-?id=a%2Fb`, { delta: " is north.", offset: 7, status: "complete" }),
  upload(ANN, "list.txt", "Pack boots."),
  post(`${ANN}/messages`, { id: "file", files: [{ id: "<fi>" }], sender: "ann", copyTo: ["bob"] }),
  ...[get(`${ANN}/files/<fi>`), get("/v1/people/bob/messages/file"), get(`${ANN}/messages/unknown`)],
  ...[get(`${ANN}/messages?limit=2`), get(`${ANN}/messages?limit=2&cursor=<cursor>`)],
  ...[get(`${ANN}/messages?conversation=default&limit=1&wholeTurns=true`), get(`${ANN}/conversations`)],
  { ...get(`${ANN}/events?after=0`), messages: 5 },
  { ...get(`${ANN}/events?after=0`, { "last-event-id": "4" }), messages: 2 },
  post("/v1/flush"),
  post(`${ANN}/sql`, { sql: "SELECT id, text, position, time FROM messages WHERE role = ?", params: ["user"] }),
  post(`${ANN}/sql`, { sql: "SELECT 1" }, { accept: "application/vnd.apache.arrow.stream" }),
  ...["export", "import-salt", "pseudonym"].map((path) => get(`${ANN}/${path}`)),
  post(`${ANN}/tokens`, { verbs: ["read"], ttlSeconds: 3600 }),
  ...[get(`${ANN}/messages/q`, bearer("<token>")), remove(`${ANN}/messages/q`, bearer("<token>"))],
  ...[get("/v1/people", { authorization: "" }), get("/v1/people", bearer("wrong")), get("/v1/unknown")],
  get("/readyz", { origin: "https://app.example.com" }),
  ...[remove(`${ANN}/files/<fi>`), remove(`${ANN}/messages/q`), remove(`${ANN}/conversations/trip`)],
  ...[remove("/v1/people/bob"), get("/v1/people"), get(`${ANN}/messages`)],
  ...["/livez", "/health", "/ready"].map((path) => get(path)),
];

const DELIVERY: readonly HubRequest[] = [
  json("PUT", "/v1/accounts/sms", { type: "webhook", url: `${SERVICE_URL}/send`, secret: SECRET }),
  ...[json("PUT", "/v1/accounts/shop", { type: "sandbox" }), get("/v1/accounts"), get("/v1/accounts/shop")],
  json("PUT", "/v1/endpoints/app", { url: `${SERVICE_URL}/events`, types: ["message.deleted"] }),
  ...[get("/v1/endpoints"), get("/v1/endpoints/app"), get("/v1/endpoints/app/failed")],
  ...[post("/v1/endpoints/app/retry"), remove("/v1/endpoints/app")],
  post("/v1/hooks/sandbox", { messages: [{ from: "ann", channelId: "in", text: "Yes", choice: "yes", time: TIME }] }),
  post("/v1/typing", { account: "sandbox", to: "ann" }),
  post("/v1/messages", {
    account: "sandbox",
    to: "ann",
    id: "s",
    text: "When?",
    choices: [{ id: "now", text: "Now" }],
  }),
  statusOf("sandbox:ann", "s", "read"),
  get("/v1/people/sandbox:ann/messages"),
  post("/v1/messages", { messages: [{ account: "sms", to: 1555, id: "s", text: "Hello", ttlSeconds: 3600 }] }),
  statusOf("sms:1555", "s", "sent"),
  post("/v1/messages", { account: "sandbox", to: "unreachable", id: "s", text: "Hello" }),
  { ...get("/v1/accounts/sandbox/failed"), until: '"failed"' },
  post("/v1/messages", { account: "pagers", to: "555-1", id: "s", text: "Call" }),
  statusOf("pager:5551", "s", "delivered"),
  post("/v1/messages", { account: "pagers", to: "5551", text: "This text is too long for a pager" }),
  ...[SECRET, "wrong"].map((key) => post("/v1/hooks/pagers", { from: "5551", id: "1", text: "OK" }, { "x-key": key })),
  get("/v1/people/pager:5551/messages"),
  get("/v1/hooks/shop?hub.mode=subscribe&hub.verify_token=verify&hub.challenge=17"),
  ...[remove("/v1/accounts/sms"), post("/v1/messages", { account: "sms", to: "1555", text: "Hello" })],
];

const KIM = "/v1/people/sandbox:kim";

const PEOPLE: readonly HubRequest[] = [
  json("PUT", "/v1/accounts/promo", { type: "sandbox", optOutWords: ["stop"], optInWords: ["start"] }),
  say("promo", "kim", "Stop!"),
  json("PATCH", KIM, { displayName: "Kim Østby", attributes: { customer: 17 } }),
  ...["search=ostby&last=true", "optedOut=true", "waiting=true&sort=active"].map((query) => get(`/v1/people?${query}`)),
  post("/v1/people/web:17/tokens", { verbs: ["read", "post"], conversations: ["support"] }),
  ...["support", "other"].map((conversation) =>
    post("/v1/people/web:17/messages", { id: conversation, conversation, text: "Hi" }, bearer("<token>")),
  ),
  ...[get("/v1/me", bearer("<token>")), get("/v1/me"), get("/writez"), get("/v1/people/nobody")],
  post(`${KIM}/links`, { person: "web:17" }),
  ...["messages", "conversations", "export"].map((path) => get(`${KIM}/${path}?linked=true`)),
  ...[remove(`${KIM}/links/web:17`), get(KIM)],
  upload("/v1/people/web:17", "receipt.txt", "Paid"),
  json("PATCH", "/v1/people/web:17/messages/support", { attach: [{ id: "<fi>" }] }, { prefer: "return=minimal" }),
  post("/v1/export", { people: [{ name: "web:17", position: 0 }] }),
  post("/v1/sql", { sql: "SELECT person, text FROM messages WHERE conversation = ?", params: ["support"] }),
  post("/v1/convert"),
];

const offer = (to: string) => ({ account: "promo", to, id: "offer", text: "Sale", campaign: "spring" });

const CAMPAIGNS: readonly HubRequest[] = [
  post("/v1/messages", offer("kim")),
  { ...get("/v1/campaigns/spring/failed"), until: '"opted_out"' },
  post("/v1/messages", { messages: ["lee", "unreachable"].map(offer) }),
  { ...get("/v1/campaigns/spring"), until: '"accepted":0' },
  statusOf("sandbox:lee", "offer", "read"),
  post("/v1/campaigns/spring/pause"),
  post("/v1/campaigns/spring/retry", { reasons: ["unreachable"] }),
  post("/v1/messages", offer("max")),
  ...[post("/v1/people/sandbox:max/messages/offer/cancel"), post("/v1/people/sandbox:lee/messages/offer/cancel")],
  ...[post("/v1/campaigns/spring/cancel"), post("/v1/campaigns/spring/resume"), get("/v1/campaigns")],
  post("/v1/messages", { messages: [offer("max"), { ...offer("lee"), account: "unknown" }] }),
  ...[remove(KIM), remove(`${KIM}?keepOptOut=false&linked=false`)],
];

const CHANGES: readonly HubRequest[] = [
  post("/v1/messages", { account: "promo", to: "sam", id: "s", status: "open", format: "markdown", split: true }),
  json("PATCH", "/v1/people/sandbox:sam/messages/s", { delta: "**Today**", offset: 0, status: "complete" }),
  statusOf("sandbox:sam", "s", "read"),
  json("PATCH", "/v1/people/sandbox:sam/messages/s", { text: "Only in the history" }),
  json("PATCH", "/v1/people/pager:5551/messages/s", { text: "Call me", onChannel: true }),
  { ...get("/v1/people/pager:5551/messages/s"), until: '"status":"sent"' },
  json("PATCH", "/v1/people/pager:5551/messages/s", { text: "This text is too long for a pager", onChannel: true }),
  remove("/v1/people/pager:5551/messages/s?onChannel=true"),
  ...[get("/v1/accounts/promo/templates"), post("/v1/accounts/promo/check")],
];

const bot = (route: string, body: object): HubRequest => post(`/v1/endpoints/bot/${route}`, body);
const [lease, leases] = ["<lease>", ["<lease>"]];

const TURNS: readonly HubRequest[] = [
  json("PUT", "/v1/endpoints/bot", { pull: true, conversations: ["promo"] }),
  say("promo", "joe", "Are you open?"),
  nextTurn("bot", { limit: 2, leaseMs: 120_000, timeoutMs: 600_000, attempts: 2 }),
  ...[bot("context", { lease, limit: 10 }), bot("extend", { leases })],
  bot("reply", { lease, index: 0, text: "Yes", choices: [{ text: "Hours", url: "https://example.com" }] }),
  ...[bot("confirm", { leases }), bot("context", { lease })],
  { ...get("/v1/people/sandbox:joe/messages"), until: '"status":"read"' },
  say("promo", "joe", "A human, please"),
  ...[nextTurn("bot", { attempts: 1, leaseMs: 120_000 }), bot("fail", { lease, problem: "The model is down" })],
  ...[get("/v1/endpoints/bot/failed"), nextTurn("bot", { waitMs: 0 })],
];

const UMA = "/v1/people/sandbox:uma";

const HANDOVERS: readonly HubRequest[] = [
  json("PUT", "/v1/endpoints/desk", { url: `${SERVICE_URL}/handovers`, types: ["person.handover", "person.handback"] }),
  json("PUT", "/v1/accounts/help", { type: "sandbox" }),
  json("PUT", "/v1/endpoints/careful", { pull: true, conversations: ["help"] }),
  say("help", "uma", "Where is my refund?"),
  nextTurn("careful", { leaseMs: 120_000, groups: "addressed", loopLimit: 10, handOver: true, fallbackText: "Sorry" }),
  post("/v1/endpoints/careful/fail", { lease, problem: "The request was rejected", final: true }),
  { ...get(`${UMA}/messages?partial=true`), until: '"status":"read"' },
  { ...get(UMA), until: '"handoverReason":"failed"' },
  json("PATCH", UMA, { handledBy: "human", heldBy: "kim" }),
  ...[get("/v1/people?heldBy=kim"), json("PATCH", UMA, { done: true })],
  json("PATCH", "/v1/people/web:18", { create: true, displayName: "New visitor" }),
  post("/v1/messages/check", { messages: [{ account: "promo", to: "uma", ...NOTICE }, offer("lee")] }),
  post("/v1/sign-in", { name: "nobody", password: "correct horse battery" }),
];

const INBOX: readonly HubRequest[] = [
  post(`${UMA}/notes`, { id: "n", text: "Prefers email" }),
  ...[get(`${UMA}/notes?linked=true`), get("/v1/notes"), remove(`${UMA}/notes/n`), get(`${UMA}/notes`)],
  json("PUT", "/v1/saved-replies/hours", { text: "We are open from 9 to 5." }),
  ...[get("/v1/saved-replies"), remove("/v1/saved-replies/hours")],
  ...[json("PATCH", "/v1/me", { displayName: "Kim" }), get("/v1/me/permissions?person=sandbox:uma&account=help")],
  ...[get("/v1/search?search=refund"), get("/v1/accounts/pagers/reply-rules?to=5551")],
  say("help", "vic", "A human, please"),
  nextTurn("careful", { leaseMs: 120_000 }),
  ...[post("/v1/endpoints/careful/handover", { lease }), post("/v1/endpoints/careful/confirm", { leases })],
  get("/v1/people/sandbox:vic"),
];

const CHAT = `${IDA}/conversations/trip`;

const ASSISTANT: readonly HubRequest[] = [
  post(`${IDA}/tokens`, { verbs: ["read", "post", "manage"] }),
  post(`${IDA}/messages`, { id: "q", conversation: "trip", text: "Where shall we go?" }, bearer("<token>")),
  post(`${IDA}/messages`, { id: "a", conversation: "trip", role: "assistant", text: "To Oslo." }),
  json("PATCH", CHAT, { title: "Trip", pinned: true, data: { model: "small" } }, bearer("<token>")),
  ...["read", "regenerate"].map((action) => post(`${CHAT}/${action}`, { message: "a" }, bearer("<token>"))),
  post(`${IDA}/messages`, { id: "b", conversation: "trip", role: "assistant", text: "To", status: "open" }),
  ...[post(`${CHAT}/stop`), get(`${IDA}/messages?around=q`), post(`${CHAT}/choose`, { message: "a" }), get(CHAT)],
  ...[get(`${IDA}/conversations?pinned=true&brief=true`), get(`${IDA}/search?search=oslo`)],
  json("PATCH", `${CLUB}/conversations/club`, { title: "Club", members: ["web:ida", "dan"] }),
  post(`${IDA}/messages`, { id: "c", conversation: "club", text: "Monday?" }, bearer("<token>")),
  ...[get("/v1/people/dan/messages"), get(`${CLUB}/conversations/club/members`)],
  ...[upload(IDA, "map.txt", "North"), post("/v1/people/dan/files/forward", { from: "web:ida", id: "<fi>" })],
  remove(CHAT, bearer("<token>")),
];

const LEA = "/v1/people/web:lea";
const agent = (route: string, body: object): HubRequest => post(`/v1/endpoints/agent/${route}`, body);

const AGENTS: readonly HubRequest[] = [
  json("PUT", "/v1/endpoints/agent", { pull: true, conversations: ["agent"] }),
  post(`${LEA}/tokens`, { verbs: ["read", "post", "manage"] }),
  post(`${LEA}/messages`, { id: "q", conversation: "agent", text: "Sun?", body: { n: 1 } }, bearer("<token>")),
  ...agentTurn("agent"),
  ...[get(`${LEA}/messages`), get(`${LEA}/messages`, bearer("<token>")), USAGE],
  json("PATCH", `${LEA}/messages/<re>`, { rating: "negative" }, bearer("<token>")),
  post(`${LEA}/messages`, { id: "q2", conversation: "agent", text: "Rain?", recordFailure: true }, bearer("<token>")),
  nextTurn("agent", { leaseMs: 120_000, hideReasoning: false }),
  ...["ai", "openai", "responses", "ui"].map((format) => agent("context", { lease, format, toolBytes: 1000 })),
  agent("reply", { lease, index: 0, status: "open", text: "No" }),
  agent("deltas", { deltas: [{ lease, index: 0, delta: " rain.", offset: 2 }] }),
  get(`${LEA}/messages?limit=1`),
  json("PATCH", `${LEA}/conversations/agent`, { title: "Weather in Oslo" }),
  get(`${LEA}/search?search=weather`),
  ...[remove(`${LEA}/tokens`), { ...get(`${LEA}/messages`, bearer("<token>")), until: '"status":401' }],
  remove("/v1/people/nobody", { prefer: "handling=lenient" }),
];

const call = (method: string, ...messages: readonly object[]) => ({ service: "concord.hub.v1.Hub", method, messages });
const person = "eve";

const GRPC: readonly HubRequest[] = [
  call("Append", { person, id: "q", text: "Helo", time: TIME, metadata: { fields: { n: { numberValue: 1 } } } }),
  call("Update", { person, id: "q", text: "Hello" }),
  ...[
    call("List", { person, limit: 1 }),
    call("Get", { person, id: "unknown" }),
    call("ListConversations", { person }),
  ],
  { ...call("Follow", { person, after: 0 }), answers: 1 },
  call("Upload", { person, name: "list.txt", type: "text/plain", data: "UGFjaw==" }, { data: "IGJvb3Rz" }),
  call("Download", { person, id: "<fi>" }),
  call("Send", { account: "sandbox", to: person, id: "s", text: "Hello" }),
  ...[call("GetAccount", { name: "pagers" }), call("CreateToken", { person })],
  call("UpdatePerson", { person, display_name: "Eve", handled_by: "human", opted_out: true }),
  ...["LinkPerson", "UnlinkPerson"].map((method) => call(method, { person, other: "web:17" })),
  ...[call("GetPerson", { person }), call("GetCampaign", { name: "spring" }), call("Me", {})],
  call("Next", { name: "pager-bot", quiet_ms: 0, lease_ms: 120_000 }),
  ...[call("Context", { name: "pager-bot", lease }), call("Confirm", { name: "pager-bot", leases })],
  { ...call("List", { person }), metadata: bearer("wrong") },
  ...[call("Delete", { person, id: "q" }), call("Erase", { person })],
];

const COMMANDS: readonly HubRequest[] = [
  ["say", "kim", "Where is my parcel?"],
  ["send", "sandbox", "kim", "On its way", "--idempotency-key=order-17"],
  ["send", "unknown", "kim", "Hello"],
  ["import", "kim", "<folder>/export.zip"],
  ["sql", "kim", "SELECT conversation, role, status, text FROM messages ORDER BY position"],
  ["account", "add", "texts", "webhook", `--set=url=${SERVICE_URL}/send`, "--set-file=secret=<folder>/secret.txt"],
  ["account", "remove", "texts"],
  ["endpoint", "add", "app", `${SERVICE_URL}/events`, "--set-file=secret=<folder>/secret.txt"],
  ["endpoint", "remove", "app"],
  ["endpoint", "add", "helper", "--pull"],
  ["person", "set", "kim", "--name=Kim", '--attributes={"customer":17}', "--opted-out"],
  ["person", "handle", "kim", "human"],
  ...["link", "unlink"].map((verb) => ["person", verb, "kim", "web:17"]),
  ["person", "show", "web:17"],
  ["people", "--opted-out"],
  ["send", "promo", "--csv=<folder>/customers.csv", "--column=phone", "--campaign=may", "Hi {{name}}", "--dry-run"],
  ["campaign", "show", "spring"],
  ["campaign", "pause", "unknown"],
  ["site", "list"],
  ["cancel", "sandbox:lee", "offer"],
  ["erase", "kim", "--alone", "--remove-opt-out"],
].map((words) => ({ argv: ["hub", ...words, "--output=json"] }));

const TENANTS: readonly HubRequest[] = [
  json("PUT", "/v1/tenants/acme", { keepHistorySeconds: 63_072_000 }),
  json("PUT", "/v1/accounts/acme:shop", { type: "sandbox" }),
  json("PUT", "/v1/endpoints/everyone", { pull: true, conversations: ["acme:shop"], allTenants: true }),
  say("acme:shop", "ann", "Do you ship to Norway?"),
  ...["tenants", "tenants/acme", "people/acme:sandbox:ann/messages"].map((path) => get(`/v1/${path}`)),
  post("/v1/people/acme:sandbox:ann/links", { person: "web:17" }),
  post("/v1/people/old:ann/messages", { text: "Before the tenant" }),
  ...[{}, { adopt: true }].map((body) => json("PUT", "/v1/tenants/old", body)),
  ...[call("GetTenant", { name: "acme" }), call("ListTenants", {}), call("RevokeTokens", { person: "old:ann" })],
  call("CreateToken", { person: "old:ann", conversations: { values: [{ stringValue: "support" }] } }),
  { argv: ["hub", "tenant", "list", "--output=json"] },
  ...[remove("/v1/tenants/old"), { ...get("/v1/tenants/old"), until: '"erased"' }],
  json("PUT", "/v1/tenants/old", {}),
];

export const HUB_REQUESTS: readonly HubRequest[] = [
  ...HISTORY,
  ...DELIVERY,
  ...PEOPLE,
  ...CAMPAIGNS,
  ...CHANGES,
  ...TURNS,
  ...HANDOVERS,
  ...INBOX,
  ...GRPC,
  ...COMMANDS,
  ...ASSISTANT,
  ...AGENTS,
  ...TENANTS,
];
