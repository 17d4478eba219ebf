import { once } from "node:events";
import { type IncomingMessage, request as plainRequest } from "node:http";
import type { IncomingHttpHeaders } from "node:http2";
import { request as secureRequest } from "node:https";
import { connect } from "node:net";
import type { Readable } from "node:stream";
import { join } from "node:path";
import { randomBytes } from "node:crypto";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { STALLED_RESPONSE_MS, STALLED_RESPONSES_MAX } from "../../node/api/http/stalled-responses.ts";
import { Http2Client } from "../support/network/http2-client.ts";
import { startTestServer } from "../support/test-server.ts";
import { serverTls } from "../support/server-tls.ts";
import { put } from "../support/session-tester.ts";
import { temporaryFolder } from "../support/folder.ts";

// Only the member's intervals use fake timers. A Unix socket has small buffers that do not grow, so a response of a few
// megabytes has to wait for its reader.

const MIB = 1 << 20;
const ROWS = 8;
const ALL = { key: "AA==", range_end: "AA==" };

type Reply = Readable & { readonly headers: IncomingHttpHeaders };
type Query = (path: string, body?: object) => Promise<Reply>;
type Protocol = "HTTP/1.1" | "HTTP/1.1 with TLS" | "HTTP/2";

/** Starts a server with large values. The returned function starts a response and does not read it. */
async function openFull(protocol: Protocol): Promise<Query> {
  const scheme = protocol === "HTTP/1.1 with TLS" ? "unixs" : "unix";
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const directory = temporaryFolder();
  const socketPath = join(directory, "s");
  const secure = scheme === "unixs" ? await serverTls() : undefined;
  const server = await startTestServer({
    listenClientUrls: [`${scheme}://${socketPath}`],
    clusterUid: "",
    watchProgressNotifyIntervalMs: 600_000,
    ...(secure === undefined ? {} : { tls: secure.tls }),
  });
  onTestFinished(async () => {
    await server.close();
    vi.useRealTimers();
  });
  for (let at = 0; at < ROWS; at += 1) await server.node.propose(put(`k${at}`, randomBytes(MIB)));
  if (protocol === "HTTP/2") return overHttp2(socketPath);
  return async (path, body) => {
    const options = { socketPath, path, method: body === undefined ? "GET" : "POST", agent: false };
    const request =
      secure === undefined ? plainRequest(options) : secureRequest({ ...options, ca: secure.ca, ...secure.client });
    onTestFinished(() => void request.destroy());
    request.on("error", () => undefined).end(JSON.stringify(body));
    const [answer] = (await once(request, "response")) as [IncomingMessage];
    expect(answer.statusCode).toBe(200);
    return answer;
  };
}

function overHttp2(socketPath: string): Query {
  const client = new Http2Client("http://localhost", { createConnection: () => connect(socketPath) });
  return async (path, body) => {
    const stream =
      body === undefined ? client.open(`GET ${path}`) : client.open(`POST ${path}`).end(JSON.stringify(body));
    const [headers] = (await once(stream, "response")) as [IncomingHttpHeaders];
    expect(headers[":status"]).toBe(200);
    return Object.assign(stream, { headers });
  };
}

/** Reads at least `bytes`, or to the end. Rejects if the response was aborted. */
async function read(response: Reply, bytes = Number.POSITIVE_INFINITY): Promise<number> {
  let count = 0;
  for await (const chunk of response.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    count += chunk.length;
    if (count >= bytes) break;
  }
  return count;
}

/** Starts as many responses as may stay stalled. */
function stallFew(request: Query): Promise<Reply[]> {
  return Promise.all(Array.from({ length: STALLED_RESPONSES_MAX }, async () => request("/api/v1/kv/k0")));
}

describe.each(["HTTP/1.1", "HTTP/1.1 with TLS", "HTTP/2"] as const)("a response over %s", (protocol) => {
  test("that is not read is aborted, except for the newest few [C88]", async () => {
    const request = await openFull(protocol);
    const oldest = [await request("/api/v1/kv?prefix=k"), await request("/v3/kv/range", ALL)];
    const newest = await stallFew(request);
    await vi.advanceTimersByTimeAsync(2 * STALLED_RESPONSE_MS);
    for (const response of oldest) await expect(read(response)).rejects.toThrow(/aborted|NGHTTP2_INTERNAL_ERROR/);
    for (const response of newest) expect(await read(response)).toBeGreaterThan(MIB);
  });

  test("that is read slowly may take longer than the limit, even if it is a single write [C88]", async () => {
    const request = await openFull(protocol);
    const response = await request("/v3/kv/range", ALL);
    await stallFew(request);
    let count = 0;
    for (let pauses = 0; pauses < 4; pauses += 1) {
      await vi.advanceTimersByTimeAsync(STALLED_RESPONSE_MS * 0.9);
      count += await read(response, MIB);
    }
    expect(count + (await read(response))).toBe(Number(response.headers["content-length"]));
  });
});

test.each(["HTTP/1.1", "HTTP/2"] as const)(
  "watches and backups over %s wait for their reader [C88]",
  async (protocol) => {
    const request = await openFull(protocol);
    const responses = [
      await request("/api/v1/watch?prefix=k&revision=1"),
      await request("/v3/watch", { create_request: { ...ALL, start_revision: 1 } }),
      await request("/admin/v1/snapshot"),
    ];
    await stallFew(request);
    await vi.advanceTimersByTimeAsync(3 * STALLED_RESPONSE_MS);
    for (const response of responses) expect(await read(response, ROWS * MIB)).toBeGreaterThanOrEqual(ROWS * MIB);
  },
);
