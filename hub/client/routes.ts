import type { RemoteCall } from "../history/client/remote-connection.ts";
import { pathOf, plainCopy, type RemoteBackend } from "../history/client/remote.ts";

export interface CallOptions {
  /** Ends the call and its retries with `CONCORD_CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
}

// These functions take a route's pattern, such as `/v1/accounts/{name}`, and the names to fill in.

type Names = Record<string, string>;

export type Get = <Result>(route: string, names: Names, query?: object, options?: CallOptions) => Promise<Result>;

export const getAt =
  (remote: RemoteBackend): Get =>
  async (route, names, query, options) =>
    remote.json({ method: "GET", path: pathOf(route, names, query), effect: "read", signal: options?.signal });

export type Call = <Result>(
  method: RemoteCall["method"],
  route: string,
  names: Names,
  request: object | undefined,
  effect: RemoteCall["effect"],
  options?: Pick<RemoteCall, "signal" | "waitMs">,
) => Promise<Result>;

export const callAt =
  (remote: RemoteBackend): Call =>
  async (method, route, names, request, effect, { signal, waitMs } = {}) => {
    const json = request && plainCopy("request", request);
    return remote.json({ method, path: pathOf(route, names), json, effect, signal, waitMs });
  };
