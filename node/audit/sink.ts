import type { AuditPage, AuditQuery } from "../contract/audit.ts";
import type { Link } from "./line.ts";

/** The destination of audit lines. Calls to `open` and `write` never overlap. */
export interface Sink {
  /** Whether `read` is supported. */
  readonly isReadable: boolean;
  /** Returns the last line of an earlier process, if there is one to continue from. */
  open(): Promise<Link | undefined>;
  /** Writes complete lines. After a failure, the next call begins with the same lines. */
  write(lines: Buffer): Promise<void>;
  /** @throws ConcordError */
  read(query: AuditQuery): Promise<AuditPage>;
}
