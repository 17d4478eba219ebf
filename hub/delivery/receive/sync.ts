import type { ChannelEvent } from "../../connectors/connector.ts";
import type { Engine, Message } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { personAt } from "../accounts/address-resolver.ts";

// The rules for a channel's sync of earlier chats. A bot must answer every live message and no earlier one, so a synced
// message never has the status `received`, and live content replaces its placeholder as a new message.

/** The content of a placeholder waits this long for the part of the sync that names its chat. */
export const PLACEHOLDER_WAIT_MS = 86_400_000;

/**
 * Returns the change type for an update. Synced messages use `stored`, because applications may act on
 * `message.updated`.
 */
export const updateTypeOf = ({ synced }: Pick<Message, "synced">): "stored" | "updated" =>
  synced === true ? "stored" : "updated";

/** Returns whether an event has the content of a placeholder, but does not name its chat. */
export const isUnplaced = (event: ChannelEvent): boolean =>
  event.kind === "echo" && event.synced === true && event.address === "" && event.channelId !== undefined;

/**
 * Returns the alias through which synced content finds the history that has its placeholder. Like any other alias, it
 * is stored as a pseudonym and erased with the person.
 */
export function placeholderAliasOf(event: ChannelEvent): string | undefined {
  const isNeeded = isUnplaced(event) || (event.kind === "echo" && event.synced === true && event.placeholder === true);
  return isNeeded && "channelId" in event ? `placeholder ${event.channelId}` : undefined;
}

/**
 * Returns a predicate for synced events that would restore erased data. The hub remembers an erasure for a week, which
 * is also how long Meta retries a delivery. The caller holds the person's lock.
 */
export async function erasedAmong(
  { revocations }: Engine,
  account: ActiveAccount,
  person: string,
  synced: readonly ChannelEvent[],
): Promise<(event: ChannelEvent) => boolean> {
  const addresses = synced.flatMap(({ address, aliases = [] }) => (address ? [address, ...aliases] : []));
  const names = new Set([person, ...addresses.map((each) => personAt(account, each))]);
  const erasedMs = Math.max(0, ...(await Promise.all([...names].map((name) => revocations.lastErasureOf(name)(true)))));
  // The time of a notice is that of the sync, and not that of the data in it.
  return ({ synced: isSynced, kind, timeMs = 0 }) =>
    isSynced === true && erasedMs > 0 && (kind === "notice" || timeMs <= erasedMs);
}
