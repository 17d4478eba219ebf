import type { ConcordError } from "../../contract/errors.ts";
import type { AccessObject } from "../../machine/access/objects.ts";
import type { MachineOptions } from "../../machine/machine.ts";
import type { NodeHandle } from "../../observability/events.ts";
import type { CoreOptions } from "../../raft/config.ts";
import type { MemberId } from "../../raft/types.ts";
import type { CheckpointFactory } from "../../storage/checkpoint-store.ts";
import type { LogIdentity, LogStore, OpenedLog } from "../../storage/log-store.ts";
import type { Transport, TransportIdentity } from "../../transport/transport.ts";
import type { AutoCompactionPolicy } from "./auto-compaction.ts";
import type { Environment, RuntimeLogger } from "../environment.ts";
import type { ReplicaOptions } from "../replica/replica-options.ts";

/** A name and its peer URLs, of `--initial-cluster`. */
export interface FoundingPeer {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface MemberOptions {
  readonly environment: Environment;
  /** Whose events those of the member are. @default an object of its own, with `name` */
  readonly handle?: NodeHandle;
  readonly logger: RuntimeLogger;
  /** Opens the log of the data directory, or says that there is none or that it is damaged. */
  readonly openLog: () => OpenedLog;
  readonly createLog: (identity: LogIdentity) => LogStore;
  /**
   * Moves a damaged member's checkpoints and log to `damaged-<time>`, and returns the location. The log moves last, so
   * an interrupted move restarts when the damage is found again, and never leaves a checkpoint without a log.
   */
  readonly setAside: () => string;
  /** The id that this member gave up because of damage, kept until it votes again under its new one; else `NONE`. */
  readonly formerId: { read(): MemberId; write(id: MemberId): void };
  readonly checkpoints: CheckpointFactory;
  /** Made once the member knows its id. */
  readonly transport: (identity: TransportIdentity) => Transport;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly token: string;
  readonly clusterUid: string;
  /** The founding list with this member in it; empty for a member that only waits. */
  readonly initialCluster: readonly FoundingPeer[];
  /** `new`: the first of the list founds the cluster. `existing`: wait to be added. */
  readonly initialClusterState: "new" | "existing";
  /**
   * The users, roles and settings that a cluster begins with. Called only by the member that founds it, and may throw. With
   * it, a founding waits until no member of the list runs a release without users.
   */
  readonly firstUsers?: () => readonly AccessObject[];
  readonly machine: MachineOptions;
  readonly autoCompaction: AutoCompactionPolicy;
  readonly core: Partial<Pick<CoreOptions, "electionTimeoutTicks" | "heartbeatTicks" | "appendBytesMax">>;
  /** Entries kept behind a checkpoint for members that lag; 16 MiB of them at most. */
  readonly logEntriesKept: number;
  readonly replica?: Pick<ReplicaOptions, "checkpointEntries" | "checkpointLogBytes" | "onApplied" | "room">;
  /** Called once, when this member has to stop. */
  readonly onFatal: (error: ConcordError | Error) => void;
}

/** The founding list in the one form that members compare: sorted by name. */
export function foundingList(peers: readonly FoundingPeer[]): string {
  return [...peers]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, peerUrls }) => `${name}=${[...peerUrls].sort().join("|")}`)
    .join(",");
}
