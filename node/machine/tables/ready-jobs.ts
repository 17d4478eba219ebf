import type { Bytes } from "../../contract/operations.ts";
import { CLAIMS, JOBS, PREFIX_BYTES_MAX, STATE } from "../../contract/queue-layout.ts";
import { bytesOfLatin1, latin1 } from "../key-range.ts";
import type { KeyHints } from "./key-hints.ts";
import type { KeyTable } from "./keys.ts";
import { findKey, type Node } from "./tree-node.ts";
import type { VersionTable } from "./versions.ts";

/** The parts of the store that the order is derived from. */
interface Rows {
  readonly keys: KeyTable;
  readonly versions: VersionTable;
  readonly hints: KeyHints;
  readonly tree: { readonly root: Node };
  readonly compactRevision: number;
}

/** A change that made a job ready, unless a later change has superseded it. */
export interface Entry {
  readonly id: string;
  /** Its number can be reused after a sweep, but not in the same revision. */
  readonly version: number;
  readonly revision: number;
  /** The change deleted the job's claim. */
  readonly isRelease: boolean;
}

export interface Line {
  readonly entries: Entry[];
  /** All entries before this one are superseded. */
  head: number;
  /** Whether a worker has asked for jobs since the last compaction. */
  isUsed: boolean;
}

/**
 * Orders the unclaimed jobs of work queues by the last change of their job key or claim (adr/0076). Members sweep at
 * different times, so the deletion of a claim counts only until it is compacted. The order thus follows from the
 * replicated state alone, and this cache of it is neither stored nor hashed. Prefixes and IDs are Latin-1.
 */
export class ReadyJobs {
  /** The queues that have workers, by prefix. `choose-jobs.ts` adds and reads them. */
  readonly lines = new Map<string, Line>();
  readonly #rows: Rows;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Records a new version of any key. */
  changed(key: Bytes, version: number): void {
    if (this.lines.size === 0) return;
    const text = latin1(key);
    const folder = STATE + (this.#rows.versions.isTombstone(version) ? CLAIMS : JOBS);
    for (let at = text.indexOf(folder); at >= 0 && at <= PREFIX_BYTES_MAX; at = text.indexOf(folder, at + 1)) {
      const prefix = text.slice(0, at);
      const id = text.slice(at + folder.length);
      const line = this.lines.get(prefix);
      const entry = line && this.entryOf(prefix, id);
      if (entry?.version === version) line?.entries.push(entry);
    }
  }

  /** Forgets the queues whose order a compaction has changed, and those that have no workers. */
  compacted(revision: number): void {
    for (const [prefix, line] of this.lines) {
      const isReordered = line.entries.some(
        (each, at) => at >= line.head && each.isRelease && each.revision <= revision,
      );
      if (isReordered || !line.isUsed) this.lines.delete(prefix);
      line.isUsed = false;
    }
  }

  /** Returns the change that made a job ready, or undefined if the job does not exist or has a claim. */
  entryOf(prefix: string, id: string): Entry | undefined {
    const { keys, versions, hints, tree, compactRevision } = this.#rows;
    const headOf = (folder: string): number => {
      const key = bytesOfLatin1(prefix + STATE + folder + id);
      const head = hints.headOf(key);
      const slot = head === 0 ? findKey(tree.root, keys, key) : 0;
      return slot === 0 ? head : keys.head(slot);
    };
    const job = headOf(JOBS);
    if (job === 0 || versions.isTombstone(job)) return undefined;
    const claim = headOf(CLAIMS);
    if (claim !== 0 && !versions.isTombstone(claim)) return undefined;
    const releasedAt = claim === 0 ? -Infinity : versions.modRevision(claim);
    const order = releasedAt - versions.modRevision(job) || versions.sub(claim) - versions.sub(job);
    const isRelease = order > 0 && releasedAt > compactRevision;
    const version = isRelease ? claim : job;
    return { id, version, revision: versions.modRevision(version), isRelease };
  }
}
