import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { inspect } from "node:util";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import { VERSION } from "../../../common/package.ts";
import type { Exchange, HttpRequest } from "../../connectors/connector.ts";
import { HttpClient, parseJson } from "./http-client.ts";

function clientOf(isOnLoopback = true, allowAddresses: string[] = []) {
  const client = new HttpClient({ isOnLoopback, allowAddresses });
  onTestFinished(() => client.close());
  return client;
}

async function serve(handle: (response: ServerResponse, request: IncomingMessage) => unknown = (r) => r.end()) {
  const requests: { request: IncomingMessage; body: Buffer }[] = [];
  const sockets: Socket[] = [];
  const server = createServer((request, response) => {
    buffer(request).then(
      (body) => (requests.push({ request, body }), handle(response, request)),
      () => undefined,
    );
  }).on("connection", (socket) => sockets.push(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { host, url: `http://${host}`, requests, sockets, server };
}

const get = (url: string, more: Partial<HttpRequest> = {}): HttpRequest => ({ method: "GET", url, ...more });
const failure = (work: Promise<unknown>) => work.then(() => "no error", inspect);
const upload = (url: string, name = "a.bin", type = "a/b"): HttpRequest => ({
  method: "POST",
  url,
  form: { caption: "Grüße\r\n--", file: { fileId: "fi_1", name, type } },
});
const fileOf = (bytes: number, content: AsyncIterable<Uint8Array>) => ({
  openFile: (id: string) => Promise.resolve({ id, name: "", type: "", bytes, content }),
});

describe("requests", () => {
  it("runs an exchange on a kept connection", async () => {
    const { url, requests, sockets } = await serve((response) =>
      response.writeHead(418, { "X-Twice": ["a", "b"] }).end('\uFEFF{"id":122097329108006499}'),
    );
    function* exchange(): Exchange<unknown> {
      const { json } = yield get(`${url}/first?a=ü`);
      for (let at = 0; at < 5; at++) yield get(url);
      return yield { method: "POST", url, json };
    }
    expect(await clientOf().run(exchange(), {})).toMatchObject({ status: 418, headers: { "x-twice": "a, b" } });
    expect(requests[0]?.request.url).toBe("/first?a=%C3%BC");
    expect(requests[6]?.body.toString()).toBe('{"id":"122097329108006499"}');
    expect(requests[6]?.request.headers).toMatchObject({
      "user-agent": `concord/${VERSION}`,
      "content-type": "application/json",
    });
    expect(sockets.length).toBeLessThanOrEqual(2);
  });

  it("uses a new connection after the server has closed an idle one", async () => {
    const { url, requests, sockets } = await serve();
    const client = clientOf();
    for (let at = 1; at <= 10; at++) {
      expect(await client.request({ method: "POST", url, body: "x" }, {})).toMatchObject({ status: 200 });
      expect(requests).toHaveLength(at);
      await Promise.all(sockets.splice(0).map((socket) => once(socket.destroy(), "close")));
    }
  });

  it("sends an account's headers only to its own origin, and a URL's user as Basic authentication", async () => {
    const [own, other] = [await serve(), await serve()];
    const context = { account: { origin: own.url, headers: { "x-key": "k", authorization: "Provider" } } };
    const client = clientOf();
    await client.request(get(own.url, { headers: { Authorization: "Bearer t" } }), context);
    await client.request(get(`http://ann:p%40ss%@${other.host}/`), context);
    expect(own.requests[0]?.request.headers).toMatchObject({ "x-key": "k", authorization: "Provider" });
    expect(other.requests[0]?.request.headers).not.toHaveProperty("x-key");
    expect(other.requests[0]?.request.headers.authorization).toBe(`Basic ${btoa("ann:p@ss%")}`);
  });

  it("truncates an endless body and keeps the status", async () => {
    const megabyte = Buffer.alloc(1024 ** 2, "1");
    const { url } = await serve((response) => {
      response.on("drain", () => response.write(megabyte)).write(Buffer.concat([Buffer.from("["), megabyte]));
    });
    const { status, text, json } = await clientOf().request(get(url), {});
    expect([status, json, Math.round(text.length / megabyte.length)]).toEqual([200, undefined, 16]);
  });
});

describe("failures", () => {
  it("reports a redirect instead of following it", async () => {
    const target = await serve();
    const { url } = await serve((response) => response.writeHead(302, { location: target.url }).end("moved"));
    await expect(clientOf().request(get(url), {})).rejects.toThrow("302, but the hub follows no redirects");
    await expect(clientOf().open(get(url), {})).rejects.toThrow("302, but the hub follows no redirects");
    expect(target.requests).toEqual([]);
  });

  it("connects to a private address only if it is allowed", async () => {
    const { url, sockets } = await serve();
    const named = url.replace("127.0.0.1", "localhost");
    for (const target of [
      url,
      named,
      url.replace("127.0.0.1", "0x7f.1"),
      url.replace("127.0.0.1", "[::ffff:7f00:1]"),
    ]) {
      await expect(clientOf(false).request(get(target), {})).rejects.toThrow("add it to --allow-addresses");
      expect(() => clientOf(false).checkUrl("url", target)).toThrow("add it to --allow-addresses");
    }
    expect(sockets).toEqual([]);
    expect(await clientOf(false, ["127.0.0.0/8"]).request(get(url), {})).toMatchObject({ status: 200 });
    expect(await clientOf(false, ["localhost"]).request(get(named), {})).toMatchObject({ status: 200 });
  });

  it("never shows a path, a password or a header", async () => {
    const dropping = await serve((response) => response.destroy());
    const closed = await serve();
    closed.server.close();
    const cases: [HttpRequest, string][] = [
      [
        get(`http://u:SECRET@${dropping.host}/botSECRET/x?t=SECRET`),
        `${dropping.host} did not respond (the connection was closed)`,
      ],
      [get(`${closed.url}/botSECRET`), "ECONNREFUSED"],
      [get(`https://${dropping.host}/botSECRET`), "ERR_SSL"],
      [get(dropping.url, { headers: { authorization: "SECRET\nx" } }), "a header has a line break"],
      [get("botSECRET/sendMessage"), "no http or https URL"],
      [get("file:///SECRET"), "no http or https URL"],
    ];
    for (const [request, cause] of cases) {
      const displayed = await failure(clientOf().request(request, {}));
      expect(displayed).toContain(cause);
      expect(displayed).not.toContain("SECRET");
    }
  });

  it("ends a trickling response at the deadline", async () => {
    const { url } = await serve((response) => {
      const timer = setInterval(() => response.write(" "), 5);
      response.on("close", () => clearInterval(timer));
    });
    await expect(clientOf().request(get(url, { timeoutMs: 50 }), {})).rejects.toThrow("did not respond within 0.05 s");
  });

  it("stops when the signal aborts: before, while connecting, and while waiting", async () => {
    const { url, requests } = await serve(() => undefined);
    await expect(clientOf().request(get(url), { signal: AbortSignal.abort() })).rejects.toThrow("canceled");
    expect(requests).toEqual([]);

    const stop = new AbortController();
    const silent = createTcpServer();
    await once(silent.listen(0, "127.0.0.1"), "listening");
    const handshaking = `https://127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const calls = [url, handshaking].map((each) => failure(clientOf().request(get(each), { signal: stop.signal })));
    const [socket] = (await once(silent, "connection")) as [Socket];
    await expect.poll(() => requests).toHaveLength(1);
    stop.abort();
    for (const displayed of await Promise.all(calls)) expect(displayed).toContain("canceled");
    socket.destroy();
    silent.close();
  });
});

describe("files", () => {
  it("streams a form with its length, and keeps a file name from adding headers", async () => {
    const { url, requests } = await serve();
    const content = Readable.from([Buffer.from("ab"), Buffer.from([0, 255])]);
    await clientOf().request(upload(url, 'Счёт "17"\r\nX: y😀.pdf', "a/b\r\nX: y"), fileOf(4, content));
    const [{ request, body } = expect.unreachable()] = requests;
    expect(request.headers["content-length"]).toBe(String(body.length));
    const headers = { "content-type": request.headers["content-type"] ?? "" };
    // oxlint-disable-next-line typescript/no-deprecated -- It is a parser that is independent of our writer.
    const form = await new Response(body, { headers }).formData();
    const file = form.get("file") as File;
    expect([form.get("caption"), file.name, file.type, [...(await file.bytes())]]).toEqual([
      "Grüße\r\n--",
      'Счёт "17"\r\nX: y😀.pdf',
      "application/octet-stream",
      [97, 98, 0, 255],
    ]);
  });

  it("passes on the error of a file that is missing or damaged", async () => {
    const { url, requests } = await serve();
    const error = new ConcordError("CONCORD_STORAGE_DAMAGED");
    async function* damaged() {
      yield Buffer.from("a");
      await Promise.reject(error);
    }
    await expect(clientOf().request(upload(url), fileOf(9, damaged()))).rejects.toBe(error);
    await expect(clientOf().request(upload(url), { openFile: () => Promise.reject(error) })).rejects.toBe(error);
    await expect(clientOf().request(upload(url), {})).rejects.toThrow("only in send()");
    expect(requests).toEqual([]);
  });

  it("lets an upload and a download take longer than the timeout while they make progress", async () => {
    const timeoutMs = 30_000;
    const responses: ServerResponse[] = [];
    const { url } = await serve((response, { method }) => {
      if (method === "POST") response.end();
      else responses.push((response.write("a"), response));
    });
    const client = clientOf();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    async function* slowFile() {
      for (let at = 0; at < 3; at++) yield (await vi.advanceTimersByTimeAsync(timeoutMs - 1), Buffer.from("a"));
    }
    expect(await client.request(upload(url), fileOf(3, slowFile()))).toMatchObject({ status: 200 });

    let bytes = 0;
    for await (const chunk of (await client.open(get(url), {})).body) {
      vi.advanceTimersByTime(timeoutMs - 1);
      if ((bytes += chunk.length) < 3) responses[0]?.write("a");
      else responses[0]?.end();
    }
    expect(bytes).toBe(3);
  });

  it("fails a download that stalls or breaks off", async () => {
    const { url } = await serve((response, request) =>
      response.writeHead(200, { "content-length": 9 }).write("a", () => request.url === "/break" && response.destroy()),
    );
    const download = async (request: HttpRequest) => buffer((await clientOf().open(request, {})).body);
    await expect(download(get(url, { timeoutMs: 50 }))).rejects.toThrow("did not respond within 0.05 s");
    await expect(download(get(`${url}/break`))).rejects.toThrow("the connection was closed");
  });

  it("streams a long download, and closes one that is abandoned or discarded", async () => {
    const content = randomBytes(4 * 1024 ** 2);
    const { url, sockets } = await serve((response, request) =>
      request.url === "/endless" ? response.write(content) : response.setHeader("connection", "close").end(content),
    );
    const client = clientOf();
    const chunks: Uint8Array[] = [];
    for await (const chunk of (await client.open(get(url), {})).body) chunks.push(await setImmediate(chunk));
    expect(Buffer.concat(chunks).equals(content)).toBe(true);
    for await (const chunk of (await client.open(get(`${url}/endless`), {})).body) if (chunk.length > 0) break;
    (await client.open(get(`${url}/endless`), {})).discard();
    await expect.poll(() => sockets.filter(({ bytesRead, destroyed }) => bytesRead > 0 && !destroyed)).toEqual([]);
  });

  it("returns a response that comes before the upload has ended, and closes the file", async () => {
    const early = createServer((_, response) => response.writeHead(413).end("too large"));
    await once(early.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => early.close().closeAllConnections());
    const content: Readable = new Readable({ read: () => void setTimeout(() => content.push(Buffer.alloc(1000)), 1) });
    const url = `http://127.0.0.1:${(early.address() as AddressInfo).port}`;
    expect(await clientOf().request(upload(url), fileOf(1e9, content))).toMatchObject({ status: 413 });
    await expect.poll(() => content.destroyed).toBe(true);
  });

  it("keeps the connection when a body is discarded", async () => {
    const { url, sockets } = await serve((response) => response.end("ok"));
    const client = clientOf();
    for (let at = 0; at < 10; at++) (await client.open(get(url), {})).discard();
    expect(sockets.length).toBeLessThanOrEqual(2);
  });
});

it.each([
  ['{"a":[9007199254740993,-9007199254740993]}', { a: ["9007199254740993", "-9007199254740993"] }],
  ["9007199254740993", "9007199254740993"],
  [
    '[9007199254740991, 1e20, 9007199254740993.5, "x 1234567890123456"]',
    [2 ** 53 - 1, 1e20, 2 ** 53 + 2, "x 1234567890123456"],
  ],
  ["<html>", undefined],
  ["", undefined],
])("parseJson reads %j", (text, value) => {
  expect(parseJson(Buffer.from(text))).toEqual(value);
});

it("does not write a request whose claim has ended while it was connecting", async () => {
  const { url, requests } = await serve();
  const [client, claim] = [clientOf(), { isValid: true }];
  const late = failure(client.request(get(`${url}/late`), { claim }));
  claim.isValid = false;
  expect(await late).toContain("another hub has taken over");
  await client.request(get(`${url}/next`), { claim: { isValid: true } });
  expect(requests.map(({ request }) => request.url)).toEqual(["/next"]);
});
