/**
 * Keys and names in URLs. Proxies and browsers decode paths, merge their slashes and resolve their dot segments, which
 * can turn one name into another. They leave the query alone, so a name that they could change is sent there, with `-`
 * in its place in the path (adr/0035). This file also runs in browsers.
 */
import { ConcordError, type ErrorCode } from "../../common/errors.ts";

const PLAIN_SEGMENT = /^[\w~-]+(\.[\w~-]+)*$/;
/** Matches what `namedPath` returns for a name that is not plain. */
const NAME_IN_QUERY = /^([^?]*\/)-(\/[^?]*)?\?(key|name)=([^&]*)(?:&(.*))?$/;
/** Every member rejects this request at once, and its error shows whether it takes names in the query. */
const EMPTY_KEY_IN_QUERY = "/api/v1/history/-?key=";
/** No release has this route. Its escaped slash shows whether a proxy decodes paths. */
const PROBE = "v1/path-probe/00%2F00/";
/** Every release repeats the path in its 404 response, up to this length. */
const ECHO = /^There is nothing at GET (.*)$/s;
const ECHO_LENGTH_MAX = 128;
/** The errors that the probe expects: a member's 404, and the client's code for a proxy that rejects the path. */
const PROBE_RESPONSES: readonly ErrorCode[] = ["CONCORD_NOT_FOUND", "CONCORD_INVALID_ARGUMENT"];

const bytesOf = (name: Uint8Array | string): Uint8Array =>
  typeof name === "string" ? new TextEncoder().encode(name) : name;

/** Percent-encodes every byte except letters, digits and `-._~`. */
export function escapeBytes(bytes: Uint8Array | string): string {
  let escaped = "";
  for (const byte of bytesOf(bytes)) {
    const character = String.fromCharCode(byte);
    escaped += /[\w.~-]/.test(character) ? character : `%${byte.toString(16).padStart(2, "0").toUpperCase()}`;
  }
  return escaped;
}

/**
 * Returns a path and query that mean the same name after a proxy has normalized the path.
 *
 * @param route - contains `{key}`, which may span several segments, or `{name}`, which is one segment
 * @param query - the other parameters, from the `?` on
 */
export function namedPath(route: string, name: Uint8Array | string, query = ""): string {
  const parameter = route.includes("{key}") ? "key" : "name";
  const escaped = escapeBytes(name);
  const segments = parameter === "key" ? escaped.split("%2F") : [escaped];
  if (segments.every((segment) => PLAIN_SEGMENT.test(segment)))
    return route.replace(`{${parameter}}`, segments.join("/")) + query;
  return `${route.replace(`{${parameter}}`, "-")}?${parameter}=${escaped}${query.replace("?", "&")}`;
}

export const hasNameInQuery = (path: string): boolean => NAME_IN_QUERY.test(path);

/** The two requests that `sendNamed` needs. Both use the path as it is, and reject with the member's ConcordError. */
export interface NamedRequest<T> {
  readonly send: (path: string) => Promise<T>;
  readonly get: (path: string) => Promise<unknown>;
  /**
   * A member that rejects a request before it has read a large body may reset the connection, which loses the error. A
   * request without a body therefore goes first.
   */
  readonly hasLargeBody?: boolean;
}

/**
 * Sends a request to a path from `namedPath`. Members before 0.2.0 reject a name in the query. They get it in the path
 * instead, but only after a probe has shown that it arrives unchanged.
 *
 * @throws ConcordError `CONCORD_UNIMPLEMENTED` if the member needs the name in the path and a proxy would change it.
 */
export async function sendNamed<T>(path: string, { send, get, hasLargeBody = false }: NamedRequest<T>): Promise<T> {
  const [, before, after = "", parameter, name = "", query] = NAME_IN_QUERY.exec(path) ?? [];
  if (before === undefined) return send(path);
  try {
    if (hasLargeBody) await get(EMPTY_KEY_IN_QUERY).catch(rethrowIfOlderMember);
    return await send(path);
  } catch (error) {
    if (!isFromOlderMember(error)) throw error;
  }
  if (await arrivesUnchanged(before, name, parameter === "key", get))
    return send(`${before}${name}${after}${query === undefined ? "" : `?${query}`}`);
  throw new ConcordError(
    "CONCORD_UNIMPLEMENTED",
    `Cannot send the ${parameter} "${name.slice(0, 100)}": the member is older than 0.2.0 and needs it in the URL path, ` +
      "which is rewritten on the way. Upgrade the member, or connect to it directly",
  );
}

function isFromOlderMember(error: unknown): boolean {
  return ConcordError.is(error) && /^Unknown query parameter "(key|name)"/.test(error.message);
}

function rethrowIfOlderMember(error: unknown): void {
  if (isFromOlderMember(error)) throw error;
}

/** Requests a path with the same special characters as the name, and compares it with the path that the member saw. */
async function arrivesUnchanged(
  route: string,
  escapedName: string,
  allowsSlashes: boolean,
  get: NamedRequest<unknown>["get"],
): Promise<boolean> {
  // Without its letters, the name is shorter and cannot lead to a real route. `%2500` also exposes double decoding.
  const shape = escapedName.replace(/%..|[a-z\d]+/gi, (part) => (part.startsWith("%") ? part : "00"));
  const path = route.slice(0, route.indexOf("v1/")) + PROBE + shape;
  const sent = path.startsWith("/") ? path : `/${path}`;
  const seen = await get(path).then(
    () => undefined,
    (error: unknown) => {
      if (!ConcordError.is(error) || !PROBE_RESPONSES.includes(error.code)) throw error;
      return ECHO.exec(error.message)?.[1];
    },
  );
  if (seen === sent.slice(0, ECHO_LENGTH_MAX)) return true;
  return seen !== undefined && decoded(seen) === decoded(sent) && (allowsSlashes || !shape.includes("%2F"));
}

function decoded(path: string): string {
  return path.replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}
