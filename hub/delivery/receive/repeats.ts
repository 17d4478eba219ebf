import type { ChannelEvent } from "../../connectors/connector.ts";
import type { Engine, Person } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { plainWords } from "../accounts/words.ts";
import { timeOf } from "../storable.ts";

/** Returns whether a channel repeats an event whose message an erasure has removed. It does not read the store. */
export function isErasedRepeat(
  { erasures }: Engine,
  account: ActiveAccount,
  person: Person,
  event: ChannelEvent,
): boolean {
  const { repeats } = erasures;
  // A deletion brings back no words, and a later message may have the same id.
  if (
    repeats.isEmpty ||
    event.kind === "receipt" ||
    event.kind === "moved" ||
    (event.kind === "delete" && person.key !== undefined)
  )
    return false;
  const { kind, address, channelId, timeMs } = event;
  const { text = "", native } = event as { text?: string; native?: unknown };
  const time = timeMs === undefined || kind === "edit" || kind === "delete" ? undefined : timeOf(timeMs);
  const seen = { account: account.name, address, channelId, time, text: kind === "delete" ? undefined : text };
  if (repeats.has({ ...seen, native: kind === "notice" ? native : undefined })) return true;
  // An opt-out is obeyed even if it may be a repeat.
  if (kind !== "message" || timeMs === undefined || !repeats.mayHave(person.pseudonym, timeMs)) return false;
  return !account.optOutWords.has(plainWords(text));
}
