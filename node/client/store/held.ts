import { ConcordError } from "../../../common/errors.ts";

/** Whether the wait for a lock or an election ended while another contender was first. */
export function isHeld(error: unknown): error is ConcordError & { readonly code: `CONCORD_${string}_HELD` } {
  return ConcordError.is(error) && (error.code === "CONCORD_LOCK_HELD" || error.code === "CONCORD_ELECTION_HELD");
}
