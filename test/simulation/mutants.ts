import { JOINING_MUTANTS } from "./joining/mutants.ts";
import {
  CONDITIONAL_WRITES,
  RESTLESS_BOOTSTRAP,
  type Settings,
  SMALL_VOLUMES,
  SPLIT_PAGES,
  STORM,
} from "./settings.ts";
import { TENANT_MUTANTS } from "./tenants/mutants.ts";

/** Stands in for Infinity, which JSON cannot represent. */
const NEVER = 1e12;

/** A majority continues without a paused and isolated leader, which gets requests as soon as it resumes. */
const SLEEPING_LEADERS: Partial<Settings> = {
  nodes: 3,
  clients: 6,
  keys: 2,
  thinkMs: 5,
  durationMs: 10_000,
  pauseEveryMs: 400,
  partitionEveryMs: 600,
  crashEveryMs: NEVER,
  powerLossEveryMs: NEVER,
  blackoutEveryMs: NEVER,
  membershipEveryMs: NEVER,
  lossEveryMs: NEVER,
};

/**
 * A deliberate bug, as an edit to a copy of the source. A simulator that misses it would also miss a real bug of the
 * same kind. The product contains no switches for mutants.
 */
export interface Mutant {
  readonly name: string;
  readonly file: string;
  /** Must occur exactly once in `file`, so that a mutant cannot go stale unnoticed. */
  readonly find: string;
  readonly replace: string;
  /** A second edit, if another check would hide the bug. */
  readonly also?: Pick<Mutant, "file" | "find" | "replace">;
  /** Describes the bug. */
  readonly why: string;
  /** A seed that detected it, or undefined if none is known. */
  readonly seed: number | undefined;
  /** Required settings, if only a few runs can reveal the bug. */
  readonly settings?: Partial<Settings>;
  /** The scenario to play, if random faults do not reveal the bug. */
  readonly scenario?: string;
}

export const MUTANTS: readonly Mutant[] = [
  {
    name: "writes-during-bootstrap",
    file: "node/machine/admission.ts",
    find: `if (!foundingComplete && isClientWrite(command)) return "founding";`,
    replace: "",
    why: "A write is acknowledged with fewer replicas than the cluster was bootstrapped for",
    seed: 1,
    settings: RESTLESS_BOOTSTRAP,
  },
  {
    name: "recovered-tail-not-synced",
    file: "node/storage/wal/segment-pool.ts",
    find: "    file.syncSync();\n",
    replace: "",
    why: "The last group, found after a kill, is considered durable although it is only in the page cache",
    seed: 1,
  },
  {
    name: "damage-truncated",
    file: "node/storage/wal/recover.ts",
    find: `if (segment.end.type === "damaged") throw new DamageFound(segment.name, segment.end.offset, segment.end.reason);`,
    replace: "",
    why: "A damaged log is truncated, and the member continues under its old id",
    seed: 454,
  },
  {
    name: "vote-not-durable",
    file: "node/raft/state.ts",
    find: "if (this.hardStateIsDurable() && index <= this.log.durable)",
    replace: "if (index <= this.log.durable)",
    why: "A vote is granted before it is durable, so after a crash the member votes again in the same term",
    seed: 43,
  },
  {
    name: "votes-for-shorter-log",
    file: "node/raft/voting.ts",
    find: "mayVoteFor(state, from, message) && state.log.isUpToDate(message.lastIndex, message.lastTerm);",
    replace: "mayVoteFor(state, from, message);",
    why: "A candidate whose log lacks committed entries can win (paper, 5.4.1)",
    seed: 33,
  },
  {
    name: "commits-older-terms",
    file: "node/raft/replication.ts",
    find: "index <= log.commit || log.termAt(index) !== state.term",
    replace: "index <= log.commit",
    why: "Entries of an older term are committed by counting (paper, figure 8)",
    seed: 1,
    scenario: "figure-8",
  },
  {
    name: "read-without-quorum",
    file: "node/raft/leader.ts",
    find: "leadership.reads.acknowledge(leadership.reads.round, state.id);",
    replace:
      "for (const voter of state.configuration.voters) leadership.reads.acknowledge(leadership.reads.round, voter);",
    why: "A deposed leader serves reads from its stale state",
    seed: 7,
    settings: SLEEPING_LEADERS,
  },
  {
    name: "sync-skipped",
    file: "test/support/simulated/mount.ts",
    find: "complete(this.#sync())",
    replace: "complete(undefined)",
    why: "Groups are reported durable without a sync",
    seed: 1,
  },
  {
    name: "change-before-commit-in-term",
    file: "node/raft/proposals.ts",
    find: `  if (!hasCommittedInTerm(state)) return "notCommittedInTerm";
  if (state.log.unappliedConfiguration !== undefined) return "configurationPending";
`,
    replace: "",
    why: "A membership change begins while an earlier one may still be uncommitted (Ongaro, 2015)",
    seed: 11,
    scenario: "change-before-commit",
  },
  {
    name: "entries-acknowledged-early",
    file: "node/raft/state.ts",
    find: "if (this.hardStateIsDurable() && index <= this.log.durable)",
    replace: "if (this.hardStateIsDurable())",
    why: "A follower acknowledges entries that are not durable",
    seed: 8,
  },
  {
    name: "late-append-truncates",
    file: "node/raft/log.ts",
    find: "        if (this.termAt(entry.index) === entry.term) continue;\n",
    replace: "",
    why: "A late or repeated request truncates acknowledged entries",
    seed: 34,
  },
  {
    name: "heartbeat-commits-beyond-match",
    file: "node/raft/leader.ts",
    find: "const commit: Index = Math.min(state.log.commit, progress.match);",
    replace: "const commit: Index = state.log.commit;",
    why: "A follower commits entries of its own that the leader never had",
    seed: 48,
  },
  {
    name: "read-before-apply",
    file: "node/runtime/replica/read-requests.ts",
    find: "if (confirmed.index > index) rest.push(confirmed);",
    replace: "if (confirmed.index > index + 1) rest.push(confirmed);",
    why: "A confirmed read is served one entry too early",
    seed: 85,
  },
  {
    name: "outcome-of-another-entry",
    file: "node/runtime/replica/proposals.ts",
    find: "if (waiting.term !== term || outcome === undefined)",
    replace: "if (outcome === undefined)",
    why: "A write gets the outcome of the entry that replaced it",
    seed: 5,
    settings: SLEEPING_LEADERS,
  },
  {
    name: "request-numbers-restart",
    file: "node/runtime/environment.ts",
    find: "return environment.random(2 ** 31) * 2 ** 20 + 1;",
    replace: "return 1;",
    why: "A restarted process accepts a response that was meant for its predecessor",
    seed: undefined,
  },
  {
    name: "lost-request-failed",
    file: "node/runtime/replica/proposals.ts",
    find: `failed("CONCORD_OUTCOME_UNKNOWN", CONNECTION_LOST)`,
    replace: `failed("CONCORD_NO_LEADER", CONNECTION_LOST)`,
    why: "A write that may be in the leader's log is reported as failed",
    seed: 1,
  },
  {
    name: "forwarded-key-forgotten",
    file: "node/runtime/replica/forwarding.ts",
    find: "        command: encodeProposal(proposal),\n",
    replace: "        command: encodeProposal({ command: proposal.command }),\n",
    why: "A write that a follower forwards loses its idempotency key, so its retry is applied again",
    settings: { keyedClients: 3 },
    seed: 1,
  },
  {
    name: "known-key-applied-again",
    file: "node/machine/idempotent.ts",
    find: "known: records.find(key, nowSeconds)",
    replace: "known: nowSeconds < 5 ? records.find(key, nowSeconds) : undefined",
    why: "An idempotency key is not looked up once the cluster is a few seconds old",
    settings: { keyedClients: 3 },
    seed: 19,
  },
  {
    name: "acknowledged-write-applied-again",
    file: "node/machine/tables/write-sessions.ts",
    find: "    return sequence < (this.#page(slot).acknowledgedBelow[positionOf(slot)] as number);\n",
    replace: "    return false;\n",
    why: "A late attempt at an acknowledged write is applied again",
    settings: { clients: 3, keyedClients: 0, numberingClients: 3 },
    seed: 10,
  },
  {
    name: "open-write-forgotten",
    file: "node/machine/tables/write-sessions.ts",
    find: "    this.#drop(page, position, page.acknowledgedBelow[position]);\n",
    replace: "    this.#drop(page, position, page.acknowledgedBelow[position] + 1);\n",
    why: "A session forgets the oldest write that its client is still waiting for, so its retry is applied again",
    settings: { clients: 3, keyedClients: 0, numberingClients: 3 },
    seed: 1,
  },
  {
    name: "commit-index-forgotten",
    file: "node/raft/state.ts",
    find: "new RaftLog(snapshot, entries, applied, hardState.commit)",
    replace: "new RaftLog(snapshot, entries, applied)",
    why: "A restarted member computes quorums from its checkpoint's outdated configuration",
    seed: 1,
  },
  {
    name: "wiped-disk-waits",
    file: "node/runtime/member/bootstrap.ts",
    find: "if (known === undefined || isExpected ||",
    replace: "if (known === undefined || known.id !== NONE ||",
    why: "A member with an empty disk waits silently instead of reporting that its data is lost",
    seed: 18,
  },
  {
    name: "damaged-page-crashes-the-process",
    file: "node/runtime/member/recovery.ts",
    find: "        unreadable = error as Error;\n      }\n    },\n",
    replace: "        throw error;\n      }\n    },\n",
    why: "One flipped bit in a checkpoint keeps a member down permanently",
    seed: 75,
  },
  {
    name: "initial-clusters-always-compared",
    file: "node/transport/admission.ts",
    find: `const bootstrapped = identity.clusterId !== "" || requested.clusterId !== "";`,
    replace: `const bootstrapped = identity.clusterId !== "";`,
    why: "A member with a different initial cluster list cannot be added to a bootstrapped cluster",
    seed: 5,
  },
  {
    name: "votes-silent-about-commits",
    file: "node/raft/voting.ts",
    find: "  log.commitTo(index);\n",
    replace: "",
    why: "A member waits forever for a vote from a member of an outdated configuration",
    seed: undefined,
  },
  {
    name: "permissions-checked-at-the-api-only",
    file: "node/machine/access/permits.ts",
    find: `return "permissionDenied";`,
    replace: "return undefined;",
    why: "A write that was in flight when the permission was revoked is applied",
    scenario: "changing-permissions",
    seed: 1,
  },
  {
    name: "obsolete-parts-stay",
    file: "node/machine/pages/split-pages.ts",
    find: "obsolete.push(partNumber(page, index));",
    replace: ";",
    why: "A checkpoint keeps parts of a page that has become shorter, and cannot be loaded",
    settings: SPLIT_PAGES,
    seed: 8,
  },
  {
    name: "delete-without-compare",
    file: "node/service/conditional/many-rows.ts",
    find: "ifUnchanged(modRevision, operation)",
    replace: "({ ...ifUnchanged(modRevision, operation), compares: [] })",
    why: "A key that has changed since it matched is deleted",
    settings: CONDITIONAL_WRITES,
    seed: 6,
  },
  {
    name: "merge-without-compare",
    file: "node/service/conditional/one-row.ts",
    find: "ifUnchanged(row?.modRevision ?? 0, next, unrecorded)",
    replace: "{ ...ifUnchanged(0, next), compares: [] }",
    why: "A merge overwrites a change that came after its read",
    settings: CONDITIONAL_WRITES,
    seed: 1,
  },
  {
    name: "failed-condition-not-recorded",
    file: "node/service/conditional/one-row.ts",
    find: "? [] : unrecorded",
    replace: "? unrecorded : unrecorded",
    why: "A merge is reported as failed, and another attempt at it succeeds",
    settings: CONDITIONAL_WRITES,
    seed: 2,
  },
  {
    name: "add-not-recorded",
    file: "node/machine/idempotent.ts",
    find: 'case "add":',
    replace: "",
    why: "An add whose response was lost counts twice",
    settings: CONDITIONAL_WRITES,
    seed: 1,
  },
  {
    name: "sum-not-recorded",
    file: "node/machine/reply-summary.ts",
    find: "writer.i64(reply.sum)",
    replace: "writer.i64(0n)",
    why: "The retry of an add returns a different sum",
    settings: CONDITIONAL_WRITES,
    seed: 1,
  },
  {
    name: "renewed-lease-expires",
    file: "node/machine/lease-commands.ts",
    find: "if (lease?.deadlineMs !== command.deadlineMs || lease.deadlineMs > nowMs) return",
    replace: "if (lease === undefined) return",
    why: "A lease that was renewed while its expiry was in flight still expires",
    seed: 23,
  },
  {
    name: "touched-key-expires",
    file: "node/machine/expire-rows.ts",
    find: "endMs <= store.nowMs && store.ends.working(slot) === endMs",
    replace: "endMs <= store.nowMs && store.ends.working(slot) !== 0",
    why: "A key that was touched while its expiry was in flight still expires",
    settings: { rowHolders: 2 },
    seed: 9,
  },
  {
    name: "cluster-time-from-local-clock",
    file: "node/runtime/replica/stamps.ts",
    find: "this.#base.clusterTimeMs + elapsed",
    replace: "Math.floor(this.#environment.now())",
    why: "A new leader's clock runs ahead of its predecessor's, and leases expire early",
    seed: 3,
  },
  {
    name: "renewals-not-in-the-log",
    file: "node/machine/lease-commands.ts",
    find: "  leases.set(lasting(id, lease.ttlSeconds, nowMs));\n  return lease.ttlSeconds;",
    replace: "  return lease.ttlSeconds;",
    why: "A renewal is acknowledged but not recorded",
    seed: 4,
  },
  {
    name: "installed-snapshot-without-log",
    file: "node/raft/log.ts",
    find: "      this.#baseTerm = meta.term;\n      this.#slots = [];",
    replace: "      this.#baseTerm = meta.term - 1;\n      this.#slots = [];",
    why: "After installing a snapshot, the log reports the wrong term for it",
    seed: 1,
  },
  {
    name: "full-log-always-waits",
    file: "node/runtime/replica/checkpointer.ts",
    find: "    this.#avoidDeadlock();\n",
    replace: "",
    why: "A log that is full of uncommitted entries waits forever for a checkpoint",
    seed: 1,
    settings: SMALL_VOLUMES,
  },
  {
    name: "implied-commit-not-recorded",
    file: "node/raft/core.ts",
    find: "this.#handedCommit = this.#state.log.durableCommit;",
    replace: "this.#handedCommit = this.#state.log.commit;",
    why: "A member that restarts with two membership changes in its log never applies the first, and cannot campaign",
    seed: 1009841,
    settings: STORM,
  },
  ...JOINING_MUTANTS,
  ...TENANT_MUTANTS,
];
