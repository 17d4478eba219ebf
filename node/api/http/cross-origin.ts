import { ConcordError } from "../../contract/errors.ts";
import { isPreflight, setCorsHeaders } from "./cors.ts";
import { ANSWER_HEADERS } from "./endpoint.ts";
import type { Exchange } from "./exchange.ts";
import type { OwnPages } from "./own-page.ts";

const EXPOSED_HEADERS = [...Object.keys(ANSWER_HEADERS), "Retry-After", "Warning", "WWW-Authenticate"].join(", ");

/**
 * A listed page can reach the same data through a WebSocket session, to which CORS does not apply. Administration and
 * monitoring stay closed to it, because with auth off a browser on the member's machine counts as an administrator.
 */
const isOpenToPages = (path: string): boolean => path.startsWith("/api/v1/") && !path.startsWith("/api/v1/cluster");

/** Sets the CORS headers if the request has a listed origin. Responses are `no-store`, so others need no `Vary`. */
export function allowListedOrigin({ request, response, path }: Exchange, pages: OwnPages): void {
  const { origin } = request.headers;
  if (origin !== undefined && isOpenToPages(path) && pages.isListed(origin))
    setCorsHeaders(request, response, EXPOSED_HEADERS);
}

/**
 * Responds to the preflight of a listed origin. It needs no route, so that the page can read the 404 of a wrong path.
 *
 * @returns false for any other request
 * @throws ConcordError `CONCORD_PERMISSION_DENIED` for a path that pages of other origins may not use
 */
export function servePreflight(exchange: Exchange, pages: OwnPages): boolean {
  const { request, response, path } = exchange;
  if (!isPreflight(request) || !pages.isListed(request.headers.origin ?? "")) return false;
  if (!isOpenToPages(path))
    throw new ConcordError(
      "CONCORD_PERMISSION_DENIED",
      "Pages of other origins may use only /api/v1/, except /api/v1/cluster. Send this request from a server",
    );
  exchange.begin({}, 204);
  response.end();
  return true;
}
