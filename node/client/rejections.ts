import { ConcordError, type ErrorCode, isErrorCode } from "../contract/errors.ts";

/** Title of the problem with which a member refuses a connection, whatever was asked. */
export const REJECTED_CONNECTION = "connection refused";

/** Whether a request was refused for who sent it. */
export function isRejection(code: ErrorCode): boolean {
  return code === "CONCORD_PERMISSION_DENIED" || isAuthenticationFailure(code);
}

/** Whether the credentials are missing or wrong. Every member would say the same. */
export function isAuthenticationFailure(code: ErrorCode): boolean {
  return code === "CONCORD_CREDENTIALS_MISSING" || code === "CONCORD_TOKEN_INVALID" || code === "CONCORD_LOGIN_FAILED";
}

interface ProblemFields {
  readonly type?: unknown;
  readonly code?: unknown;
  readonly title?: unknown;
  readonly detail?: unknown;
  readonly compactRevision?: unknown;
}

/**
 * The error in a problem+json body; undefined for a body that is something else, and not of a Concord door.
 *
 * @param url - of the server, which does not know itself by which name it was called
 */
export function problemError(status: number, body: string, url: string): ConcordError | undefined {
  let problem: ProblemFields;
  try {
    problem = (JSON.parse(body) ?? {}) as ProblemFields;
  } catch {
    return undefined;
  }
  const { type, title, detail, compactRevision } = problem;
  // The type ends with the exact code: see `generalCode`.
  const code = [typeof type === "string" ? type.split(":").at(-1) : undefined, problem.code].find(isErrorCode);
  if (code === undefined) return undefined;
  const details = { status, ...(compactRevision === undefined ? {} : { compactRevision }) };
  const sentence = typeof detail === "string" ? detail : undefined;
  const message = title === REJECTED_CONNECTION ? `${url} rejected the connection: ${sentence ?? code}` : sentence;
  return new ConcordError(code, message, { details });
}
