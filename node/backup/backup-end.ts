import { ConcordError } from "../../common/errors.ts";
import { type Folder, isMissing } from "../../common/objects/location.ts";
import type { AdminClient } from "../client/admin-client.ts";
import { clusterTimeOf, wallTimeOf } from "../codec/entry-data.ts";
import type { MemberStatus } from "../contract/admin.ts";
import type { Entry, Index, Term } from "../raft/types.ts";
import type { Archive } from "./archive.ts";
import { namedMs, type Point, type Stored } from "./file-names.ts";
import { segmentEntries } from "./log-segment.ts";
import { recordsOf, SILENCE_MS, untilSilent } from "./member-log.ts";
import { stateAt } from "./owner.ts";

/** Whether a cluster has everything that a backup has. It is `unknown` if the member's log no longer shows it. */
export type Comparison = "shared" | "diverged" | "unknown";

/** The end of a continuous backup, which tells the cluster that produced it from one that was rolled back. */
export class BackupEnd {
  #end: Point;
  /**
   * The last command and the entries after it. A rolled-back cluster can reuse a term and an index, but the timestamps
   * make a command unique.
   */
  #entries: readonly Entry[] = [];

  /** @param end - by default, the backup is empty */
  constructor(end: Point = { index: 0, revision: 0, timeMs: 0 }) {
    this.#end = end;
  }

  /** Reads the last entries. If they are damaged or need other credentials, the file names alone are compared. */
  static async of(folder: Folder, { segments }: Archive, end: Stored): Promise<BackupEnd> {
    const backupEnd = new BackupEnd({ index: end.index, revision: end.revision, timeMs: namedMs(end) });
    try {
      for (let last = end.index; !backupEnd.#hasCommand;) {
        const segment = segments.findLast(({ after, index }) => after < last && last <= index);
        if (segment === undefined) break;
        let found: readonly Entry[] = [];
        for await (const entries of segmentEntries(folder, segment))
          found = fromLastCommand([...found, ...entries.filter(({ index }) => index <= last)]);
        backupEnd.#entries = [...found, ...backupEnd.#entries];
        last = segment.after;
      }
    } catch (error) {
      // A file is missing if another shipper has just replaced it, and the caller then starts over.
      if (!ConcordError.is(error) || isMissing(error)) throw error;
    }
    return backupEnd;
  }

  /** The last state in the backup. Its time is the one in the file's name, which may differ from the real time. */
  get end(): Point {
    return this.#end;
  }

  /** The term of the last entry, if it is known. */
  get term(): Term | undefined {
    return this.#entries.at(-1)?.term;
  }

  /** The last command, if it is known. */
  get command(): Entry | undefined {
    return this.#entries.find((entry) => stampOf(entry) !== undefined);
  }

  get #hasCommand(): boolean {
    return this.command !== undefined;
  }

  get #lastIndex(): Index {
    return Math.max(this.#end.index, this.#entries.at(-1)?.index ?? 0);
  }

  add(entries: readonly Entry[]): void {
    this.#entries = fromLastCommand([...this.#entries, ...entries]);
  }

  /** Records that the backup has this state. */
  reach({ index, revision, timeMs }: Point): void {
    const end = this.#end;
    if (index > end.index || (index === end.index && timeMs > end.timeMs)) this.#end = { index, revision, timeMs };
  }

  /**
   * Returns whether a state contradicts this backup. Clock skew does not matter, because the time of a backup's state
   * is never before the timestamp of an entry in it.
   *
   * @param stampMs - the timestamp of the state's last command
   */
  excludes({ index, revision }: Pick<Point, "index" | "revision">, stampMs = 0): boolean {
    const end = this.#end;
    if (index <= end.index && (revision > end.revision || stampMs > end.timeMs)) return true;
    return index >= end.index && revision < end.revision;
  }

  /** @throws ConcordError if the member fails, or lags and cannot reach a leader. */
  async compare(admin: AdminClient, { state, appliedIndex, revision, term }: MemberStatus): Promise<Comparison> {
    const last = this.#lastIndex;
    if (last === 0) return "shared";
    if (this.excludes({ index: appliedIndex, revision })) return "diverged";
    if (state === "running" && appliedIndex >= last && term < (this.term ?? 0)) return "diverged";
    for (const after of [(this.#entries[0]?.index ?? last) - 1, last]) {
      try {
        return await this.#compareLog(admin, Math.min(after, appliedIndex));
      } catch (error) {
        if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
      }
    }
    return "unknown";
  }

  /**
   * Returns whether the member's cluster time shows a rollback. Cluster time never decreases, so a rolled-back cluster
   * is behind the backup until it has made up the lost time. This works even if its log was compacted.
   */
  async isLaterThan(admin: AdminClient): Promise<boolean> {
    const { command } = this;
    if (command === undefined) return false;
    const state = await stateAt({
      name: admin.url,
      read: async () => untilSilent(await admin.snapshot({ stale: true }), SILENCE_MS),
    }).catch((cause: unknown) => {
      throw new ConcordError("CONCORD_UNREACHABLE", `Cannot read the state of ${admin.url}: ${String(cause)}`, {
        cause,
      });
    });
    return state !== undefined && state.index >= command.index && state.clusterTimeMs < clusterTimeOf(command.data);
  }

  async #compareLog(admin: AdminClient, after: Index): Promise<Comparison> {
    const last = this.#lastIndex;
    const known = new Map(this.#entries.map((entry) => [entry.index, entry]));
    let comparison: Comparison = "unknown";
    let isConfirmed = false;
    for await (const record of recordsOf(await admin.log(after))) {
      if (record.type === "mark") {
        const { mark } = record;
        // The first mark has the timestamp of the last command. Each later one follows a linearizable read.
        if (this.excludes(mark, isConfirmed ? 0 : mark.wallTimeMs)) return "diverged";
        if (mark.index >= last) return isConfirmed ? comparison : "shared";
        if (isConfirmed) return "diverged";
        isConfirmed = true;
        continue;
      }
      for (const entry of record.entries) {
        if (entry.index > last) return comparison;
        const own = known.get(entry.index);
        const stampMs = stampOf(entry);
        if (own !== undefined && !isSameEntry(own, entry)) return "diverged";
        if (stampMs === undefined) continue;
        if (entry.index <= this.#end.index && stampMs > this.#end.timeMs) return "diverged";
        if (own !== undefined || !this.#hasCommand) comparison = "shared";
      }
    }
    throw new ConcordError("CONCORD_UNREACHABLE", `${admin.url} ended its log before entry ${last}`);
  }
}

/** Returns the leader's wall time of a command, or undefined for other entries. */
export const stampOf = ({ type, data }: Entry): number | undefined =>
  type === "normal" && data.length > 0 ? wallTimeOf(data) : undefined;

export const isSameEntry = (a: Entry, b: Entry): boolean =>
  a.term === b.term && a.type === b.type && Buffer.compare(a.data, b.data) === 0;

function fromLastCommand(entries: readonly Entry[]): readonly Entry[] {
  const position = entries.findLastIndex((entry) => stampOf(entry) !== undefined);
  return entries.slice(Math.max(0, position));
}
