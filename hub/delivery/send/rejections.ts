import { ConcordError, type ErrorCode } from "../../../common/errors.ts";

/** An entry of a batch that cannot be accepted. */
export interface Rejection {
  /** Its place in the batch. It is absent if the cause may be any of several entries for one person. */
  readonly index?: number | undefined;
  readonly code: ErrorCode;
  readonly detail: string;
}

/** Returns whether an error says that a request is wrong, so that repeating it cannot help. */
export const isInvalid = (error: unknown): error is ConcordError =>
  ConcordError.is(error) && !error.retryable && error.outcome === "failed";

/** Returns the rejections that an error stands for. It throws any other error again. */
export function rejectionsIn(error: unknown, index: number | undefined): Rejection[] {
  if (!isInvalid(error)) throw error;
  return (error.details["errors"] as Rejection[] | undefined) ?? [{ index, code: error.code, detail: error.message }];
}

/** Throws an error with the code and the text of the first rejection. Its text names the others, for gRPC and logs. */
export function throwIfRejected(rejections: readonly Rejection[]): void {
  const errors = rejections.toSorted((a, b) => (a.index ?? Infinity) - (b.index ?? Infinity));
  const [first, ...others] = errors;
  if (first === undefined) return;
  const indexes = others.flatMap(({ index }) => index ?? []).join(", ");
  const rest = indexes === "" ? "" : `. These entries are invalid too: ${indexes}`;
  throw new ConcordError(first.code, first.detail + rest, { details: { errors } });
}
