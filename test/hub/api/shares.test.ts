import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Connections } from "../../../hub/load/connections.ts";
import { Shares } from "../../../hub/api/shares.ts";
import { Pool } from "../../../hub/load/pool.ts";
import { SqlRunner } from "../../../hub/history/sql/runner.ts";
import { send, startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { ListSource } from "../../support/message-source.ts";
import { grpcClient, methodOf } from "./grpc-client.ts";

const MIB = 2 ** 20;
const ANN = "/v1/people/ann";
let hub: TestHub;
/** Two tokens of one person, who has one share. */
let tokens: string[];

beforeAll(async () => {
  hub = await startTestHub();
  const create = async () => (await send(hub.url, hub.token, `POST ${ANN}/tokens`, {})).json["token"] as string;
  tokens = [await create(), await create()];
  await hub.engine.append("ann", Array(15).fill({ text: "a".repeat(250_000) }));
});
afterAll(() => hub[Symbol.asyncDispose]());

/** Serves the hub with some smaller pools. */
async function serve(pools: Partial<Shares> = {}) {
  const shares = Object.assign(new Shares(), pools);
  const { url, grpcAddress } = await hub.serve({
    shares,
    grpc: { host: "127.0.0.1", port: 0 },
    testing: { graceMs: 1 },
  });
  const open = (text = ""): Socket => {
    const socket = connect(Number(new URL(url).port), "127.0.0.1").on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.write(text);
    return socket;
  };
  const asRoot = async (line: string, body?: unknown) => (await send(url, hub.token, line, body)).status;
  return { shares, url, grpcAddress, open, asRoot };
}

const head = (line: string, at = 0, more = ""): string =>
  `${line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${tokens[at % 2]}\r\n${more}\r\n`;
const statusOf = async (socket: Socket) => Number(String((await once(socket, "data"))[0]).split(" ")[1]);

test("a person's unfinished bodies are dropped for another caller's write, and are told why", async () => {
  const bodies = { requests: new Pool(200_000, "memory"), hooks: new Pool(200_000, "memory") };
  const { open, asRoot } = await serve({ bodies });
  const stalled = [0, 1].map((at) =>
    open(head(`POST ${ANN}/sql`, at, "Content-Length: 100000\r\n") + " ".repeat(99_000)),
  );
  const status = Promise.race(stalled.map(statusOf));
  await expect.poll(() => bodies.requests.heldBy("person ann")).toBeGreaterThanOrEqual(198_000);
  expect(await asRoot("POST /v1/people/bob/messages", { text: "a".repeat(20_000) })).toBe(201);
  expect(await status).toBe(429);
});

test("forged hooks that never finish are dropped for a later one", async () => {
  const bodies = { requests: new Pool(200_000, "memory"), hooks: new Pool(200_000, "memory") };
  const { open, asRoot } = await serve({ bodies });
  for (const at of [0, 1]) open(head("POST /v1/hooks/sandbox", at, "Content-Length: 100000\r\n") + " ".repeat(99_000));
  await expect.poll(() => bodies.hooks.heldBy("")).toBeGreaterThanOrEqual(198_000);
  expect(await asRoot("POST /v1/hooks/sandbox", { messages: [{ from: "eve", text: "a".repeat(150_000) }] })).toBe(200);
});

test("a person's followers are dropped for those of another caller, over gRPC too", async () => {
  const { url, grpcAddress, open, asRoot, shares } = await serve({ followers: new Pool(2, "followers") });
  using client = grpcClient(grpcAddress, tokens[0]!);
  const oldest = await client.follow({ person: "ann" });
  expect(await statusOf(open(head(`GET ${ANN}/events`, 1)))).toBe(200);
  expect((await send(url, tokens[0], `GET ${ANN}/events`)).code).toBe("CONCORD_TOO_MANY_REQUESTS");
  expect(await asRoot("GET /v1/people/bob/events")).toBe(200);
  expect((await oldest.ended).code).toBe("CONCORD_TOO_MANY_REQUESTS");
  await expect
    .poll(() => [shares.followers.heldBy("person ann"), shares.followers.heldBy("user root")])
    .toEqual([1, 0]);
});

test("a lone caller's exports, downloads and uploads wait for each other", async () => {
  const { shares, url, grpcAddress, asRoot } = await serve({ transfers: new Pool(16 * MIB, "transfers") });
  const upload = (text: string) => send(url, hub.token, "POST /v1/people/bob/files?name=a.txt&type=text/plain", text);
  const { id } = (await upload("a".repeat(MIB / 2))).json;
  const first = { caller: "user root", amount: 0, evict: () => undefined };
  shares.transfers.take(first, 16 * MIB);
  using client = grpcClient(grpcAddress, hub.token);
  const statuses = Array.from({ length: 12 }, () => [
    asRoot("GET /v1/people/nobody/export"),
    asRoot(`GET /v1/people/bob/files/${String(id)}`),
    upload("b").then(({ status }) => status),
    client.call("Export", { person: "nobody" }).then(({ status }) => status),
  ]);
  expect(await asRoot("GET /v1/people/bob/messages")).toBe(200);
  shares.transfers.release(first);
  expect(new Set(await Promise.all(statuses.flat()))).toEqual(new Set([0, 200, 201]));
  await expect.poll(() => shares.transfers.heldBy("user root")).toBe(0);
  shares.unread.take(first, shares.unread.capacity);
  expect(await asRoot("GET /v1/people/nobody/export")).toBe(200);
});

test("a person's unread responses hold back only their own requests, until they leave", async () => {
  const { shares, url, grpcAddress, asRoot } = await serve({ unread: new Pool(4 * MIB, "memory") });
  const session = connectHttp2(`http://${grpcAddress}`).on("error", () => undefined);
  const { path, requestSerialize } = methodOf("List");
  for (const token of tokens)
    void call(session, path, requestSerialize({ person: "ann" }), { authorization: `Bearer ${token}` });
  await expect.poll(() => shares.unread.heldBy("person ann")).toBe(4 * MIB);
  let status: number | undefined;
  const waiting = send(url, tokens[0], `GET ${ANN}/messages?limit=1`).then((response) => (status = response.status));
  expect([await asRoot("GET /v1/people/bob/messages"), status]).toEqual([200, undefined]);
  session.destroy();
  expect(await waiting).toBe(200);
  await expect.poll(() => shares.unread.heldBy("person ann")).toBe(0);
});

test("connections without a token are closed before those of a caller", async () => {
  const { open, asRoot } = await serve({ connections: new Connections(4 * 64 * 1024) });
  const follower = open(head(`GET ${ANN}/events`));
  await statusOf(follower);
  const idle = Array.from({ length: 6 }, () => open().resume());
  await expect.poll(() => idle.filter(({ closed }) => closed).length).toBe(3);
  expect([await asRoot("GET /v1/people/bob/messages"), follower.closed]).toEqual([200, false]);
});

test("thousands of pipelined requests are all served, and release what they held", async () => {
  const { open, shares } = await serve();
  let text = "";
  open("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(2000)).on("data", (bytes) => (text += String(bytes)));
  await expect.poll(() => text.split("200 OK").length - 1).toBe(2000);
  await expect.poll(() => shares.connections.pool.heldBy("")).toBeLessThan(64 * MIB);
});

function call(
  session: ReturnType<typeof connectHttp2>,
  path: string,
  message: Buffer,
  more = {},
  length = message.length,
) {
  const header = Buffer.alloc(5, Number("grpc-encoding" in more));
  header.writeUInt32BE(length, 1);
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...more });
  stream.on("error", () => undefined)[length === message.length ? "end" : "write"](Buffer.concat([header, message]));
  return new Promise((resolve) => stream.on("response", (headers) => resolve(headers["concord-code"] ?? "ok")));
}

test("gRPC rejects a large message before it arrives or is decompressed, and accepts a compressed one", async () => {
  const session = connectHttp2(`http://${(await serve()).grpcAddress}`).on("error", () => undefined);
  onTestFinished(() => session.destroy());
  const [health, list, gzip] = [methodOf("Check").path, methodOf("List"), { "grpc-encoding": "gzip" }];
  const root = { authorization: `Bearer ${hub.token}`, ...gzip };
  expect(await call(session, health, Buffer.alloc(0), {}, 4_000_000)).toBe("CONCORD_REQUEST_TOO_LARGE");
  expect(await call(session, health, gzipSync(Buffer.alloc(MIB)), gzip)).toBe("CONCORD_REQUEST_TOO_LARGE");
  expect(await call(session, list.path, gzipSync(Buffer.alloc(5 * MIB)), root)).toBe("CONCORD_REQUEST_TOO_LARGE");
  expect(await call(session, list.path, gzipSync(list.requestSerialize({ person: "bob" })), root)).toBe("ok");
});

test("a caller who runs all queries loses the oldest to another caller", async () => {
  const runner = new SqlRunner();
  onTestFinished(() => runner.close());
  const query = (caller: string, sql: string) =>
    runner.query(new ListSource(caller, []), { sql }, "json", undefined, caller);
  const endless = () =>
    query("ann", "select max(hash(range)) from range(1e15::bigint)").catch((error: unknown) => error);
  const [oldest] = Array.from({ length: 4 }, endless);
  expect(Buffer.from(await query("bob", "select 7 as n")).toString()).toContain('[{"n":7}]');
  expect(await oldest).toMatchObject({ code: "CONCORD_TOO_MANY_REQUESTS" });
});
