import { ConcordError } from "../../common/errors.ts";

/** Returns the error of a request whose result would lack the keys that it could not evaluate. */
export function rowsUnread(unread: number): ConcordError {
  const message =
    `Cannot evaluate the filter or the sort for ${unread === 1 ? "1 key" : `${unread} keys`}: a value is too large ` +
    "or damaged. Narrow the selection, or skip such keys with the option partial (--partial on the command line)";
  return new ConcordError("CONCORD_ROWS_UNREAD", message, { details: { unread } });
}

export const isRowsUnread = (error: unknown): error is ConcordError =>
  ConcordError.is(error) && error.code === "CONCORD_ROWS_UNREAD";

/** @throws ConcordError `CONCORD_ROWS_UNREAD` unless the caller has accepted a partial result. */
export function requireComplete(unread: number, partial: boolean | undefined): void {
  if (unread > 0 && partial !== true) throw rowsUnread(unread);
}
