import type { Outgoing } from "../../connectors/connector.ts";
import { otherFormOf } from "../../../common/text/phone-numbers.ts";
import type { Message, Person, Profile } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import type { Context } from "../context.ts";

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

/**
 * Like `isBlocked`, for the other histories of a number that has two forms. A customer list has the form that is
 * dialled, whereas the channel may have reported an opt-out under the other one.
 */
export async function isBlockedElsewhere(
  { engine, resolver }: Context,
  person: Person,
  message: Outgoing,
  account: ActiveAccount,
): Promise<boolean> {
  const other =
    message.bulk === true && account.connector.isInternational !== undefined && otherFormOf(message.address);
  for (const address of other ? [message.address, other] : []) {
    const { person: name } = await resolver.resolve(account, address);
    if (name === message.person) continue;
    const key = await engine.keyOf(engine.pseudonymOf(name));
    const profile = key?.profile ?? { optedOut: await person.partition.services.keys.optOuts.find(name) };
    if (isBlocked(profile, message, account)) return true;
  }
  return false;
}
