import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:http2";
import { connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { GATEWAY_PATHS } from "../../../node/api/gateway/routes.ts";
import { ENDPOINT_GROUPS } from "../../../node/api/http/endpoints.ts";
import { KEEPALIVE_INTERVAL_MS } from "../../../node/api/http2-server.ts";
import { Http2Client, readUntil, resultOf } from "../../support/network/http2-client.ts";
import type { TestServer } from "../../support/test-server.ts";
import { serverTls } from "../../support/server-tls.ts";
import { put } from "../../support/session-tester.ts";
import { enableAuth, serverForTest } from "../fixtures.ts";

const GRPC = { "content-type": "application/grpc" };
const HEALTH_CHECK = "POST /grpc.health.v1.Health/Check";
const EMPTY_MESSAGE = Buffer.alloc(5);
const WATCH_K = JSON.stringify({ create_request: { key: "aw==" } });

async function open(
  options: Parameters<typeof serverForTest>[0] = {},
): Promise<{ member: TestServer; client: Http2Client }> {
  const server = await serverForTest({ clusterUid: "", ...options });
  return { member: server, client: new Http2Client(server.url) };
}

function fakeTimers(...toFake: ("setInterval" | "clearInterval" | "setTimeout" | "clearTimeout")[]): void {
  vi.useFakeTimers({ toFake });
  onTestFinished(() => void vi.useRealTimers());
}

describe("routes", () => {
  test("every route responds as it does over HTTP/1.1", async () => {
    const [{ member }, { client }] = [await open(), await open()];
    const endless = ["/api/v1/watch", "/admin/v1/log", "/v3/election/observe", "/v3/election/campaign"];
    const lines = [
      ...ENDPOINT_GROUPS.flatMap(({ endpoints }) => endpoints)
        .filter(({ path, isStream }) => isStream !== true && !endless.includes(path))
        .map(({ method, path }) => `${method} ${path.replaceAll(/\{\w+\}/g, "1")}`),
      ...GATEWAY_PATHS.filter((path) => !endless.includes(path)).map((path) => `POST ${path}`),
      "HEAD /version",
      "GET /nothing",
    ];
    const hopByHop = ["connection", "keep-alive", "transfer-encoding", "upgrade", ":status"];
    const names = (all: string[]): string[] => all.filter((name) => !hopByHop.includes(name)).sort();
    expect(lines.length).toBeGreaterThan(100);
    for (const line of lines) {
      const [method = "", path] = line.split(" ");
      const expected = await fetch(`${member.url}${path}`, { method, redirect: "manual" });
      await expected.arrayBuffer();
      const { status, headers } = await client.send(line, undefined, { "accept-encoding": "gzip, deflate" });
      expect([line, status, headers["content-type"] ?? null, names(Object.keys(headers))]).toEqual([
        line,
        expected.status,
        expected.headers.get("content-type"),
        names([...expected.headers.keys()]),
      ]);
    }
  });

  test("bodies larger than the flow-control windows work in both directions, on a connection shared with gRPC", async () => {
    const { member, client } = await open();
    const value = randomBytes(600_000).toString("hex");
    const puts = ["a", "b", "c"].map(async (key) => client.send(`PUT /api/v1/kv/${key}`, value));
    expect((await Promise.all(puts)).map(({ status }) => status)).toEqual([200, 200, 200]);
    const [listed, call] = await Promise.all([
      client.send("GET /api/v1/kv"),
      client.send(HEALTH_CHECK, EMPTY_MESSAGE, GRPC),
    ]);
    expect(listed.text.split(value)).toHaveLength(4);
    expect(call.headers).toMatchObject(GRPC);
    expect((await new Http2Client(member.metricsUrl).send("GET /metrics")).text).toContain(
      'concord_requests_total{door="http",operation="kv",status="200"}',
    );
  });

  test("addresses without gRPC serve their routes, and no others", async () => {
    const { member, client } = await open({ listenClientUrls: [], listenClientHttpUrls: ["http://127.0.0.1:0"] });
    expect((await client.send("PUT /api/v1/kv/k", "v")).status).toBe(200);
    expect((await client.send(HEALTH_CHECK, EMPTY_MESSAGE, GRPC)).status).toBe(404);
    expect((await new Http2Client(member.metricsUrl).send("GET /api/v1/kv/k")).status).toBe(404);
  });

  test("watches stream, and cancelling one does not affect the others on the connection", async () => {
    const { member, client } = await open();
    const [events, gateway] = [client.open("GET /api/v1/watch?prefix=k"), client.open("POST /v3/watch")];
    gateway.write(WATCH_K);
    await Promise.all([readUntil(events, "event: progress"), readUntil(gateway, '"created":true')]);
    await member.node.propose(put("k", "v"));
    await Promise.all([readUntil(events, "event: change"), readUntil(gateway, '"events"')]);
    const watches = async (): Promise<string | undefined> =>
      /^concord_watches_open (\d+)/m.exec((await client.send("GET /metrics")).text)?.[1];
    expect(await watches()).toBe("2");
    events.close(constants.NGHTTP2_CANCEL);
    gateway.destroy();
    await expect.poll(watches).toBe("0");
  });

  test("a client that expects 100-continue gets it", async () => {
    const { client } = await open();
    const stream = client.open("PUT /api/v1/kv/k", { expect: "100-continue" });
    await once(stream, "continue");
    expect((await resultOf(stream.end("v"))).status).toBe(200);
  });
});

describe("bad requests", () => {
  test("are rejected as over HTTP/1.1, and the connection serves the next one", async () => {
    const { client } = await open({ maxRequestBytes: 1000 });
    const cases: [line: string, headers: Record<string, string>, status: number][] = [
      [`GET /${"a".repeat(30_000)}`, {}, 414],
      [`GET /api/v1/kv?prefix=${"%61".repeat(1000)}`, { "x-large": "x".repeat(15_000) }, 200],
      ["GET /livez", { "x-large": "x".repeat(20_000) }, 431],
      ["FROB /livez", {}, 400],
      ["GET /api/v1/kv/\xff", {}, 400],
      ["GET /api/v1/kv/k", { ":authority": "evil.example" }, 403],
      ["GET /api/v1/kv/k", { ":authority": "localhost", host: "evil.example" }, 403],
      ["GET /api/v1/kv/k", { origin: "https://evil.example" }, 403],
      ["GET /api/v1/kv/k", { ":authority": "localhost:1", origin: "http://localhost:1" }, 404],
      ["POST /v3/kv/range", { origin: "https://evil.example" }, 403],
    ];
    for (const [line, headers, status] of cases)
      expect((await client.send(line, undefined, headers)).status, line.slice(0, 40)).toBe(status);
    for (const headers of [{}, { "content-length": 3_000_000 }])
      expect((await client.send("PUT /api/v1/kv/k", Buffer.alloc(3_000_000), headers)).status).toBe(413);
    expect((await client.send("GET /api/v1/kv/k")).status).toBe(404);
  });

  test("a truncated or late body writes nothing, and fails only its own request", async () => {
    const { client } = await open();
    fakeTimers("setTimeout", "clearTimeout");
    const [cancelled, late] = [client.open("PUT /api/v1/kv/k"), client.open("PUT /api/v1/kv/k")];
    const short = client.open("PUT /api/v1/kv/k", { "content-length": 10 }).end("part");
    for (const stream of [cancelled, late]) stream.write("part");
    await client.roundTrip();
    cancelled.destroy(new Error("The client gives up"));
    const result = resultOf(late);
    await vi.advanceTimersByTimeAsync(60_000);
    expect((await result).status).toBe(408);
    await once(late.end("rest"), "close");
    expect(short.rstCode).toBe(constants.NGHTTP2_PROTOCOL_ERROR);
    expect((await client.send("GET /api/v1/kv/k")).status).toBe(404);
  });

  test("a client that is still sending gets its rejection before its stream is reset", async () => {
    const { client } = await open({ maxRequestBytes: 1000 });
    fakeTimers("setTimeout", "clearTimeout");
    const upload = client.open("PUT /api/v1/kv/k", { "content-length": 3_000_000 });
    expect((await resultOf(upload)).status).toBe(413);
    await client.roundTrip();
    expect(upload.closed).toBe(false);
    vi.advanceTimersByTime(1000);
    await once(upload, "close");
    expect(upload.rstCode).toBe(constants.NGHTTP2_NO_ERROR);
  });

  test("a filter in a body without a length is not ignored", async () => {
    const { member, client } = await open();
    await member.node.propose(put("k", "{}"));
    const stream = client.session.request(
      { ":method": "DELETE", ":path": "/api/v1/kv?prefix=k" },
      { endStream: false },
    );
    expect((await resultOf(stream.end('where={"/a":1}'))).status).toBe(400);
    expect((await client.send("GET /api/v1/kv/k")).status).toBe(200);
  });

  test("each request on a connection is authenticated by its own token", async () => {
    const { member, client } = await open();
    const token = await enableAuth(member);
    expect((await client.send("PUT /api/v1/kv/k", "v", { authorization: `Bearer ${token}` })).status).toBe(200);
    expect((await client.send("GET /api/v1/kv/k")).status).toBe(401);
  });
});

test("with TLS, a client that offers both protocols gets h2, and needs the same certificate", async () => {
  const { tls, ca, client: certificate } = await serverTls();
  const server = await serverForTest({ tls });
  const offeringBoth = (displayed: object): Http2Client => {
    const options = { host: "127.0.0.1", port: server.port, servername: "localhost", ca, ...displayed };
    const createConnection = () => connectTls({ ...options, ALPNProtocols: ["http/1.1", "h2"] });
    return new Http2Client(server.url, { createConnection });
  };
  const [trusted, anonymous] = [offeringBoth(certificate), offeringBoth({})];
  expect((await trusted.send("PUT /api/v1/kv/k", "v")).status).toBe(200);
  expect((await trusted.send(HEALTH_CHECK, EMPTY_MESSAGE, GRPC)).headers).toMatchObject(GRPC);
  expect((await trusted.send("GET /admin/v1/status")).status).toBe(403);
  const rejected = await anonymous.send("GET /api/v1/kv/k");
  expect([rejected.status, rejected.text]).toEqual([401, expect.stringContaining("a client certificate is required")]);
  expect((await anonymous.send(HEALTH_CHECK, EMPTY_MESSAGE, GRPC)).headers["grpc-status"]).toBe("16");
});

describe("connections", () => {
  test("draining completes the requests in flight, ends watches, and keeps the metrics port open", async () => {
    const { member, client } = await open();
    const probe = new Http2Client(member.metricsUrl);
    const [upload, watch] = [client.open("PUT /api/v1/kv/k"), client.open("GET /api/v1/watch?prefix=k")];
    await Promise.all([readUntil(watch, "progress"), probe.send("GET /livez")]);
    const [goAway, watchEnded] = [once(client.session, "goaway"), once(watch.resume(), "end")];
    const drained = member.drain(30_000);
    expect((await goAway).slice(0, 2)).toEqual([constants.NGHTTP2_NO_ERROR, 2 ** 31 - 1]);
    expect((await resultOf(upload.end("v"))).status).toBe(200);
    await Promise.all([watchEnded, drained]);
    expect((await probe.send("GET /readyz")).status).toBe(503);
  });

  test("an HTTP client is never pinged, and is closed only when it has been idle", async () => {
    fakeTimers("setInterval", "clearInterval");
    const { client } = await open({ watchProgressNotifyIntervalMs: 600_000 });
    const watch = client.open("GET /api/v1/watch?prefix=k");
    await readUntil(watch, "progress");
    // The client cannot respond to a ping in between, like a program that does not read.
    vi.advanceTimersByTime(5 * KEEPALIVE_INTERVAL_MS);
    watch.close(constants.NGHTTP2_CANCEL);
    await client.roundTrip();
    vi.advanceTimersByTime(3 * KEEPALIVE_INTERVAL_MS);
    expect((await client.send("GET /livez")).status).toBe(200);
    const goAway = once(client.session, "goaway");
    vi.advanceTimersByTime(4 * KEEPALIVE_INTERVAL_MS);
    expect((await goAway)[0]).toBe(constants.NGHTTP2_NO_ERROR);
  });
});
