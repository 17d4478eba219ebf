import type { Message, Profile } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";

/**
 * Returns whether an opt-out stops a message. Bulk messages outside campaigns reached everyone in version 0.2.0, so
 * they are stopped only if the shop has asked for that.
 */
export function isBlocked(
  { optedOut }: Profile,
  { campaign, bulk }: Pick<Message, "campaign" | "bulk">,
  { optOutWords }: Pick<ActiveAccount, "optOutWords">,
): boolean {
  if (optedOut === undefined) return false;
  return campaign !== undefined || (bulk === true && (optedOut === "request" || optOutWords.size > 0));
}
