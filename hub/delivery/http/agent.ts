import { maxHeaderSize } from "node:http";
import type { Agent } from "undici";
import { codeOf, type Connections } from "./connections.ts";
import { UnreachableError } from "./lookups.ts";
import { normalizeResponses, ProtocolError } from "./response-normalizer.ts";

/** The size limit for the head of a response. */
export const HEAD_BYTES = 4 * maxHeaderSize;
export const CLOSED = "did not respond (the connection was closed). Check the URL, and that the server is running";
const RESERVED_HEADER = /^(?:invalid )?(transfer-encoding|keep-alive|upgrade|expect) header/;

/**
 * Loads undici and creates its pool, which uses only the given connections. The package's main module is avoided,
 * because it is larger and replaces the dispatcher of the global `fetch`.
 */
export async function openAgent(connections: Connections): Promise<Agent> {
  // @ts-expect-error Only the main module has types.
  const loaded = (await import("undici/lib/dispatcher/agent.js")) as { default: typeof Agent };
  return new loaded.default({
    allowH2: false,
    useMilo: false,
    maxHeaderSize: HEAD_BYTES,
    // Each call has its own deadline.
    headersTimeout: 0,
    bodyTimeout: 0,
    connect({ protocol, host }, done) {
      connections.open(new URL(`${protocol}//${host}`)).then(
        (socket) => done(null, normalizeResponses(socket, HEAD_BYTES)),
        (error: unknown) => done(error as Error, null),
      );
    },
  });
}

/**
 * Describes why a request failed, as a phrase to append to the host name. The original error message is not used,
 * because it can contain the path or a header.
 *
 * @param hasHead - whether the head of the response has been read
 */
export function problemOf(error: Error, hasHead: boolean): string {
  const invalid = (cause: string): string => `sent an invalid response: ${cause}. Check the URL`;
  if (error instanceof UnreachableError) return error.message;
  if (error instanceof ProtocolError) return invalid(error.message);
  const code = codeOf(error);
  switch (code) {
    case "UND_ERR_SOCKET":
    case "UND_ERR_DESTROYED":
    case "UND_ERR_REQ_CONTENT_LENGTH_MISMATCH":
      return CLOSED;
    case "UND_ERR_INVALID_ARG":
    case "UND_ERR_NOT_SUPPORTED":
      return `was not sent the request: ${requestFaultOf(error.message)}. Check the settings`;
    case "UND_ERR_HEADERS_OVERFLOW":
      return invalid("its headers are too long");
    // Undici reports every syntax error after a `Content-Length` in this way.
    case "UND_ERR_RES_CONTENT_LENGTH_MISMATCH":
      return hasHead ? CLOSED : invalid("its headers are invalid");
    default:
      if (error.name !== "HTTPParserError")
        return `did not respond (${code}). Check the URL, and that the server is running`;
      if (error.message.includes("EOF")) return CLOSED;
      return invalid(hasHead ? "a chunk is invalid" : "its headers are invalid");
  }
}

function requestFaultOf(message: string): string {
  const reserved = RESERVED_HEADER.exec(message)?.[1];
  if (reserved !== undefined) return `it sets the header ${reserved}`;
  return message.includes("header")
    ? "a header has a line break or another invalid character"
    : "its method is invalid";
}
