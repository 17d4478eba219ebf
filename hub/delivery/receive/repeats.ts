import type { ChannelEvent } from "../../connectors/connector.ts";
import type { Engine, PersonKey, EventIdentity } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { plainWords } from "../accounts/words.ts";
import { timeOf } from "../storable.ts";

export function identityOf(account: string, event: ChannelEvent): EventIdentity {
  if (event.kind === "receipt" || event.kind === "moved") return {};
  const { kind, address, channelId, timeMs } = event;
  const { text = "", native } = event as { text?: string; native?: unknown };
  const time = timeMs === undefined || kind === "edit" || kind === "delete" ? undefined : timeOf(timeMs);
  return {
    account,
    address,
    channelId,
    time,
    ...(kind !== "delete" && { text }),
    ...(kind === "notice" && { native }),
  };
}

/** Returns whether a channel repeats an event whose message an erasure has removed. It does not read the store. */
export function isErasedRepeat(
  { erasures }: Engine,
  account: ActiveAccount,
  person: { readonly pseudonym: string; readonly key: Pick<PersonKey, "id"> | undefined },
  event: ChannelEvent,
): boolean {
  const { repeats } = erasures;
  // A repeated deletion restores no content, and may refer to a later message with the same id.
  if (repeats.isEmpty || (event.kind === "delete" && person.key !== undefined)) return false;
  const seen = identityOf(account.name, event);
  if (repeats.has(seen)) return true;
  // Without a digest, a late message looks the same as a repeat. Both were written before the erasure, which would have
  // removed them, so both are dropped. Only notices and opt-outs are kept, because they may withdraw consent.
  if (event.kind === "notice" || seen.text === undefined) return false;
  if (!repeats.mayHave(person.pseudonym, event.timeMs ?? Infinity, event.kind !== "echo")) return false;
  return !account.optOutWords.has(plainWords(seen.text));
}
