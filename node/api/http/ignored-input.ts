/**
 * Handles bodies and headers that an endpoint has no use for. A request is rejected if ignoring them would change other
 * data than its sender meant. Otherwise it succeeds with a `Warning` header, because existing programs send them.
 */
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import type { Endpoint } from "./endpoint.ts";
import { type Exchange, printable } from "./exchange.ts";

const INSPECTED_BYTES_MAX = 64 * 1024;
/** HTTP libraries send these when their caller passes no body. */
const BLANK_BODY = /^\s*(\{\s*\}|null|""|)\s*$/;
/** Without one of these parameters, a request reaches more keys than it was meant to. */
const FILTERS = ["where", "until"];
/** Fields with which a body tries to set a condition: JSON Pointers and common names. */
const CONDITION_FIELD = /^(\/.*|compare|if[A-Z_-].*|If[A-Z-].*|prev(Value|Index|Exist|Revision|Version))$/;
/** Body fields that look like an attempt to select keys. They are checked only if a request changes many keys. */
const SELECTING_FIELD = /^(\d+|keys|keyText|items|value|valueText|version|(mod|create)?Revision|filter|and|or|not)$/i;
const UNINSPECTED = ["CONCORD_REQUEST_TOO_LARGE", "CONCORD_UNSUPPORTED_MEDIA_TYPE"];
const PATCH_TYPE = /^application\/(json|merge)-patch\+json/i;
const CHECKED_HEADERS: ReadonlySet<string> = new Set([
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "content-range",
  "idempotency-key",
  "x-http-method-override",
]);
const READING_POSTS = ["/api/v1/bulk/get", "/api/v1/changes/lookup", "/api/v1/login"];

/** The text of each path and query parameter of a request. */
export type UrlParameters = Readonly<Partial<Record<string, Buffer>>>;

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a condition that a write would not check. */
export function checkUnusedHeaders(endpoint: Endpoint, exchange: Exchange): void {
  const { headers } = exchange.request;
  if (!Object.keys(headers).some((name) => CHECKED_HEADERS.has(name))) return;
  const isWrite = endpoint.method !== "GET" && !READING_POSTS.includes(endpoint.path);
  // Granting, renewing or acquiring overwrites nothing, so a condition has nothing to protect.
  const isHolding = endpoint.method === "POST" && /^\/api\/v1\/(leases|locks|elections)/.test(endpoint.path);
  const takesETags = endpoint.headers.includes("If-Match");
  // If-Match overrides If-Unmodified-Since (RFC 9110, section 13.1.4). A full response satisfies If-None-Match of a
  // read.
  const conditions = [
    ...(takesETags ? [] : ["If-Match"]),
    ...(takesETags || !isWrite ? [] : ["If-None-Match"]),
    ...(headers["if-match"] === undefined ? ["If-Unmodified-Since"] : []),
  ];
  for (const name of conditions) {
    const value = headers[name.toLowerCase()]?.toString();
    if (value === undefined) continue;
    // Some clients send `If-Match: *` with every write to mean that it is unconditional.
    if (!isWrite || isHolding || (name === "If-Match" && value === "*"))
      exchange.warn(`The ${name} header was ignored`);
    else throw invalidArgument(`${nameOf(endpoint)} cannot check ${name}: ${printable(value)}. ${adviceFor(endpoint)}`);
  }
  if (isWrite && headers["content-range"] !== undefined && !coversBody(headers["content-range"]))
    throw invalidArgument(
      `Content-Range is "${printable(headers["content-range"])}", but partial writes are not supported. Send the complete value`,
    );
  if (isWrite && headers["idempotency-key"] !== undefined && !endpoint.headers.includes("Idempotency-Key"))
    exchange.warn("The Idempotency-Key header was ignored: a retry runs this request again");
  if (headers["x-http-method-override"] !== undefined) exchange.warn("The X-HTTP-Method-Override header was ignored");
}

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a body that asks for something that the URL does not. */
export async function checkUnusedBody(endpoint: Endpoint, exchange: Exchange, url: UrlParameters): Promise<void> {
  const { method, query } = endpoint;
  const { headers } = exchange.request;
  if (method === "PATCH" || method === "DELETE" || "where" in query) {
    const text = await inspectedBody(endpoint, exchange);
    if (text !== undefined && BLANK_BODY.test(text)) return;
    if (method !== "PATCH") checkSelection(endpoint, text ?? "", url);
    else if (PATCH_TYPE.test(headers["content-type"] ?? ""))
      throw invalidArgument(
        "PATCH only sets the TTL of a key and cannot apply a patch. To change fields and the TTL, send a merge patch to " +
          "POST /api/v1/merge/{key}?ttlSeconds=…",
      );
  }
  // Other bodies are not read, so only their length can show that they are more than `{}`.
  else if (Number(headers["content-length"] ?? 0) <= "{}".length) return;
  const advice = method === "PATCH" ? ". To change fields, use POST /api/v1/merge/{key}" : "";
  exchange.warn(`The request body was ignored: this endpoint does not accept one${advice}`);
}

/** Returns undefined for a large or compressed body, unless it could be a list of the keys to change. */
async function inspectedBody(endpoint: Endpoint, exchange: Exchange): Promise<string | undefined> {
  try {
    return (await exchange.body(INSPECTED_BYTES_MAX)).toString("utf8");
  } catch (error) {
    if (changesManyKeys(endpoint) || !ConcordError.is(error) || !UNINSPECTED.includes(error.code)) throw error;
    return undefined;
  }
}

/** Rejects a body with a filter, a condition or a dry run, without which the request would do more than was meant. */
function checkSelection(endpoint: Endpoint, body: string, url: UrlParameters): void {
  const { method, query } = endpoint;
  const added = fieldsOf(body).filter(([name, value]) => String(url[name]) !== value);
  // curl puts `--data-urlencode where=…` into the body unless it is given `-G`.
  const parameter =
    FILTERS.find((name) => name in query && url[name] === undefined && namesField(body, name)) ??
    added.find(([name]) => method !== "GET" && Object.hasOwn(query, name))?.[0];
  if (parameter !== undefined)
    throw invalidArgument(`The body contains "${parameter}", which belongs in the query string: ?${parameter}=…`);
  if (method === "GET") return;
  const [field] =
    added.find(
      ([name, value]) =>
        (/^dry_?run$/i.test(name) && value !== "false") ||
        ("where" in query && CONDITION_FIELD.test(name)) ||
        (changesManyKeys(endpoint) && SELECTING_FIELD.test(name)),
    ) ?? [];
  if (field !== undefined)
    throw invalidArgument(
      `${nameOf(endpoint)} does not accept a body and would ignore "${printable(field)}". ${adviceFor(endpoint)}`,
    );
}

const changesManyKeys = ({ method, path, query }: Endpoint): boolean =>
  method !== "GET" && "where" in query && !path.endsWith("{key}");

/** Finds the name of a field at any depth of JSON, in a form or in a multipart body, but not a word in a value. */
const namesField = (body: string, name: string): boolean =>
  new RegExp(`["']${name}["']\\s*:|(^|[?&])${name}=|name="${name}"`).test(body);

/** Reads a JSON object, a JSON array or a form. Any other text becomes one field without a value. */
function fieldsOf(body: string): (readonly [name: string, value: string])[] {
  let json: unknown;
  try {
    json = JSON.parse(body);
  } catch {
    return [...new URLSearchParams(body)];
  }
  if (typeof json !== "object" || json === null) return [["", ""]];
  return Object.entries(json).map(([name, value]) => [name, typeof value === "string" ? value : JSON.stringify(value)]);
}

/** Upload tools also send Content-Range with a complete file. */
function coversBody(range: string): boolean {
  const [, last, length] = /^bytes 0-(\d+)\/(\d+)$/.exec(range) ?? [];
  return Number(last) + 1 === Number(length);
}

const nameOf = ({ method, path }: Endpoint): string => `${method} ${path}`;

function adviceFor({ headers, query }: Endpoint): string {
  if ("where" in query) return "Put the condition in ?where=…, or use POST /api/v1/txn";
  if (headers.includes("If-Match")) return "Use If-Match with the ETag";
  return "Remove it; for a conditional write to keys, use compare in POST /api/v1/txn";
}
