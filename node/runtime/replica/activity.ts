import type { ReadReply, Reply } from "../../machine/commands.ts";
import type { QueryActivity } from "../queries/queries.ts";
import type { Replica } from "./replica.ts";

/** What a member has done since it started, for the metrics. Replayed entries of the log count. */
export interface NodeActivity {
  /** Operations that were done, those inside of txns too. */
  readonly puts: number;
  readonly deletes: number;
  readonly ranges: number;
  /** Txns of more than one operation. */
  readonly txns: number;
  /** Commands that took longer than 100 ms to apply. */
  readonly slowApplies: number;
  /** Of this member as a leader: by more than the time between two. */
  readonly lateHeartbeats: number;
  /** Linearizable reads that the leader did not confirm at first. */
  readonly repeatedReads: number;
  /** Linearizable reads that nobody confirmed in time. */
  readonly unconfirmedReads: number;
  /** That compactions have removed. */
  readonly removedVersions: number;
  /** Watches that have not read all changes yet. */
  readonly laggingWatches: number;
  /** That watches have read. */
  readonly watchedEvents: number;
  readonly queries: QueryActivity | undefined;
}

const SLOW_APPLY_MS = 100;

/** Counts at one addition each: it is asked for everything that is applied and read. */
export class Activity {
  puts = 0;
  deletes = 0;
  ranges = 0;
  txns = 0;
  slowApplies = 0;
  lateHeartbeats = 0;
  /** When the command that is half applied was left for the first time. */
  #appliedSince: number | undefined;

  /** Something was written or read. @returns how many operations it was. */
  done(reply: Reply | ReadReply): number {
    switch (reply.type) {
      case "put":
      case "add":
        this.puts += 1;
        return 1;
      case "delete":
        this.deletes += 1;
        return 1;
      case "range":
        this.ranges += 1;
        return 1;
      case "txn": {
        let operations = 0;
        for (const each of reply.replies) operations += this.done(each);
        if (operations > 1) this.txns += 1;
        return operations;
      }
      default:
        return 0;
    }
  }

  /** The turn ends within a command. */
  interrupted(now: number): void {
    this.#appliedSince ??= now;
  }

  /** Whether a command is half applied. */
  get isInterrupted(): boolean {
    return this.#appliedSince !== undefined;
  }

  /** The command that was half applied is done. */
  resumed(now: number): void {
    if (now - (this.#appliedSince ?? now) > SLOW_APPLY_MS) this.slowApplies += 1;
    this.#appliedSince = undefined;
  }
}

/** @param replica - undefined: the member belongs to no cluster yet */
export function activityOf(replica: Replica | undefined): NodeActivity {
  const { puts, deletes, ranges, txns, slowApplies, lateHeartbeats } = replica?.events.activity ?? new Activity();
  return {
    ...{ puts, deletes, ranges, txns, slowApplies, lateHeartbeats },
    repeatedReads: replica?.reads.repeated ?? 0,
    unconfirmedReads: replica?.reads.unconfirmed ?? 0,
    removedVersions: replica?.machine.sweptVersions ?? 0,
    laggingWatches: replica?.watches.lagging ?? 0,
    watchedEvents: replica?.watches.events ?? 0,
    queries: replica && queriesOf(replica),
  };
}

function queriesOf({ queries: { activity }, watches }: Replica): QueryActivity {
  return { ...activity, unread: activity.unread + watches.unread };
}
