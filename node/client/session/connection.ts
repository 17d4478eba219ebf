import type * as ws from "ws";
import { clientMaterial } from "../client-tls.ts";
import { ConcordError } from "../../contract/errors.ts";
import { bearerHeader } from "../credentials.ts";
import { socketPathOf } from "../endpoint.ts";
import { problemError } from "../http-connection.ts";
import { PatientTimeout } from "../patient-timeout.ts";
import { requestTooLarge } from "../../contract/rest-limits.ts";
import { decodeServerMessages } from "../../contract/wire/answers.ts";
import { WireWriter } from "../../contract/wire/fields.ts";
import { PROTOCOL_VERSION, SESSION_PATH, SUBPROTOCOL, writeClientMessage } from "../../contract/wire/requests.ts";
import type {
  ClientMessage,
  RequestSettings,
  ServerMessage,
  SessionRequest,
  WatchRequest,
} from "../../contract/wire/types.ts";
import {
  type ConnectionSettings,
  errorOf,
  type MemberConnection,
  type RequestOutcome,
  unreachable,
  type WatchListener,
} from "./member-connection.ts";

type Welcome = Extract<ServerMessage, { readonly type: "welcome" }>;

interface HeldRequest {
  readonly id: number;
  readonly request: SessionRequest;
  readonly settings: () => RequestSettings | undefined;
  readonly resolve: (outcome: RequestOutcome) => void;
}

/** Largest frame of a server: rows of 64 MiB, and what is around them. */
const FRAME_BYTES_MAX = 256 * 1024 * 1024;
/** Requests of one turn go into one frame up to about this size. */
const BATCH_BYTES = 128 * 1024;
const REFUSAL_BYTES_MAX = 16 * 1024;

/** One session at one member, over a WebSocket. */
export class SessionConnection implements MemberConnection {
  readonly url: string;
  readonly transport = "session";
  readonly #welcome: Welcome;
  readonly #socket: ws.WebSocket;
  readonly #requests = new Map<number, (outcome: RequestOutcome) => void>();
  /** Beyond what the member takes at a time. */
  readonly #held: HeldRequest[] = [];
  readonly #watches = new Map<number, WatchListener>();
  readonly #silence: NodeJS.Timeout;
  #outbox: ClientMessage[] = [];
  #heard = true;
  #nextId = 1;
  #leaving = false;
  #reason: ConcordError | undefined;

  private constructor(url: string, socket: ws.WebSocket, welcome: Welcome, silenceMs: number) {
    this.url = url;
    this.#welcome = welcome;
    this.#socket = socket;
    socket.on("message", (data) => this.#receive(data as Buffer));
    socket.on("ping", () => (this.#heard = true));
    socket.on("error", (error) => this.#end(unreachable(url, error)));
    socket.on("close", (code, reason) => this.#end(unreachable(url, new Error(closeText(code, reason.toString())))));
    this.#silence = setInterval(() => {
      if (!this.#heard) this.#end(unreachable(url, new Error("it has been silent for too long")));
      this.#heard = false;
    }, silenceMs).unref();
  }

  /**
   * @param url - `http(s)://host:port` of a member's client address.
   * @throws ConcordError `CONCORD_UNREACHABLE`, or what the member refuses the session with.
   */
  static async open(url: string, settings: ConnectionSettings, token?: string): Promise<SessionConnection> {
    // Loaded when it is first needed: a member that serves never is a client.
    const { WebSocket } = await import("ws");
    const tls = url.startsWith("https:") ? clientMaterial(settings.tls) : {};
    const socketPath = socketPathOf(url);
    const address = socketPath === undefined ? url.replace(/^http/, "ws") : "ws://localhost";
    const socket = new WebSocket(`${address}${SESSION_PATH}`, SUBPROTOCOL, {
      // A WebSocket's own way to name such a socket ends at the first colon of its path.
      ...(socketPath === undefined
        ? {}
        : { createConnection: () => process.getBuiltinModule("node:net").connect(socketPath) }),
      headers: bearerHeader(token),
      perMessageDeflate: false,
      maxPayload: FRAME_BYTES_MAX,
      ...tls,
    });
    const welcome = await greeted(url, socket, settings.connectTimeoutMs, tls.cert);
    return new SessionConnection(url, socket, welcome, settings.silenceMs);
  }

  get open(): boolean {
    return this.#reason === undefined && !this.#leaving;
  }

  get clusterId(): string {
    return this.#welcome.clusterId;
  }

  request(
    request: SessionRequest,
    settings: () => RequestSettings | undefined,
  ): { readonly id: number; readonly outcome: Promise<RequestOutcome> } {
    const id = this.#id();
    const outcome = new Promise<RequestOutcome>((resolve) => {
      this.#held.push({ id, request, settings, resolve });
    });
    this.#sendHeld();
    return { id, outcome };
  }

  /** As many as the member takes. */
  #sendHeld(): void {
    while (this.#requests.size < this.#welcome.limits.requestsMax) {
      const held = this.#held.shift();
      if (held === undefined) return;
      const { id, request, resolve } = held;
      const settings = this.open ? held.settings() : undefined;
      if (settings === undefined) {
        resolve(undefined);
        continue;
      }
      this.#requests.set(id, resolve);
      this.#send({ type: "request", id, request, settings });
    }
  }

  watch(watch: WatchRequest, listener: WatchListener): number {
    const id = this.#id();
    if (this.open) this.#watches.set(id, listener);
    else queueMicrotask(() => listener(undefined));
    this.#send({ type: "watch", id, watch });
    return id;
  }

  cancel(id: number): void {
    const held = this.#held.findIndex((each) => each.id === id);
    if (held < 0) this.#send({ type: "cancel", id });
    else this.#held.splice(held, 1);
  }

  close(reason: ConcordError): void {
    this.#end(reason);
  }

  #id(): number {
    this.#nextId += 1;
    return this.#nextId;
  }

  /** What is said in one turn goes into one frame. */
  #send(message: ClientMessage): void {
    if (this.#reason !== undefined) return;
    this.#outbox.push(message);
    if (this.#outbox.length === 1) queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    const messages = this.#outbox;
    this.#outbox = [];
    const { frameBytesMax, requestsMax } = this.#welcome.limits;
    let writer = new WireWriter();
    let records = 0;
    for (const message of messages) {
      const one = new WireWriter();
      try {
        writeClientMessage(one, message);
        if (one.length > frameBytesMax) throw requestTooLarge("The request", frameBytesMax);
      } catch (error) {
        this.#refuse(message.id, error);
        continue;
      }
      if (
        records > 0 &&
        (writer.length + one.length > Math.min(BATCH_BYTES, frameBytesMax) || records >= requestsMax)
      ) {
        this.#socket.send(writer.finish());
        writer = new WireWriter();
        records = 0;
      }
      writer.append(one);
      records += 1;
    }
    if (records > 0 && this.#reason === undefined) this.#socket.send(writer.finish());
  }

  /** A message that has no form on the wire is refused here, as the member would do it. */
  #refuse(id: number, error: unknown): void {
    const known = ConcordError.is(error)
      ? error
      : new ConcordError("CONCORD_INVALID_ARGUMENT", error instanceof Error ? error.message : String(error));
    const { code, message } = known;
    this.#dispatch({ type: "error", id, code, message, revision: 0, compactRevision: 0 });
  }

  #receive(frame: Buffer): void {
    this.#heard = true;
    let messages: readonly ServerMessage[];
    try {
      messages = decodeServerMessages(new Uint8Array(frame.buffer, frame.byteOffset, frame.byteLength));
    } catch (error) {
      this.#end(unreachable(this.url, error));
      return;
    }
    for (const message of messages) this.#dispatch(message);
  }

  #dispatch(message: ServerMessage): void {
    if (message.id === 0) {
      if (message.type === "error") this.#end(errorOf(message));
      if (message.type === "leaving") this.#leave();
      return;
    }
    if (message.type === "answer" || message.type === "error") {
      const resolve = this.#requests.get(message.id);
      this.#requests.delete(message.id);
      resolve?.(message);
      this.#sendHeld();
      this.#endIfLeft();
    }
    if (message.type === "answer" || message.type === "welcome" || message.type === "leaving") return;
    const listener = this.#watches.get(message.id);
    if (message.type === "ended" || message.type === "error") this.#watches.delete(message.id);
    listener?.(message);
  }

  /** What was sent has its answer here; everything else is for another member. */
  #leave(): void {
    this.#leaving = true;
    this.#sendHeld();
    this.#endIfLeft();
  }

  #endIfLeft(): void {
    if (this.#leaving && this.#requests.size === 0) this.#end(unreachable(this.url, new Error("it stops")));
  }

  #end(reason: ConcordError): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    clearInterval(this.#silence);
    this.#outbox = [];
    this.#socket.terminate();
    for (const resolve of this.#requests.values()) resolve(undefined);
    this.#requests.clear();
    this.#sendHeld();
    for (const listener of this.#watches.values()) listener(undefined);
    this.#watches.clear();
  }
}

function greeted(
  url: string,
  socket: ws.WebSocket,
  timeoutMs: number,
  certificate: string | undefined,
): Promise<Welcome> {
  return new Promise((resolve, reject) => {
    const fail = (error: ConcordError): void => {
      stop();
      socket.on("error", () => undefined);
      socket.terminate();
      reject(error);
    };
    const timeout = new PatientTimeout(() => fail(unreachable(url, new Error("it does not greet"))), timeoutMs);
    const onOpen = (): void => {
      const writer = new WireWriter();
      writeClientMessage(writer, { type: "hello", id: 0, version: PROTOCOL_VERSION });
      socket.send(writer.finish());
    };
    const onMessage = (data: unknown): void => {
      let message: ServerMessage | undefined;
      try {
        message = decodeServerMessages(new Uint8Array(data as Buffer))[0];
      } catch (error) {
        fail(unreachable(url, error));
        return;
      }
      if (message?.type === "error") fail(errorOf(message));
      else if (message?.type !== "welcome") fail(unreachable(url, new Error("it does not greet")));
      else {
        stop();
        resolve(message);
      }
    };
    const onError = (error: Error): void => fail(unreachable(url, error, certificate));
    const onClose = (code: number, reason: Buffer): void =>
      fail(unreachable(url, new Error(closeText(code, reason.toString()))));
    const onResponse = (_request: unknown, response: NodeJS.ReadableStream & { statusCode?: number }): void => {
      void refusalOf(url, response).then(fail);
    };
    const stop = (): void => {
      timeout.clear();
      socket.off("open", onOpen).off("message", onMessage).off("error", onError).off("close", onClose);
      socket.off("unexpected-response", onResponse);
    };
    socket.on("open", onOpen).on("message", onMessage).on("error", onError).on("close", onClose);
    socket.on("unexpected-response", onResponse);
  });
}

/** What a member says in HTTP instead of opening the session. */
async function refusalOf(
  url: string,
  response: NodeJS.ReadableStream & { readonly statusCode?: number },
): Promise<ConcordError> {
  let body = "";
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      body += chunk.toString("utf8");
      if (body.length > REFUSAL_BYTES_MAX) break;
    }
  } catch {
    // What came of it may be enough.
  }
  const { statusCode: status = 0 } = response;
  // Without a problem it is no Concord door: a proxy between, or another program on this port.
  return problemError(status, body, url) ?? new NoSession(url, status);
}

/** Something answered that knows no WebSockets; REST may reach the member behind it. */
class NoSession extends ConcordError {
  constructor(url: string, status: number) {
    super("CONCORD_UNREACHABLE", `${url} does not answer: HTTP status ${status} instead of a session`);
  }
}

/** Whether a session was refused for being one, and not for who asks or how the member is. */
export function isSessionRefused(error: unknown): boolean {
  return error instanceof NoSession || (ConcordError.is(error) && error.code === "CONCORD_UPGRADE_REQUIRED");
}

function closeText(code: number, reason: string): string {
  return reason === "" ? `the connection ended (${code})` : `${reason} (${code})`;
}
