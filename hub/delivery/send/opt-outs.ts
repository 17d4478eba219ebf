import type { Message, Person, Profile } from "../../history/internal.ts";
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

/** Opts a person out, or in again. The caller holds `person.writing`. */
export async function setOptOut(person: Person, by: Profile["optedOut"]): Promise<void> {
  const { profile } = person.existingKey;
  // An opt-out by request stops more messages, so another opt-out must not replace it.
  if ((profile.optedOut === undefined) === (by === undefined)) return;
  await person.partition.marking.saveProfile(person, { ...profile, optedOut: by });
}
