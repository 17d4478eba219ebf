import type { HttpRequest } from "./apis.ts";

export type Headers = Readonly<Record<string, string>>;

export const get = (path: string, headers: Headers = {}): HttpRequest => ({ method: "GET", path, headers });

export const remove = (path: string, headers: Headers = {}): HttpRequest => ({ method: "DELETE", path, headers });

export const post = (path: string, body?: object, headers: Headers = {}): HttpRequest =>
  json("POST", path, body, headers);

export const json = (method: string, path: string, body?: object, headers: Headers = {}): HttpRequest => ({
  method,
  path,
  headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
  // The placeholder stands for a number that is known only when the request is sent.
  ...(body === undefined ? {} : { body: JSON.stringify(body).replaceAll('"<revision>"', "<revision>") }),
});

/** @param key - the percent-encoded key, and optionally a query string */
export const put = (key: string, body: string, headers: Headers = {}): HttpRequest => ({
  method: "PUT",
  path: `/api/v1/kv/${key}`,
  headers,
  body,
});

export const base64 = (...bytes: readonly number[]): string => Buffer.from(bytes).toString("base64");
