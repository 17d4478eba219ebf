import { once } from "node:events";
import { get, type IncomingMessage, request } from "node:http";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { WebSocket } from "ws";
import { Overload } from "../../../hub/load/overload.ts";
import { Shares } from "../../../hub/api/shares.ts";
import { type Fields, startTestHub, type TestHub, type TestRequest } from "../../support/hub/hub.ts";
import { MockService } from "../channels/webhook-mock.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";

let hub: TestHub;
let whatsApp: MockWhatsApp;
beforeAll(async () => {
  whatsApp = await new MockWhatsApp().start();
  hub = await startTestHub({ delivery: { testing: { retryMs: 5, retryMaxMs: 20, setAsideMs: 0 } } });
  await hub.delivery.accounts.put("wa", whatsApp.account);
});
afterAll(async () => {
  await hub[Symbol.asyncDispose]();
  await whatsApp[Symbol.asyncDispose]();
});

async function call(line: string, json?: unknown, more: TestRequest = {}) {
  const [method = "", path = ""] = line.split(" ");
  const response = await hub.fetch(method, path, { json, ...more });
  const text = await response.text();
  const body = (response.headers.get("content-type")?.includes("json") ? JSON.parse(text) : {}) as Fields;
  return { status: response.status, headers: response.headers, text, body, items: body["items"] as Fields[] };
}
const to = (address: string, fields: object = {}) => ({ account: "sandbox", to: address, text: "hi", ...fields });
const history = async (person: string) => (await hub.engine.list(person)).items.toReversed();
const post = (account: string, hook: RequestInit, url = hub.url) =>
  fetch(`${url}/v1/hooks/${account}`, { method: "POST", ...hook });

describe("sending", () => {
  test("responds with 202, and a repeated key returns the present message", async () => {
    const keyed = { headers: { "idempotency-key": "order-17" } };
    const first = await call("POST /v1/messages", to("once"), keyed);
    expect([first.status, first.headers.get("concord-replayed")]).toEqual([202, null]);
    expect(first.body).toMatchObject({ person: "sandbox:once", status: "accepted", direction: "out", text: "hi" });
    await expect.poll(() => history("sandbox:once")).toMatchObject([{ status: "read" }]);
    const again = await call("POST /v1/messages", to("once"), keyed);
    expect([again.status, again.headers.get("concord-replayed")]).toEqual([202, "true"]);
    expect(again.body).toMatchObject({ id: first.body["id"], status: "read" });
    expect((await call("POST /v1/messages", to("once", { text: "other" }), keyed)).status).toBe(409);
  });

  test("responds to a batch in its form and order", async () => {
    const messages = ["b1", "b2", "b1"].map((address, at) => to(address, { text: String(at) }));
    const { body, headers } = await call("POST /v1/messages", { messages });
    expect(body).toMatchObject({ messages: messages.map(({ to: address, text }) => ({ address, text })) });
    expect(headers.get("concord-added")).toBe("3");
    expect((await call("POST /v1/messages", { messages: [] })).body).toEqual({ messages: [] });
  });

  test("reaches neither the attachments nor the messages of another person", async () => {
    const file = (await call("POST /v1/people/sandbox:owner/files?name=a.txt", undefined, { body: "a" })).body;
    const own = await call("POST /v1/messages", to("owner", { files: [{ id: file["id"] }] }));
    expect(own.body["files"]).toEqual([file]);
    await call("POST /v1/messages", to("stranger"));
    for (const fields of [{ files: [{ id: file["id"] }] }, { replyTo: own.body["id"] }])
      expect((await call("POST /v1/messages", to("stranger", fields))).status).toBe(404);
  });
});

const INVALID = [400, "CONCORD_INVALID_ARGUMENT"] as const;
const MISSING = [404, "CONCORD_NOT_FOUND"] as const;
const LARGE = [413, "CONCORD_REQUEST_TOO_LARGE"] as const;
const SEND = "POST /v1/messages";

test.each<[string, string, unknown, number, string]>([
  ["no body", SEND, undefined, ...INVALID],
  ["a list", SEND, [to("bad")], ...INVALID],
  ["null in a batch", SEND, { messages: [null] }, ...INVALID],
  ["a list as the account", SEND, to("bad", { account: ["sandbox"] }), ...INVALID],
  ["an unknown field", SEND, to("bad", { txet: "a" }), ...INVALID],
  ["a field of appending", SEND, to("bad", { copyTo: ["bob"] }), ...INVALID],
  ["a query", `${SEND}?onConflict=skip`, to("bad"), ...INVALID],
  ["a time to live of a week", SEND, to("bad", { ttlSeconds: 604_800 }), ...INVALID],
  ["501 messages", SEND, { messages: Array(501).fill(to("bad")) }, ...INVALID],
  ["more than the channel allows", SEND, { account: "wa", to: "4917012345", text: "a".repeat(4097) }, ...INVALID],
  ["a large message", SEND, to("bad", { text: "a".repeat(300_000) }), ...LARGE],
  ["a large native", SEND, to("bad", { native: { a: "a".repeat(300_000) } }), ...LARGE],
  ["a batch with an unknown account", SEND, { messages: [to("bad"), to("bad", { account: "x" })] }, ...MISSING],
  ["typing without an address", "POST /v1/typing", { account: "sandbox" }, ...INVALID],
  ["typing with an unknown account", "POST /v1/typing", { account: "x", to: "bad" }, ...MISSING],
  ["an account without a type", "PUT /v1/accounts/x", undefined, ...INVALID],
  ["an unknown type", "PUT /v1/accounts/x", { type: "fax" }, ...INVALID],
  ["an unknown setting", "PUT /v1/accounts/x", { type: "sandbox", tokn: "a" }, ...INVALID],
  ["a long name", `PUT /v1/accounts/${"a".repeat(257)}`, { type: "sandbox" }, ...INVALID],
  ["an endpoint without a URL", "PUT /v1/endpoints/x", { url: "app" }, ...INVALID],
  ["a page of 0", "GET /v1/accounts?limit=0", undefined, ...INVALID],
  ["a page of 1001", "GET /v1/accounts/sandbox/failed?limit=1001", undefined, ...INVALID],
  ["a position among all people", "GET /v1/events?after=0", undefined, ...INVALID],
  ...["GET accounts/x", "DELETE accounts/x", "GET accounts/x/failed", "GET hooks/x", "POST hooks/x"]
    .concat(["GET endpoints/x", "DELETE endpoints/x", "GET endpoints/x/failed", "POST endpoints/x/retry"])
    .map((line): [string, string, unknown, number, string] => [
      line,
      line.replace(" ", " /v1/"),
      undefined,
      ...MISSING,
    ]),
])("rejects %s", async (_, line, json, status, code) => {
  expect((await call(line, json)).body).toMatchObject({ status, code });
  expect(await history("sandbox:bad")).toEqual([]);
});

test("an account is returned without its secrets, and lists its failed messages", async () => {
  await using service = await new MockService().start();
  const account = { ...service.account, headers: { "x-key": "header-secret" } };
  const responses = [await call("PUT /v1/accounts/sms", account), await call("GET /v1/accounts/sms")];
  for (const { body } of responses) expect(body).toMatchObject({ name: "sms", state: "active", waiting: 0 });
  for (const { text } of [...responses, await call("GET /v1/accounts")])
    expect([text.includes(service.secret), text.includes("header-secret")]).toEqual([false, false]);
  service.fault({ respond: { status: 400 } });
  await call(SEND, { account: "sms", to: "1", text: "lost" });
  const failed = async () => (await call("GET /v1/accounts/sms/failed")).items;
  await expect.poll(failed).toMatchObject([{ text: "lost", error: { reason: "channel", code: "400" } }]);
  expect((await call("DELETE /v1/accounts/sms")).status).toBe(204);
  expect((await call("GET /v1/accounts")).items.map(({ name }) => name)).toEqual(["sandbox", "wa"]);
});

test("an endpoint returns its secret once, and its failed events can be retried", async () => {
  await using app = await new MockService().start();
  const endpoint = { url: app.url, types: ["message.received"] };
  expect((await call("PUT /v1/endpoints/app", endpoint)).body["secret"]).toMatch(/^whsec_/);
  expect((await call("PUT /v1/endpoints/app", { ...endpoint, secret: app.secret })).body).not.toHaveProperty("secret");
  const isPoison = ({ body }: { body: Buffer }) => body.includes("poison");
  const repair = app.fault("fail", { times: Infinity, when: isPoison });
  const report = (from: string, text: string) => call("POST /v1/hooks/sandbox", { messages: [{ from, text }] });
  for (const from of ["e0", "e1"]) await report(from, "poison");
  const failed = async () => (await call("GET /v1/endpoints/app/failed")).items;
  await expect.poll(() => report("e2", "fine").then(failed)).toMatchObject(Array(2).fill({ data: { text: "poison" } }));
  expect((await call("GET /v1/status")).body).toMatchObject({ failedEvents: 2 });
  const reader = await hub.user("reader", "read hub/admin");
  const hidden = await call("GET /v1/endpoints/app/failed", undefined, {
    headers: { authorization: `Bearer ${reader}` },
  });
  expect([hidden.items.length, hidden.text.includes("poison")]).toEqual([2, false]);
  const first = await call("GET /v1/endpoints/app/failed?limit=1");
  const second = await call(`GET /v1/endpoints/app/failed?cursor=${String(first.body["cursor"])}`);
  expect([first.items, second.items]).toEqual((await failed()).map((event) => [event]));
  repair();
  expect((await call("POST /v1/endpoints/app/retry", { ids: [first.items[0]?.["id"]] })).body).toEqual({ retried: 1 });
  expect((await call("POST /v1/endpoints/app/retry")).body).toEqual({ retried: 1 });
  await expect.poll(() => app.seen("undefined").some(({ request }) => isPoison(request))).toBe(true);
  expect(await failed()).toEqual([]);
  expect((await call("DELETE /v1/endpoints/app")).status).toBe(204);
});

describe("hooks", () => {
  test.each([undefined, "text/plain; charset=latin1", "application/x-www-form-urlencoded", "multipart/form-data"])(
    "take signed bytes with the type %s, and any query",
    async (type) => {
      const text = `Grüße ${type}`;
      const { headers, body } = whatsApp.hook(whatsApp.message("4917000001", text));
      const signed = { "x-hub-signature-256": headers["x-hub-signature-256"], ...(type && { "content-type": type }) };
      expect((await post("wa?a=%ff&a=2", { headers: signed, body })).status).toBe(200);
      expect((await history("whatsapp:4917000001")).at(-1)).toMatchObject({ text, status: "received" });
    },
  );

  test("keep whatever is signed: a byte order mark, large integers, no JSON, nothing", async () => {
    const marked = `\uFEFF${JSON.stringify(whatsApp.message("4917000002", "marked"))}`;
    for (const content of [marked, '{"id":12345678901234567890,"a":1,"a":2}', "<xml/>", "", Buffer.of(0xff, 0)])
      expect((await post("wa", whatsApp.hook(Buffer.from(content)))).status).toBe(200);
    expect(await history("whatsapp:4917000002")).toMatchObject([{ text: "marked" }]);
    expect(JSON.stringify(await history("account:wa"))).toMatch(/"12345678901234567890".*<xml\/>/);
  });

  test("reject a wrong signature, even with root's token, and a body over the limit", async () => {
    const { headers, body } = whatsApp.hook(whatsApp.message("4917000003", "forged"));
    for (const forged of [{ headers, body: `${body.toString()} ` }, { body }])
      expect((await call("POST /v1/hooks/wa", undefined, forged)).body["code"]).toBe("CONCORD_TOKEN_INVALID");
    expect(await history("whatsapp:4917000003")).toEqual([]);
    expect((await post("wa", whatsApp.hook(Buffer.alloc(4 * 2 ** 20 + 1)))).status).toBe(413);
  });

  test("respond to a challenge with plain text", async () => {
    const challenge = (token: string) =>
      fetch(`${hub.url}/v1/hooks/wa?hub.mode=subscribe&hub.verify_token=${token}&hub.challenge=%3Cb%3E&hub_mode=x`);
    const response = await challenge(whatsApp.verifyToken);
    expect([response.headers.get("content-type"), await response.text()]).toEqual(["text/plain; charset=utf-8", "<b>"]);
    expect((await challenge("wrong")).status).toBe(403);
  });

  test("count against no rate limit, and arrive under a public name also without authentication", async () => {
    await using open = await startTestHub({ access: { auth: "off", totalRate: 1 } });
    const status = async (path: string, headers: object) => {
      const sent = request(open.url + path, { method: "POST", headers: { host: "hub.example.org", ...headers } });
      const [response] = (await once(sent.end('{"messages":[]}'), "response")) as [IncomingMessage];
      return response.resume().statusCode;
    };
    for (let count = 0; count < 3; count++) expect(await status("/v1/hooks/sandbox", {})).toBe(200);
    expect(await status("/v1/hooks/sandbox", { origin: "http://hub.example.org" })).toBe(403);
    expect(await status("/v1/messages", {})).toBe(403);
  });

  test("do not share their memory with other requests", async () => {
    const shares = new Shares();
    const { url } = await hub.serve({ shares });
    const text = "a".repeat(20_000);
    const statusesWithFull = async (pool: keyof Shares["bodies"]) => {
      const holds = Array.from({ length: 8192 }, (_, at) => ({ caller: `${at}`, amount: 0, evict: () => undefined }));
      for (const hold of holds) shares.bodies[pool].take(hold, 8192);
      const responses = [
        await post("wa", whatsApp.hook({ text, pool }), url),
        await call(`POST ${url}/v1/messages`, to("large", { text })),
      ];
      for (const hold of holds) shares.bodies[pool].release(hold);
      return responses.map(({ status }) => status);
    };
    expect(await statusesWithFull("requests")).toEqual([200, 503]);
    expect(await statusesWithFull("hooks")).toEqual([503, 202]);
  });

  test("are rejected last under overload", async () => {
    const overload = new Overload();
    const { url } = await hub.serve({ testing: { overload } });
    const statusesAt = async (lagMs: number) => {
      for (let sample = 0; sample < 9; sample++) overload.record(lagMs, lagMs);
      const hook = await post("wa", whatsApp.hook(whatsApp.message("4917000004", "busy")), url);
      const others = [await call(`GET ${url}/v1/accounts`), await call(`POST ${url}/v1/messages`, to("busy"))];
      return [...others, hook].map(({ status }) => status);
    };
    expect(await statusesAt(500)).toEqual([503, 202, 200]);
    expect(await statusesAt(1000)).toEqual([503, 503, 200]);
    expect(await statusesAt(2000)).toEqual([503, 503, 503]);
  });
});

test("the events of all people arrive as Server-Sent Events without ids, and over a WebSocket", async () => {
  const headers = { authorization: `Bearer ${hub.token}`, "x-request-id": "all" };
  const socket = new WebSocket(`${hub.url}/v1/events`, { headers });
  const frames: string[] = [];
  socket.on("message", (frame: Buffer) => frames.push(frame.toString()));
  await once(socket, "open");
  const [stream] = (await once(get(`${hub.url}/v1/events`, { headers }), "response")) as [IncomingMessage];
  let text = "";
  stream.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  await call("POST /v1/people/all1/messages", { text: "a" });
  await call(SEND, to("all2"));
  const events = (all: string[]) =>
    all
      .map((json) => JSON.parse(json) as { type: string; data: { person: string } })
      .flatMap(({ type, data }) => (/all\d/.test(data.person) ? `${data.person} ${type}` : []));
  for (const read of [() => frames, () => text.match(/(?<=^data: ).*(?=\n)/gm) ?? []]) {
    await expect.poll(() => events(read()).at(-1)).toBe("sandbox:all2 message.read");
    expect(events(read()).slice(0, 2)).toEqual(["all1 message.stored", "sandbox:all2 message.accepted"]);
  }
  expect(text).not.toMatch(/^id:/m);
  socket.close();
  stream.destroy();
  await expect.poll(() => hub.log.filter(({ requestId }) => requestId === "all")).toHaveLength(2);
});

test("a follower of all people ends without waiting for another event", async () => {
  const events = hub.engine.followAll()[Symbol.asyncIterator]();
  const next = events.next();
  await events.return?.();
  expect(await next).toMatchObject({ done: true });
});
