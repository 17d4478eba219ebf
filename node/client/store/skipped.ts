import { warn } from "./warnings.ts";

/** Emits a process warning for a result that has no field for the number of keys that a `where` skipped. */
export function warnOfSkipped(method: "list" | "count" | "watch", unread: number): void {
  if (unread === 0) return;
  const message =
    `${method} skipped ${unread === 1 ? "1 key" : `${unread} keys`}: a value or a string is too large for ` +
    "the filter, so the result may be incomplete. Read such keys without where";
  warn("CONCORD_ROWS_UNREAD", message);
}

/** Returns a function that warns only once, because a watch may skip keys for as long as it runs. */
export function watchWarning(): (unread: number | undefined) => void {
  let hasWarned = false;
  return (unread = 0) => {
    if (!hasWarned) warnOfSkipped("watch", unread);
    hasWarned ||= unread > 0;
  };
}
