import type { View } from "../view.ts";

/** What a person can do about a full store. */
export const FREE_SPACE = "Delete keys and compact, or raise config.quotaBackendBytes or storage.size";

/** Names of the members whose alarm is set. @param alarms - their Raft ids */
export function fullMembers({ members }: Pick<View, "members">, alarms: readonly string[]): string {
  const nameOf = (id: string) => members.find(({ configured }) => configured?.id === id)?.name ?? `member ${id}`;
  return alarms.map(nameOf).toSorted().join(", ");
}
