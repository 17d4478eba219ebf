import { sizeText } from "../../contract/health/space.ts";
import { type Index, type Message, NONE } from "../../raft/types.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** A follower that lacks committed entries for less than this is only a moment behind. */
const BEHIND_MS = 1_000;
/** The time between two log lines about one catch-up. */
const REPORT_MS = 5_000;

export interface CatchUpProgress {
  readonly source: "snapshot" | "log";
  /** The bytes received so far. They start again at 0 with each snapshot, and with the entries that follow it. */
  readonly receivedBytes: number;
}

type CatchUpHost = Pick<ReplicaHost, "environment" | "logger" | "core">;

/** Tracks and logs the progress of a follower that is receiving a snapshot or a backlog of entries. */
export class CatchUp {
  readonly #replica: CatchUpHost;
  /** The commit index in the leader's latest append. */
  #leaderCommit: Index = 0;
  #entryBytes = 0;
  /** Monotonic ms. Both are Infinity while the member keeps up. */
  #behindSince = Infinity;
  #reportAt = Infinity;

  constructor(replica: CatchUpHost) {
    this.#replica = replica;
  }

  /** Undefined while the member keeps up. */
  get progress(): CatchUpProgress | undefined {
    const { core, environment } = this.#replica;
    if (core.snapshotBytes !== undefined) return { source: "snapshot", receivedBytes: core.snapshotBytes };
    const isBehind = this.#lacksEntries && environment.now() >= this.#behindSince + BEHIND_MS;
    return isBehind ? { source: "log", receivedBytes: this.#entryBytes } : undefined;
  }

  /** Sentences on why the member does not have the cluster's current state. */
  get problems(): readonly string[] {
    const { progress } = this;
    if (progress === undefined) return [];
    const what = progress.source === "snapshot" ? "a snapshot" : "the entries that it missed";
    return [
      `This member is receiving ${what} from the leader, ${sizeText(progress.receivedBytes)} so far. Keep it running while that number grows; otherwise check its network and disk`,
    ];
  }

  /** Records an append from the leader, whose frame had this many bytes. */
  received({ commit }: Extract<Message, { type: "appendRequest" }>, bytes: number): void {
    this.#leaderCommit = commit;
    this.#entryBytes += bytes;
  }

  tick(now: number): void {
    const { core, logger } = this.#replica;
    const hasSnapshot = core.snapshotBytes !== undefined;
    if (hasSnapshot || !this.#lacksEntries) this.#entryBytes = 0;
    if (!hasSnapshot && !this.#lacksEntries) {
      this.#behindSince = this.#reportAt = Infinity;
    } else if (this.#behindSince === Infinity) {
      this.#behindSince = now;
      this.#reportAt = now + REPORT_MS;
    } else if (now >= this.#reportAt && core.leader !== NONE) {
      this.#reportAt = now + REPORT_MS;
      logger.info("Catching up with the leader", { event: "member.catching_up", ...this.progress });
    }
  }

  get #lacksEntries(): boolean {
    const { core } = this.#replica;
    return core.lastIndex < this.#leaderCommit && core.leader !== NONE && core.rollback !== "unnoticed";
  }
}
