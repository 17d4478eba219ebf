import type { Machine, MachineOptions } from "../../machine/machine.ts";
import type { NodeHandle } from "../../observability/events.ts";
import type { RaftCore } from "../../raft/core.ts";
import type { Entry, MemberId } from "../../raft/types.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { Room } from "../../storage/volume.ts";
import type { Transport } from "../../transport/transport.ts";
import type { CheckpointSlots } from "./checkpoint-slots.ts";
import type { Environment, RuntimeLogger } from "../environment.ts";

export interface ReplicaOptions {
  readonly environment: Environment;
  readonly logger: RuntimeLogger;
  readonly core: RaftCore;
  readonly log: LogStore;
  readonly machine: Machine;
  /** For the machine that an installed snapshot makes. */
  readonly machineOptions: MachineOptions;
  readonly slots: CheckpointSlots;
  readonly transport: Transport;
  readonly memberId: MemberId;
  /** Whose events these are. */
  readonly handle: NodeHandle;
  /** Called once, when this replica has to stop: a bug, a failed disk. */
  readonly onFatal: (error: Error) => void;
  /** The member was removed from its cluster. */
  readonly onRemoved: () => void;
  /** The machine has a version that older releases do not run: since the start, an entry or a snapshot. */
  readonly onVersionRaised: () => void;
  /** Told of every entry right after it was applied; for tests and metrics. */
  readonly onApplied?: (entry: Entry, machine: Machine) => void;
  /** Entries kept behind a checkpoint, so that a follower that lags needs no snapshot; 16 MiB of them at most. */
  readonly logEntriesKept: number;
  /** Bytes of log after which a checkpoint is written. @default 32 MiB */
  readonly checkpointLogBytes?: number;
  /** Entries after which a checkpoint is written. @default 100 000 */
  readonly checkpointEntries?: number;
  /** Of the volume of the data directory. @default endless */
  readonly room?: () => Room;
}
