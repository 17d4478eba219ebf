import { on, once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type ClientOptions, WebSocket } from "ws";
import type { HistoryEvent } from "../../../hub/history/model/schema.ts";
import { ConcordError } from "../../../common/errors.ts";
import { Child } from "../../support/child.ts";
import { startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { proxyOf } from "../../support/hub/servers.ts";

let hub: TestHub;
beforeAll(async () => void (hub = await startTestHub({ api: { allowOrigins: ["https://app.example.org"] } })));
afterAll(() => hub[Symbol.asyncDispose]());

const report = (person: string, text: string) => hub.engine.append(person, [{ text }]);

async function eventStream(url: string, headers = {}) {
  const request = get(url, { agent: false, headers: { authorization: `Bearer ${hub.token}`, ...headers } });
  onTestFinished(() => void request.destroy());
  const [response] = (await once(request, "response")) as [IncomingMessage];
  const stream = { response: response.on("error", () => undefined), text: "" };
  response.setEncoding("utf8").on("data", (chunk: string) => (stream.text += chunk));
  return stream;
}

async function webSocket(url: string, options: ClientOptions = {}) {
  const socket = new WebSocket(url, { headers: { authorization: `Bearer ${hub.token}` }, ...options });
  onTestFinished(() => socket.terminate());
  const messages = on(socket, "message");
  const closed = new Promise((resolve) => socket.on("close", (code, reason) => resolve([code, String(reason)])));
  await once(socket, "open");
  return {
    socket,
    closed,
    next: async () => JSON.parse(String(((await messages.next()).value as [Buffer])[0])) as HistoryEvent,
  };
}

// EventSource waits three seconds before it reconnects.
test("Node's EventSource misses nothing when it is disconnected before its first event", async () => {
  await report("browser", "before");
  const proxy = await proxyOf(hub);
  const script = `
    process.stdin.resume();
    const source = new EventSource(process.argv[1]);
    source.onopen = () => setImmediate(() => console.log("open"));
    source.onmessage = ({ data, lastEventId }) => console.log(lastEventId, JSON.parse(data).data.text);`;
  const url = `${proxy.url}/v1/people/browser/events?token=${await hub.personToken("browser")}`;
  await using child = Child.node(["--experimental-eventsource", "--no-warnings", "-e", script, url]);
  const lines = () => child.out.split("\n").slice(0, -1);
  await expect.poll(lines).toEqual(["open"]);
  proxy.cut();
  await report("browser", "missed");
  await expect.poll(lines).toContain("2 missed");
  await report("browser", "live");
  await expect.poll(() => lines().filter((line) => line !== "open")).toEqual(["2 missed", "3 live"]);
});

test("Last-Event-ID overrides after, and a quiet stream has heartbeats", async () => {
  for (const text of ["a", "b\nc"]) await report("resumed", text);
  const { url } = await hub.serve({ testing: { tickMs: 1 } });
  const stream = await eventStream(`${url}/v1/people/resumed/events?after=0`, { "last-event-id": "1" });
  expect(stream.response.headers["content-type"]).toBe("text/event-stream");
  await expect.poll(() => stream.text).toMatch(/\n\n:\n\n$/);
  await expect
    .poll(() => stream.text.replaceAll("\n:\n", ""))
    .toMatch(/^id: 1\n\nid: 2\ndata: \{"type":"message.stored".*"b\\nc".*\n\n$/);
});

test("a WebSocket catches up, goes on live, and is closed when it sends data", async () => {
  await report("socket", "a");
  const url = `${hub.url}/v1/people/socket/events?after=0&token=${await hub.personToken("socket")}`;
  const { socket, next, closed } = await webSocket(url, {
    headers: { "x-request-id": "socket" },
    origin: "https://app.example.org",
  });
  expect(await next()).toMatchObject({ type: "message.stored", data: { text: "a" } });
  await report("socket", "b");
  expect(await next()).toMatchObject({ type: "message.stored", data: { text: "b" } });
  socket.send("hello");
  expect(await closed).toEqual([1003, "This stream accepts no messages"]);
  expect(await hub.finished("socket")).toMatchObject({ status: 101, rows: 2 });
});

test("a WebSocket handshake gets the same checks as any request", async () => {
  const url = `${hub.url}/v1/people/socket/events`;
  await expect(webSocket(url, { headers: {} })).rejects.toThrow("401");
  await expect(webSocket(url, { origin: "https://other.example.org" })).rejects.toThrow("403");
  await expect(webSocket(`${url}?after=x`)).rejects.toThrow("400");
  await expect(webSocket(`${url}/other`)).rejects.toThrow("404");
  const withoutKey = await eventStream(url, { connection: "upgrade", upgrade: "websocket" });
  await expect.poll(() => withoutKey.text).toContain("Sec-WebSocket-Key");
  await expect.poll(() => hub.engine.status().followers).toBe(0);
});

test("followers that stop reading are disconnected", async () => {
  const { url } = await hub.serve({ testing: { tickMs: 5 } });
  const events = `${url}/v1/people/slow/events`;
  (await eventStream(events, { "x-request-id": "slow-1" })).response.pause();
  const headers = { authorization: `Bearer ${hub.token}`, "x-request-id": "slow-2" };
  (await webSocket(events, { headers })).socket.pause();
  const batch = Array.from({ length: 8 }, () => ({ text: "a".repeat(250_000) }));
  while (hub.engine.status().followers > 0) await hub.engine.append("slow", batch);
  for (const id of ["slow-1", "slow-2"])
    expect(await hub.finished(id)).toMatchObject({ code: "CONCORD_REQUEST_TOO_SLOW" });
});

test("streams end when their token expires", async () => {
  const { url } = await hub.serve({ testing: { tickMs: 20 } });
  const authorization = `Bearer ${await hub.personToken("expiring", { ttlSeconds: 600 })}`;
  const stream = await eventStream(`${url}/v1/people/expiring/events`, { authorization });
  const { closed } = await webSocket(`${url}/v1/people/expiring/events`, { headers: { authorization } });
  const now = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 602_000);
  onTestFinished(() => now.mockRestore());
  expect(await closed).toEqual([1008, "CONCORD_TOKEN_INVALID"]);
  await expect.poll(() => stream.response.complete).toBe(true);
  expect(stream.text).toMatch(/event: problem\ndata: .*The token has expired/);
});

test("a stream ends when the periodic check of its token fails", async () => {
  const { url } = await hub.serve({ testing: { tickMs: 1 } });
  const { closed } = await webSocket(`${url}/v1/people/revoked/events`);
  const recheck = vi.spyOn(hub.access, "recheck").mockRejectedValue(new ConcordError("CONCORD_PERMISSION_DENIED"));
  onTestFinished(() => recheck.mockRestore());
  expect(await closed).toEqual([1008, "CONCORD_PERMISSION_DENIED"]);
});

test("closing the hub ends streams cleanly", async () => {
  const api = await hub.serve({ testing: { graceMs: 600_000 } });
  const stream = await eventStream(`${api.url}/v1/people/closing/events`);
  const { closed } = await webSocket(`${api.url}/v1/people/closing/events`);
  await api.close();
  expect(await closed).toEqual([1001, ""]);
  await expect.poll(() => [stream.response.complete, stream.text]).toEqual([true, "id: 0\n\n"]);
});
