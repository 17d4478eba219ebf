import { type Static, Type } from "typebox";
import { Problem as StoreProblem, problemOf as storeProblemOf } from "../../node/api/http/problem.ts";
import { ConcordError, type ErrorCode } from "../../common/errors.ts";

// Turns errors into the problem documents (RFC 9457) and headers of failed responses.

export const Problem = Type.Object({
  ...Type.Omit(StoreProblem, ["next", "compactRevision"]).properties,
  requestId: Type.String({ description: "Identifies the request in the hub's log." }),
  errors: Type.Optional(
    Type.Array(
      Type.Object({
        index: Type.Optional(Type.Integer({ description: "The place of the entry in `messages`, if it is known." })),
        code: Type.String(),
        detail: Type.String(),
      }),
      { description: "The invalid entries of a rejected batch of messages to send." },
    ),
  ),
});
export type Problem = Static<typeof Problem>;

/** The hub's own titles for codes whose wording in the error table is about a cluster or a user name. */
const TITLES: Partial<Record<ErrorCode, string>> = {
  CONCORD_CREDENTIALS_MISSING: "a token is required",
  CONCORD_UNHEALTHY: "service unavailable",
};

/** Describes an error for a client. Unlike the store's problems, it has the exact code and no advice on clusters. */
export function problemOf(error: unknown, requestId: string): Problem {
  const { type, title, status, code, detail, retryable, outcome } = storeProblemOf(error);
  const exact = ConcordError.is(error) ? error.code : code;
  const errors = ConcordError.is(error) ? (error.details["errors"] as Problem["errors"]) : undefined;
  const problem = { type, title: TITLES[exact] ?? title, status, code: exact, detail, retryable, outcome, requestId };
  return errors === undefined ? problem : { ...problem, errors };
}

export function problemHeaders(error: unknown): Record<string, string> {
  const headers: Record<string, string> = {};
  if (!ConcordError.is(error)) return headers;
  if (error.retryable) headers["Retry-After"] = String(Number(error.details["retryAfterSeconds"] ?? 1));
  if (error.code === "CONCORD_CREDENTIALS_MISSING") headers["WWW-Authenticate"] = 'Bearer realm="concord"';
  if (error.code === "CONCORD_TOKEN_INVALID")
    headers["WWW-Authenticate"] = 'Bearer realm="concord", error="invalid_token"';
  return headers;
}
