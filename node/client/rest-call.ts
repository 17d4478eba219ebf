import type { CallOptions, HttpConnection } from "./http-connection.ts";
import type { SessionWrite } from "../contract/wire/types.ts";

/** The headers and body of a REST request. */
export interface RestRequest {
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent unchanged. */
  readonly body?: Uint8Array | string | undefined;
  /** Sent as JSON. */
  readonly json?: object | undefined;
}

/** Sends a REST request and parses its JSON response, which is trusted to be a `T`. */
export async function restCall<T>(
  connection: HttpConnection,
  method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE",
  path: string,
  request: RestRequest = {},
  options?: CallOptions,
): Promise<T> {
  const { headers = {}, body, json } = request;
  const call =
    json === undefined
      ? { method, path, headers, ...(body === undefined ? {} : { body }) }
      : { method, path, headers: { ...headers, "content-type": "application/json" }, body: JSON.stringify(json) };
  const response = await connection.call(call, options);
  return JSON.parse(response.body.toString("utf8")) as T;
}

/** Builds a query string from the defined parameters. Their values must already be escaped. */
export function queryOf(parameters: Readonly<Record<string, string | number | undefined>>): string {
  const pairs = Object.entries(parameters).filter((pair) => pair[1] !== undefined);
  return pairs.length === 0 ? "" : `?${pairs.map(([name, value]) => `${name}=${value ?? ""}`).join("&")}`;
}

/** Encodes a key or a value for JSON. */
export function base64(bytes: Uint8Array | string): string {
  return Buffer.from(bytes as Uint8Array).toString("base64");
}

/** Whether the text survives unchanged as an HTTP header value. */
export function isHeaderText(text: string): boolean {
  return /^[!-~]([ -~]*[!-~])?$/.test(text);
}

/** Sends an idempotency key as plain text if possible, and otherwise as an RFC 9651 byte sequence. */
export function idempotencyHeader(key: Uint8Array): Readonly<Record<"idempotency-key", string>> {
  const text = Buffer.from(key).toString("latin1");
  const asText = text === "" || (isHeaderText(text) && !text.startsWith(":"));
  return { "idempotency-key": asText ? text : `:${base64(key)}:` };
}

/** Encodes a write's session and sequence number as an RFC 9651 item. */
export function writeSessionHeader(write: SessionWrite): Readonly<Record<"write-session", string>> {
  const { session, sequence, acknowledgedBelow } = write;
  return { "write-session": `:${base64(session)}:;number=${sequence};acknowledged=${acknowledgedBelow}` };
}
