import { SnapshotEncoder } from "../../codec/snapshot.ts";
import type { Member } from "../../machine/commands.ts";
import type { Machine } from "../../machine/machine.ts";
import type { FrozenPages } from "../../machine/pages/replaced-access.ts";
import type { Term } from "../../raft/types.ts";
import type { Checkpointer } from "./checkpoints/checkpointer.ts";
import { membersConfiguration } from "./members-configuration.ts";
import { GROUP_ID } from "../constants.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** Bytes of pages in one slice, about 1 ms. */
const SLICE_BYTES = 256 << 10;
/** At the highest load a backup pauses this long after each slice, which allows about 12 MB a second. */
const PAUSE_MS = 20;
/** How often a backup checks whether the history that it keeps has filled the store. */
const SPACE_CHECK_MS = 500;

interface BackupHost extends Pick<ReplicaHost, "environment" | "machine" | "scheduler" | "stopped"> {
  readonly checkpointer: Pick<Checkpointer, "load">;
}

/**
 * Streams a backup of a running member. It slows down as the write load grows.
 *
 * A backup keeps compacted versions in memory, and they count towards the quota. If writes go on beyond the quota, the
 * rest of the backup is copied, so that a slow reader takes a bounded amount of memory and does not delay them.
 */
export async function* backupChunks(replica: BackupHost, term: Term, isStale = false): AsyncGenerator<Uint8Array> {
  const { machine, environment, checkpointer, scheduler } = replica;
  const slices = snapshotChunks(machine, term, isStale);
  const copied: (readonly Uint8Array[])[] = [];
  let failure: { readonly error: unknown } | undefined;
  const copySlice = (): boolean => {
    try {
      const { value } = slices.next();
      if (value !== undefined) copied.push(value);
      return value === undefined;
    } catch (error) {
      failure = { error };
      return true;
    }
  };
  const checkSpace = (): void => {
    if (machine.overQuota && machine.alarms.length === 0 && !machine.changes.isSwept) scheduler.add(copySlice);
    else if (!replica.stopped) cancelCheck = environment.timer(SPACE_CHECK_MS, checkSpace);
  };
  let cancelCheck = environment.timer(SPACE_CHECK_MS, checkSpace);
  try {
    for (let chunks = slices.next().value; chunks !== undefined; chunks = copied.shift() ?? slices.next().value) {
      yield* chunks;
      const pauseMs = machine.hasSpace && copied.length === 0 ? Math.floor(PAUSE_MS * checkpointer.load.level) : 0;
      await new Promise<void>((resolve) => {
        if (pauseMs === 0) environment.defer(resolve);
        else environment.timer(pauseMs, resolve);
      });
    }
    if (failure !== undefined) throw failure.error;
  } finally {
    cancelCheck();
    slices.return(undefined);
  }
}

/**
 * Yields the machine's current state in backup format, in slices, while the machine keeps running.
 *
 * @param term - term of the last applied entry
 */
export function* snapshotChunks(
  machine: Machine,
  term: Term,
  isStale = false,
): Generator<readonly Uint8Array[], undefined> {
  const { clusterId } = machine;
  yield* frozenChunks(machine.freeze({ onlyDirty: false }), { clusterId, term, members: machine.members(), isStale });
}

/** Like `snapshotChunks` for a state that is already frozen, which it closes at the end. */
export function* frozenChunks(
  frozen: FrozenPages,
  {
    clusterId,
    term,
    members,
    isStale = false,
  }: {
    readonly clusterId: string;
    readonly term: Term;
    readonly members: readonly Member[];
    readonly isStale?: boolean;
  },
): Generator<readonly Uint8Array[], undefined> {
  try {
    const encoder = new SnapshotEncoder({
      groupId: GROUP_ID,
      clusterId,
      snapshot: { index: frozen.appliedIndex, term, configuration: membersConfiguration(members) },
      machine: frozen.meta,
      isStale,
    });
    for (let pages = frozen.nextPages(SLICE_BYTES); pages !== undefined; pages = frozen.nextPages(SLICE_BYTES))
      yield encoder.push(pages);
    yield encoder.finish();
  } finally {
    frozen.close();
  }
}
