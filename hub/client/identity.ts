import { ConcordError, invalidArgument, isTemporary } from "../../common/errors.ts";
import { pause } from "../../common/timers.ts";
import { isUnknownRoute, pauseMs, type RemoteConnection } from "../history/client/remote-connection.ts";
import { RemoteBackend } from "../history/client/remote.ts";
import type { Transcripts } from "../history/client/session.ts";
import type { Identity } from "../history/model/access-schema.ts";
import { Hub } from "./hub.ts";

/** Checks the URL and the token, and returns the client. */
export async function identified(connection: RemoteConnection, wait = false, transcripts?: Transcripts): Promise<Hub> {
  const remote = new RemoteBackend(connection);
  try {
    const identity = await (wait ? identityWhenReachable(remote) : identityAt(remote));
    // The hub takes only a person's token in a URL, and a WebSocket of a browser has no other place for it.
    connection.hasSockets = identity !== undefined && identity.user === undefined;
    return new Hub(remote, identity, transcripts);
  } catch (error) {
    connection.close();
    if (!ConcordError.is(error) || error.code !== "CONCORD_CREDENTIALS_MISSING") throw error;
    const { code, details } = error;
    throw new ConcordError(code, "The hub requires a token, but none was given. Pass token to connect", { details });
  }
}

async function identityWhenReachable(remote: RemoteBackend): Promise<Identity | undefined> {
  for (let attempt = 0; ; attempt += 1)
    try {
      return await identityAt(remote);
    } catch (error) {
      if (!isTemporary(error)) throw error;
      await pause(pauseMs(attempt));
    }
}

/** Returns undefined for a hub of version 0.2.0, which cannot describe a token. */
async function identityAt(remote: RemoteBackend): Promise<Identity | undefined> {
  const get = (path: string): Promise<Identity> =>
    remote.json({ method: "GET", path, effect: "read", retries: "rejections" });
  try {
    return await get("/v1/me");
  } catch (error) {
    // A proxy that lists the routes of version 0.2.0 responds in the hub's place.
    if (!ConcordError.is(error) || error.details["status"] !== 404) throw error;
  }
  // Every version has this route. Only a valid token can lack the permission for it.
  await get("/v1/people?limit=1").catch((error: unknown) => {
    if (isUnknownRoute(error)) throw invalidArgument("url has a path that the hub does not serve. Remove the path");
    if (!ConcordError.is(error) || error.code !== "CONCORD_PERMISSION_DENIED") throw error;
  });
  return undefined;
}
