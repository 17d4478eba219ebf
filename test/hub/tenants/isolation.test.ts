import { unzipSync } from "fflate";
import { afterAll, beforeAll, expect, test } from "vitest";
import { routeOf } from "../../../hub/api/grpc/exchange.ts";
import type { Route } from "../../../hub/api/route.ts";
import { ROUTES } from "../../../hub/api/routes.ts";
import { type Fields, startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { openIdProvider } from "../../support/hub/openid-provider.ts";
import { until } from "../../support/wait.ts";
import { grpcClient, type GrpcClient, HUB_METHODS } from "../api/grpc-client.ts";
import { addCompany, type Company, fill, run, stateOf } from "./companies.ts";

// Calls every route with the tokens of the tenant `acme`. Another tenant and a company without one have the same
// customers, and the word "secret" in everything that they own.

/**
 * Returns the fields of a request as gRPC has them. `a` provides what the request is about, and `b` whatever else it
 * refers to, so that a request can mix two companies.
 */
type Request = (a: Company, b: Company) => Fields;

const nothing: Request = () => ({});
const person: Request = (a) => ({ person: a.person });
const message: Request = (a, b) => ({ person: a.person, id: b.message });
const file: Request = (a, b) => ({ person: a.person, id: b.file });
const conversation: Request = (a, b) => ({ person: a.person, name: b.conversation });
const version: Request = (a, b) => ({ ...conversation(a, b), message: b.message });
const link: Request = (a, b) => ({ person: a.person, other: b.user });
const account: Request = (a) => ({ name: a.account });
const campaign: Request = (a) => ({ name: a.campaign });
const endpoint: Request = (a) => ({ name: a.endpoint });
const lease: Request = (a, b) => ({ name: a.endpoint, lease: b.lease });
const leases: Request = (a, b) => ({ name: a.endpoint, leases: [b.lease] });
const outgoing: Request = (a, b) => ({ account: a.account, to: "ann", text: "mine", campaign: b.campaign });
const tenant: Request = (a) => ({ name: a.prefix.slice(0, -1) || "new" });
const EVERY_TABLE = ["messages", "people", "usage"].map((name) => `SELECT to_json(${name}) FROM ${name}`);

/** A tenant's administrator may use these routes on the tenant's own data. They run in this order. */
const OPEN: Record<string, Request> = {
  me: nothing,
  updateMe: () => ({ displayName: "Mine" }),
  getPermissions: (a, b) => ({ person: a.person, account: b.account }),
  people: nothing,
  searchMessages: () => ({ search: "hello" }),
  sqlAll: () => ({ sql: EVERY_TABLE.join(" UNION ALL ") }),
  exportMessages: (a, b) => ({ people: [{ name: a.person }, { name: b.user }], details: true }),
  exportNotes: nothing,
  followAll: nothing,
  link,
  follow: (a) => ({ person: a.person, after: 0 }),
  list: (a) => ({ person: a.person, linked: true }),
  get: message,
  getPerson: person,
  conversations: (a) => ({ person: a.person, linked: true }),
  getConversation: conversation,
  listMembers: (a) => ({ person: a.group, name: "room" }),
  listNotes: (a) => ({ person: a.person, linked: true }),
  search: (a) => ({ person: a.person, search: "hello" }),
  sql: (a) => ({ person: a.person, sql: "SELECT * FROM messages", linked: true }),
  export: person,
  download: file,
  importSalt: person,
  pseudonym: person,
  createToken: person,
  revokeTokens: person,
  append: (a, b) => ({ person: a.group, text: "mine", copyTo: [b.user] }),
  update: (a, b) => ({ ...message(a, a), attach: [{ id: b.file }] }),
  upload: (a) => ({ person: a.person, name: "mine.txt" }),
  forwardFile: (a, b) => ({ person: a.user, from: b.person, id: b.file }),
  updateConversation: (a, b) => ({ person: a.group, name: "room", members: [b.user] }),
  markRead: version,
  stop: conversation,
  regenerate: version,
  chooseVersion: version,
  addNote: (a) => ({ person: a.person, text: "mine" }),
  send: outgoing,
  checkMessages: (a, b) => ({ messages: [outgoing(a, b), outgoing(b, b)] }),
  typing: (a) => ({ account: a.account, to: "ann" }),
  cancel: message,
  listCampaigns: nothing,
  getCampaign: campaign,
  listCampaignFailures: campaign,
  pauseCampaign: campaign,
  resumeCampaign: campaign,
  retryCampaign: campaign,
  cancelCampaign: campaign,
  listSavedReplies: nothing,
  putSavedReply: (a) => ({ name: a.reply, text: "mine" }),
  deleteSavedReply: (a) => ({ name: a.reply }),
  listAccounts: nothing,
  getAccount: account,
  checkAccount: account,
  listFailedMessages: account,
  listTemplates: account,
  getReplyRules: (a) => ({ name: a.account, to: "ann" }),
  receiveHook: (a) => ({ account: a.account, messages: [{ from: "ann", text: "mine" }] }),
  verifyHook: (a) => ({ account: a.account }),
  putAccount: (a) => ({ name: a.account, type: "sandbox" }),
  listEndpoints: nothing,
  getEndpoint: endpoint,
  listFailed: endpoint,
  retry: endpoint,
  context: lease,
  usage: (a, b) => ({ ...lease(a, b), inputTokens: 1 }),
  tool: (a, b) => ({ ...lease(a, b), toolCallId: "call", toolName: "tool", input: { nullValue: "NULL_VALUE" } }),
  reply: (a, b) => ({ ...lease(a, b), index: 1, text: "mine" }),
  addDeltas: (a, b) => ({ name: a.endpoint, deltas: [{ lease: b.lease, index: 2, delta: "mine", offset: 0 }] }),
  extend: leases,
  fail: lease,
  wait: leases,
  confirm: leases,
  handOver: lease,
  next: (a) => ({ name: a.endpoint, waitMs: 0, quietMs: 0 }),
  putEndpoint: (a, b) => ({ name: a.endpoint, pull: true, conversations: [b.account] }),
  updatePerson: (a) => ({ person: a.person, optedOut: true, displayName: "Mine" }),
  unlink: link,
  deleteNote: (a, b) => ({ person: a.person, id: b.note }),
  deleteFile: file,
  delete: message,
  deleteConversation: conversation,
  erase: person,
  deleteEndpoint: endpoint,
  deleteAccount: account,
};
/** These routes concern the whole hub, so they deny every token of a tenant. */
const CLOSED: Record<string, Request> = {
  status: nothing,
  flush: nothing,
  backup: () => ({ target: "/nowhere" }),
  convert: nothing,
  listTenants: nothing,
  getTenant: tenant,
  putTenant: tenant,
  eraseTenant: tenant,
};
const PUBLIC = ["livez", "readyz", "health", "writez", "ready", "metrics", "openapi", "signIn", "signOut"];
const REQUESTS = { ...CLOSED, ...OPEN, ...Object.fromEntries(PUBLIC.map((id) => [id, nothing])) };
/** The sandbox has no templates and no challenge, so these reject even the administrator's own request. */
const UNSUPPORTED = new Set(["listTemplates", "verifyHook"]);

let hub: TestHub;
let acme: Company;
let others: Company[];
let before: unknown[];
const callers: { readonly name: string; readonly token: string; readonly grpc: GrpcClient }[] = [];
const closing = new AsyncDisposableStack();

beforeAll(async () => {
  const provider = closing.use(await openIdProvider());
  hub = closing.use(await startTestHub({ listenGrpc: { host: "127.0.0.1", port: 0 } }));
  acme = await addCompany(hub, "acme");
  others = [await addCompany(hub, "zeta", "secret"), await fill(hub, hub.token, "", "secret")];
  await run(hub, "tenant", "add", "acme", `--person-issuer=${provider.url}`, "--person-audience=shop");
  const session = await hub.call(undefined, "POST /v1/sign-in", await hub.agent("acme:maria"));
  const tokens = {
    administrator: acme.token,
    agent: session.json["token"] as string,
    site: await run(hub, "site", "add", "acme:shop", "--people=acme:"),
    "user with every permission": await hub.user("acme:all", "read,write,delete hub/ --prefix"),
    person: await hub.personToken(acme.person, { verbs: ["read", "write", "delete"] }),
    "person of its provider": await provider.sign({ aud: "shop", sub: "sandbox:ann" }),
  };
  for (const [name, token] of Object.entries(tokens))
    callers.push({ name, token, grpc: closing.use(grpcClient(hub.grpcAddress, token)) });
  before = await Promise.all(others.map(stateOf));
});
afterAll(() => closing.disposeAsync());

function restOf(route: Route, fields: Fields): [url: string, init: RequestInit] {
  const rest = new Map(Object.entries(fields));
  const take = (name: string): string => {
    const value = encodeURIComponent(rest.get(name) as string);
    rest.delete(name);
    return value;
  };
  const path = route.path.replaceAll(/\{(\w+)\}/g, (_, name: string) => take(name));
  const query = Object.keys(route.query?.properties ?? {}).filter((name) => rest.has(name));
  const url = `${hub.url}${path}?${query.map((name) => `${name}=${take(name)}`).join("&")}`;
  const renamed = route.permission === "public" ? undefined : route.grpcFields;
  const body = Object.fromEntries(Array.from(rest, ([name, value]) => [renamed?.[name] ?? name, value] as const));
  return [url, { method: route.method, body: route.body === undefined ? null : JSON.stringify(body) }];
}

const textOf = (bytes: Buffer): string =>
  bytes.subarray(0, 2).toString() === "PK"
    ? Buffer.concat(Object.values(unzipSync(bytes))).toString()
    : bytes.toString();

/** Writes to every company and last to the caller's, and waits until a stream has that. */
async function feed(read: () => string): Promise<string> {
  const end = crypto.randomUUID();
  for (const { call, prefix } of others) await call(`POST /v1/people/${prefix}live/messages`, { text: "secret" });
  await acme.call(`POST /v1/people/${acme.person}/messages`, { text: end });
  await until(() => read().includes(end));
  return read();
}

async function overRest(route: Route, fields: Fields, token: string): Promise<{ status: number; text: string }> {
  const [url, init] = restOf(route, fields);
  const stop = new AbortController();
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const response = await fetch(url, { ...init, headers, signal: stop.signal });
  const { status, ok, body } = response;
  if (route.isStream !== true || !ok) return { status, text: textOf(Buffer.from(await response.arrayBuffer())) };
  let text = "";
  const sink = new WritableStream<Uint8Array>({ write: (chunk) => void (text += Buffer.from(chunk).toString()) });
  void body!.pipeTo(sink).catch(() => undefined);
  return { status, text: await feed(() => text).finally(() => stop.abort()) };
}

async function overGrpc(method: string, fields: Fields, grpc: GrpcClient): Promise<{ status: number; text: string }> {
  if (method === "Follow") {
    const { stream, events, headers } = await grpc.follow(fields);
    if (typeof headers === "object" && headers !== null && "status" in headers)
      return { status: headers.status as number, text: JSON.stringify(headers) };
    return { status: 0, text: await feed(() => JSON.stringify(events)).finally(() => stream.cancel()) };
  }
  const { status, details, messages } = await grpc.call(method, fields);
  const data = Buffer.concat(messages.flatMap((each) => (Buffer.isBuffer(each["data"]) ? [each["data"]] : [])));
  return { status, text: details + JSON.stringify(messages) + textOf(data) };
}

/** Returns what a response shows of the other companies, apart from the names that the request itself had. */
function leaksIn(text: string, fields: Fields): string[] {
  const sent = (JSON.stringify(fields).match(/[\w:-]*(secret|zeta)[\w:-]*/g) ?? []).toSorted(
    (a, b) => b.length - a.length,
  );
  const rest = sent.reduce((left, name) => left.replaceAll(name, "").replaceAll(encodeURIComponent(name), ""), text);
  return rest.match(/.{0,60}(zeta|secret[-.]|(from|of) secret|"secret"[,}\\]).{0,60}/g) ?? [];
}

test("every route has a request", () => {
  expect(Object.keys(REQUESTS).sort()).toEqual(ROUTES.map(({ id }) => id).sort());
});

test("the check finds what root sees in the same responses", async () => {
  for (const id of ["people", "searchMessages", "sqlAll", "followAll", "exportNotes", "listCampaigns"]) {
    const fields = OPEN[id]!(acme, acme);
    const { text } = await overRest(
      ROUTES.find((route) => route.id === id)!,
      fields,
      hub.token,
    );
    expect(leaksIn(text, fields), id).not.toEqual([]);
  }
});

test.each(Object.entries(REQUESTS))("%s shows and changes nothing of another company", async (id, request) => {
  const route = ROUTES.find((each) => each.id === id)!;
  const own = request(acme, acme);
  const method = HUB_METHODS.find((name) => routeOf(name, own) === route);
  expect(method === undefined).toBe(route.permission === "public");
  const foreign = others.flatMap((other) => [request(other, other), request(other, acme), request(acme, other)]);
  // The administrator's own request comes last, because it can delete what the others refer to.
  const distinct = new Map([...foreign, own].map((fields) => [JSON.stringify(fields), fields]));
  for (const fields of distinct.values())
    for (const { name, token, grpc } of fields === own ? callers : callers.toReversed()) {
      // A sign-out would end the session that later routes need.
      if (id === "signOut" && name === "agent") continue;
      const rest = await overRest(route, fields, token);
      const answers = [rest, ...(method === undefined ? [] : [await overGrpc(method, fields, grpc)])];
      const label = `${name}: ${JSON.stringify(fields)}: ${rest.text.slice(0, 300)}`;
      if (id !== "openapi")
        expect(
          answers.flatMap(({ text }) => leaksIn(text, fields)),
          label,
        ).toEqual([]);
      if (id in CLOSED)
        expect(
          answers.map(({ status }) => status),
          label,
        ).toEqual([403, 7]);
      else if (id in OPEN && !UNSUPPORTED.has(id) && name === "administrator" && fields === own)
        expect([200, 201, 202, 204, 404, 409, 412], label).toContain(rest.status);
    }
  expect(await Promise.all(others.map(stateOf))).toEqual(before);
});
