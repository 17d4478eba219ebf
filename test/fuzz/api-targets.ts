import { Socket } from "node:net";
import type { MethodDefinition } from "../../node/api/etcd/method-definition.ts";
import { loadEtcdServices } from "../../node/api/etcd/definition.ts";
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
  WatchRequestMessage,
} from "../../node/api/etcd/messages.ts";
import {
  deleteOperation,
  isSerializable,
  putOperation,
  rangeOperation,
  txnOperation,
  watchRequest,
} from "../../node/api/etcd/requests.ts";
import { codecOf } from "../../node/api/etcd/wire.ts";
import { decodeMessage } from "../../node/api/gateway/decode.ts";
import { JsonSplitter, utf8Text } from "../../node/api/gateway/json-splitter.ts";
import { allSteps, parseJson } from "../../node/api/gateway/json.ts";
import { GATEWAY_PATHS, gatewayRoute } from "../../node/api/gateway/routes.ts";
import { Connection } from "../../node/api/http2/connection.ts";
import { FLAG, FRAME, PREFACE } from "../../node/api/http2/frames.ts";
import { encodeHeaders } from "../../node/api/http2/header-block.ts";
import { MessageReader, frameMessage } from "../../node/api/grpc/framing.ts";
import { parseTimeout } from "../../node/api/grpc/headers.ts";
import type { Operation } from "../../node/contract/operations.ts";
import { decodeServerMessages } from "../../node/contract/wire/responses.ts";
import { encodeServerMessages, decodeClientMessages, encodeClientMessages } from "../support/wire.ts";
import { decodeCommand, encodeCommand } from "../support/command-bytes.ts";
import { isReadOnly } from "../../node/machine/command-kind.ts";
import type { Command, ReadOperation } from "../../node/machine/commands.ts";
import { Fixture, BOOTSTRAP_NEWEST, OPTIONS, put, range, remove, txn } from "../model/machine-fixture.ts";
import { type FuzzTarget, rejecting } from "./target.ts";

// These targets decode the input of clients.

const OPERATIONS_MAX = 128;
const MESSAGE_BYTES_MAX = 1 << 20;
const KV = loadEtcdServices().KV;
const methods = Object.values(loadEtcdServices()).flatMap((service) => Object.values(service));
const codecs = methods.map((definition) => codecOf(definition));

const key = Buffer.from("a");
const REQUESTS: Readonly<Record<string, readonly object[]>> = {
  Range: [{ key, range_end: Buffer.from("c"), limit: "3", revision: "2", sort_order: "DESCEND", sort_target: "MOD" }],
  Put: [
    { key, value: key, lease: "7", prev_kv: true },
    { key, ignore_value: true },
  ],
  DeleteRange: [{ key, range_end: Buffer.from([0]), prev_kv: true }],
  Txn: [
    {
      compare: [
        { key, target: "VALUE", result: "EQUAL", value: key },
        { key, target: "LEASE", result: "LESS", lease: "9223372036854775807" },
        { key, target: "VERSION", result: "GREATER", version: "9223372036854775807" },
      ],
      success: [{ request_put: { key, value: key } }, { request_range: { key } }],
      failure: [{ request_txn: { success: [{ request_delete_range: { key } }] } }],
    },
  ],
};

function operationOf(name: string, request: object): Command {
  switch (name) {
    case "Range":
      return rangeOperation(request as RangeRequest);
    case "Put":
      return putOperation(request as PutRequest);
    case "DeleteRange":
      return deleteOperation(request as DeleteRangeRequest);
    default:
      isSerializable(request as TxnRequest);
      return txnOperation(request as TxnRequest, OPERATIONS_MAX);
  }
}

/** Executes a request as a member does: through the log, or as a read. */
function execute(command: Command): void {
  const fixture = new Fixture(OPTIONS, BOOTSTRAP_NEWEST);
  fixture.apply(put("a", "1"));
  if (fixture.machine.check(command) !== undefined) return;
  if (isReadOnly(command)) fixture.read(command as ReadOperation);
  else {
    fixture.apply(decodeCommand(encodeCommand(command)));
    fixture.machine.checkInvariants();
  }
}

/** Picks an element by the first byte of the input. */
function chosen<T>(from: readonly T[], input: Uint8Array): T {
  return from[(input[0] ?? 0) % from.length] as T;
}

const NAMES = Object.keys(REQUESTS);

const routes = GATEWAY_PATHS.map((path) => [path, gatewayRoute(path)!] as const);
const definitions = new Map(methods.map((definition) => [definition.path, codecOf(definition)]));

const http2Frame = (type: number, flags: number, stream: number, ...payload: number[]): Buffer =>
  Buffer.of(0, 0, payload.length, type, flags, 0, 0, 0, stream, ...payload);
const HEADERS = [...encodeHeaders({ ":method": "POST", ":scheme": "http", ":path": "/", "content-length": "2" })];
const HTTP2_FRAMES = [
  http2Frame(FRAME.settings, FLAG.none, 0, 0, 4, 0, 0, 0, 1),
  http2Frame(FRAME.headers, FLAG.endHeaders, 1, ...HEADERS),
  http2Frame(FRAME.headers, FLAG.none, 3, ...HEADERS.slice(0, 9)),
  http2Frame(FRAME.continuation, FLAG.endHeaders, 3, ...HEADERS.slice(9)),
  http2Frame(FRAME.data, FLAG.endStream, 1, 1, 2),
  http2Frame(FRAME.data, FLAG.padded, 3, 1, 2, 0),
  http2Frame(FRAME.windowUpdate, FLAG.none, 0, 0, 0, 1, 0),
  http2Frame(FRAME.windowUpdate, FLAG.none, 1, 0, 0, 1, 0),
  http2Frame(FRAME.reset, FLAG.none, 3, 0, 0, 0, 8),
];

export const API_TARGETS: readonly FuzzTarget[] = [
  {
    name: "etcd KV requests and their execution",
    seeds: NAMES.flatMap((name, at) =>
      (REQUESTS[name] ?? []).map((request) =>
        Buffer.concat([Buffer.of(at), (KV[name] as MethodDefinition).requestSerialize(request)]),
      ),
    ),
    run: (input) => {
      const name = chosen(NAMES, input);
      const { decode } = codecOf(KV[name] as MethodDefinition);
      const request = decoded(() => decode(Buffer.from(input.subarray(1))));
      if (request === undefined) return;
      const command = rejecting(() => operationOf(name, request));
      if (command !== undefined) execute(command);
    },
  },
  {
    name: "messages of every etcd method",
    seeds: methods.map((_, at) => Buffer.of(at, 0x08, 1, 0x10, 2)),
    run: (input) => {
      const at = (input[0] ?? 0) % codecs.length;
      const request = decoded(() => codecs[at]?.decode(Buffer.from(input.subarray(1))));
      if (request === undefined || !(methods[at]?.path ?? "").endsWith("Watch/Watch")) return;
      const watch = request as WatchRequestMessage;
      if (watch.request_union === "create_request") watchRequest(watch.create_request);
    },
  },
  {
    name: "gRPC frames and timeouts",
    seeds: [
      frameMessage(Buffer.from("hello")),
      Buffer.from("500m"),
      Buffer.concat([frameMessage(key), frameMessage(key)]),
    ],
    run: (input) => {
      const reader = new MessageReader(MESSAGE_BYTES_MAX);
      const middle = Math.floor(input.length / 2);
      reader.push(Buffer.from(input.subarray(0, middle)));
      reader.push(Buffer.from(input.subarray(middle)));
      for (let next = reader.next(); next?.type === "message"; next = reader.next());
      parseTimeout(Buffer.from(input).toString("latin1"));
    },
  },
  {
    name: "HTTP/2 frames and headers",
    seeds: [Buffer.concat([PREFACE, ...HTTP2_FRAMES]), Buffer.concat([PREFACE, ...HTTP2_FRAMES.toReversed()])],
    words: HTTP2_FRAMES.map((frame) => frame.toString("latin1")),
    run: (input) => {
      const socket = new Socket();
      const open = new Set<number>();
      const connection = new Connection(socket, {
        streamsMax: 2,
        headerBytesMax: 1000,
        streamWindowBytes: 100,
        windowBytes: 70_000,
        begin: (stream) => {
          open.add(stream.id);
          stream.receiver = {
            received: (bytes) => void stream.write(bytes),
            ended: () => stream.end(Buffer.alloc(0)),
            drained: () => undefined,
            closed: () => void open.delete(stream.id),
          };
          stream.respond(Buffer.alloc(0));
        },
        ended: () => undefined,
      });
      const middle = Math.floor(input.length / 2);
      socket.emit("data", Buffer.from(input.subarray(0, middle)));
      socket.emit("data", Buffer.from(input.subarray(middle)));
      connection.destroy();
      if (open.size > 0) throw new Error("A stream is still open on a closed connection");
    },
  },
  {
    name: "gateway JSON",
    seeds: routes.map(([, route], at) => {
      const fields = [...route.request.byName.keys()].slice(0, 3).map((name) => `"${name}":"MQ=="`);
      return Buffer.concat([Buffer.of(at), Buffer.from(`{${fields.join(",")}}`)]);
    }),
    words: [
      '"compare":[{"key":"YQ==","target":"MOD","mod_revision":"1"}]',
      '"success":[{"request_put":{"key":"YQ==","value":"YQ=="}}]',
      '"create_request":{"key":"YQ==","start_revision":"1"}',
      "{}",
      "[",
      "null",
      "1e400",
      "-9223372036854775808",
      "18446744073709551615",
      '"\\ud800"',
      '"__proto__":',
      '"Infinity"',
    ],
    run: (input) => {
      const [, route] = chosen(routes, input);
      const splitter = new JsonSplitter(MESSAGE_BYTES_MAX);
      const texts = rejecting(() => [...splitter.push(Buffer.from(input.subarray(1)))]);
      const whole = rejecting(() => utf8Text(Buffer.from(input.subarray(1))));
      for (const text of [...(texts ?? []), ...(whole === undefined ? [] : [whole])]) {
        const json = rejecting(() => parseJson(text));
        const message = json === undefined ? undefined : rejecting(() => allSteps(decodeMessage(route.request, json)));
        if (message === undefined) continue;
        // The gateway re-encodes the message for the handler that gRPC also uses.
        const bytes = route.serialize(message);
        definitions.get(route.method)?.decode(bytes);
      }
    },
  },
  {
    name: "session frames and their execution",
    seeds: [
      encodeClientMessages([
        { type: "hello", id: 0, version: 1 },
        { type: "request", id: 1, request: put("a", "2"), settings: {} },
        { type: "request", id: 2, request: range("a", "c"), settings: { level: "eventual" } },
        {
          type: "request",
          id: 4,
          request: put("a", "2"),
          settings: { sessionWrite: { session: new Uint8Array(16).fill(7), sequence: 3, acknowledgedBelow: 2 } },
        },
        { type: "request", id: 3, request: txn([], [put("b", "1")], [remove("a")]), settings: {} },
        { type: "cancel", id: 2 },
      ]),
      encodeServerMessages([
        { type: "watching", id: 1, revision: 5 },
        { type: "progress", id: 1, revision: 6 },
        { type: "ended", id: 1, reason: "slow", nextRevision: 7 },
      ]),
    ],
    run: (input) => {
      rejecting(() => decodeServerMessages(input));
      for (const message of rejecting(() => decodeClientMessages(input)) ?? []) {
        if (message.type !== "request") continue;
        const { request } = message;
        if (["put", "range", "delete", "touch", "txn"].includes(request.type)) execute(request as Operation);
      }
    },
  },
];

/** The protobuf library rejects input with plain errors, which the server maps to one status. */
function decoded<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}
