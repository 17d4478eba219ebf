/** The client library for this tab. It is separate from `link.ts` so that the first view does not have to load it. */
import { Client } from "../../client/client.ts";
import type { SessionLink } from "../../client/session/link.ts";
import { currentLink } from "./link.ts";

const clients = new WeakMap<SessionLink, Client>();

/** Call this for each use, because a sign-in replaces the client. */
export function store(): Client {
  const link = currentLink();
  const client = clients.get(link) ?? new Client(link);
  clients.set(link, client);
  return client;
}
