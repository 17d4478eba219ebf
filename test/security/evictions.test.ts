import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { authSetting, newToken, newUser, putting } from "../../node/service/access/changes.ts";
import type { TestServer } from "../support/test-server.ts";
import { serverTls } from "../support/server-tls.ts";
import { get, SessionTester } from "../support/session-tester.ts";
import { serverForTest } from "../integration/fixtures.ts";

// These tests check which connections are evicted when a port reaches its connection limit.

const ROOT = newToken("root");
const request = (path: string, token?: string): string =>
  `GET ${path} HTTP/1.1\r\nHost: x\r\n${token === undefined ? "" : `Authorization: Bearer ${token}\r\n`}\r\n`;
const LIVE = request("/livez");

async function open(auth: "on" | "off", options: Parameters<typeof serverForTest>[0]): Promise<TestServer> {
  const server = await serverForTest(options);
  if (auth === "off") return server;
  await server.node.raiseVersion();
  const change = putting(newUser("root", ["root"]), ROOT.token, authSetting("on"));
  await server.node.propose({ type: "access", epoch: 0, ...change });
  return server;
}

/** One HTTP/1.1 connection. */
class Client {
  readonly closed: Promise<"closed">;
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket.on("error", () => undefined).resume();
    this.closed = new Promise((resolve) => socket.once("close", () => resolve("closed")));
    onTestFinished(() => void socket.destroy());
  }

  /** Sends bytes and returns the status of the next response, or "closed". */
  ask(bytes: string): Promise<string> {
    const status = new Promise<string>((resolve) => {
      this.#socket.on("data", (chunk: Buffer) => {
        const found = /^HTTP\/1\.1 (\d+)/.exec(chunk.toString())?.[1];
        if (found !== undefined) resolve(found);
      });
    });
    this.#socket.write(bytes);
    return Promise.race([status, this.closed]);
  }
}

async function plain({ port }: TestServer): Promise<Client> {
  const socket = connect(port, "127.0.0.1");
  await once(socket, "connect");
  return new Client(socket);
}

const requestAnew = async (server: TestServer): Promise<string> => (await plain(server)).ask(LIVE);

/** Opens an HTTP/2 connection and waits for the member's settings. */
async function http2({ url }: TestServer) {
  const session = connectHttp2(url).on("error", () => undefined);
  onTestFinished(() => session.destroy());
  const closed = new Promise((resolve) => session.once("close", resolve));
  await once(session, "remoteSettings");
  const call = (path: string, headers = {}) =>
    session
      .request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...headers })
      .on("error", () => undefined)
      .end(Buffer.alloc(5))
      .resume();
  return { closed, call };
}

describe("at the connection limit, with auth off", () => {
  test("evicts a connection that has never sent a request, and keeps those that have [C89]", async () => {
    const server = await open("off", { maxConnections: 4 });
    const [rest, grpc] = [await plain(server), await http2(server)];
    await rest.ask(LIVE);
    await once(grpc.call("/grpc.health.v1.Health/Check"), "close");
    const session = await SessionTester.connect(server.url);
    const silent = await http2(server);
    expect(await requestAnew(server)).toBe("200");
    await silent.closed;
    expect(await requestAnew(server)).toBe("closed");
    await session.response(get("k"));
    await session.close();
  });
});

describe("at the connection limit, with auth on", () => {
  test("evicts unauthenticated connections, oldest first [C89]", async () => {
    const server = await open("on", { maxConnections: 3 });
    const [user, first, second] = [await plain(server), await plain(server), await plain(server)];
    expect(await user.ask(request("/api/v1/me", ROOT.text))).toBe("200");
    expect(await first.ask(request("/api/v1/kv/k", "wrong"))).toBe("401");
    expect(await second.ask(LIVE)).toBe("200");
    expect(await requestAnew(server)).toBe("200");
    expect(await first.ask(LIVE)).toBe("closed");
    expect(await second.ask(LIVE)).toBe("200");
    expect(await user.ask(LIVE)).toBe("200");
  });

  test("keeps a connection that has authenticated through any API [C89]", async () => {
    const server = await open("on", { maxConnections: 4 });
    const post = (path: string, body: object, headers = ""): string =>
      `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n${headers}` +
      `Content-Length: ${JSON.stringify(body).length}\r\n\r\n${JSON.stringify(body)}`;
    const login = post("/v3/auth/authenticate", { name: "root", password: ROOT.text });
    expect(await (await plain(server)).ask(login)).toBe("200");
    const range = post("/v3/kv/range", { key: "YQ==" }, `Authorization: ${ROOT.text}\r\n`);
    expect(await (await plain(server)).ask(range)).toBe("200");
    await once((await http2(server)).call("/etcdserverpb.Auth/UserList", { token: ROOT.text }), "close");
    const session = await SessionTester.connect(server.url, { headers: { authorization: `Bearer ${ROOT.text}` } });
    await session.response(get("k"));
    expect(await requestAnew(server)).toBe("closed");
    await session.close();
  });

  test("evicts an unauthenticated connection even if it has an open request [C89]", async () => {
    const server = await open("on", { maxConnections: 2 });
    const streaming = await http2(server);
    await once(streaming.call("/grpc.health.v1.Health/Watch"), "data");
    const uploading = await plain(server);
    const head = "POST /v3/auth/status HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n";
    expect(await uploading.ask(head)).toBe("100");
    expect(await requestAnew(server)).toBe("200");
    await streaming.closed;
    expect(await requestAnew(server)).toBe("200");
    expect(await uploading.ask("{}")).toBe("closed");
  });

  test("keeps a TLS connection with a token or a trusted certificate [C89]", async () => {
    const { tls, ca, client } = await serverTls();
    const server = await open("on", { maxConnections: 3, tls, clientCertOptional: true });
    const secure = (certificate = {}): Client =>
      new Client(connectTls({ port: server.port, host: "127.0.0.1", servername: "localhost", ca, ...certificate }));
    const byCertificate = secure(client);
    expect(await byCertificate.ask(LIVE)).toBe("200");
    const byToken = secure();
    expect(await byToken.ask(request("/api/v1/me", ROOT.text))).toBe("200");
    const stranger = secure();
    expect(await stranger.ask(LIVE)).toBe("200");
    expect(await secure().ask(LIVE)).toBe("200");
    const responses = await Promise.all([byCertificate, byToken, stranger].map((each) => each.ask(LIVE)));
    expect(responses).toEqual(["200", "200", "closed"]);
  });
});
