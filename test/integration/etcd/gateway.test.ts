import { once } from "node:events";
import { request as httpRequest, type ClientRequest, type IncomingMessage } from "node:http";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { afterEach, describe, expect, test } from "vitest";
import { EtcdApi } from "../../../node/api/etcd/api.ts";
import { Gateway } from "../../../node/api/gateway/gateway.ts";
import { ConsoleFiles } from "../../../common/console-files.ts";
import { HttpApi } from "../../../node/api/http/api.ts";
import { OwnPages } from "../../../node/api/http/own-page.ts";
import { RequestEvents } from "../../../node/api/request-events.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { Services } from "../../../node/service/services.ts";
import { LocalNode } from "../../support/local-node.ts";
import { etcdClient, rawExchange } from "../../support/test-server.ts";
import { ConcordError } from "../../../common/errors.ts";
import { serverForEach } from "../../support/server-fixture.ts";
import { serverForTest } from "../fixtures.ts";

const apis = serverForEach({ maxRequestBytes: 100_000 });

interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly body: unknown;
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

async function post(path: string, body: object | string, headers: Record<string, string> = {}): Promise<Reply> {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const response = await fetch(apis.url + path, { method: "POST", body: text, headers });
  return { status: response.status, headers: response.headers, body: await response.json() };
}

const put = (key: string, value: string, more: object = {}): Promise<Reply> =>
  post("/v3/kv/put", { key: base64(key), value: base64(value), ...more });

/** A streaming call that reads the response line by line, and keeps the request body open until `finish`. */
class Stream {
  readonly #request: ClientRequest;
  readonly #response: Promise<IncomingMessage>;
  readonly #lines: Promise<AsyncIterator<string>>;

  constructor(path: string, headers: Record<string, string> = {}, url = apis.url) {
    this.#request = httpRequest(url + path, { method: "POST", headers });
    this.#request.on("error", () => undefined);
    this.#request.flushHeaders();
    this.#response = once(this.#request, "response").then(([answer]) => answer as IncomingMessage);
    this.#lines = this.#response.then((response) => {
      response.on("error", () => undefined);
      return createInterface(response)[Symbol.asyncIterator]();
    });
  }

  send(...messages: object[]): void {
    this.#request.write(messages.map((message) => JSON.stringify(message)).join(""));
  }

  write(text: string): void {
    this.#request.write(text);
  }

  finish(): void {
    this.#request.end();
  }

  cancel(): void {
    this.#request.destroy();
  }

  async status(): Promise<number> {
    return (await this.#response).statusCode ?? 0;
  }

  /** Returns the next line of the response, or undefined at its end. */
  async next(): Promise<unknown> {
    const { value, done } = await (await this.#lines).next();
    return done === true ? undefined : JSON.parse(value);
  }
}

describe("keys and values", () => {
  test("put, range and delete use etcd's field names and formats", async () => {
    const written = await put("foo", "bar");
    const header = { cluster_id: "13835058055282163713", member_id: "161", raft_term: expect.any(String) };
    expect(written).toMatchObject({ status: 200, body: { header: { ...header, revision: "2" } } });
    expect(written.headers.get("content-type")).toBe("application/json");
    expect(written.headers.get("grpc-metadata-content-type")).toBe("application/grpc");
    const row = { key: "Zm9v", create_revision: "2", mod_revision: "2", version: "1", value: "YmFy" };
    const { body } = await post("/v3/kv/range", { key: "Zm9v", rangeEnd: "Zm9w", sort_order: "DESCEND", limit: "5" });
    expect(body).toEqual({ header: { ...header, revision: "2" }, kvs: [row], count: "1" });
    const deleted = await post("/v3/kv/deleterange", { key: "Zm9v", prevKv: true });
    expect(deleted.body).toEqual({ header: { ...header, revision: "3" }, deleted: "1", prev_kvs: [row] });
    expect((await post("/v3/kv/range", { key: "Zm9v" })).body).toEqual({ header: { ...header, revision: "3" } });
  });

  test("curl's content type is accepted, and the connection serves the next request", async () => {
    const one = (length: number, body: string, more = ""): string =>
      "POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\n" +
      `${more}Content-Length: ${length}\r\n\r\n${body}`;
    const body = '{"key":"Zm9v"}\n';
    const response = await rawExchange(
      apis.port,
      one(body.length, body) + one(1, "{") + one(body.length, body, "Connection: close\r\n"),
    );
    expect(response.match(/HTTP\/1\.1 \d+/g)).toEqual(["HTTP/1.1 200", "HTTP/1.1 400", "HTTP/1.1 200"]);
  });

  test("accepts a nested txn in etcd's format and in that of Go's structs", async () => {
    const txn = (create: number, wrapped: boolean): object => {
      const wrap = (name: string, chosen: object): object => (wrapped ? { [name]: chosen } : chosen);
      return {
        compare: [{ target: "CREATE", key: "Zm9v", ...wrap("TargetUnion", { create_revision: create }) }],
        success: [wrap("Request", { request_put: { key: "Zm9v", value: "YmFy" } })],
        failure: [wrap("Request", { request_txn: { success: [wrap("Request", { requestRange: { key: "Zm9v" } })] } })],
      };
    };
    expect((await post("/v3/kv/txn", txn(0, false))).body).toMatchObject({
      succeeded: true,
      responses: [{ response_put: { header: { revision: "2" } } }],
    });
    const nested = { responses: [{ response_range: { kvs: [{ value: "YmFy" }], count: "1" } }], succeeded: true };
    for (const wrapped of [false, true]) {
      const { body } = await post("/v3/kv/txn", txn(0, wrapped));
      expect(body).toMatchObject({ responses: [{ response_txn: nested }] });
      expect(body).not.toHaveProperty("succeeded");
    }
    expect((await post("/v3/kv/txn", txn(2, true))).body).toMatchObject({ succeeded: true });
  });

  test("a write is visible over gRPC, and can be retried", async () => {
    const retried = { "idempotency-key": "once" };
    const request = { key: base64("k"), value: base64("v") };
    expect((await post("/v3/kv/put", request, retried)).body).toMatchObject({ header: { revision: "2" } });
    expect((await post("/v3/kv/put", request, retried)).body).toMatchObject({ header: { revision: "2" } });
    const etcd = etcdClient(apis.url.slice("http://".length));
    const { kvs } = await etcd.call("KV", "Range", { key: Buffer.from("k") });
    expect(kvs[0]).toMatchObject({ value: Buffer.from("v"), version: "1" });
    etcd.close();
  });
});

describe("leases, members, maintenance", () => {
  test("grant, time to live, list, keepalive and revoke work at both paths", async () => {
    expect((await post("/v3/lease/grant", { TTL: 100, ID: "9007199254740993" })).body).toMatchObject({
      ID: "9007199254740993",
      TTL: "100",
    });
    await put("k", "v", { lease: "9007199254740993" });
    for (const path of ["/v3/lease/timetolive", "/v3/kv/lease/timetolive"]) {
      const { body } = await post(path, { ID: "9007199254740993", keys: true });
      expect(body).toMatchObject({ grantedTTL: "100", keys: [base64("k")] });
    }
    for (const path of ["/v3/lease/leases", "/v3/kv/lease/leases"]) {
      expect((await post(path, "")).body).toMatchObject({ leases: [{ ID: "9007199254740993" }] });
    }
    const alive = await post("/v3/lease/keepalive", { ID: "9007199254740993" });
    expect(alive.body).toMatchObject({ result: { ID: "9007199254740993", TTL: "100" } });
    expect((await post("/v3/kv/lease/revoke", { ID: "9007199254740993" })).status).toBe(200);
    expect(await post("/v3/lease/revoke", { ID: "9007199254740993" })).toMatchObject({
      status: 404,
      body: { code: 5, message: "etcdserver: requested lease not found" },
    });
    const gone = (await post("/v3/lease/keepalive", { ID: "9007199254740993" })).body as { result: object };
    expect(gone.result).not.toHaveProperty("TTL");
  });

  test("members and maintenance", async () => {
    expect((await post("/v3/cluster/member/list", {})).body).toMatchObject({
      members: [{ ID: "161", name: "a", peerURLs: ["http://127.0.0.1:2380"] }],
    });
    expect((await post("/v3/maintenance/status", {})).body).toMatchObject({ version: "3.6.0", leader: "161" });
    expect((await post("/v3/maintenance/hashkv", {})).body).toMatchObject({ hash_revision: "1" });
    const alarm = { action: "ACTIVATE", alarm: "NOSPACE", memberID: 161 };
    expect((await post("/v3/maintenance/alarm", alarm)).body).toMatchObject({
      alarms: [{ memberID: "161", alarm: "NOSPACE" }],
    });
    expect(await put("k", "v")).toMatchObject({ status: 429, body: { code: 8 } });
    await post("/v3/maintenance/alarm", { action: "DEACTIVATE" });
    expect((await put("k", "v")).status).toBe(200);
    expect(await post("/v3/cluster/member/update", { ID: "161" })).toMatchObject({ status: 400, body: { code: 3 } });
    expect(await post("/v3/auth/status", {})).toMatchObject({ status: 200, body: { authRevision: "1" } });
  });

  test("a snapshot is a stream of chunks followed by etcd's padding", async () => {
    await put("k", "v");
    const response = await fetch(`${apis.url}/v3/maintenance/snapshot`, { method: "POST" });
    const lines = (await response.text()).trim().split("\n");
    const pieces = lines.map((line) => JSON.parse(line) as { result: { blob: string } });
    const bytes = Buffer.concat(pieces.map(({ result }) => Buffer.from(result.blob, "base64")));
    expect((bytes.length - 32) % 512).toBe(0);
    expect(bytes.length).toBeGreaterThan(32);
  });
});

describe("watch", () => {
  test("events arrive one per line, and the end of the request body does not end the watch", async () => {
    const stream = new Stream("/v3/watch");
    stream.send({ create_request: { key: base64("k"), prev_kv: true } });
    stream.finish();
    expect(await stream.status()).toBe(200);
    expect(await stream.next()).toMatchObject({ result: { header: { revision: "1" }, created: true } });
    await put("k", "1");
    expect(await stream.next()).toEqual({
      result: {
        header: expect.objectContaining({ revision: "2" }),
        events: [{ kv: { key: base64("k"), create_revision: "2", mod_revision: "2", version: "1", value: "MQ==" } }],
      },
    });
    await post("/v3/kv/deleterange", { key: base64("k") });
    expect(await stream.next()).toMatchObject({
      result: { events: [{ type: "DELETE", kv: { mod_revision: "3" }, prev_kv: { value: "MQ==" } }] },
    });
    stream.cancel();
  });

  // Python detaches the socket from a response with `Connection: close`, and Patroni then cannot restart its watch.
  test.each([
    [0, "keep-alive"],
    [1, "close"],
  ])("with %i bytes missing from a body that follows its headers, the connection is %s", async (missing, expected) => {
    const body = JSON.stringify({ create_request: { key: base64("k") } });
    const headers = { "content-length": body.length + missing, expect: "100-continue" };
    const request = httpRequest(`${apis.url}/v3/watch`, { method: "POST", headers });
    await once(request, "continue");
    request.write(body);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    response.destroy();
    expect([response.statusCode, response.headers.connection]).toEqual([200, expected]);
  });

  test("an open body can send further requests: more watches, progress, cancel", async () => {
    const stream = new Stream("/v3/watch");
    stream.send({ create_request: { key: base64("a"), watch_id: "7" } }, { createRequest: { key: base64("b") } });
    expect(await stream.next()).toMatchObject({ result: { watch_id: "7", created: true } });
    expect(await stream.next()).toMatchObject({ result: { created: true } });
    stream.write('\n{"progress_re');
    stream.write('quest":{}} ');
    expect(await stream.next()).toMatchObject({ result: { watch_id: "-1", header: { revision: "1" } } });
    stream.send({ cancel_request: { watch_id: 7 } });
    expect(await stream.next()).toMatchObject({ result: { watch_id: "7", canceled: true } });
    await put("a", "1");
    await put("b", "1");
    expect(await stream.next()).toMatchObject({ result: { events: [{ kv: { key: base64("b") } }] } });
    stream.cancel();
  });

  test("a compacted start is cancelled with the revision to resume from", async () => {
    for (const value of ["1", "2", "3"]) await put("k", value);
    await post("/v3/kv/compaction", { revision: "3" });
    const stream = new Stream("/v3/watch");
    stream.send({ create_request: { key: base64("k"), start_revision: "2" } });
    expect(await stream.next()).toMatchObject({ result: { created: true } });
    expect(await stream.next()).toMatchObject({ result: { canceled: true, compact_revision: "3" } });
    stream.cancel();
  });

  test("a client's watches are released when it disconnects", async () => {
    const open = async (): Promise<string> => (await fetch(`${apis.metricsUrl}/metrics`)).text();
    const stream = new Stream("/v3/watch");
    stream.send({ create_request: { key: base64("k") } });
    await stream.next();
    expect(await open()).toContain("concord_watches_open 1");
    stream.cancel();
    await expect.poll(open).toContain("concord_watches_open 0");
  });

  test("an invalid message after a valid one ends the stream with an error on its own line", async () => {
    const stream = new Stream("/v3/watch");
    stream.send({ create_request: { key: base64("k") } });
    expect(await stream.next()).toMatchObject({ result: { created: true } });
    stream.write('{"create_request":{"key":"!"}}');
    const message = 'etcdserver: create_request.key is "!", expected bytes in base64';
    const info = { grpc_code: 3, http_code: 400, http_status: "Bad Request", code: 3, message, details: [] };
    expect(await stream.next()).toEqual({ error: info });
    expect(await stream.next()).toBeUndefined();
  });

  test.each([
    "",
    "{}",
    '{"key":"Zm9v"}',
    '{"progress_request":{}}',
    "garbage",
    '{"create_request":{"key":"!"}}',
    '{"create_',
  ])("the body %j, which creates no watch, is rejected immediately", async (body) => {
    expect(await post("/v3/watch", body)).toMatchObject({ status: 400, body: { code: 3 } });
  });

  test("a stopping server reports the shutdown in the stream", async () => {
    const stream = new Stream("/v3/watch");
    stream.send({ create_request: { key: base64("k") } });
    await stream.next();
    await apis.close();
    expect(await stream.next()).toMatchObject({
      error: { code: 14, grpc_code: 14, message: "etcdserver: server stopped" },
    });
    expect(await stream.next()).toBeUndefined();
  });

  test("a reader that falls behind receives everything once it resumes", async () => {
    const socket = connect(apis.port, "127.0.0.1");
    const body = JSON.stringify({ create_request: { key: base64("k") } });
    socket.write(`POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
    await once(socket, "readable");
    const value = "v".repeat(90_000);
    const count = 100;
    for (let at = 0; at < count; at += 1) await put("k", value);
    let text = "";
    socket.on("data", (chunk: Buffer) => (text += chunk.toString("latin1")));
    const revision = `"mod_revision":"${count + 1}"`;
    await expect.poll(() => text.includes(revision)).toBe(true);
    const revisions = [...text.matchAll(/"mod_revision":"(\d+)"/g)].map(([, each]) => Number(each));
    expect(revisions).toEqual(Array.from({ length: count }, (_, at) => at + 2));
    socket.destroy();
  });
});

describe("keepalive", () => {
  test("every message gets a response in order, and the end of the body ends the stream", async () => {
    await post("/v3/lease/grant", { TTL: 100, ID: 77 });
    const stream = new Stream("/v3/lease/keepalive");
    stream.send({ ID: 77 }, { ID: "78" }, { ID: "77" });
    expect(await stream.next()).toMatchObject({ result: { ID: "77", TTL: "100" } });
    expect(((await stream.next()) as { result: object }).result).toEqual({ header: expect.anything(), ID: "78" });
    expect(await stream.next()).toMatchObject({ result: { ID: "77", TTL: "100" } });
    stream.send({ ID: "77" });
    expect(await stream.next()).toMatchObject({ result: { TTL: "100" } });
    stream.finish();
    expect(await stream.next()).toBeUndefined();
  });

  test("renewals beyond the queue limit all get a response, and an empty body gets none", async () => {
    await post("/v3/lease/grant", { TTL: 100, ID: 77 });
    const response = await fetch(`${apis.url}/v3/lease/keepalive`, { method: "POST", body: '{"ID":77}'.repeat(2500) });
    expect((await response.text()).match(/"TTL":"100"/g)).toHaveLength(2500);
    const empty = await fetch(`${apis.url}/v3/lease/keepalive`, { method: "POST" });
    expect([empty.status, await empty.text()]).toEqual([200, ""]);
  });
});

describe("errors", () => {
  test("have all four fields, etcd's text and code, and the gateway's HTTP status", async () => {
    expect(await post("/v3/kv/range", { key: "Zm9v", revision: 99 })).toMatchObject({
      status: 400,
      body: { code: 11 },
    });
    const message = "etcdserver: requested lease not found";
    const { status, body } = await put("k", "v", { lease: "5" });
    expect([status, body]).toEqual([404, { error: message, code: 5, message, details: [] }]);
    expect((await post("/v3/kv/range", "")).body).toMatchObject({ message: "etcdserver: key is not provided" });
    apis.node.situation.nextWriteFails = new ConcordError("CONCORD_OUTCOME_UNKNOWN");
    expect(await put("k", "v")).toMatchObject({
      status: 503,
      body: { code: 14, message: "etcdserver: request timed out" },
    });
  });

  test("without a leader the status is 503, and metadata is read from headers", async () => {
    apis.node.situation.leaderless = true;
    const eventual = { key: "Zm9v", serializable: true };
    expect(await post("/v3/kv/range", { key: "Zm9v" })).toMatchObject({
      status: 503,
      body: { code: 14, message: "etcdserver: no leader" },
    });
    expect((await post("/v3/kv/range", eventual)).status).toBe(200);
    expect((await post("/v3/kv/range", eventual, { "Grpc-Metadata-hasleader": "true" })).status).toBe(503);
    const watch = await post("/v3/watch", { create_request: { key: "Zm9v" } }, { "grpc-metadata-hasleader": "true" });
    expect(watch).toMatchObject({ status: 503, body: { message: "etcdserver: no leader" } });
  });

  test("a watch that requires a leader ends when there is none", async () => {
    const stream = new Stream("/v3/watch", { "grpc-metadata-hasleader": "true" });
    stream.send({ create_request: { key: base64("k") } });
    await stream.next();
    apis.node.situation.leaderless = true;
    expect(await stream.next()).toMatchObject({ error: { code: 14, message: "etcdserver: no leader" } });
  });

  test("the client's timeout is validated and applied", async () => {
    const late = await post("/v3/kv/range", { key: "Zm9v" }, { "grpc-timeout": "1n" });
    expect(late).toMatchObject({ status: 504, body: { code: 4 } });
    expect((await post("/v3/kv/range", { key: "Zm9v" }, { "grpc-timeout": "5S" })).status).toBe(200);
    expect((await post("/v3/kv/range", { key: "Zm9v" }, { "grpc-timeout": "soon" })).body).toMatchObject({
      code: 3,
      message: 'etcdserver: The Grpc-Timeout header is "soon", expected a value such as 500m or 5S',
    });
    const stream = new Stream("/v3/watch", { "grpc-timeout": "100m" });
    stream.send({ create_request: { key: base64("k") } });
    expect(await stream.next()).toMatchObject({ result: { created: true } });
    expect(await stream.next()).toMatchObject({ error: { code: 4 } });
    expect(await stream.next()).toBeUndefined();
  });

  test("other methods, other paths and requests from web pages are rejected", async () => {
    for (const method of ["GET", "PUT", "DELETE", "OPTIONS"]) {
      const response = await fetch(`${apis.url}/v3/kv/range`, { method });
      expect([response.status, (await response.json()) as object]).toMatchObject([501, { code: 12 }]);
    }
    for (const path of ["/v3/bogus", "/v3/", "/v3/kv/range/", "/v3/kv//range", "/v3/kv/%72ange", "/v3/__proto__"]) {
      const response = await rawExchange(apis.port, `POST ${path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`);
      expect(response).toMatch(/^HTTP\/1\.1 404 [^]*"code":5/);
    }
    expect(await post("/v3/kv/put", { key: "Zm9v" }, { origin: "http://evil.example" })).toMatchObject({
      status: 403,
      body: { code: 7 },
    });
    expect((await fetch(`${apis.metricsUrl}/v3/kv/range`, { method: "POST" })).status).toBe(404);
    expect(apis.node.info().revision).toBe(1);
  });
});

describe("invalid input is rejected without effect, and the server keeps running", () => {
  afterEach(async () => {
    expect(apis.node.info().revision).toBe(1);
    expect((await post("/v3/kv/range", { key: "Zm9v" })).status).toBe(200);
  });

  test.each([
    ["bad base64", '{"key":"Zm9v!"}'],
    ["a number above 64 bits", '{"key":"Zm9v","lease":"9223372036854775808"}'],
    ["__proto__ alone", '{"__proto__":{"key":"Zm9v"}}'],
    ["deeply nested JSON", `{"x":${"[".repeat(50_000)}${"]".repeat(50_000)}}`],
    ["two messages", '{"key":"Zm9v"}{"key":"Zm9v"}'],
    ["data after the message", '{"key":"Zm9v"} x'],
    ["a truncated message", '{"key":"Zm9v"'],
    ["an array", "[]"],
  ])("%s", async (_what, body) => {
    const response = await post("/v3/kv/put", body);
    expect(response).toMatchObject({ status: 400, body: { code: 3, details: [] } });
    expect((response.body as { message: string }).message).not.toMatch(/\n|\.ts:|node_modules/);
  });

  test("a txn nested deeper than the limit for etcd clients", async () => {
    const depth = 40;
    const txn = '{"success":[{"request_txn":'.repeat(depth) + "{}" + "}]}".repeat(depth);
    expect(await post("/v3/kv/txn", txn)).toMatchObject({ status: 400, body: { code: 3 } });
  });

  test("invalid UTF-8", async () => {
    const head = "POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 11\r\n\r\n";
    const bytes = Buffer.concat([Buffer.from(`${head}{"key":"`), Buffer.from([0xff]), Buffer.from('"}')]);
    expect(await rawExchange(apis.port, bytes)).toMatch(/^HTTP\/1\.1 400 [^]*not valid UTF-8/);
  });

  test("values, messages and bodies that are too large", async () => {
    const tooLarge = { status: 400, body: { code: 3, message: "etcdserver: request is too large" } };
    expect(await put("k", "v".repeat(700_000))).toMatchObject(tooLarge);
    const head = "POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n";
    const rejected = await rawExchange(apis.port, `${head}Expect: 100-continue\r\n\r\n`);
    expect(rejected).toMatch(/^HTTP\/1\.1 400 [^]*request is too large/);
    const chunk = `10000\r\n{"x":"${"x".repeat(65_530)}\r\n`;
    const endless = `POST /v3/lease/keepalive HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n`;
    const more = `10000\r\n${"x".repeat(65_536)}\r\n`.repeat(24);
    expect(await rawExchange(apis.port, endless + chunk + more)).toMatch(/^HTTP\/1\.1 400 [^]*request is too large/);
  });

  test("a compressed body", async () => {
    for (const path of ["/v3/kv/put", "/v3/watch"]) {
      expect((await post(path, { key: "Zm9v" }, { "content-encoding": "gzip" })).status).toBe(400);
    }
  });

  test.each(["/v3/kv/put", "/v3/watch", "/v3/lease/keepalive"])(
    "a Content-Length larger than the body, at %s",
    async (path) => {
      const socket = connect(apis.port, "127.0.0.1");
      socket.write(`POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n{"key":"Zm9v"`);
      socket.end();
      await once(socket.resume(), "close");
    },
  );

  test("a Content-Length smaller than the body: the excess is an invalid request and closes the connection", async () => {
    const body = '{"key":"Zm9v"}';
    const head = `POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n`;
    const response = await rawExchange(apis.port, `${head}${body}${body}\r\n\r\n`);
    expect(response).toContain("The request is not valid HTTP/1.1");
  });
});

test("a body must arrive in time, unless it is a stream of requests [C71] [C88]", async () => {
  const node = new LocalNode();
  const services = new Services(node, {
    name: "a",
    clusterUid: "test-uid",
    idempotency: { ttlMs: 86_400_000, budgetBytes: 1 << 29 },
    maxRequestBytes: 100_000,
  });
  const events = new RequestEvents(node.handle);
  const configuration = {
    maxRequestBytes: 100_000,
    maxTxnOps: 128,
    quotaBackendBytes: 1 << 30,
    electionTimeout: 1000,
    watchProgressNotifyIntervalMs: 1000,
  };
  const etcd = new EtcdApi(services, configuration, events, () => []);
  const pages = new OwnPages({ advertiseClientUrls: [], consoleOrigins: [] });
  const api = new HttpApi(services, {
    gateway: new Gateway(etcd.methods, { messageBytesMax: etcd.messageBytesMax, pages, events, logger: SILENT_LOGGER }),
    console: {
      files: new ConsoleFiles(),
      configuration: {
        enableConsole: false,
        consoleLabel: "",
        consoleLinks: [],
        clusterUid: "",
        advertiseClientUrls: [],
        initialClusterToken: "",
      },
    },
    pages,
    version: "0.0.0-test",
    etcdVersion: "3.6.0",
    healthChecks: { passed: 0, failed: 0 },
    processStatus: () => ({ certificateNotAfter: "", configHash: "", tls: {} }),
    monitor: {
      health: () => expect.unreachable(),
      status: () => expect.unreachable(),
      settings: expect.unreachable,
      renewers: () => expect.unreachable(),
      auditPage: () => expect.unreachable(),
      hash: () => expect.unreachable(),
    },
    metrics: () => Promise.resolve({ text: "", contentType: "text/plain" }),
    configuration,
    healthOnly: false,
    events,
    logger: SILENT_LOGGER,
    bodyTimeoutMs: 200,
  });
  const server = createServer((socket: Socket) => api.accept(socket)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const stream = new Stream("/v3/watch", {}, `http://127.0.0.1:${port}`);
  stream.send({ create_request: { key: base64("k") } });
  expect(await stream.next()).toMatchObject({ result: { created: true } });
  // These requests start after the stream, so once they have timed out, the stream would have timed out too.
  for (const path of ["/v3/kv/put", "/api/v1/kv/k"]) {
    const slow = `PUT ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n{`;
    const response = await rawExchange(port, path.startsWith("/v3") ? slow.replace("PUT", "POST") : slow);
    expect(response).toMatch(/^HTTP\/1\.1 408 /);
  }
  stream.send({ create_request: { key: base64("l") } });
  expect(await stream.next()).toMatchObject({ result: { watch_id: "1", created: true } });
  stream.cancel();
  api.close();
  etcd.close();
  node.endWatches();
  server.close();
});

test("the gateway can be disabled without affecting the other APIs", async () => {
  const server = await serverForTest({ enableGrpcGateway: false });
  const response = await fetch(`${server.url}/v3/kv/range`, { method: "POST", body: '{"key":"Zm9v"}' });
  expect(response.status).toBe(404);
  expect((await fetch(`${server.url}/api/v1/kv/k`)).headers.get("content-type")).toContain("json");
  expect(await (await fetch(`${server.metricsUrl}/metrics`)).text()).toContain(
    'concord_requests_total{door="http",operation="other",status="404"} 1',
  );
});
