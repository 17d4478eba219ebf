/** Above this share of the quota, free space also limits a tenant, because limits may be absent or too high. */
const NEARLY_FULL_SHARE = 0.9;

/**
 * Returns why a tenant's history allows no more puts, if so. In a nearly full store, no tenant may have more
 * history than there is free space, even without a limit. That stops the largest first.
 *
 * @param pendingBytes - the tenant's puts that are in the log and not applied yet
 */
export function historyExcess(
  history: { readonly bytes: number; readonly limit: number },
  { databaseBytes, quotaBytes }: { readonly databaseBytes: number; readonly quotaBytes: number },
  pendingBytes = 0,
): "limit" | "freeSpace" | undefined {
  // Pending puts may create keys, which adds no history, so they must not count against the limit.
  if (history.limit > 0 && history.bytes >= history.limit) return "limit";
  const usedBytes = databaseBytes + pendingBytes;
  if (usedBytes < NEARLY_FULL_SHARE * quotaBytes || databaseBytes > quotaBytes) return undefined;
  return history.bytes + pendingBytes > quotaBytes - usedBytes ? "freeSpace" : undefined;
}
