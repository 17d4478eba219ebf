import type { AuditPage, AuditQuery } from "../contract/audit.ts";
import type { Link } from "./line.ts";

/** Where the lines go. `open` and `write` are never called while one of them is under way. */
export interface Sink {
  /** Whether `read` gives lines back. */
  readonly isReadable: boolean;
  /** @returns the last line of an earlier process, if there is one to go on from. */
  open(): Promise<Link | undefined>;
  /** Whole lines. After a failure, the next call begins with the same ones. */
  write(lines: Buffer): Promise<void>;
  /** @throws ConcordError */
  read(query: AuditQuery): Promise<AuditPage>;
}
