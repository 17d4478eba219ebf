import type { ConcordError } from "../../../common/errors.ts";
import type { MemberId } from "../../raft/types.ts";
import type { Transport } from "../../transport/transport.ts";
import type { Replica } from "../replica/replica.ts";
import type { NewCluster } from "./first-machine.ts";
import type { MemberOptions } from "./member-options.ts";
import type { Note } from "./notes.ts";

export type MemberState = "waiting" | "founding" | "running" | "recovering" | "removed" | "failed";

/** The state and the operations that `Member` offers to the parts that take it into a cluster. */
export interface MemberHost {
  readonly options: MemberOptions;
  readonly memberId: MemberId;
  readonly clusterId: string;
  readonly replica: Replica | undefined;
  readonly transport: Transport;
  readonly state: MemberState;
  readonly closed: boolean;
  /** A cluster that this member saw while it belonged to none, or empty. */
  readonly seen: string;
  /** Sentences on why this member is not in a working cluster, beyond what its state says. */
  readonly problems: readonly string[];
  /** The reason why this member cannot bootstrap a cluster, if any. */
  readonly cannotBootstrap: ConcordError | undefined;
  /** Bootstraps a cluster with this member as its only voter. Fails if the member already belongs to a cluster. */
  bootstrap(cluster: NewCluster, done: (error: Error | undefined) => void): void;
  /** Records that a cluster exists, so that this member never founds another. */
  see(clusterId: string): void;
  /** Writes a note. Returns false if the disk has failed, which stops the member. */
  note(note: Note, text: string): boolean;
  /** Replaces a released or dismissed ID. The log and the state stay, since they are the cluster's too. */
  takeNewId(): void;
  /** Stops this member because an administrator has removed it. */
  expel(): void;
  /** Stops this member because it cannot continue. */
  fail(error: Error): void;
}
