import { ConcordError } from "../contract/errors.ts";
import type { Encryption } from "./encryption-keys.ts";

/** Where a backup lies, or is to lie. All methods reject with ConcordError `CONCORD_FILE_FAILED`, besides what `bytes` throws. */
export interface BackupLocation {
  /** As people write it. */
  readonly name: string;
  /** For `packed` and `unpacked`: `read` and `write` take the bytes as they lie there. */
  readonly seal?: Encryption | undefined;
  read(): Promise<AsyncIterable<Uint8Array>>;
  /** Atomic: a failure leaves what was there. Without a guard, it replaces anything. */
  write(bytes: AsyncIterable<Uint8Array>, guard?: Guard): Promise<void>;
  /** Also succeeds when nothing is there. */
  remove(guard?: Guard): Promise<void>;
}

/** Decides whether what is stored under a name may be replaced or removed. A place may consult it several times. */
export interface Guard {
  /** Rejects to keep it. @param read - rejects if it cannot be read */
  check(read: BackupLocation["read"]): Promise<void>;
  /** Called when a write proceeds although the storage offers no way to find out whether the name is taken. */
  skipped?(): void;
}

/** What can be read like a backup. */
export type Source = Pick<BackupLocation, "name" | "seal" | "read">;

/** Places that lie together: a directory, or a prefix of a bucket. */
export interface Folder {
  /** As people write it, with a slash at its end. */
  readonly name: string;
  /**
   * Returns the relative names of all files in the folder, at any depth. A missing folder is empty.
   *
   * @param below - lists only this subfolder, with a trailing slash. The names are then relative to it.
   */
  list(below?: string): Promise<readonly string[]>;
  /** Reads the last bytes of a file, or all of it if it is shorter. */
  readEnd(name: string, bytes: number): Promise<Uint8Array>;
  /** @param name - as `list` gives it */
  place(name: string): BackupLocation;
}

/** Whether a place could not be read because nothing is there. */
export const isMissing = (error: unknown): boolean => hasCause(error, 404, "ENOENT");

/** Whether a read failed for a reason that a retry does not change: permissions, an archived object, or its encryption. */
export const isDenied = (error: unknown): boolean => hasCause(error, 400, 401, 403, "EACCES", "EPERM");

function hasCause(error: unknown, ...values: readonly unknown[]): boolean {
  const { status, code } = (ConcordError.is(error) ? (error.cause ?? {}) : {}) as Readonly<Record<string, unknown>>;
  return values.includes(status) || values.includes(code);
}

/** The one error of a place that does not do what it should. */
export function locationError(what: string, cause: unknown): ConcordError {
  const text = cause instanceof Error ? cause.message : String(cause);
  return new ConcordError("CONCORD_FILE_FAILED", `${what}: ${text}`, { cause });
}
