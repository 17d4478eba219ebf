// Takes the place of `index.ts` in browsers, and wherever else `node:http` is missing.

import type { HubOptions } from "../history/client/remote-connection.ts";
import { fetchConnection } from "../history/client/remote-fetch.ts";
import type { Hub } from "./hub.ts";
import { identified } from "./identity.ts";

export * from "./exports.ts";

/** Connects to a hub. It rejects if the URL or the token is wrong. */
export async function connect(given: HubOptions): Promise<Hub> {
  const { wait, ...options } = { ...given };
  return identified(fetchConnection(options), wait);
}
