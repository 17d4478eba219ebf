/**
 * The client of a messaging hub, for bots, servers and web pages.
 *
 * @packageDocumentation
 */
import type { HubOptions } from "../history/client/remote-connection.ts";
import { nodeConnection } from "../history/client/remote-node.ts";
import { TRANSCRIPTS } from "../history/client/session.ts";
import type { Hub } from "./hub.ts";
import { identified } from "./identity.ts";

export * from "./exports.ts";

/** Connects to a hub. It rejects if the URL or the token is wrong. */
export async function connect(given: HubOptions): Promise<Hub> {
  const { wait, ...options } = { ...given };
  return identified(nodeConnection("connect", options), wait, TRANSCRIPTS);
}
