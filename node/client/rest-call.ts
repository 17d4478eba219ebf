import type { CallOptions, HttpConnection } from "./http-connection.ts";
import type { SessionWrite } from "../contract/wire/types.ts";

/** What a REST request may carry besides its path. */
export interface RestRequest {
  readonly headers?: Readonly<Record<string, string>>;
  /** Bytes as they are. */
  readonly body?: Uint8Array | string | undefined;
  /** Sent as JSON. */
  readonly json?: object | undefined;
}

/** Sends one request of the REST door and reads its JSON answer. The server of this package gives the types it promises. */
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

/** A query of the parameters that are given; their values are escaped already. */
export function queryOf(parameters: Readonly<Record<string, string | number | undefined>>): string {
  const pairs = Object.entries(parameters).filter((pair) => pair[1] !== undefined);
  return pairs.length === 0 ? "" : `?${pairs.map(([name, value]) => `${name}=${value ?? ""}`).join("&")}`;
}

/** A key or a value in JSON. */
export function base64(bytes: Uint8Array | string): string {
  return Buffer.from(bytes as Uint8Array).toString("base64");
}

/** What comes through a header as it was. */
export function isHeaderText(text: string): boolean {
  return /^[!-~]([ -~]*[!-~])?$/.test(text);
}

/** An idempotency key: as it is where it is text, else as the byte sequence of RFC 9651. */
export function idempotencyHeader(key: Uint8Array): Readonly<Record<"idempotency-key", string>> {
  const text = Buffer.from(key).toString("latin1");
  const asText = text === "" || (isHeaderText(text) && !text.startsWith(":"));
  return { "idempotency-key": asText ? text : `:${base64(key)}:` };
}

/** The place of a write in a write session: an item of RFC 9651. */
export function writeSessionHeader(write: SessionWrite): Readonly<Record<"write-session", string>> {
  const { session, sequence, acknowledgedBelow } = write;
  return { "write-session": `:${base64(session)}:;number=${sequence};acknowledged=${acknowledgedBelow}` };
}
