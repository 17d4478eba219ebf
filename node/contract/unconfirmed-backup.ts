import { ConcordError } from "../../common/errors.ts";

/** Returns the error of a backup from a member that may lack acknowledged writes. */
export function unconfirmedBackup(cause: ConcordError): ConcordError {
  const message =
    `No backup was taken, because no quorum has confirmed that this member has all acknowledged writes (${cause.message}). ` +
    "Use a member that has a quorum. To rescue this member's data as it is, pass --stale, or the option stale in the library or REST";
  return new ConcordError(cause.code, message, { cause, details: cause.details });
}
