import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { connect } from "node:http2";
import { gzipSync } from "node:zlib";
import { WebSocket } from "ws";
import { loadEtcdServices } from "../../node/api/etcd/definition.ts";
import type { Operation } from "../../node/contract/operations.ts";
import { decodeServerMessages } from "../../node/contract/wire/responses.ts";
import { SUBPROTOCOL } from "../../node/contract/wire/requests.ts";
import { encodeClientMessages } from "./wire.ts";
import type { ClientMessage } from "../../node/contract/wire/types.ts";
import { get, put, utf8 } from "./session-tester.ts";

export const APIS = ["gRPC", "gateway", "REST", "session"] as const;
export type Api = (typeof APIS)[number];
export type Txn = Extract<Operation, { type: "txn" }>;

/** The outcome of a request is "ok" or its error message. */
export interface Result {
  readonly outcome: string;
  readonly bytes: number;
}

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

export const txn = (success: readonly Operation[]): Txn => ({ type: "txn", compares: [], success, failure: [] });

/** Builds a transaction of `widths[0]` nested transactions, and so on. The last width counts the operations. */
export function nested(widths: readonly number[], operation: (at: number) => Operation, first = 0): Txn {
  const [width = 0, ...rest] = widths;
  const each = rest.reduce((product, next) => product * next, 1);
  return txn(
    times(width, (at) => (rest.length === 0 ? operation(first + at) : nested(rest, operation, first + at * each))),
  );
}

/** Reads all keys that begin with `prefix`, which ends with a slash. */
export const list = (prefix: string, flags: object = {}): Operation =>
  get(prefix, { rangeEnd: utf8(`${prefix.slice(0, -1)}0`), ...flags });

/** A write whose compares hold for all keys that begin with `prefix`, `count` times over. */
export function withCompares(prefix: string, count: number): Txn {
  const range = { key: utf8(prefix), rangeEnd: utf8(`${prefix.slice(0, -1)}0`) };
  const compares = times(count, () => ({ ...range, target: "version", result: "greater", operand: 0 }) as const);
  return { ...txn([put("written", "1")]), compares };
}

export const withWrite = (reads: Txn): Txn => txn([put("written", "1"), ...reads.success]);

/** Encodes a transaction once, and returns a function that sends it on a connection of its own. */
export function sender(api: Api, url: string, request: Txn, copies = 1): () => Promise<Result> {
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  if (api === "session") {
    const messages = times(copies, (at): ClientMessage => ({ type: "request", id: at + 1, request, settings: {} }));
    const frame = encodeClientMessages([{ type: "hello", id: 0, version: 1 }, ...messages]);
    return () => sendFrame(url, frame, copies);
  }
  if (api === "gRPC") {
    const message = loadEtcdServices().KV["Txn"]!.requestSerialize(etcdTxn(request, (bytes) => bytes));
    return () => sendGrpc(url, "/etcdserverpb.KV/Txn", message, { copies });
  }
  const [path, body] =
    api === "REST" ? ["/api/v1/txn", restTxn(request, base64)] : ["/v3/kv/txn", etcdTxn(request, base64)];
  const json = Buffer.from(JSON.stringify(body));
  return async () => joined(await Promise.all(times(copies, () => post(url + path, json))));
}

function etcdTxn({ compares, success }: Txn, bytes: (bytes: Uint8Array) => unknown): object {
  const operation = (each: Operation): object => {
    if (each.type === "txn") return { request_txn: etcdTxn(each, bytes) };
    if (each.type === "put") return { request_put: { key: bytes(each.key), value: bytes(each.value) } };
    if (each.type !== "range") throw new Error(`A ${each.type} is not supported here`);
    const end = each.rangeEnd.length === 0 ? {} : { range_end: bytes(each.rangeEnd) };
    const sort = each.sortTarget === "value" ? { sort_target: "VALUE", limit: each.limit } : {};
    return { request_range: { key: bytes(each.key), ...end, ...sort } };
  };
  const compare = compares.map(({ key, rangeEnd }) => ({
    key: bytes(key),
    range_end: bytes(rangeEnd),
    target: "VERSION",
    result: "GREATER",
  }));
  return { ...(compare.length > 0 && { compare }), success: success.map(operation) };
}

function restTxn({ compares, success }: Txn, bytes: (bytes: Uint8Array) => string): object {
  const operation = (each: Operation): object => {
    if (each.type === "txn") return { txn: restTxn(each, bytes) };
    if (each.type === "put") return { put: { key: bytes(each.key), value: bytes(each.value) } };
    if (each.type !== "range") throw new Error(`A ${each.type} is not supported here`);
    const prefix = each.rangeEnd.length === 0 ? {} : { prefix: true, limit: each.limit || 1000 };
    return { get: { key: bytes(each.key), ...prefix, ...(each.sortTarget === "value" && { sortBy: "value" }) } };
  };
  const compare = compares.map(({ key }) => ({
    key: bytes(key),
    prefix: true,
    target: "version",
    result: "greater",
    version: 0,
  }));
  return { ...(compare.length > 0 && { compare }), success: success.map(operation) };
}

export async function sendGrpc(
  url: string,
  path: string,
  message: Buffer,
  { copies = 1, gzip = false } = {},
): Promise<Result> {
  const content = gzip ? gzipSync(message) : message;
  const frame = Buffer.concat([Buffer.of(Number(gzip), 0, 0, 0, 0), content]);
  frame.writeUInt32BE(content.length, 1);
  const session = connect(url, { maxSessionMemory: 4096 }).on("error", () => undefined);
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
  const call = (): Promise<Result> =>
    new Promise((resolve) => {
      let [outcome, bytes] = ["the stream was reset", 0];
      const onStatus = (fields: Record<string, unknown>): void => {
        const { "grpc-status": status, "grpc-message": text } = fields as Record<string, string | undefined>;
        if (status !== undefined) outcome = status === "0" ? "ok" : decodeURIComponent(text ?? status);
      };
      session
        .request(gzip ? { ...headers, "grpc-encoding": "gzip" } : headers)
        .on("response", onStatus)
        .on("trailers", onStatus)
        .on("data", (chunk: Buffer) => (bytes += chunk.length))
        .on("error", () => undefined)
        .on("close", () => resolve({ outcome, bytes }))
        .end(frame);
    });
  try {
    return joined(await Promise.all(times(copies, call)));
  } finally {
    session.destroy();
  }
}

export function post(url: string, body: Buffer): Promise<Result> {
  return new Promise((resolve) => {
    const options = { method: "POST", agent: false, headers: { "content-type": "application/json" } };
    const request = httpRequest(url, options, (response) => {
      let [text, bytes] = ["", 0];
      const isOk = response.statusCode === 200;
      response.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
        if (!isOk) text += chunk.toString();
      });
      response.on("error", ({ message }) => resolve({ outcome: message, bytes }));
      response.on("end", () => {
        const { detail, message } = JSON.parse(text || "{}") as Record<string, string | undefined>;
        resolve({ outcome: isOk ? "ok" : (detail ?? message ?? text), bytes });
      });
    });
    request.on("error", ({ message }) => resolve({ outcome: message, bytes: 0 })).end(body);
  });
}

async function sendFrame(url: string, frame: Uint8Array, responses: number): Promise<Result> {
  const socket = new WebSocket(`${url.replace("http", "ws")}/api/v1/session`, SUBPROTOCOL, { maxPayload: 0 });
  await once(socket, "open");
  const results: Result[] = [];
  await new Promise<void>((resolve) => {
    socket.on("message", (data: Buffer) => {
      const messages = decodeServerMessages(data).filter(({ type }) => type !== "welcome");
      for (const message of messages)
        results.push({
          outcome: message.type === "error" ? message.message : "ok",
          bytes: data.length / messages.length,
        });
      if (results.length >= responses) resolve();
    });
    socket.on("error", () => undefined).on("close", () => resolve());
    socket.send(frame);
  });
  socket.terminate();
  return results.length < responses ? { outcome: "the session was closed", bytes: 0 } : joined(results);
}

/** Combines several results. The outcome is the first error, if any. */
export function joined(results: readonly Result[]): Result {
  const outcome = results.find((each) => each.outcome !== "ok")?.outcome ?? "ok";
  return { outcome, bytes: results.reduce((sum, each) => sum + each.bytes, 0) };
}
