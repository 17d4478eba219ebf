import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { SILENT_LOGGER } from "../support/silent-logger.ts";
import { sized } from "../support/depth.ts";
import { etcdClient, type TestServer, rawExchange } from "../support/test-server.ts";
import { get, put, SessionTester } from "../support/session-tester.ts";
import { serverForTest } from "../integration/fixtures.ts";

// These clients try to tie up a member's connections, memory or CPU.

const LIVE = "GET /livez HTTP/1.1\r\nHost: x\r\n";
const UPGRADE = "GET /api/v1/session HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";

/** Opens a connection that keeps its half open even after the server has closed its own. */
function stubborn({ port }: TestServer, bytes: string): Socket {
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  onTestFinished(() => void socket.destroy());
  socket.write(bytes);
  return socket.resume();
}

const requestLive = ({ port }: TestServer): Promise<string> => rawExchange(port, `${LIVE}Connection: close\r\n\r\n`);

/** With a limit of one connection, another one is served only after the first has been closed. */
const expectSpace = (server: TestServer): Promise<void> => expect.poll(() => requestLive(server)).toContain("200 OK");

test("rejects a WebSocket handshake that is pipelined after a request, and keeps running [C72] [C90]", async () => {
  const server = await serverForTest();
  const response = await rawExchange(server.port, `${LIVE}\r\n${UPGRADE.replace("Upgrade", "Upgrade, close")}`);
  expect(response.match(/HTTP\/1\.1 \d+/g)).toEqual(["HTTP/1.1 200", "HTTP/1.1 426"]);
  expect(await rawExchange(server.port, `GET /livez HTTP/1.1\r\n\r\n${UPGRADE}`)).toMatch(/^HTTP\/1\.1 400 /);
  expect(await requestLive(server)).toContain("200 OK");
});

test("a client whose handshake was rejected cannot keep its connection [C89] [C90]", async () => {
  const server = await serverForTest({ maxConnections: 1 });
  await once(stubborn(server, UPGRADE), "end");
  await expectSpace(server);
});

test("connections beyond the limit do not fill the log [C96]", async () => {
  const warnings: string[] = [];
  const server = await serverForTest({
    maxConnections: 1,
    logger: { ...SILENT_LOGGER, warn: (text) => warnings.push(text) },
  });
  await once(stubborn(server, `${LIVE}\r\n`), "data");
  for (let count = 0; count < 20; count += 1) await rawExchange(server.port, "");
  expect(warnings).toHaveLength(1);
});

// This test waits for the real time limit of 10 seconds.
test("slow clients are disconnected, also hundreds at once, while other clients are served [C87]", async () => {
  const [full, crowded] = [await serverForTest({ maxConnections: 1 }), await serverForTest()];
  // After one complete request the connection is not evicted, so only the timeout frees its slot.
  const unfinished = once(stubborn(full, `${LIVE}\r\n${LIVE}`), "end");
  const ends = Array.from({ length: 400 }, (_, at) => once(stubborn(crowded, at % 2 === 0 ? LIVE : ""), "end"));
  expect(await requestLive(crowded)).toContain("200 OK");
  await Promise.all([unfinished, ...ends]);
  await expectSpace(full);
});

test("a session does not negotiate compression [C90]", async () => {
  const session = await SessionTester.connect((await serverForTest()).url, { perMessageDeflate: true });
  expect(session.socket.extensions).toBe("");
  await session.close();
});

test("rejects 50 MB of JSON by its length, and a long list of invalid items with a short error [C60] [C85]", async () => {
  const { port, node } = await serverForTest();
  const post = (path: string, length: number, body = ""): Promise<string> =>
    rawExchange(
      port,
      `POST ${path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Type: application/json\r\n` +
        `Content-Length: ${length}\r\n\r\n${body}`,
    );
  for (const path of ["/api/v1/txn", "/api/v1/bulk/put", "/api/v1/login", "/admin/v1/tokens"])
    expect(await post(path, 50_000_000), path).toMatch(/^HTTP\/1\.1 413 /);
  expect(await post("/v3/kv/put", 50_000_000)).toContain("request is too large");
  const list = `{"success":[${"0,".repeat(30_000)}0]}`;
  expect(await post("/api/v1/txn", list.length, list)).toMatch(/^HTTP\/1\.1 400 .{1,1000}$/s);
  expect(node.info().revision).toBe(1);
});

test("keys that look like numbers or share a simple hash are kept in byte order [C84]", async () => {
  const session = await SessionTester.connect((await serverForTest()).url);
  // "Aa" and "BB" collide under the common hash that multiplies by 31.
  const colliding = (at: number): string => at.toString(2).padStart(8, "0").replaceAll("0", "Aa").replaceAll("1", "BB");
  const keys = Array.from({ length: 256 }, (_, at) => [colliding(at), String(at * 2 ** 25)]).flat();
  await Promise.all(keys.map((key) => session.response(put(key, ""))));
  const { reply } = await session.response(get("\0", { rangeEnd: Uint8Array.of(0) }));
  expect(reply).toMatchObject({ rows: keys.toSorted().map((key) => ({ key: new TextEncoder().encode(key) })) });
  await session.close();
});

test("unread watches of the whole history block no one, and each receives all of it later [C91]", async () => {
  const [watches, revisions] = sized([10, 100], [100, 1_000]);
  const { node, port } = await serverForTest();
  for (let at = 0; at < revisions; at += 1) await node.propose(put("k", new Uint8Array(1_000)));
  const [slow, other] = [etcdClient(`127.0.0.1:${port}`), etcdClient(`127.0.0.1:${port}`)];
  onTestFinished(() => [slow, other].forEach((each) => each.close()));
  const key = Buffer.from("k");
  const streams = Array.from({ length: watches }, () => slow.watch());
  for (const stream of streams) {
    stream.send({ create_request: { key, start_revision: 1 } });
    await stream.next();
    stream.pause();
  }
  await other.call("KV", "Put", { key });
  for (const stream of streams) {
    stream.resume();
    let events = 0;
    while (events <= revisions) events += (await stream.next()).events.length;
    expect(events).toBe(revisions + 1);
    stream.cancel();
  }
});
