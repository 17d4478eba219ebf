import { encodeHeaders } from "../http2/header-block.ts";
import type { HeaderText } from "../http2/headers.ts";
import { encodeDetails, type GrpcStatus } from "./status.ts";

// The headers of gRPC over HTTP/2: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md

export const CONTENT_TYPE = "application/grpc";
/** Encodings accepted in requests. Responses are never compressed. */
export const ACCEPTED_ENCODINGS = "identity,deflate,gzip";

/** Response headers. */
const RESPONSE = { ":status": "200", "content-type": CONTENT_TYPE };
export const RESPONSE_HEADERS = encodeHeaders(RESPONSE);
/** Trailers of a successful call. */
export const OK_TRAILERS = encodeHeaders({ "grpc-status": "0" });

/** Encodes a Trailers-Only response, for a call without messages. */
export function statusHeaders(status: GrpcStatus, more: Readonly<Record<string, string>> = {}): Buffer {
  return encodeHeaders({ ...RESPONSE, ...trailersOf(status), ...more });
}

/** Matches `application/grpc`, with an optional codec suffix or parameters. */
export function isGrpc(headers: HeaderText): boolean {
  const type = headers["content-type"];
  if (type === CONTENT_TYPE) return true;
  return type !== undefined && type.startsWith(CONTENT_TYPE) && (type[16] === "+" || type[16] === ";");
}

const TIMEOUT = /^\d{1,8}[HMSmun]$/;
const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 };

/**
 * @param value - the `grpc-timeout` header
 * @returns Milliseconds: infinite if the header is absent, undefined if it is invalid.
 */
export function parseTimeout(value: string | undefined): number | undefined {
  if (value === undefined) return Number.POSITIVE_INFINITY;
  if (!TIMEOUT.test(value)) return undefined;
  return Number.parseInt(value, 10) * (UNIT_MS[value.charAt(value.length - 1)] ?? 0);
}

export function trailersOf({ code, details }: GrpcStatus): Record<string, string> {
  return { "grpc-status": String(code), "grpc-message": encodeDetails(details) };
}

export function trailersBlock(status: GrpcStatus): Buffer {
  return encodeHeaders(trailersOf(status));
}
