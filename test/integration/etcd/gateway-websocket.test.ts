import { randomBytes } from "node:crypto";
import { on, once } from "node:events";
import { describe, expect, onTestFinished, test } from "vitest";
import { type ClientOptions, WebSocket } from "ws";
import { startTestServer, type TestServer } from "../../support/test-server.ts";
import { put } from "../../support/session-tester.ts";
import { enableAuth, serverForTest } from "../fixtures.ts";

const K = "aw==";
const WATCH_K = { create_request: { key: K } };
const CREATED = { result: { created: true } };

const open: typeof serverForTest = (options) => serverForTest({ clusterUid: "", ...options });

/** Opens a socket and sends `first`. Rejects with the status if the handshake fails. */
async function call(url: string, first: object | string, options: ClientOptions = {}, protocols: string[] = []) {
  const socket = new WebSocket(url.replace("http", "ws"), protocols, options);
  onTestFinished(() => socket.terminate());
  const messages = on(socket, "message");
  const closed = new Promise<number>((resolve) => socket.once("close", resolve));
  await once(socket, "open");
  const send = (message: object | string): void =>
    socket.send(typeof message === "string" ? message : JSON.stringify(message));
  const next = async (): Promise<unknown> => {
    const [data, isBinary] = (await messages.next()).value as [Buffer, boolean];
    expect([isBinary, data.includes("\n")]).toEqual([false, false]);
    return JSON.parse(data.toString());
  };
  send(first);
  return { socket, send, next, closed };
}

async function metric({ metricsUrl }: TestServer, name: string): Promise<number> {
  const text = await (await fetch(`${metricsUrl}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\d+)`, "m").exec(text)?.[1]);
}

describe("methods", () => {
  test.each(["/v3", "/v3beta"])(
    "a watch at %s accepts requests and sends changes until it is closed",
    async (prefix) => {
      const server = await open();
      const watch = await call(`${server.url}${prefix}/watch`, WATCH_K);
      expect(await watch.next()).toMatchObject(CREATED);
      await fetch(`${server.url}${prefix}/kv/put`, { method: "POST", body: JSON.stringify({ key: K, value: "dg==" }) });
      expect(await watch.next()).toMatchObject({ result: { events: [{ kv: { key: K, value: "dg==" } }] } });
      watch.send(WATCH_K);
      expect(await watch.next()).toMatchObject({ result: { created: true, watch_id: "1" } });
      watch.socket.close();
      await expect.poll(() => metric(server, "concord_watches_open")).toBe(0);
    },
  );

  test("leases, elections and snapshots stream too, and a unary method responds once", async () => {
    const { url } = await open();
    const grant = await call(`${url}/v3/lease/grant`, { ID: 7, TTL: 600 });
    expect([await grant.next(), await grant.closed]).toMatchObject([{ ID: "7" }, 1000]);
    const renewals = await call(`${url}/v3/lease/keepalive`, { ID: 7 });
    renewals.send({ ID: 7 });
    const renewed = { result: { ID: "7", TTL: "600" } };
    expect([await renewals.next(), await renewals.next()]).toMatchObject([renewed, renewed]);
    const observer = await call(`${url}/v3/election/observe`, { name: K });
    await call(`${url}/v3/election/campaign`, { name: K, lease: 7, value: "dg==" });
    expect(await observer.next()).toMatchObject({ result: { kv: { value: "dg==" } } });
    const snapshot = await call(`${url}/v3/maintenance/snapshot`, {});
    expect([await snapshot.next(), await snapshot.closed]).toMatchObject([
      { result: { blob: expect.any(String) } },
      1000,
    ]);
  });

  test("a client that stops reading pauses its watch, and then gets each large change as one message", async () => {
    const server = await open();
    const watch = await call(`${server.url}/v3/watch`, WATCH_K);
    await watch.next();
    watch.socket.pause();
    const values = Array.from({ length: 12 }, () => randomBytes(1_000_000));
    for (const value of values) await server.node.propose(put("k", value));
    watch.socket.resume();
    const received: string[] = [];
    while (received.length < values.length) {
      const { result } = (await watch.next()) as { result: { events: { kv: { value: string } }[] } };
      received.push(...result.events.map(({ kv }) => kv.value));
    }
    expect(received.map((text, at) => text === values[at]?.toString("base64"))).toEqual(values.map(() => true));
  });

  test("a member that stops ends the watch with an error, and closes the socket", async () => {
    const server = await startTestServer();
    const watch = await call(`${server.url}/v3/watch`, WATCH_K);
    await watch.next();
    await server.close();
    expect([await watch.next(), await watch.closed]).toMatchObject([{ error: { code: 14 } }, 1000]);
  });
});

describe("access and limits", () => {
  test("a token is accepted as a subprotocol, a cookie or a header", async () => {
    const server = await open();
    const text = await enableAuth(server);
    const range = async (headers: Record<string, string>, protocols: string[] = []): Promise<unknown> =>
      (await call(`${server.url}/v3/kv/range`, { key: K }, { headers }, protocols)).next();
    expect(await range({}, ["Bearer", text])).toHaveProperty("header");
    expect(await range({ cookie: `csrftoken=1; token=${text}` })).toHaveProperty("header");
    expect(await range({ authorization: text })).toHaveProperty("header");
    expect(await range({}, ["Bearer", "wrong"])).toMatchObject({ code: 16 });
    expect(await range({})).toMatchObject({ message: "etcdserver: user name is empty" });
  });

  test("pages from other origins are rejected in the handshake", async () => {
    const { url, port } = await open({ consoleOrigins: ["https://console.example"] });
    for (const origin of [url, "https://console.example"])
      expect(await (await call(`${url}/v3/watch`, WATCH_K, { origin })).next()).toMatchObject(CREATED);
    const rebound = { origin: `http://evil.example:${port}`, headers: { host: `evil.example:${port}` } };
    for (const options of [{ origin: "https://evil.example" }, { origin: "null" }, rebound])
      await expect(call(`${url}/v3/watch`, WATCH_K, options)).rejects.toThrow("403");
  });

  test("no socket opens at an unknown path, on the metrics port, or with the gateway disabled", async () => {
    const [{ url, metricsUrl }, without] = [await open(), await open({ enableGrpcGateway: false })];
    for (const each of [`${url}/v3/nothing`, `${metricsUrl}/v3/watch`, `${without.url}/v3/watch`])
      await expect(call(each, WATCH_K)).rejects.toThrow("404");
  });

  test("an incomplete message counts against the memory for requests until its socket closes", async () => {
    const server = await open();
    const { socket } = await call(`${server.url}/v3/watch`, WATCH_K);
    const used = (): Promise<number> => metric(server, "concord_request_memory_bytes");
    socket.send(" ".repeat(1_000_000), { fin: false });
    await expect.poll(used).toBeGreaterThan(800_000);
    socket.terminate();
    await expect.poll(used).toBe(0);
  });

  test("an invalid or oversized message closes its socket", async () => {
    const { url } = await open({ maxRequestBytes: 1000 });
    const invalid = await call(`${url}/v3/watch`, "watch k");
    expect([await invalid.next(), await invalid.closed]).toMatchObject([{ code: 3 }, 1000]);
    const large = await call(`${url}/v3/watch`, { create_request: { key: "a".repeat(1_200_000) } });
    expect(await large.next()).toMatchObject({ message: expect.stringContaining("too large") });
    expect(await (await call(`${url}/v3/watch`, " ".repeat(2_000_000))).closed).toBe(1009);
  });
});
