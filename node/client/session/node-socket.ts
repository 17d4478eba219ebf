import { ConcordError } from "../../contract/errors.ts";
import { SESSION_PATH, SUBPROTOCOL } from "../../contract/wire/requests.ts";
import { clientMaterial, connectionFailure } from "../client-tls.ts";
import { bearerHeader } from "../credentials.ts";
import { socketPathOf } from "../endpoint.ts";
import { problemError } from "../rejections.ts";
import { USER_AGENT } from "../user-agent.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import { SessionConnection } from "./connection.ts";
import { unreachable } from "./member-connection.ts";
import { closedError, type Dial } from "./socket.ts";

/** Largest frame of a server: rows of 64 MiB, and what is around them. */
const FRAME_BYTES_MAX = 256 * 1024 * 1024;
const REJECTION_BYTES_MAX = 16 * 1024;

/**
 * Opens a session from Node.js.
 *
 * @param url - `http(s)://host:port` of a member's client address.
 * @throws ConcordError `CONCORD_UNREACHABLE`, or what the member refuses the session with.
 */
export async function openSession(
  url: string,
  settings: ConnectionSettings,
  token?: string,
): Promise<SessionConnection> {
  // Loaded when it is first needed: a member that serves never is a client.
  const { WebSocket } = await import("ws");
  const tls = url.startsWith("https:") ? clientMaterial(settings.tls) : {};
  const socketPath = socketPathOf(url);
  const address = socketPath === undefined ? url.replace(/^http/, "ws") : "ws://localhost";
  const dial: Dial = (listener) => {
    const socket = new WebSocket(`${address}${SESSION_PATH}`, SUBPROTOCOL, {
      // A WebSocket's own way to name such a socket ends at the first colon of its path.
      ...(socketPath === undefined
        ? {}
        : { createConnection: () => process.getBuiltinModule("node:net").connect(socketPath) }),
      headers: { "user-agent": USER_AGENT, ...bearerHeader(token) },
      perMessageDeflate: false,
      maxPayload: FRAME_BYTES_MAX,
      ...tls,
    });
    socket.on("open", () => listener.opened());
    socket.on("message", (data: Buffer) =>
      listener.received(new Uint8Array(data.buffer, data.byteOffset, data.length)),
    );
    socket.on("ping", () => listener.pinged());
    socket.on("error", (error) => listener.ended(unreachable(url, error, connectionFailure(error, tls.cert))));
    socket.on("close", (code, reason) => listener.ended(unreachable(url, closedError(code, reason.toString()))));
    socket.on("unexpected-response", (_request, response) => {
      void rejectionOf(url, response).then((rejection) => listener.ended(rejection));
    });
    return { send: (frame) => socket.send(frame), close: () => socket.terminate() };
  };
  return SessionConnection.open(url, dial, settings);
}

/** What a member says in HTTP instead of opening the session. */
async function rejectionOf(
  url: string,
  response: NodeJS.ReadableStream & { readonly statusCode?: number | undefined },
): Promise<ConcordError> {
  let body = "";
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      body += chunk.toString("utf8");
      if (body.length > REJECTION_BYTES_MAX) break;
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
    super("CONCORD_UNREACHABLE", `${url} did not open a session: HTTP status ${status} instead of a WebSocket upgrade`);
  }
}

/** Whether a session was refused for being one, and not for who asks or how the member is. */
export function isSessionRejected(error: unknown): boolean {
  return error instanceof NoSession || (ConcordError.is(error) && error.code === "CONCORD_UPGRADE_REQUIRED");
}
