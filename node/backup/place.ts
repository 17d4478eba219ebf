import { ConcordError } from "../contract/errors.ts";
import type { Seal } from "./seal-keys.ts";

/** Where a backup lies, or is to lie. All methods reject with ConcordError `CONCORD_FILE_FAILED`, besides what `bytes` throws. */
export interface Place {
  /** As people write it. */
  readonly name: string;
  /** For `packed` and `unpacked`: `read` and `write` take the bytes as they lie there. */
  readonly seal?: Seal | undefined;
  read(): Promise<AsyncIterable<Uint8Array>>;
  /** All of it or nothing: what fails leaves nothing under the name. Replaces what was there. */
  write(bytes: AsyncIterable<Uint8Array>): Promise<void>;
  /** Gone afterwards, also when nothing was there. */
  remove(): Promise<void>;
}

/** What can be read like a backup. */
export type Source = Pick<Place, "name" | "seal" | "read">;

/** Places that lie together: a directory, or a prefix of a bucket. */
export interface Folder {
  /** As people write it, with a slash at its end. */
  readonly name: string;
  /** Names of all that lies in it, however deep, without its own. None when there is no such folder. */
  list(): Promise<readonly string[]>;
  /** @param name - as `list` gives it */
  place(name: string): Place;
}

/** Whether a place could not be read because nothing is there. */
export const isMissing = (error: unknown): boolean => hasCause(error, 404, "ENOENT");

/** Whether it could not be read because the reader may not. */
export const isHidden = (error: unknown): boolean => hasCause(error, 403, "EACCES");

function hasCause(error: unknown, ...values: readonly unknown[]): boolean {
  const { status, code } = (ConcordError.is(error) ? (error.cause ?? {}) : {}) as Readonly<Record<string, unknown>>;
  return values.includes(status) || values.includes(code);
}

/** The one error of a place that does not do what it should. */
export function placeError(what: string, cause: unknown): ConcordError {
  const text = cause instanceof Error ? cause.message : String(cause);
  return new ConcordError("CONCORD_FILE_FAILED", `${what}: ${text}`, { cause });
}
