// Takes the place of `index.ts` in browsers, and wherever else `node:http` is missing.

import type { ConnectOptions } from "../history/client/remote-connection.ts";
import { fetchConnection } from "../history/client/remote-fetch.ts";
import type { Hub } from "./hub.ts";
import { identified } from "./identity.ts";

export * from "./exports.ts";

/** Connects to a hub. It rejects if the URL or the token is wrong. */
export async function connect(options: ConnectOptions): Promise<Hub> {
  return identified(fetchConnection(options));
}
