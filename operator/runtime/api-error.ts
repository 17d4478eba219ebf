import { truncateText } from "../../common/text/truncate.ts";

/** An error response from the API server. Branch on `status` and `reason`, never on the message. */
export class ApiError extends Error {
  /** HTTP status. */
  readonly status: number;
  /** The `reason` of the Status object, such as `AlreadyExists`. Empty if the response was not a Status object. */
  readonly reason: string;
  /** The retry delay that the server requested, in milliseconds, or 0 if there was none. */
  readonly retryAfterMs: number;

  constructor(status: number, reason: string, message: string, retryAfterMs = 0) {
    super(message);
    this.name = "ApiError";
    this.status = status;
    this.reason = reason;
    this.retryAfterMs = retryAfterMs;
  }
}

export function isNotFound(error: unknown): boolean {
  return error instanceof ApiError && error.status === 404;
}

export function isForbidden(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403;
}

export function isAlreadyExists(error: unknown): boolean {
  return error instanceof ApiError && error.status === 409 && error.reason === "AlreadyExists";
}

/** A precondition (uid, resourceVersion) did not hold, or another manager owns the field. */
export function isConflict(error: unknown): boolean {
  return error instanceof ApiError && error.status === 409 && error.reason !== "AlreadyExists";
}

/** The resource version or continue token is too old: list again. */
export function isGone(error: unknown): boolean {
  return error instanceof ApiError && (error.status === 410 || error.reason === "Expired");
}

/** The object was rejected by its schema, a policy or a quota, so the same request is likely to fail again. */
export function isRejected(error: unknown): error is ApiError {
  if (!(error instanceof ApiError) || isNamespaceTerminating(error)) return false;
  return [400, 403, 422].includes(error.status) || isUnknownField(error);
}

/** The API server responds with 500 to a server-side apply that has a field which is not in the schema. */
export const isUnknownField = (error: unknown): boolean =>
  error instanceof ApiError && error.status === 500 && error.message.includes("field not declared in schema");

/** The namespace is being deleted, so nothing can be created in it. */
export function isNamespaceTerminating(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403 && /because it is being terminated/.test(error.message);
}

interface StatusBody {
  readonly kind?: unknown;
  readonly reason?: unknown;
  readonly message?: unknown;
  readonly code?: unknown;
  readonly details?: { readonly retryAfterSeconds?: unknown };
}

const MESSAGE_BYTES_MAX = 2000;

/** Builds the error from a failed response, or from the object of a watch's ERROR event (`httpStatus` 0). */
export function apiErrorFrom(httpStatus: number, body: string | object, retryAfterHeader?: string): ApiError {
  let status: StatusBody;
  if (typeof body === "string") {
    try {
      status = JSON.parse(body) as StatusBody;
    } catch {
      status = { message: body };
    }
  } else {
    status = body;
  }
  const code = httpStatus !== 0 ? httpStatus : typeof status.code === "number" ? status.code : 500;
  const reason = typeof status.reason === "string" ? status.reason : "";
  const message = typeof status.message === "string" && status.message !== "" ? status.message : `HTTP ${code}`;
  const seconds = Number(retryAfterHeader ?? status.details?.retryAfterSeconds ?? 0);
  const retryAfterMs = Number.isFinite(seconds) && seconds > 0 ? seconds * 1000 : 0;
  return new ApiError(code, reason, truncateText(message, MESSAGE_BYTES_MAX), retryAfterMs);
}
