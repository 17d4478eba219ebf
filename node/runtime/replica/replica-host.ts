import type { PeerMessage } from "../../codec/message.ts";
import type { Command, Outcome } from "../../machine/commands.ts";
import type { Machine } from "../../machine/machine.ts";
import type { RaftCore } from "../../raft/core.ts";
import type { MemberId, Status } from "../../raft/types.ts";
import type { Transport } from "../../transport/transport.ts";
import type { Environment, RuntimeLogger } from "../environment.ts";
import type { ReadScheduler } from "../read-scheduler.ts";
import type { Done } from "../settled.ts";
import type { LogHolds } from "./log-holds.ts";
import type { Proposal, Proposals } from "./proposals.ts";
import type { ReplicaEvents } from "./replica-events.ts";
import type { ReplicaOptions } from "./replica-options.ts";

/** The state and the operations that `Replica` offers to its parts. Each part picks the members that it uses. */
export interface ReplicaHost {
  readonly options: ReplicaOptions;
  readonly environment: Environment;
  readonly logger: RuntimeLogger;
  readonly transport: Transport;
  readonly proposals: Proposals;
  readonly scheduler: ReadScheduler;
  readonly logHolds: LogHolds;
  readonly events: ReplicaEvents;
  readonly memberId: MemberId;
  readonly core: RaftCore;
  readonly machine: Machine;
  /** Copies state, so the loop queries the core directly instead. */
  readonly status: Status;
  readonly stopped: boolean;
  /** This member leads, and has applied an entry of its own term: its state is current and its clock runs. */
  readonly inOffice: boolean;
  /** Cluster time by this leader's clock, or undefined if it is not in office. */
  readonly clusterTimeMs: number | undefined;
  /** Whether no command is partly applied, so that the machine can be frozen. */
  readonly betweenEntries: boolean;
  /** Calls `listener` whenever the role, the term or the known leader changes. */
  onLeadershipChange(listener: () => void): () => void;
  propose(command: Command, timeoutMs: number, done: Done<Outcome>): void;
  submit(proposal: Proposal): void;
  step(input: Parameters<RaftCore["step"]>[0]): void;
  send(to: MemberId, message: PeerMessage): boolean;
  /** Switches to the machine of an installed snapshot. */
  replaceMachine(machine: Machine): void;
  fatal(error: Error): void;
  /** Schedules an iteration, which handles everything that arrives before it as one batch. */
  schedule(): void;
}
