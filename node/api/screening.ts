/**
 * A request is authorized after it is parsed, but parsing megabytes of tiny values takes up to a second. To keep
 * unauthenticated clients from stalling a member that way, a large request must authenticate first while auth is on.
 */
import type { Authorizer } from "../service/access/authorizer.ts";
import type { Principal } from "../service/principal.ts";

/** Enough for a login that has the longest token as its password. */
export const UNSCREENED_BYTES_MAX = 20 * 1024;

/** @throws ConcordError that the request would otherwise get after parsing */
export async function screen(authorizer: Authorizer, principal: Principal): Promise<void> {
  if (authorizer.mode === "on") await authorizer.authorize({ ...principal, isCounted: true }, []);
}

/** Screens a stream message, which cannot wait for this member to catch up. Such messages are rarely large. */
export function screenAtOnce(authorizer: Authorizer, principal: Principal): void {
  if (authorizer.mode === "on") authorizer.recheck(principal, []);
}
