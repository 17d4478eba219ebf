import { ConcordError, type ErrorCode } from "../../../common/errors.ts";

/** The messages with which a member rejects a route or a parameter that it does not know. */
const UNKNOWN: Partial<Record<ErrorCode, RegExp>> = {
  CONCORD_NOT_FOUND: /^There is nothing at /,
  CONCORD_INVALID_ARGUMENT: /^Unknown query parameter /,
};

/** This client sends only routes and parameters that exist, so a member that does not know one is older. */
export function blameOlderMember(error: ConcordError, url: string): ConcordError {
  if (UNKNOWN[error.code]?.test(error.message) !== true) return error;
  return new ConcordError(
    "CONCORD_UNIMPLEMENTED",
    `The member at ${url} is too old for this request and did not apply it; upgrade it (${error.message})`,
  );
}
