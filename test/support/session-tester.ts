import { rangeOf } from "../../node/machine/operations.ts";
import { WebSocket, type ClientOptions } from "ws";
import { decodeServerMessages } from "../../node/contract/wire/responses.ts";
import { SUBPROTOCOL } from "../../node/contract/wire/requests.ts";
import { encodeClientMessages } from "./wire.ts";
import type {
  ResponseMessage,
  ClientMessage,
  ErrorMessage,
  RequestSettings,
  ServerMessage,
  SessionRequest,
  WatchRequest,
} from "../../node/contract/wire/types.ts";

const encoder = new TextEncoder();
export const utf8 = (text: string): Uint8Array => encoder.encode(text);
const NO_BYTES = new Uint8Array(0);

/** Sends and receives raw session frames over a WebSocket, without retries or reconnection. */
export class SessionTester {
  readonly socket: WebSocket;
  /** Messages that have arrived and were not taken yet. */
  readonly messages: ServerMessage[] = [];
  /** Resolves with the close code and reason. */
  readonly closed: Promise<{ readonly code: number; readonly reason: string }>;
  #waiting: (() => void)[] = [];
  #nextId = 1;

  private constructor(socket: WebSocket) {
    this.socket = socket;
    socket.on("message", (data) => {
      this.messages.push(...decodeServerMessages(new Uint8Array(data as Buffer)));
      this.#wake();
    });
    this.closed = new Promise((resolve) => {
      socket.once("close", (code, reason) => {
        resolve({ code, reason: reason.toString() });
        this.#wake();
      });
    });
    socket.on("error", () => undefined);
  }

  /** @param url - the member's client URL */
  static async connect(
    url: string,
    options: ClientOptions & { readonly hello?: boolean } = {},
  ): Promise<SessionTester> {
    const { hello = true, ...rest } = options;
    const socket = new WebSocket(`${url.replace(/^http/, "ws")}/api/v1/session`, SUBPROTOCOL, {
      perMessageDeflate: false,
      ...rest,
    });
    const tester = new SessionTester(socket);
    await new Promise((resolve, reject) => socket.once("open", resolve).once("error", reject));
    if (!hello) return tester;
    tester.send({ type: "hello", id: 0, version: 1 });
    await tester.take(0, "welcome");
    return tester;
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  id(): number {
    this.#nextId += 1;
    return this.#nextId;
  }

  /** Sends the messages in one frame. */
  send(...messages: readonly ClientMessage[]): void {
    this.sendFrame(encodeClientMessages(messages));
  }

  sendFrame(frame: Uint8Array): void {
    this.socket.send(frame);
  }

  /** Takes the next message with this id and one of these types. Other messages stay queued. */
  async take<T extends ServerMessage["type"]>(
    id: number,
    ...types: readonly T[]
  ): Promise<Extract<ServerMessage, { readonly type: T }>> {
    for (;;) {
      const at = this.messages.findIndex((each) => each.id === id && (types as readonly string[]).includes(each.type));
      const [found] = at < 0 ? [] : this.messages.splice(at, 1);
      if (found !== undefined) return found as Extract<ServerMessage, { readonly type: T }>;
      if (this.socket.readyState === WebSocket.CLOSED) throw new Error(`The session ended before ${types.join("|")}`);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  request(request: SessionRequest, settings: RequestSettings = {}): Promise<ResponseMessage | ErrorMessage> {
    const id = this.id();
    this.send({ type: "request", id, request, settings });
    return this.take(id, "answer", "error");
  }

  /** Returns the response to a request that must succeed. */
  async response(request: SessionRequest, settings?: RequestSettings): Promise<ResponseMessage> {
    const response = await this.request(request, settings);
    if (response.type === "answer") return response;
    throw new Error(`${request.type} was rejected: ${response.code} ${response.message}`);
  }

  /** Returns the error of a request that must fail. */
  async rejection(request: SessionRequest, settings?: RequestSettings): Promise<ErrorMessage> {
    const response = await this.request(request, settings);
    if (response.type === "error") return response;
    throw new Error(`${request.type} should have failed, but succeeded`);
  }

  /** Starts a watch and returns its id. */
  async watch(key: string, options: Partial<WatchRequest> = {}): Promise<number> {
    const id = this.id();
    this.send({ type: "watch", id, watch: watchOf(key, options) });
    await this.take(id, "watching");
    return id;
  }

  async close(): Promise<void> {
    this.socket.close();
    await this.closed;
  }
}

export function watchOf(key: string, options: Partial<WatchRequest> = {}): WatchRequest {
  const flags = { previous: false, filterPut: false, filterDelete: false, fragment: false };
  return { key: utf8(key), rangeEnd: NO_BYTES, startRevision: 0, ...flags, ...options };
}

export const put = (key: string, value: string | Uint8Array, flags: object = {}) =>
  ({
    type: "put",
    key: utf8(key),
    value: typeof value === "string" ? utf8(value) : value,
    lease: 0n,
    previous: false,
    ignoreValue: false,
    ignoreLease: false,
    ...flags,
  }) as const;

export const get = (key: string, flags: object = {}) =>
  rangeOf({ key: utf8(key), rangeEnd: NO_BYTES, revision: 0, ...flags });
