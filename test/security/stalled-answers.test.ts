import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type IncomingMessage, request as plainRequest } from "node:http";
import type { IncomingHttpHeaders } from "node:http2";
import { request as secureRequest } from "node:https";
import { connect } from "node:net";
import type { Readable } from "node:stream";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { randomBytes } from "node:crypto";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { STALLED_ANSWER_MS, STALLED_ANSWERS_MAX } from "../../node/api/http/stalled-answers.ts";
import { Http2Client } from "../support/http2-client.ts";
import { openDoors } from "../support/open-doors.ts";
import { serverTls } from "../support/server-tls.ts";
import { put } from "../support/session-tester.ts";

// The test moves the member's intervals, and all else is real. A socket in the file system has small buffers that do not
// grow, so an answer of a few megabytes has to wait for its reader.

const MIB = 1 << 20;
const ROWS = 8;
const ALL = { key: "AA==", range_end: "AA==" };

type Answer = Readable & { readonly headers: IncomingHttpHeaders };
type Ask = (path: string, body?: object) => Promise<Answer>;
type Protocol = "HTTP/1.1" | "HTTP/1.1 with TLS" | "HTTP/2";

/** @returns How to get an answer that has begun, and is not read. */
async function openFull(protocol: Protocol): Promise<Ask> {
  const scheme = protocol === "HTTP/1.1 with TLS" ? "unixs" : "unix";
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const directory = mkdtempSync(join(tmpdir(), "concord-stall-"));
  const socketPath = join(directory, "s");
  const secure = scheme === "unixs" ? await serverTls() : undefined;
  const doors = await openDoors({
    listenClientUrls: [`${scheme}://${socketPath}`],
    clusterUid: "",
    watchProgressNotifyIntervalMs: 600_000,
    ...(secure === undefined ? {} : { tls: secure.tls }),
  });
  onTestFinished(async () => {
    await doors.close();
    vi.useRealTimers();
    rmSync(directory, { recursive: true, force: true });
  });
  for (let at = 0; at < ROWS; at += 1) await doors.node.propose(put(`k${at}`, randomBytes(MIB)));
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

function overHttp2(socketPath: string): Ask {
  const client = new Http2Client("http://localhost", { createConnection: () => connect(socketPath) });
  return async (path, body) => {
    const stream =
      body === undefined ? client.open(`GET ${path}`) : client.open(`POST ${path}`).end(JSON.stringify(body));
    const [headers] = (await once(stream, "response")) as [IncomingHttpHeaders];
    expect(headers[":status"]).toBe(200);
    return Object.assign(stream, { headers });
  };
}

/** Reads at least so many bytes, or what is left. Rejects when the answer was cut. */
async function read(answer: Answer, bytes = Number.POSITIVE_INFINITY): Promise<number> {
  let count = 0;
  for await (const chunk of answer.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    count += chunk.length;
    if (count >= bytes) break;
  }
  return count;
}

/** Starts as many responses as may stay stalled. */
function stallFew(ask: Ask): Promise<Answer[]> {
  return Promise.all(Array.from({ length: STALLED_ANSWERS_MAX }, async () => ask("/api/v1/kv/k0")));
}

describe.each(["HTTP/1.1", "HTTP/1.1 with TLS", "HTTP/2"] as const)("a response over %s", (protocol) => {
  test("that is not read is aborted, except for the newest few [C88]", async () => {
    const ask = await openFull(protocol);
    const oldest = [await ask("/api/v1/kv?prefix=k"), await ask("/v3/kv/range", ALL)];
    const newest = await stallFew(ask);
    await vi.advanceTimersByTimeAsync(2 * STALLED_ANSWER_MS);
    for (const answer of oldest) await expect(read(answer)).rejects.toThrow(/aborted|NGHTTP2_INTERNAL_ERROR/);
    for (const answer of newest) expect(await read(answer)).toBeGreaterThan(MIB);
  });

  test("that is read slowly may take longer than the limit, also if it is one write [C88]", async () => {
    const ask = await openFull(protocol);
    const answer = await ask("/v3/kv/range", ALL);
    await stallFew(ask);
    let count = 0;
    for (let pauses = 0; pauses < 4; pauses += 1) {
      await vi.advanceTimersByTimeAsync(STALLED_ANSWER_MS * 0.9);
      count += await read(answer, MIB);
    }
    expect(count + (await read(answer))).toBe(Number(answer.headers["content-length"]));
  });
});

test.each(["HTTP/1.1", "HTTP/2"] as const)(
  "watches and backups over %s wait for their reader [C88]",
  async (protocol) => {
    const ask = await openFull(protocol);
    const answers = [
      await ask("/api/v1/watch?prefix=k&revision=1"),
      await ask("/v3/watch", { create_request: { ...ALL, start_revision: 1 } }),
      await ask("/admin/v1/snapshot"),
    ];
    await stallFew(ask);
    await vi.advanceTimersByTimeAsync(3 * STALLED_ANSWER_MS);
    for (const answer of answers) expect(await read(answer, ROWS * MIB)).toBeGreaterThanOrEqual(ROWS * MIB);
  },
);
