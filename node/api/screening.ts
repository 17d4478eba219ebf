/**
 * A request is authorised once it is parsed. But parsing megabytes of tiny values takes up to a second, and strangers must
 * not be able to hold up a member with that. So while auth is on, a large request has to prove a user first.
 */
import type { Authority } from "../service/access/authority.ts";
import type { Principal } from "../service/principal.ts";

/** Enough for a login that has the longest token as its password. */
export const UNSCREENED_BYTES_MAX = 20 * 1024;

/** @throws ConcordError what the request would get later */
export async function screen(authority: Authority, principal: Principal): Promise<void> {
  if (authority.mode === "on") await authority.authorize({ ...principal, isCounted: true }, []);
}

/** For a message of a stream, which cannot wait for this member to catch up. These carry no values, and are rarely large. */
export function screenAtOnce(authority: Authority, principal: Principal): void {
  if (authority.mode === "on") authority.recheck(principal, []);
}
