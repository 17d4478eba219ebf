import { once } from "node:events";
import { readdirSync } from "node:fs";
import { type IncomingMessage, request as httpRequest, type OutgoingHttpHeaders } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Overload } from "../../../hub/load/overload.ts";
import type { TurnPage } from "../../../hub/delivery/turn-schema.ts";
import { ROUTES } from "../../../hub/api/routes.ts";
import { Shares } from "../../../hub/api/shares.ts";
import { History } from "../../../hub/history/index.ts";
import { LIMITS } from "../../../hub/history/model/limits.ts";
import { DEFAULT_LIMITS } from "../../../hub/history/sql/runner.ts";
import { ConcordError } from "../../../common/errors.ts";
import { until } from "../../support/wait.ts";
import { startTestHub, type TestHub, type TestRequest } from "../../support/hub/hub.ts";
import { serverTls } from "../../support/server-tls.ts";
import { exportKeyOf } from "../../support/hub/backups.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";

let hub: TestHub;
beforeAll(
  async () =>
    void (hub = await startTestHub({ access: { personRate: 2 }, api: { allowOrigins: ["https://app.example.org"] } })),
);
afterAll(() => hub[Symbol.asyncDispose]());

const post = (person: string, body: unknown, headers = {}) =>
  hub.fetch("POST", `/v1/people/${person}/messages`, { json: body, headers });
const texts = async (person: string) => (await hub.engine.list(person)).items.map((message) => message.text);

/** Unlike `fetch`, this leaves the path and the headers as they are, and the body to the caller. */
function open(method: string, path: string, headers: OutgoingHttpHeaders = {}, url = hub.url) {
  const request = httpRequest(url, {
    method,
    path,
    headers: { authorization: `Bearer ${hub.token}`, ...headers },
    agent: false,
  });
  request.on("error", () => undefined);
  onTestFinished(() => void request.destroy());
  const response = new Promise<IncomingMessage>((resolve) => request.on("response", resolve));
  return { request, response };
}

async function raw(method: string, path: string, headers = {}, body?: string, url = hub.url) {
  const { request, response } = open(method, path, headers, url);
  request.end(body);
  return { status: (await response).statusCode, body: await text(await response) };
}

async function fileOf(person: string, bytes: number) {
  const response = await hub.fetch("POST", `/v1/people/${person}/files?name=f`, { body: Buffer.alloc(bytes, 7) });
  return `/v1/people/${person}/files/${((await response.json()) as { id: string }).id}`;
}

test("the OpenAPI document is valid, and every route responds as documented", async () => {
  const document = (await (await fetch(`${hub.url}/openapi.json`)).json()) as Record<string, unknown>;
  expect(await new Validator().validate(structuredClone(document))).toEqual({ valid: true });
  // Each schema is used once or twice, so compiling it is the main cost.
  const quickly = { inlineRefs: false, code: { optimize: false } };
  const ajv = new Ajv2020({ ...quickly, strict: false, formats: { binary: true, int64: true } }).addSchema(
    document,
    "api",
  );
  const called = new Set<string>();
  const call = async (id: string, names: Record<string, string> = {}, request: TestRequest = {}, query = "") => {
    const { method, path } = ROUTES.find((route) => route.id === id)!;
    const url = path.replace(/\{(\w+)\}/g, (_, name: string) => names[name] ?? "described") + query;
    const response = await hub.fetch(method, url, request);
    const type = response.headers.get("content-type")?.split(";")[0];
    const steps = ["paths", path, method.toLowerCase(), "responses", response.ok ? String(response.status) : "default"];
    if (type !== undefined) steps.push("content", id === "download" ? "*/*" : type, "schema");
    const validate = ajv.getSchema(
      `api#/${steps.map((step) => encodeURIComponent(step.replaceAll("/", "~1"))).join("/")}`,
    );
    expect(validate, steps.join(" ")).toBeDefined();
    if (response.ok) called.add(id);
    if (type?.endsWith("json") !== true) return response.body?.cancel().then(() => undefined);
    const body = (await response.json()) as { id: string };
    expect(validate!(body) ? [] : validate!.errors, id).toEqual([]);
    return body;
  };
  const file = (await call("upload", {}, { body: "hello" }, "?name=a.txt"))!;
  await call("append", {}, { json: { id: "m", text: "a", status: "open", files: [file], metadata: { a: 1 } } });
  await call("append", {}, { json: { messages: [{ content: [1], role: "tool" }] } });
  await call("update", { id: "m" }, { json: { delta: "b" } });
  await call("sql", {}, { json: { sql: "select count(*) as n from messages" } });
  await call("get", { id: "missing" });
  await call("get", { id: "m" });
  await call("download", { id: file.id });
  await call("forwardFile", { person: "other" }, { json: { from: "described", id: file.id } });
  await call("append", {}, { json: { id: "q", conversation: "described", role: "user", text: "a" } });
  await call("append", {}, { json: { id: "q2", conversation: "described", role: "user", text: "b", replaces: "q" } });
  await call("updateConversation", {}, { json: { title: "A", pinned: true, data: { a: 1 }, members: ["other"] } });
  for (const id of ["chooseVersion", "markRead", "regenerate"]) await call(id, {}, { json: { message: "q" } });
  await call("stop");
  await call("search", {}, {}, "?search=a");
  await call("putAccount", {}, { json: { type: "sandbox" } });
  await call("checkAccount");
  await call("putEndpoint", {}, { json: { url: `${hub.url}/nowhere`, types: ["message.deleted"] } });
  await call("send", {}, { json: { account: "described", to: "ann", text: "a", choices: [{ id: "a", text: "A" }] } });
  await call("send", {}, { json: { messages: [{ account: "described", to: "unreachable", text: "a" }] } });
  await call("checkMessages", {}, { json: { messages: [{ account: "described", to: "ann", text: "a" }] } });
  await call("typing", {}, { json: { account: "described", to: "ann" } });
  const bot = { name: "bot" };
  await call("putEndpoint", bot, { json: { pull: true } });
  await call("receiveHook", {}, { json: { messages: [{ from: "ann", text: "a" }] } });
  const { lease } = ((await call("next", bot, { json: { quietMs: 0 } })) as unknown as TurnPage).items[0]!;
  await call("tool", bot, { json: { lease, toolCallId: "c", toolName: "clock", input: {} } });
  await call("usage", bot, { json: { lease, inputTokens: 1 } });
  for (const id of ["context", "reply"])
    await call(id, bot, { json: { lease, text: id === "reply" ? "a" : undefined } });
  await call("addDeltas", bot, { json: { deltas: [{ lease, index: 1, delta: "a", offset: 0 }] } });
  await call("handOver", bot, { json: { lease } });
  await call("updateMe", {}, { json: { displayName: "Root" } });
  for (const id of ["extend", "confirm", "wait"]) await call(id, bot, { json: { leases: [lease] } });
  await call("fail", bot, { json: { lease } });
  await call("updatePerson", {}, { json: { handledBy: "human" } });
  await call("retry");
  await call("addNote", {}, { json: { id: "n", text: "a" } });
  await call("link", {}, { json: { person: "sandbox:ann" } });
  await call("sqlAll", {}, { json: { sql: "select count(*) as n from people", since: "2020-01-01" } });
  await call("exportMessages", {}, { json: { people: [{ name: "described" }], details: true } });
  await call("searchMessages", {}, {}, "?search=a&limit=1");
  await call("putSavedReply", {}, { json: { text: "Thanks" } });
  for (const id of ["listSavedReplies", "deleteSavedReply"]) await call(id);
  await call("unlink", { other: "sandbox:ann" });
  const later = { account: "described", to: "ann", text: "a", sendAt: new Date(Date.now() + 86_400_000) };
  await call("send", {}, { json: { ...later, id: "later", campaign: "described" } });
  await call("send", {}, { json: { messages: [later, { ...later, text: "" }] } });
  await call("cancel", { person: "sandbox:ann", id: "later" });
  for (const verb of ["pause", "resume", "retry", "cancel"]) await call(`${verb}Campaign`);
  await using whatsApp = await new MockWhatsApp().start();
  const { businessAccountId } = whatsApp;
  await call("putAccount", { name: "wa" }, { json: { ...whatsApp.account, businessAccountId } });
  await call("listTemplates", { name: "wa" });
  await call("getReplyRules", { name: "wa" }, {}, "?to=15555550101");
  await call("deleteAccount", { name: "wa" });
  await until(async () => (await hub.delivery.failed("described")).items.length > 0);
  const meta = { token: "token", appSecret: "secret", verifyToken: "verify", apiUrl: hub.url };
  await call("putAccount", { name: "page" }, { json: { type: "messenger", pageId: "1", ...meta } });
  await call("verifyHook", { account: "page" }, {}, "?hub.mode=subscribe&hub.verify_token=verify&hub.challenge=1");
  await call("deleteAccount", { name: "page" });
  await call("putTenant", {}, { json: { keepHistorySeconds: 60, issuer: { url: hub.url, audience: "app" } } });
  await call("eraseTenant");
  for (const { id, method } of ROUTES) if (method === "GET" && !called.has(id)) await call(id);
  await call("deleteNote", { id: "n" });
  await call("deleteEndpoint");
  await call("deleteAccount");
  await call("createToken");
  await call("revokeTokens");
  await call("signIn", {}, { json: await hub.agent("described") });
  await call("signOut");
  await call("flush");
  await call("convert");
  await exportKeyOf(hub.dataDir);
  await call("backup", {}, { json: { target: join(hub.dataDir, "backup") } });
  await call("deleteFile", { id: file.id });
  await call("delete", { id: "m" });
  await call("deleteConversation", { name: "default" });
  await call("erase");
  expect([...called].sort()).toEqual(ROUTES.map(({ id }) => id).sort());
});

test("the OpenAPI document requires a JSON body exactly where the hub does", async () => {
  const { paths } = (await (await fetch(`${hub.url}/openapi.json`)).json()) as {
    paths: Record<string, Record<string, { requestBody: { required: boolean } }>>;
  };
  for (const { id, method, path, body } of ROUTES) {
    if (body === undefined || body === "bytes") continue;
    const response = await hub.fetch(method, path.replace(/\{\w+\}/g, "bodiless"));
    expect(paths[path]![method.toLowerCase()]!.requestBody.required, id).toBe(response.status === 400);
  }
});

describe("limits and errors", () => {
  const M = "/v1/people/limits/messages";
  const many = <Item>(count: number, item: (at: number) => Item) => Array.from({ length: count }, (_, at) => item(at));
  const INVALID = [400, "CONCORD_INVALID_ARGUMENT"] as const;
  const LARGE = [413, "CONCORD_REQUEST_TOO_LARGE"] as const;
  const MEDIA = [415, "CONCORD_UNSUPPORTED_MEDIA_TYPE"] as const;
  const MISSING = [404, "CONCORD_NOT_FOUND"] as const;
  const body = (content: string, encoding: BufferEncoding = "utf8") => ({ body: Buffer.from(content, encoding) });
  beforeAll(() =>
    post("limits", {
      messages: [
        { id: "closed", text: "a" },
        { id: "open", text: "a", status: "open" },
      ],
    }),
  );

  test.each<[string, string, string, TestRequest, number, string]>([
    ["an unknown field", "POST", M, { json: { text: "a", txet: "b" } }, ...INVALID],
    ["a field beside a batch", "POST", M, { json: { messages: [{ text: "a" }], conversation: "c" } }, ...INVALID],
    ["a repeated field", "POST", M, body('{"text":"a","text":"b"}'), ...INVALID],
    ["a rounded number", "POST", M, body('{"content":122097329108006499}'), ...INVALID],
    ["Latin-1", "POST", M, body('{"text":"é"}', "latin1"), ...INVALID],
    ["broken JSON", "POST", M, body('{"text":'), ...INVALID],
    ["no body", "POST", M, {}, ...INVALID],
    ["a list for a message", "POST", M, { json: [{ text: "a" }] }, ...INVALID],
    ["501 messages", "POST", M, { json: { messages: many(501, () => ({ text: "a" })) } }, ...INVALID],
    ["101 copies", "POST", M, { json: { text: "a", copyTo: many(101, String) } }, ...INVALID],
    ["an unknown onConflict", "POST", `${M}?onConflict=replace`, { json: { text: "a" } }, ...INVALID],
    ["a long name", "GET", `/v1/people/${"n".repeat(257)}/messages`, {}, ...INVALID],
    ["a token for a long name", "POST", `/v1/people/${"n".repeat(257)}/tokens`, {}, ...INVALID],
    ["an unknown verb", "POST", "/v1/people/limits/tokens", { json: { verbs: ["own"] } }, ...INVALID],
    ["an unknown parameter", "GET", `${M}?converstaion=a`, {}, ...INVALID],
    ["a repeated parameter", "GET", `${M}?limit=1&limit=2`, {}, ...INVALID],
    ["a limit that is not a number", "GET", `${M}?limit=1e1`, {}, ...INVALID],
    ["a limit of 0", "GET", `${M}?limit=0`, {}, ...INVALID],
    ["a name in path and query", "GET", `${M}?person=other`, {}, ...INVALID],
    ["invalid UTF-8 in the query", "GET", `${M}?conversation=%E9`, {}, ...INVALID],
    ["invalid UTF-8 in the path", "GET", `${M}/%E9`, {}, ...INVALID],
    ["a body that would be ignored", "DELETE", "/v1/people/limits", { json: { conversation: "c" } }, ...INVALID],
    ["a condition", "DELETE", `${M}/closed`, { headers: { "if-match": '"1"' } }, ...INVALID],
    ["a bad Last-Event-ID", "GET", "/v1/people/limits/events", { headers: { "last-event-id": "x" } }, ...INVALID],
    ["bad SQL", "POST", "/v1/people/limits/sql", { json: { sql: "selct 1" } }, ...INVALID],
    ["a file without a name", "POST", "/v1/people/limits/files", body("a"), ...INVALID],
    ["a large message", "POST", M, { json: { text: "a".repeat(LIMITS.messageBytes + 1) } }, ...LARGE],
    ["large metadata", "POST", M, { json: { metadata: { a: "a".repeat(LIMITS.metadataBytes) } } }, ...LARGE],
    ["a large request", "POST", M, body(" ".repeat(LIMITS.requestBytes + 1)), ...LARGE],
    ["too many rows", "POST", "/v1/people/limits/sql", { json: { sql: "from range(100001)" } }, ...LARGE],
    ["XML", "POST", M, { json: { text: "a" }, headers: { "content-type": "application/xml" } }, ...MEDIA],
    ["gzip", "POST", M, { json: { text: "a" }, headers: { "content-encoding": "gzip" } }, ...MEDIA],
    ["a form as a file", "POST", "/v1/people/limits/files?name=a", { body: new FormData() }, ...MEDIA],
    ["no token", "GET", M, { headers: { authorization: "" } }, 401, "CONCORD_CREDENTIALS_MISSING"],
    ["a wrong token", "GET", M, { headers: { authorization: "Bearer wrong" } }, 401, "CONCORD_TOKEN_INVALID"],
    [
      "another origin",
      "GET",
      M,
      { headers: { origin: "https://other.example.org" } },
      403,
      "CONCORD_PERMISSION_DENIED",
    ],
    ["an unknown message", "GET", `${M}/missing`, {}, ...MISSING],
    ["an unknown file", "GET", "/v1/people/limits/files/missing", {}, ...MISSING],
    ["an unknown route", "GET", "/v1/People", {}, ...MISSING],
    ["another method", "PUT", M, {}, 405, "CONCORD_METHOD_NOT_ALLOWED"],
    ["a known id", "POST", M, { json: { id: "closed", text: "b" } }, 409, "CONCORD_IDEMPOTENCY_CONFLICT"],
    ["a wrong offset", "PATCH", `${M}/open`, { json: { delta: "b", offset: 5 } }, 412, "CONCORD_CONDITION_FAILED"],
    ["a closed message", "PATCH", `${M}/closed`, { json: { delta: "b" } }, 412, "CONCORD_CONDITION_FAILED"],
  ])("%s", async (_, method, path, request, status, code) => {
    const response = await hub.fetch(method, path, request);
    const requestId = response.headers.get("x-request-id");
    expect(await response.json()).toMatchObject({ status, code, retryable: false, outcome: "failed", requestId });
    expect([response.status, response.headers.get("content-type")]).toEqual([status, "application/problem+json"]);
    expect((await hub.engine.list("limits")).changed).toBe(2);
  });

  test("a declared length over the limit is rejected before the body is sent", async () => {
    for (const [path, limit] of [
      [M, LIMITS.requestBytes],
      ["/v1/people/limits/files?name=a", LIMITS.fileBytes],
    ] as const) {
      const { request, response } = open("POST", path, { "content-length": limit + 1 });
      request.flushHeaders();
      expect((await response).statusCode).toBe(413);
    }
  });

  test("a chunked body is rejected when it passes the limit", async () => {
    const { request, response } = open("POST", M);
    request.write(" ".repeat(LIMITS.requestBytes + 1));
    expect((await response).statusCode).toBe(413);
  });

  test("a rate limit says when to retry", async () => {
    const { token } = (await (await hub.fetch("POST", "/v1/people/eager/tokens")).json()) as { token: string };
    const list = () => fetch(`${hub.url}/v1/people/eager/messages?token=${token}`);
    const limited = (await Promise.all(many(30, list))).find(({ ok }) => !ok)!;
    expect(await limited.json()).toMatchObject({ status: 429, code: "CONCORD_TOO_MANY_REQUESTS", retryable: true });
    expect(Number(limited.headers.get("retry-after"))).toBeGreaterThan(1);
  });

  test("a query is stopped at its time limit, which is 30 seconds", async () => {
    expect(DEFAULT_LIMITS.queryMs).toBe(30_000);
    using _ = vi.spyOn(DEFAULT_LIMITS, "queryMs", "get").mockReturnValue(200);
    await using impatient = await startTestHub();
    const json = { sql: "select sum(range) from range(1e13::bigint)" };
    const response = await impatient.fetch("POST", "/v1/people/limits/sql", { json });
    expect(await response.json()).toMatchObject({ status: 504, code: "CONCORD_TIMEOUT" });
  });

  test("overload rejects SQL before reads, with Retry-After, and never a probe", async () => {
    const lag = (ms: number) => many(9, () => hub.overload.record(ms, ms));
    onTestFinished(() => void lag(0));
    lag(300);
    const response = await hub.fetch("POST", "/v1/people/limits/sql", { json: { sql: "select 1" } });
    expect(response.headers.get("retry-after")).toBe("1");
    expect(await response.json()).toMatchObject({ status: 503, code: "CONCORD_UNHEALTHY", retryable: true });
    expect((await hub.fetch("GET", M)).status).toBe(200);
    lag(2000);
    expect((await post("limits", { text: "a" })).status).toBe(503);
    expect((await fetch(`${hub.url}/readyz`)).status).toBe(200);
  });

  test("large bodies share a bounded pool, which clients free when they leave", async () => {
    const large = { text: "a".repeat(100_000) };
    const shares = new Shares();
    const { url } = await hub.serve({ shares });
    const status = async (body: object) =>
      (await hub.fetch("POST", `${url}/v1/people/pool/messages`, { json: body })).status;
    const senders = many(16, () => open("POST", M, {}, url).request);
    for (const sender of senders) sender.write(Buffer.alloc(LIMITS.requestBytes - 1, " "));
    await expect.poll(() => shares.bodies.requests.heldBy("user root")).toBe(16 * (LIMITS.requestBytes - 1));
    expect([await status(large), await status({ text: "small" })]).toEqual([503, 201]);
    for (const sender of senders) sender.destroy();
    await expect.poll(() => status(large)).toBe(201);
  });
});

test("a repeated request gets the same status and the present message", async () => {
  const headers = { "idempotency-key": "order-17", "x-request-id": "trace-1" };
  const first = await post("replay", { text: "a" }, headers);
  const { id } = (await first.json()) as { id: string };
  const edit = await hub.fetch("PATCH", `/v1/people/replay/messages/${id}`, { json: { text: "b" }, headers });
  expect(edit.headers.get("warning")).toContain("Idempotency-Key header was ignored");
  const second = await post("replay", { text: "a" }, headers);
  const summary = ({ status, headers }: Response) => [
    status,
    ...["concord-added", "concord-replayed", "x-request-id"].map((name) => headers.get(name)),
  ];
  expect(summary(first)).toEqual([201, "1", null, "trace-1"]);
  expect(summary(second)).toEqual([201, "0", "true", "trace-1"]);
  expect(await second.json()).toMatchObject({ id, text: "b" });
  const batch = { messages: [{ id, text: "other" }, { text: "c" }] };
  const skipped = await hub.fetch("POST", "/v1/people/replay/messages?onConflict=skip", { json: batch });
  expect(summary(skipped).slice(0, 3)).toEqual([201, "1", null]);
  expect(await texts("replay")).toEqual(["c", "b"]);
});

test("curl's default type, Expect, and an offer of HTTP/2 are accepted", async () => {
  const path = "/v1/people/lenient/messages";
  await raw("POST", path, { "content-type": "application/x-www-form-urlencoded" }, '{"text":"a"}');
  await raw("POST", path, { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c" }, '{"text":"b"}');
  const { request, response } = open("POST", path, { expect: "100-continue" });
  request.on("continue", () => request.end('{"text":"c"}'));
  await response;
  expect(await texts("lenient")).toEqual(["c", "b", "a"]);
});

test("a request that Node.js cannot parse gets a problem too", async () => {
  expect(await raw("GET", "/v1/people?cursor=é")).toEqual({ status: 400, body: expect.stringContaining("%C3%A9") });
  expect((await raw("GET", "/livez", { cookie: "a".repeat(20_000) })).body).toContain("CONCORD_HEADERS_TOO_LARGE");
});

test("no normalized path and no empty name becomes an erasure", async () => {
  await post("kept", { messages: [{ id: "..", text: "dots" }, { text: "other" }] });
  for (const rest of ["messages/..", "messages/%2E%2E", "messages/.", "messages/", "conversations/..", "files/..", ""])
    expect((await hub.fetch("DELETE", `/v1/people/kept/${rest}`)).status, rest).toBe(404);
  expect((await hub.fetch("DELETE", "/v1/people/kept/messages/-?id=")).status).toBe(400);
  expect((await hub.fetch("DELETE", "/v1/people/kept?id=..")).status).toBe(400);
  expect((await raw("GET", "/v1/people/kept/messages/..")).body).toContain("dots");
  expect((await hub.fetch("DELETE", "/v1/people/-/messages/-?person=kept&id=..")).status).toBe(204);
  expect(await texts("kept")).toEqual(["other"]);
});

describe("files", () => {
  test("a download cannot run in a browser", async () => {
    const name = encodeURIComponent('Grüße "1".html');
    const request = { body: "<script>1</script>", headers: { "content-type": "text/html" } };
    const { id } = (await (await hub.fetch("POST", `/v1/people/page/files?name=${name}`, request)).json()) as {
      id: string;
    };
    const response = await hub.fetch("GET", `/v1/people/page/files/${id}`);
    expect(Object.fromEntries(response.headers)).toMatchObject({
      "content-type": "text/html",
      "content-length": "18",
      "content-disposition": `attachment; filename="Gr??e \\"1\\".html"; filename*=UTF-8''${name}`,
      "content-security-policy": "sandbox; default-src 'none'",
      "x-content-type-options": "nosniff",
    });
    expect(await response.text()).toBe(request.body);
  });

  test("an aborted or stalled upload stores nothing", async () => {
    const stored = () =>
      readdirSync(join(hub.dataDir, "history"), { recursive: true, withFileTypes: true }).filter(
        (entry) => entry.isFile() && entry.parentPath.includes("files"),
      ).length;
    await fileOf("aborted", 1);
    const before = stored();
    const { request } = open("POST", "/v1/people/aborted/files?name=a", {
      "x-request-id": "aborted",
      expect: "100-continue",
    });
    await once(request, "continue");
    request.write(Buffer.alloc(300_000), () => request.destroy());
    expect(await hub.finished("aborted")).toMatchObject({ status: 499 });
    const { url } = await hub.serve({ testing: { stalledMs: 100 } });
    open("POST", "/v1/people/aborted/files?name=a", { "x-request-id": "stalled" }, url).request.write("a");
    expect(await hub.finished("stalled")).toMatchObject({ status: 499 });
    expect(stored()).toBe(before);
  });

  test("a client that leaves ends its download", async () => {
    const { request, response } = open("GET", await fileOf("leaving", 24 << 20), { "x-request-id": "leaving" });
    request.end();
    (await response).destroy();
    expect(await hub.finished("leaving")).toMatchObject({
      status: 499,
      bytes: expect.toSatisfy((bytes: number) => bytes < 24 << 20),
    });
  });

  test("a failure at the start of an export is a problem, and a later one breaks the connection", async () => {
    const failAfter = (chunks: number) =>
      vi.spyOn(hub.engine, "exportWith").mockImplementationOnce(async function* () {
        for (let sent = 0; sent < chunks; sent += 1) yield await Promise.resolve(Buffer.alloc(100_000));
        throw new ConcordError("CONCORD_STORAGE_DAMAGED");
      });
    onTestFinished(() => void vi.restoreAllMocks());
    failAfter(0);
    const early = await hub.fetch("GET", "/v1/people/broken/export");
    expect([early.status, early.headers.get("content-disposition")]).toEqual([500, null]);
    failAfter(2);
    await expect(hub.fetch("GET", "/v1/people/broken/export").then((response) => response.bytes())).rejects.toThrow();
  });
});

test("a query is aborted when its client leaves", async () => {
  const sql = vi.spyOn(hub.engine, "sql");
  onTestFinished(() => sql.mockRestore());
  const { request } = open("POST", "/v1/people/slow/sql", { "x-request-id": "slow" });
  request.end(JSON.stringify({ sql: "select sum(range) from range(1e13::bigint)" }));
  await expect.poll(() => sql.mock.calls.length).toBe(1);
  request.destroy();
  expect(await hub.finished("slow")).toMatchObject({ code: "CONCORD_CANCELLED" });
});

test("an allowed origin gets CORS headers, also for a preflight and an error", async () => {
  const origin = "https://app.example.org";
  const headers = {
    origin,
    "access-control-request-method": "POST",
    "access-control-request-headers": "authorization",
  };
  const preflight = await fetch(`${hub.url}/v1/people/ann/messages`, { method: "OPTIONS", headers });
  expect([preflight.status, preflight.headers.get("access-control-allow-headers")]).toEqual([204, "authorization"]);
  const denied = await fetch(`${hub.url}/v1/people/ann/messages`, { headers: { origin } });
  expect([denied.status, denied.headers.get("access-control-allow-origin")]).toEqual([401, origin]);
  await expect(hub.serve({ allowOrigins: ["*"] })).rejects.toMatchObject({ code: "CONCORD_CONFIGURATION_INVALID" });
});

test("the log names a rejected origin", async () => {
  const headers = { origin: "https://shop.example.org", "x-request-id": "preflight" };
  await fetch(`${hub.url}/v1/me`, { method: "OPTIONS", headers });
  const detail = 'The origin "https://shop.example.org" is not allowed. Add it to --allow-origins';
  expect(await hub.finished("preflight")).toMatchObject({ status: 403, detail });
});

test("without authentication, a web page can neither write nor read", async () => {
  await using openHub = await startTestHub({ access: { auth: "off" } });
  const status = async (method: string, headers: object) =>
    (await raw(method, "/v1/people/ann/messages", headers, method === "POST" ? '{"text":"a"}' : undefined, openHub.url))
      .status;
  expect(await status("POST", { origin: "https://page.example.org" })).toBe(403);
  expect(await status("POST", { origin: "null" })).toBe(403);
  expect(await status("POST", { origin: "http://page.example.org:8480", host: "page.example.org:8480" })).toBe(403);
  expect(await status("GET", { host: "page.example.org:8480" })).toBe(403);
  expect(await status("POST", { host: "localhost:8480" })).toBe(201);
  expect((await openHub.engine.list("ann")).changed).toBe(1);
});

test("with a certificate, the hub speaks only TLS 1.3, unless it is told to accept TLS 1.2", async () => {
  const { flags, ca } = await serverTls();
  await using strict = await startTestHub(flags);
  const url = strict.url.replace("127.0.0.1", "localhost");
  await using history = await History.connect({ url, token: strict.token, tls: { ca } });
  expect(await history.append("secure", { text: "a" })).toMatchObject({ position: 1 });
  const connectOld = async ({ port }: TestHub): Promise<void> => {
    const socket = connectTls({ host: "localhost", port, ca, maxVersion: "TLSv1.2" });
    await once(socket, "secureConnect").finally(() => socket.destroy());
  };
  await expect(connectOld(strict)).rejects.toThrow(/protocol version/);
  await using lenient = await startTestHub({ ...flags, tlsMinVersion: "TLS1.2" });
  await connectOld(lenient);
  await using distrustful = await History.connect({ url, token: strict.token });
  await expect(distrustful.append("secure", { text: "b" })).rejects.toMatchObject({ code: "CONCORD_UNREACHABLE" });
});

describe("closing", () => {
  test("finishes a request in progress, and does not wait for an unused connection", async () => {
    const api = await hub.serve({ testing: { graceMs: 600_000 } });
    const unused = connect(Number(new URL(api.url).port), "127.0.0.1").on("error", () => undefined);
    await once(unused, "connect");
    const { request, response } = open("POST", "/v1/people/closing/messages", { expect: "100-continue" }, api.url);
    await once(request, "continue");
    const closed = api.close();
    request.end('{"text":"a"}');
    expect(await json(await response)).toMatchObject({ text: "a" });
    await closed;
  });

  test("disconnects a request that outlasts the grace period", async () => {
    const api = await hub.serve({ testing: { graceMs: 10 } });
    const { request } = open(
      "POST",
      "/v1/people/closing/files?name=a",
      { expect: "100-continue", "x-request-id": "late" },
      api.url,
    );
    await once(request, "continue");
    await api.close();
    expect(await hub.finished("late")).toMatchObject({ status: 499 });
  });

  test("does not wait for pipelined requests whose client has left", async () => {
    const api = await hub.serve({ testing: { graceMs: 600_000 } });
    const socket = connect(Number(new URL(api.url).port), "127.0.0.1").on("error", () => undefined);
    const head = (path: string, more = "") =>
      `GET ${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${hub.token}\r\n${more}\r\n`;
    socket.write(head("/v1/people") + head("/livez", "X-Request-Id: pipelined\r\n") + head("/v1/people/ann/events"));
    expect(await hub.finished("pipelined")).toMatchObject({ status: 499 });
    await api.close();
  });
});

test("an address in use is reported", async () => {
  await expect(hub.serve({ port: hub.port })).rejects.toThrow(`Cannot listen on 127.0.0.1:${hub.port} (EADDRINUSE)`);
});

test("the overload monitor notices a thread that keeps computing", async () => {
  const overload = new Overload();
  onTestFinished(overload.monitor());
  const compute = async () => {
    for (let round = 0; round < 12; round += 1) {
      const start = process.threadCpuUsage();
      while (process.threadCpuUsage(start).user < 400_000) JSON.stringify(ROUTES);
      await setImmediate();
      overload.admit("query");
    }
  };
  await expect(compute()).rejects.toThrow("The hub is overloaded");
});
