import { readOlderDataAdvice } from "../../../node/contract/saved-backup.ts";
import { pathOf } from "../../resources/destination.ts";
import type { RestoredFrom } from "../observed.ts";

/**
 * Recognizes a Job that failed because its path matches the continuous backups of several clusters. Retries cannot
 * help.
 *
 * @param field - the restore's path field, such as `spec.bootstrap.restore.path`
 * @returns the Job's message with the next step in terms of that field, or undefined for any other message
 */
export function ambiguousPath({ destination }: RestoredFrom, message: string, field: string): string | undefined {
  const advice = readOlderDataAdvice(message);
  if (advice === undefined || destination === undefined) return undefined;
  const path = pathOf(destination, advice.location);
  return `${advice.before}to restore the older data, set ${field} to "${path}"`;
}
