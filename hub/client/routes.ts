import type { RemoteCall } from "../history/client/remote-connection.ts";
import { pathOf, plainCopy, type RemoteBackend } from "../history/client/remote.ts";

export interface CallOptions {
  /** Ends the call and its retries with `CONCORD_CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
}

/** Calls a route by its pattern, such as `/v1/accounts/{name}`, and the names to fill in. */
export class Routes {
  readonly #remote: RemoteBackend;

  constructor(remote: RemoteBackend) {
    this.#remote = remote;
  }

  text(path: string): Promise<string> {
    return this.#remote.connection.call({ method: "GET", path, effect: "read" }, (response) => response.text());
  }

  async get<Result>(
    route: string,
    names: Record<string, string>,
    query?: object,
    options?: CallOptions,
  ): Promise<Result> {
    const path = pathOf(route, names, query);
    return this.#remote.json({ method: "GET", path, effect: "read", signal: options?.signal });
  }

  async call<Result>(
    method: RemoteCall["method"],
    route: string,
    names: Record<string, string>,
    request: object | undefined,
    effect: RemoteCall["effect"],
    { signal, waitMs }: Pick<RemoteCall, "signal" | "waitMs"> = {},
  ): Promise<Result> {
    const json = request && plainCopy("request", request);
    return this.#remote.json({ method, path: pathOf(route, names), json, effect, signal, waitMs });
  }
}
