import type { HttpRequest, HttpResponse } from "./messages.ts";

const PREFLIGHT_MAX_AGE_SECONDS = 600;

export const isPreflight = ({ method, headers }: Pick<HttpRequest, "method" | "headers">): boolean =>
  method === "OPTIONS" && headers["access-control-request-method"] !== undefined;

/**
 * Lets the page that sent a request read the response. The caller must have checked its origin.
 * `Access-Control-Allow-Credentials` is never sent, so a page cannot use its visitor's client certificate or proxy
 * login.
 *
 * @param exposedHeaders - the response headers that the page may read, separated by commas
 */
export function setCorsHeaders(
  request: Pick<HttpRequest, "method" | "headers">,
  response: Pick<HttpResponse, "setHeader">,
  exposedHeaders: string,
): void {
  const { origin = "", "access-control-request-headers": requestedHeaders } = request.headers;
  response.setHeader("access-control-allow-origin", origin);
  response.setHeader("access-control-expose-headers", exposedHeaders);
  response.setHeader("vary", "Origin");
  if (!isPreflight(request)) return;
  response.setHeader("access-control-allow-methods", "GET, POST, PUT, PATCH, DELETE");
  if (requestedHeaders !== undefined) response.setHeader("access-control-allow-headers", requestedHeaders);
  response.setHeader("access-control-max-age", PREFLIGHT_MAX_AGE_SECONDS);
}
