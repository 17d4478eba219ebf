import type { Deleted, RowPage, RowRead, Written } from "../../node/contract/rest.ts";
import { type ConnectionOptions, HttpConnection } from "../../node/client/http-connection.ts";
import { escapeBytes } from "../../node/client/named-path.ts";
import { queryOf, restCall } from "../../node/client/rest-call.ts";

type Query = Parameters<typeof queryOf>[0];

/** A thin client for the REST routes that get, put, delete and list keys. */
export class RestKv implements AsyncDisposable {
  readonly #connection: HttpConnection;

  constructor(url: string, options?: ConnectionOptions) {
    this.#connection = new HttpConnection(url, options);
  }

  get(key: Uint8Array | string, query: Query = {}): Promise<RowRead> {
    return restCall(this.#connection, "GET", pathOf(key) + queryOf(query));
  }

  list(prefix: string, query: Query = {}): Promise<RowPage> {
    return restCall(this.#connection, "GET", `/api/v1/kv${queryOf({ prefix: escapeBytes(prefix), ...query })}`);
  }

  put(key: Uint8Array | string, value: Uint8Array | string): Promise<Written> {
    return restCall(this.#connection, "PUT", pathOf(key), { body: value });
  }

  delete(key: Uint8Array | string): Promise<Deleted> {
    return restCall(this.#connection, "DELETE", pathOf(key));
  }

  close(): Promise<void> {
    return this.#connection.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function pathOf(key: Uint8Array | string): string {
  return `/api/v1/kv/${escapeBytes(key)}`;
}
