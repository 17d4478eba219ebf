import { beforeEach, describe, expect, test } from "vitest";
import { connect } from "node:net";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { ConcordError } from "../../../common/errors.ts";
import { HttpConnection, type Call } from "../../../node/client/http-connection.ts";
import { putOf } from "../../../node/machine/operations.ts";
import { rawExchange } from "../../support/test-server.ts";
import { RestKv } from "../../support/rest-kv.ts";
import { serverForEach } from "../../support/server-fixture.ts";
import { closeAfterTest } from "../fixtures.ts";

const server = serverForEach({ maxRequestBytes: 100_000 });
let http: HttpConnection;
let kv: RestKv;

beforeEach(() => {
  http = closeAfterTest(new HttpConnection(server.url));
  kv = closeAfterTest(new RestKv(server.url));
});

async function rejection(call: Call): Promise<ConcordError> {
  const outcome = await http.call(call).catch((error: unknown) => error);
  if (ConcordError.is(outcome)) return outcome;
  throw new Error(`${call.method} ${call.path} succeeded unexpectedly`);
}

/** Sends one raw request with `Connection: close`. */
const raw = (head: string, body = ""): Promise<string> =>
  rawExchange(server.port, `${head}\r\nHost: x\r\nConnection: close\r\n\r\n${body}`);
const statusOf = (response: string): number => Number(/^HTTP\/1\.1 (\d{3})/.exec(response)?.[1]);

describe("keys and values", () => {
  test.each(["strong", "leader", "eventual"] as const)(
    "a read with consistency %s reports that level",
    async (consistency) => {
      await kv.put("k", "v");
      expect(await kv.get("k", { consistency, minRevision: 2, maxStalenessMs: 60_000 })).toMatchObject({
        valueText: "v",
      });
      for (const path of ["/api/v1/kv/k", "/api/v1/kv"]) {
        const { headers } = await http.call({ method: "GET", path: `${path}?consistency=${consistency}` });
        expect(headers).toMatchObject({ "concord-consistency": consistency, "concord-term": "2" });
        expect(headers["concord-staleness-ms"]).toBe("0");
      }
      const txn = { success: [{ get: { keyText: "k" } }] };
      const { headers } = await http.call({
        method: "POST",
        path: `/api/v1/txn?consistency=${consistency}`,
        headers: { "content-type": "application/json" },
        body: JSON.stringify(txn),
      });
      expect(headers["concord-consistency"]).toBe(consistency);
    },
  );

  test("a value is returned byte for byte, raw or in JSON", async () => {
    const value = Uint8Array.from({ length: 256 }, (_, byte) => byte);
    expect(await kv.put("k", value)).toEqual({ revision: 2 });
    const bare = await http.call({
      method: "GET",
      path: "/api/v1/kv/k",
      headers: { accept: "application/octet-stream" },
    });
    expect(Buffer.compare(bare.body, value)).toBe(0);
    expect(bare.headers["etag"]).toBe('"2"');
    const row = await kv.get("k");
    expect(row).toEqual({
      key: "aw==",
      keyText: "k",
      value: Buffer.from(value).toString("base64"),
      createRevision: 2,
      modRevision: 2,
      version: 1,
      revision: 2,
    });
  });

  test.each([
    "/a/../b",
    "/a//b",
    "..",
    "%2e%2e",
    "%00",
    "\0",
    "a\nb",
    "é",
    "e\u0301",
    " ",
    "a ",
    "a;b",
    "__proto__",
    "constructor",
    "hasOwnProperty",
    "toString",
    "a?b=c#d",
    "ключ",
    "😀".repeat(256),
    "+",
  ])("the key %j is stored unchanged [C45] [C58]", async (key) => {
    await kv.put(key, "v");
    expect((await kv.get(key)).key).toBe(Buffer.from(key).toString("base64"));
    expect((await kv.list(key)).items.map((row) => row.keyText)).toEqual([key]);
    expect(await kv.delete(key)).toMatchObject({ deleted: 1 });
    await expect(kv.get(key)).rejects.toMatchObject({ code: "CONCORD_KEY_NOT_FOUND" });
    expect(({} as Record<string, unknown>)["polluted"]).toBeUndefined();
  });

  test("keys that are not UTF-8 have no text field", async () => {
    const key = Uint8Array.of(0xff, 0xfe, 0x00);
    await kv.put(key, "v");
    expect(await kv.get(key)).not.toHaveProperty("keyText");
  });

  test("slashes in the path are part of the key, whether literal or escaped", async () => {
    await http.call({ method: "PUT", path: "/api/v1/kv/a/b%2Fc", body: "v" });
    expect((await kv.get("a/b/c")).valueText).toBe("v");
  });

  test("ETag conditions support create-only and replace-if-unchanged", async () => {
    const path = "/api/v1/kv/k";
    const put = (headers: Record<string, string>): Promise<unknown> =>
      http.call({ method: "PUT", path, headers, body: "v" });
    const failed = (message: string) => ({ code: "CONCORD_CONDITION_FAILED", message });
    await expect(put({ "if-match": "*" })).rejects.toMatchObject(failed("The key does not exist"));
    await expect(put({ "if-match": '"2"' })).rejects.toMatchObject(
      failed("The key is not at revision 2; read it again"),
    );
    await put({ "if-none-match": "*" });
    await expect(put({ "if-none-match": "*" })).rejects.toMatchObject(failed("The key already exists"));
    await put({ "if-match": '"2"' });
    await expect(http.call({ method: "DELETE", path, headers: { "if-match": '"2"' } })).rejects.toMatchObject({
      code: "CONCORD_CONDITION_FAILED",
    });
    await http.call({ method: "DELETE", path, headers: { "if-match": '"3"' } });
    await expect(put({ "if-match": "3" })).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
  });

  test("many large entries are returned in full, and a response above the limit is rejected", async () => {
    const value = Buffer.alloc(1_048_576, "é");
    for (let at = 0; at < 64; at += 1)
      await server.node.propose(putOf({ key: Buffer.from(`large/${String(at).padStart(2, "0")}`), value, lease: 0n }));
    const { items, cursor } = await kv.list("large/", { limit: 10 });
    expect(items.map(({ valueText }) => valueText === value.toString())).toEqual(items.map(() => true));
    expect(items).toHaveLength(10);
    expect(cursor).toBeDefined();
    await expect(kv.list("large/")).rejects.toMatchObject({
      code: "CONCORD_REQUEST_TOO_LARGE",
      message: expect.stringContaining("request fewer keys") as string,
    });
    expect((await kv.list("large/", { keysOnly: "true" })).items).toHaveLength(64);
  });

  test("a list is paginated at the revision of its first page", async () => {
    for (const key of ["p/a", "p/b", "p/c", "q"]) await kv.put(key, key);
    const first = await kv.list("p/", { limit: 2 });
    expect(first.items.map((row) => row.keyText)).toEqual(["p/a", "p/b"]);
    await kv.put("p/bb", "later");
    const second = await kv.list("p/", { limit: 2, cursor: first.cursor, keysOnly: "true" });
    expect(second).toMatchObject({ items: [{ keyText: "p/c" }], revision: first.revision });
    expect(second.items[0]).not.toHaveProperty("value");
    expect(second.cursor).toBeUndefined();
    await expect(kv.list("q", { cursor: first.cursor })).rejects.toMatchObject({
      message: "The cursor belongs to another prefix; send it with the original prefix",
    });
  });

  test("past revisions are readable until they are compacted", async () => {
    await kv.put("k", "1");
    await kv.put("k", "2");
    expect((await kv.get("k", { revision: 2 })).valueText).toBe("1");
    await server.node.propose({ type: "compact", revision: 3 });
    await expect(kv.get("k", { revision: 2 })).rejects.toMatchObject({ code: "CONCORD_COMPACTED" });
    await expect(kv.get("k", { revision: 99 })).rejects.toMatchObject({ code: "CONCORD_FUTURE_REVISION" });
  });

  test("without a leader, requests get 503 with Retry-After, but eventual reads work", async () => {
    await kv.put("k", "v");
    server.node.situation.leaderless = true;
    await expect(kv.get("k")).rejects.toMatchObject({ code: "CONCORD_NO_LEADER", retryable: true });
    expect(await raw("GET /api/v1/kv/k HTTP/1.1")).toMatch(/^HTTP\/1\.1 503 [^]*retry-after: 1/i);
    expect((await kv.get("k", { consistency: "eventual" })).valueText).toBe("v");
  });

  test("an unknown outcome is distinguished from a failure", async () => {
    server.node.situation.nextWriteFails = new ConcordError("CONCORD_OUTCOME_UNKNOWN");
    await expect(kv.put("k", "v")).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN", outcome: "unknown" });
  });
});

describe("invalid input is rejected with a one-line error and no effect", () => {
  test.each<[string, Call, string?]>([
    ["empty key", { method: "GET", path: "/api/v1/kv/" }, "CONCORD_KEY_EMPTY"],
    ["key of 1025 bytes", { method: "PUT", path: `/api/v1/kv/${"k".repeat(1025)}`, body: "v" }],
    ["truncated escape", { method: "GET", path: "/api/v1/kv/%" }],
    ["invalid escape", { method: "GET", path: "/api/v1/kv/%zz" }],
    ["unknown parameter", { method: "GET", path: "/api/v1/kv?offset=1" }],
    ["parameter named after a prototype property", { method: "GET", path: "/api/v1/kv?__proto__=1" }],
    ["parameter in brackets", { method: "GET", path: "/api/v1/kv?limit[]=1" }],
    ["repeated parameter", { method: "GET", path: "/api/v1/kv?limit=1&limit=2" }],
    ["a negative bound", { method: "GET", path: "/api/v1/kv/k?maxStalenessMs=-1" }],
    ["a non-numeric bound", { method: "GET", path: "/api/v1/kv?minRevision=new" }],
    ["consistency in uppercase", { method: "GET", path: "/api/v1/kv/k?consistency=STRONG" }],
    ["limit below one", { method: "GET", path: "/api/v1/kv?limit=0" }],
    ["limit above the maximum", { method: "GET", path: "/api/v1/kv?limit=1000000000" }],
    ["negative revision", { method: "GET", path: "/api/v1/kv/k?revision=-1" }],
    ["forged cursor", { method: "GET", path: "/api/v1/kv?cursor=AAAA" }],
    ["parameter of another method", { method: "PUT", path: "/api/v1/kv/k?ttl=1", body: "v" }],
    ["unsupported method", { method: "POST", path: "/api/v1/kv/k" }, "CONCORD_METHOD_NOT_ALLOWED"],
    ["unknown path", { method: "GET", path: "/api/v2/kv" }, "CONCORD_NOT_FOUND"],
    ["path with a dot segment", { method: "GET", path: "/api/v1/../v1/kv/k" }, "CONCORD_NOT_FOUND"],
    ["URL that is too long", { method: "GET", path: `/${"a".repeat(65_000)}` }, "CONCORD_URI_TOO_LONG"],
    [
      "value that is too large",
      { method: "PUT", path: "/api/v1/kv/k", body: Buffer.alloc(100_001) },
      "CONCORD_REQUEST_TOO_LARGE",
    ],
    [
      "compressed body",
      { method: "PUT", path: "/api/v1/kv/k", headers: { "content-encoding": "gzip" }, body: "x" },
      "CONCORD_UNSUPPORTED_MEDIA_TYPE",
    ],
    [
      "headers that are too large",
      { method: "GET", path: "/livez", headers: { x: "y".repeat(17_000) } },
      "CONCORD_HEADERS_TOO_LARGE",
    ],
  ])("%s", async (_what, call, code = "CONCORD_INVALID_ARGUMENT") => {
    const error = await rejection(call);
    expect(error.code).toBe(code);
    expect(error.message).not.toMatch(/\n|\.ts:|node_modules/);
    expect(server.node.info().revision).toBe(1);
  });

  test("a body is rejected by its declared length before it is read [C61]", async () => {
    const response = await raw("PUT /api/v1/kv/k HTTP/1.1\r\nContent-Length: 99999999");
    expect(statusOf(response)).toBe(413);
    const expecting = await raw("PUT /api/v1/kv/k HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 99999999");
    expect(expecting).not.toContain("100 Continue");
    expect(statusOf(expecting)).toBe(413);
  });

  test("an endless chunked body is aborted at the limit [C67]", async () => {
    const chunk = `10000\r\n${"x".repeat(65_536)}\r\n`;
    expect(statusOf(await raw("PUT /api/v1/kv/k HTTP/1.1\r\nTransfer-Encoding: chunked", chunk + chunk))).toBe(413);
  });

  test.each([
    ["not HTTP", "\x16\x03\x01hello\r\n\r\n"],
    ["unknown transfer encoding", "PUT /api/v1/kv/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: xchunked\r\n\r\nabc"],
    ["folded header", "GET /livez HTTP/1.1\r\nHost: x\r\nA: b\r\n c\r\n\r\n"],
    ["no Host", "GET /livez HTTP/1.1\r\n\r\n"],
  ])("%s: responds with 400 and closes the connection [C67] [C74]", async (_what, bytes) => {
    expect(statusOf(await rawExchange(server.port, bytes))).toBe(400);
    expect(server.node.info().revision).toBe(1);
  });

  test("TRACE and OPTIONS get 405, CONNECT opens no tunnel, and the process keeps running [C69]", async () => {
    expect(statusOf(await raw("TRACE /livez HTTP/1.1"))).toBe(405);
    expect(statusOf(await raw("OPTIONS /api/v1/kv/k HTTP/1.1"))).toBe(405);
    expect(await raw("CONNECT example.org:443 HTTP/1.1")).not.toContain(" 200 ");
    expect((await http.call({ method: "GET", path: "/livez" })).body.toString()).toBe("ok");
  });

  test("a connection that sends only part of a method causes no busy loop, and others are served", async () => {
    const socket = connect(server.port, "127.0.0.1");
    await new Promise((resolve) => socket.write("P", resolve));
    await kv.put("k", "v");
    socket.write("UT /api/v1/kv/slow HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 1\r\n\r\nv");
    await new Promise((resolve) => socket.on("close", resolve).resume());
    expect((await kv.get("slow")).valueText).toBe("v");
  });
});

describe("admin API", () => {
  test("AdminClient works against the real API", async () => {
    await using admin = new AdminClient(server.url);
    expect(await admin.status()).toMatchObject({ state: "running", role: "leader", name: "a", version: "0.0.0-test" });
    const added = await admin.addLearner({ name: "b", peerUrls: ["http://127.0.0.1:1"] });
    expect(added.members.map((member) => [member.name, member.learner])).toEqual([
      ["a", false],
      ["b", true],
    ]);
    await admin.promote("b");
    expect((await admin.remove("00000000000000b2")).members).toHaveLength(1);
    expect(await admin.transfer()).toEqual({ leaderId: "00000000000000a1" });
    expect((await admin.hash()).revision).toBe(1);
    const chunks: Buffer[] = [];
    await kv.put("k", "v");
    for await (const chunk of await admin.snapshot()) chunks.push(chunk as Buffer);
    expect(Buffer.concat(chunks).length).toBeGreaterThan(0);
    const failures = [
      admin.remove("00000000000000ff"),
      admin.promote("not-an-id"),
      admin.addLearner({ name: "c", peerUrls: [""] }),
      admin.addLearner({ name: "c", peerUrls: ["http://127.0.0.1:1/path"] }),
      admin.grant({ clusterId: "0".repeat(16), clusterUid: "u", size: 1, memberName: "a" }),
      admin.grant({ clusterId: "0".repeat(16), clusterUid: "u", size: 1, memberName: "somebody-else" }),
    ];
    const outcomes = await Promise.allSettled(failures);
    const codes = outcomes.map((each) => (each.status === "rejected" ? (each.reason as ConcordError).code : "none"));
    expect(codes).toEqual([
      "CONCORD_MEMBER_NOT_FOUND",
      "CONCORD_MEMBER_NOT_FOUND",
      "CONCORD_MEMBER_URLS_INVALID",
      "CONCORD_MEMBER_URLS_INVALID",
      "CONCORD_ALREADY_FOUNDED",
      "CONCORD_INVALID_ARGUMENT",
    ]);
  });

  test.each<[string, Record<string, string>, string, string]>([
    ["form content", { "content-type": "text/plain" }, '{"to":""}', "CONCORD_UNSUPPORTED_MEDIA_TYPE"],
    ["a body that is not JSON", { "content-type": "application/json" }, '{"to":', "CONCORD_INVALID_ARGUMENT"],
    ["an unknown field", { "content-type": "application/json" }, '{"to":"","x":1}', "CONCORD_INVALID_ARGUMENT"],
    ["__proto__", { "content-type": "application/json" }, '{"to":"","__proto__":{}}', "CONCORD_INVALID_ARGUMENT"],
    [
      "another site's origin",
      { "content-type": "application/json", origin: "http://evil.example" },
      '{"to":""}',
      "CONCORD_PERMISSION_DENIED",
    ],
    [
      "another site's host name",
      { "content-type": "application/json", host: "evil.example" },
      '{"to":""}',
      "CONCORD_PERMISSION_DENIED",
    ],
  ])("a transfer with %s is rejected", async (_what, headers, body, code) => {
    expect((await rejection({ method: "POST", path: "/admin/v1/transfer", headers, body })).code).toBe(code);
  });

  test("AdminClient reports an unreachable server, and one that disconnects", async () => {
    await server.close();
    await using admin = new AdminClient(server.url);
    await expect(admin.status()).rejects.toMatchObject({ code: "CONCORD_UNREACHABLE", retryable: true });
    await expect(admin.transfer()).rejects.toMatchObject({ code: "CONCORD_UNREACHABLE", outcome: "failed" });
  });
});

describe("probes and metrics", () => {
  const status = async (base: string, path: string): Promise<[number, string]> => {
    const response = await fetch(base + path);
    return [response.status, await response.text()];
  };

  test("a member is live without a quorum, but ready only with one", async () => {
    expect(await status(server.url, "/readyz")).toEqual([200, "ok"]);
    server.node.situation.leaderless = true;
    expect(await status(server.url, "/livez")).toEqual([200, "ok"]);
    expect(await status(server.url, "/startupz")).toEqual([200, "ok"]);
    const [code, text] = await status(server.url, "/readyz?verbose");
    expect(code).toBe(503);
    expect(text).toBe(
      "[+]running ok\n[+]staying ok\n[-]leader failed: no leader is known\n[-]linearizable-read failed: no leader\n",
    );
    // Probes written for etcd use this form.
    expect(await status(server.url, "/readyz?exclude=linearizable_read&verbose")).toEqual([
      200,
      "[+]running ok\n[+]staying ok\n",
    ]);
    expect(await status(server.url, "/livez?exclude=NOSPACE")).toEqual([200, "ok"]);
    expect((await status(server.url, "/readyz?exclude=non_learner"))[0]).toBe(503);
    expect(await status(server.url, "/health")).toEqual([503, '{"health":"false","reason":"RAFT NO LEADER"}']);
    expect(await status(server.url, "/health?serializable=true")).toEqual([200, '{"health":"true","reason":""}']);
  });

  test("a waiting member is started and live, but not ready", async () => {
    server.node.situation.state = "waiting";
    const codes = await Promise.all(
      ["/livez", "/startupz", "/readyz"].map(async (path) => (await status(server.url, path))[0]),
    );
    expect(codes).toEqual([200, 200, 503]);
    server.node.situation.state = "failed";
    expect((await status(server.url, "/livez"))[0]).toBe(503);
  });

  test("/version returns etcd's JSON format", async () => {
    expect(await status(server.url, "/version")).toEqual([
      200,
      '{"etcdserver":"3.6.0","etcdcluster":"3.6.0","storage":"3.6.0"}',
    ]);
  });

  test("request metrics have a fixed set of labels, and the metrics address serves nothing else [C50] [C98]", async () => {
    await kv.put("secret-key", "v");
    await rejection({ method: "GET", path: "/made-up-path" });
    const [code, text] = await status(server.metricsUrl, "/metrics");
    expect(code).toBe(200);
    expect(text).toContain("concord_store_revision 2");
    expect(text).toContain('concord_requests_total{door="http",operation="kv",status="200"} 1');
    expect(text).toContain('concord_requests_total{door="http",operation="other",status="404"} 1');
    expect(text).not.toMatch(/secret-key|made-up-path/);
    expect((await status(server.metricsUrl, "/api/v1/kv/secret-key"))[0]).toBe(404);
    expect((await status(server.metricsUrl, "/admin/v1/status"))[0]).toBe(404);
    expect((await status(server.metricsUrl, "/readyz"))[0]).toBe(200);
  });
});
