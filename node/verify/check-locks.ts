import { type Call, revisionOf } from "./calls.ts";
import type { Violations } from "./violations.ts";

/**
 * Checks the calls of one lock. A holder can lose the lock unnoticed when its lease expires, so only a successful
 * unlock proves that it held the lock until then. Fencing tokens must rise in any case.
 */
export function checkLock(calls: readonly Call[], found: Violations): void {
  const succeeded = (type: string): Call[] =>
    calls.filter(({ operation, result }) => operation.type === type && result?.type === "ok");
  const unlocks = new Map(succeeded("unlock").map((call) => [revisionOf(call), call]));
  // Among the holders with lower tokens, these are the last one to request the lock and the last one to release it.
  let requested: Call | undefined;
  let released: { readonly lock: Call; readonly unlock: Call } | undefined;
  let previous: Call | undefined;
  for (const lock of succeeded("lock").sort((a, b) => revisionOf(a) - revisionOf(b))) {
    const token = revisionOf(lock);
    if (previous !== undefined && revisionOf(previous) === token)
      found.add("fencing", `two holders got the token ${token}`, [previous, lock]);
    else if (requested !== undefined && lock.endedAt < requested.startedAt)
      found.add("fencing", `the token ${revisionOf(requested)} was granted after ${token}`, [lock, requested]);
    else if (released !== undefined && lock.endedAt < released.unlock.startedAt) {
      const message = `${lock.client.name} acquired the lock before ${released.lock.client.name} released it`;
      found.add("exclusion", message, [released.lock, lock, released.unlock]);
    }
    const unlock = unlocks.get(token);
    if (unlock !== undefined && unlock.startedAt > (released?.unlock.startedAt ?? -1)) released = { lock, unlock };
    if (lock.startedAt > (requested?.startedAt ?? -1)) requested = lock;
    previous = lock;
  }
}
