import { ConcordError, type ErrorCode, isErrorCode } from "./errors.ts";

/** The problem title with which a member rejects a connection, regardless of the request. */
export const REJECTED_CONNECTION = "connection refused";

/**
 * A request with this header gets status 403 instead of 401. A 401 makes a browser forget the password of a proxy that
 * uses basic authentication, and ask for it again.
 */
export const NO_CHALLENGE_HEADER = "concord-no-challenge";

/** Whether a request failed authentication or authorization. */
export function isRejection(code: ErrorCode): boolean {
  return code === "CONCORD_PERMISSION_DENIED" || isAuthenticationFailure(code);
}

/** Whether the credentials are missing or invalid. Trying another member would not help. */
export function isAuthenticationFailure(code: ErrorCode): boolean {
  return code === "CONCORD_CREDENTIALS_MISSING" || code === "CONCORD_TOKEN_INVALID" || code === "CONCORD_LOGIN_FAILED";
}

interface ProblemFields {
  readonly type?: unknown;
  readonly code?: unknown;
  readonly title?: unknown;
  readonly detail?: unknown;
  readonly compactRevision?: unknown;
  readonly errors?: object;
}

/**
 * Parses a problem+json body. Returns undefined if the body is not a Concord error.
 *
 * @param url - the server's URL for the message, since the server does not know how it was addressed
 */
export function problemError(status: number, body: string, url: string): ConcordError | undefined {
  let problem: ProblemFields;
  try {
    problem = (JSON.parse(body) ?? {}) as ProblemFields;
  } catch {
    return undefined;
  }
  const { type, title, detail, compactRevision, errors } = problem;
  // The type ends with the exact code: see `generalCode`.
  const code = [typeof type === "string" ? type.split(":").at(-1) : undefined, problem.code].find(isErrorCode);
  if (code === undefined) return undefined;
  const details = { status, ...(compactRevision === undefined ? {} : { compactRevision }), ...(errors && { errors }) };
  const sentence = typeof detail === "string" ? detail : undefined;
  const message = title === REJECTED_CONNECTION ? `${url} rejected the connection: ${sentence ?? code}` : sentence;
  return new ConcordError(code, message, { details });
}
