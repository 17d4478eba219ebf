import { randomBytes, randomUUID } from "node:crypto";
import { request } from "node:http";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { encode } from "../../../hub/api/grpc/codec.ts";
import { ROOT } from "../../../hub/api/grpc/reflection.ts";
import { runSteps } from "../../support/hub/steps.ts";

// The most expensive requests that each kind of token can send to a hub on loopback.

export const TOKENS = ["none", "person read", "person write", "application", "admin"] as const;
export type TokenKind = (typeof TOKENS)[number];

export interface Target {
  readonly port: number;
  readonly grpcPort: number;
  readonly token: string;
  /** A token that may write the history of `ann`. */
  readonly writer: string;
  /** An attachment of `ann` with 20 MB. */
  readonly file: string;
}

/** Prepares a load, and returns the function that sends one round of it. */
type Load = (client: Client) => () => Promise<unknown>;

const ANN = "/v1/people/ann";
const ENDLESS = "select max(hash(range)) from range(1000000000000000)";
const times = <Item>(length: number, make: (at: number) => Item): Item[] => Array.from({ length }, (_, at) => make(at));
const all = (count: number, send: (at: number) => Promise<unknown>) => () => Promise.all(times(count, send));
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const fields = (count: number, tag: string) => Object.fromEntries(times(count, (at) => [tag + at.toString(36), 0]));
const batchOf = (count: number, make: (at: number) => object) => ({ messages: times(count, make) });
/** The largest batches of the three kinds that cost most: objects, distinct names, and text that does not compress. */
export const BATCHES = {
  objects: () => batchOf(8, () => ({ content: times(85_000, () => ({})) })),
  fields: () => batchOf(16, (at) => ({ content: fields(26_000, String.fromCharCode(97 + at)) })),
  text: () => batchOf(16, () => ({ text: randomBytes(190_000).toString("base64") })),
};
const posts =
  (count: number, path: string | ((at: number) => string), body: () => unknown, isKeyed = false): Load =>
  (client) => {
    const bytes = json(body());
    const headers = () => (isKeyed ? { "idempotency-key": randomUUID() } : {});
    return all(count, (at) => client.http("POST", typeof path === "string" ? path : path(at), bytes, headers()));
  };
const calls =
  (count: number, method: string, body: () => object, reads = true): Load =>
  (client) => {
    const bytes = framed(encoded(method, body()));
    return all(count, () => client.grpc(`concord.hub.v1.Hub/${method}`, bytes, { reads }));
  };
const unread =
  (count: number, path: string): Load =>
  (client) =>
    all(count, () => client.raw(client.head("GET", path)));
const followers =
  (count: number, path: string, headers = ""): Load =>
  (client) => {
    const bytes = json(BATCHES.text());
    return async () => {
      for (let at = 0; at < count; at++) void client.raw(client.head("GET", path, headers));
      await sleep(1500);
      await client.http("POST", `${ANN}/messages`, bytes, { authorization: `Bearer ${client.target.writer}` });
      await client.stopped;
    };
  };
const stalledBodies =
  (path: string): Load =>
  (client) => {
    const body = Buffer.alloc(4_000_000, " ");
    return all(100, () => client.raw(client.head("POST", path, "Content-Length: 4000001\r\n"), body));
  };
const WEB_SOCKET = `Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${"A".repeat(22)}==\r\n`;
const HEALTH = "grpc.health.v1.Health/Check";

export const CASES: readonly (readonly [token: TokenKind, api: string, name: string, load: Load])[] = [
  [
    "none",
    "REST",
    "5,000 unfinished headers",
    (c) => all(5000, () => c.raw(`GET / HTTP/1.1\r\nA: ${"a".repeat(15_000)}`)),
  ],
  ["none", "REST", "20,000 pipelined, unread", (c) => all(4, () => c.raw(c.head("GET", "/openapi.json").repeat(5000)))],
  ["none", "REST", "200 scrapes at once", (c) => all(200, () => c.http("GET", "/metrics"))],
  [
    "none",
    "REST",
    "200 invalid tokens at once",
    (c) => all(200, () => c.http("GET", `${ANN}/messages`, undefined, { authorization: `Bearer ${randomUUID()}` })),
  ],
  ["none", "hooks", "100 unfinished bodies of 4 MB", stalledBodies("/v1/hooks/signed")],
  ["none", "hooks", "16 forged hooks of 4 MB", posts(16, "/v1/hooks/signed", BATCHES.text)],
  [
    "none",
    "gRPC",
    "1,000 unfinished messages",
    (c) => {
      const part = framed(Buffer.alloc(4_000_000)).subarray(0, 200_000);
      return all(1000, () => c.grpc(HEALTH, part, { ends: false }));
    },
  ],
  [
    "none",
    "gRPC",
    "200 gzip messages of 8 MB",
    (c) => {
      const bomb = framed(gzipSync(Buffer.alloc(8_000_000)), 1);
      return all(200, () => c.grpc(HEALTH, bomb));
    },
  ],
  ["person read", "REST", "100 unfinished bodies of 4 MB", stalledBodies(`${ANN}/sql`)],
  ["person read", "REST", "380,000 fields", posts(8, `${ANN}/sql`, () => fields(380_000, "x"))],
  ["person read", "REST", "65,000 unknown fields", posts(8, `${ANN}/sql`, () => fields(65_000, "x"))],
  [
    "person read",
    "REST",
    "2 million parameters",
    posts(8, `${ANN}/sql`, () => ({ sql: "select 1", params: times(2e6, () => 0) })),
  ],
  [
    "person read",
    "REST",
    "100 pages of 16 MB",
    (c) => all(100, () => c.http("GET", `${ANN}/messages?wholeTurns=true`)),
  ],
  ["person read", "REST", "500 unread pages", unread(500, `${ANN}/messages`)],
  ["person read", "REST", "100 exports", (c) => all(100, () => c.http("GET", `${ANN}/export`))],
  ["person read", "REST", "1,000 unread downloads", (c) => unread(1000, `${ANN}/files/${c.target.file}`)(c)],
  ["person read", "REST", "8 endless queries", posts(8, `${ANN}/sql`, () => ({ sql: ENDLESS }))],
  [
    "person read",
    "REST",
    "8 unread results of 100 MB",
    (c) => {
      const body = json({ sql: "select repeat('x', 1000) from range(100000)" });
      return all(8, () => c.raw(c.head("POST", `${ANN}/sql`, `Content-Length: ${body.length}\r\n`), body));
    },
  ],
  ["person read", "SSE", "1,000 unread catch-ups", unread(1000, `${ANN}/events?after=0`)],
  ["person read", "SSE", "2,000 followers of 4 MB", followers(2000, `${ANN}/events`)],
  ["person read", "WebSocket", "2,000 followers of 4 MB", followers(2000, `${ANN}/events`, WEB_SOCKET)],
  ["person read", "gRPC", "500 unread pages", calls(500, "List", () => ({ person: "ann" }), false)],
  ["person read", "gRPC", "1,000 unread catch-ups", calls(1000, "Follow", () => ({ person: "ann", after: 0 }), false)],
  [
    "person read",
    "gRPC",
    "4 results of 15 MB",
    calls(4, "Query", () => ({ person: "ann", sql: "select range(75) from range(70000)" })),
  ],
  ["person write", "REST", "batches of 680,000 objects", posts(8, `${ANN}/messages`, BATCHES.objects, true)],
  ["person write", "REST", "batches of 416,000 fields", posts(8, `${ANN}/messages`, BATCHES.fields, true)],
  ["person write", "REST", "batches of 4 MB of text", posts(16, `${ANN}/messages`, BATCHES.text)],
  [
    "person write",
    "REST",
    "200 edits of 250 KB",
    (c) => all(200, () => c.http("PATCH", `${ANN}/messages/large`, json({ metadata: { at: randomUUID() } }))),
  ],
  [
    "person write",
    "REST",
    "200 uploads of 2 MB",
    (c) => {
      const file = randomBytes(2_000_000);
      return all(200, () => c.http("POST", `${ANN}/files?name=a`, file));
    },
  ],
  [
    "person write",
    "gRPC",
    "batches of 680,000 objects",
    calls(8, "Append", () => ({ person: "ann", ...BATCHES.objects() })),
  ],
  ["application", "REST", "4 MB of text for 16 people", posts(16, (at) => `/v1/people/p${at}/messages`, BATCHES.text)],
  [
    "application",
    "REST",
    "2,000 small writes at once",
    posts(
      2000,
      (at) => `/v1/people/p${at}/messages`,
      () => ({ text: "a" }),
    ),
  ],
  [
    "application",
    "REST",
    "500 sends to 500 people",
    posts(8, "/v1/messages", () =>
      batchOf(500, (at) => ({ account: "sandbox", to: `t${at}`, text: "a".repeat(8000) })),
    ),
  ],
  ["application", "SSE", "1,000 followers of everyone", followers(1000, "/v1/events")],
  [
    "application",
    "hooks",
    "hooks of 20,000 messages",
    posts(4, "/v1/hooks/sandbox", () => batchOf(20_000, (at) => ({ from: `f${at % 500}`, text: "a" }))),
  ],
  [
    "application",
    "REST",
    "4 MB for a group of 100",
    posts(2, "/v1/people/group/messages", () =>
      batchOf(500, () => ({ text: "a".repeat(7000), copyTo: times(100, (at) => `m${at}`) })),
    ),
  ],
  ["admin", "REST", "100 lists of 1,000 people", (c) => all(100, () => c.http("GET", "/v1/people?limit=1000"))],
  [
    "admin",
    "REST",
    "200 statuses and flushes",
    (c) => all(200, (at) => (at % 2 ? c.http("GET", "/v1/status") : c.http("POST", "/v1/flush"))),
  ],
  ["admin", "gRPC", "100 lists of 1,000 people", calls(100, "ListPeople", () => ({ limit: 1000 }))],
];

function encoded(method: string, body: object): Buffer {
  const { resolvedRequestType } = ROOT.lookupService("concord.hub.v1.Hub").methods[method]!;
  return runSteps(encode(resolvedRequestType!, body));
}

function framed(message: Buffer, isCompressed = 0): Buffer {
  const header = Buffer.alloc(5, isCompressed);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

/** Sends requests, and counts their outcomes. Its connections end with its thread. */
export class Client {
  readonly target: Target;
  readonly outcomes = new Map<string, number>();
  readonly stopped = new Promise<never>(() => undefined);
  #session: ClientHttp2Session | undefined;

  constructor(target: Target) {
    this.target = target;
  }

  head(method: string, path: string, more = ""): string {
    return `${method} ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer ${this.target.token}\r\n${more}\r\n`;
  }

  /** Writes to a new connection, and never reads from it. */
  raw(...parts: (string | Buffer)[]): Promise<never> {
    const socket = connect(this.target.port, "127.0.0.1").on("error", () => undefined);
    for (const part of parts) socket.pause().write(part);
    return this.stopped;
  }

  http(method: string, path: string, body?: Buffer, more = {}): Promise<void> {
    const headers = { authorization: `Bearer ${this.target.token}`, ...more };
    return this.#counted((resolve) =>
      request({ host: "127.0.0.1", port: this.target.port, method, path, headers }, (response) =>
        response.on("close", () => resolve(String(response.statusCode))).resume(),
      )
        .on("error", () => resolve("closed"))
        .end(body),
    );
  }

  grpc(path: string, bytes: Buffer, { reads = true, ends = true } = {}): Promise<void> {
    if (this.#session?.destroyed !== false)
      this.#session = connectHttp2(`http://127.0.0.1:${this.target.grpcPort}`, {
        maxSessionMemory: 2000,
        peerMaxConcurrentStreams: 10_000,
      }).on("error", () => undefined);
    const headers = { "content-type": "application/grpc", "grpc-encoding": "gzip", te: "trailers" };
    const authorization = `Bearer ${this.target.token}`;
    const stream = this.#session.request({ ":method": "POST", ":path": `/${path}`, authorization, ...headers });
    stream[ends ? "end" : "write"](bytes);
    if (reads) stream.resume();
    return this.#counted((resolve) => {
      const end = ({ "grpc-status": code }: Record<string, unknown>) =>
        typeof code === "string" && resolve(`code ${code}`);
      stream.on("response", end).on("trailers", end);
      stream.on("error", () => resolve("closed"));
    });
  }

  async #counted(send: (resolve: (outcome: string) => void) => unknown): Promise<void> {
    const outcome = await new Promise<string>(send);
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
  }
}
