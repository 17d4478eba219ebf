import { once } from "node:events";
import { readdirSync } from "node:fs";
import { Client, credentials, Metadata, type ServiceDefinition, type StatusObject } from "@grpc/grpc-js";
import { loadSync, type PackageDefinition } from "@grpc/proto-loader";
import { WebSocket } from "ws";
import { readRecords, type SessionRecord } from "./session-records.ts";

// Plain clients that record and replay the exchanges with a release, and add no behavior of their own.

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The number of messages to wait for, if the response is an endless stream. */
  readonly messages?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: unknown;
}

/** These headers concern the connection or browsers, and are not recorded. */
const OTHER_HEADERS =
  /^(cache-control|connection|content-length|date|keep-alive|transfer-encoding|x-content-type-options)$/;

/** Sends a request to the REST API, the admin API, etcd's JSON gateway or the hub. */
export async function sendHttp(url: string, request: HttpRequest): Promise<HttpResponse> {
  const { method, path, headers = {}, body = null, messages } = request;
  const cancel = new AbortController();
  const response = await fetch(url + path, { method, headers, body, signal: cancel.signal });
  const text = messages === undefined ? await response.text() : await firstMessages(response, messages);
  cancel.abort();
  const type = response.headers.get("content-type") ?? "";
  return {
    status: response.status,
    headers: Object.fromEntries([...response.headers].filter(([name]) => !OTHER_HEADERS.test(name))),
    body: type.includes("json") && messages === undefined ? JSON.parse(text) : text.split("\n").map(readLine),
  };
}

/** Stream messages are JSON. In Server-Sent Events they follow `data:`. */
function readLine(line: string): unknown {
  const message = /^(?:data: )?(\{.*\})$/.exec(line)?.[1];
  return message === undefined ? line : { message: JSON.parse(message) as unknown };
}

async function firstMessages({ body }: Response, count: number): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of body ?? []) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    const ends = [...text.matchAll(/^(?:data: ?)?\{.*\}\n/gm)].map(({ index, 0: line }) => index + line.length);
    if (ends.length >= count) return text.slice(0, ends[count - 1]);
  }
  return text;
}

export interface GrpcRequest {
  /** The full name, such as `etcdserverpb.KV`. */
  readonly service: string;
  readonly method: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly messages: readonly object[];
  /** The number of responses to wait for, if the call is an endless stream. */
  readonly answers?: number;
}

export interface GrpcResponse {
  readonly code: number;
  readonly details: string;
  readonly messages: readonly unknown[];
}

/** A gRPC client built from the proto files of a release. Bytes are base64 in requests and responses. */
export class GrpcClient implements Disposable {
  readonly #definitions: PackageDefinition;
  readonly #client: Client;

  /** @param definitions - the folder with the proto files */
  constructor(url: string, definitions: string) {
    this.#client = new Client(new URL(url).host, credentials.createInsecure());
    const files = readdirSync(definitions).filter((name) => name.endsWith(".proto"));
    this.#definitions = loadSync(files, {
      keepCase: true,
      longs: String,
      enums: String,
      bytes: String,
      defaults: true,
      oneofs: true,
      includeDirs: [definitions],
    });
  }

  async ask({ service, method, metadata = {}, messages, answers = Infinity }: GrpcRequest): Promise<GrpcResponse> {
    const called = (this.#definitions[service] as ServiceDefinition)[method]!;
    const { path, requestStream, requestSerialize, responseDeserialize } = called;
    const given = new Metadata();
    for (const [key, value] of Object.entries(metadata)) given.set(key, value);
    const stream = this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, given);
    const received: unknown[] = [];
    stream.on("error", () => undefined);
    stream.on("data", (message) => {
      received.push(message);
      if (received.length === answers) stream.cancel();
    });
    for (const message of messages) stream.write(message);
    if (!requestStream || answers === Infinity) stream.end();
    const { code, details } = await new Promise<StatusObject>((resolve) => stream.on("status", resolve));
    return { code, details, messages: received };
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

export interface SessionStep {
  /** A frame, in hex. */
  readonly frame: string;
  /** The number of records that the server sends in response. */
  readonly records: number;
}

/** Drives one WebSocket session frame by frame. */
export class SessionClient implements Disposable {
  readonly #socket: WebSocket;
  #received: SessionRecord[] = [];

  constructor(url: string) {
    this.#socket = new WebSocket(`${url.replace(/^http/, "ws")}/api/v1/session`, "concord.v1");
    this.#socket.on("message", (frame: Buffer) => {
      this.#received.push(...readRecords(frame));
      this.#socket.emit("records");
    });
  }

  /** Returns the records sorted by id, because responses arrive in any order. */
  async ask({ frame, records }: SessionStep): Promise<readonly SessionRecord[]> {
    if (this.#socket.readyState === WebSocket.CONNECTING) await once(this.#socket, "open");
    this.#socket.send(Buffer.from(frame, "hex"));
    while (this.#received.length < records) await once(this.#socket, "records");
    const responses = this.#received;
    this.#received = [];
    return responses.toSorted((a, b) => a.id - b.id);
  }

  [Symbol.dispose](): void {
    this.#socket.terminate();
  }
}
