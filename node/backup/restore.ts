import { join } from "node:path";
import type { AccessSummary } from "../contract/admin.ts";
import { ConcordError } from "../../common/errors.ts";
import { CodecError } from "../codec/bytes.ts";
import type { Machine, MachineRestorer } from "../machine/machine.ts";
import { accessSummary, machineRestorer, RESTORED_INDEX, type Restoration } from "../machine/pages/restoration.ts";
import { restoredMembers } from "../machine/restored-members.ts";
import { NONE } from "../raft/types.ts";
import { writeFrozen } from "../runtime/replica/checkpoints/checkpoint-writing.ts";
import { membersConfiguration } from "../runtime/replica/members-configuration.ts";
import { GROUP_ID } from "../runtime/constants.ts";
import type { BootstrapPeer } from "../runtime/member/member-options.ts";
import { awaitRestore } from "../runtime/member/notes.ts";
import { systemEnvironment } from "../runtime/system-environment.ts";
import type { CheckpointStore } from "../storage/checkpoint-store.ts";
import { openRestoredDirectory, requestRootToken } from "../storage/data-directory.ts";
import { LevelCheckpoints } from "../storage/level/checkpoints.ts";
import type { LogGroup, LogIdentity } from "../storage/log-store.ts";
import { NodeDisk } from "../storage/node-disk.ts";
import { NoteFiles } from "../storage/note-files.ts";
import { createLog } from "../storage/wal/open.ts";
import type { Recovery } from "./point-in-time.ts";
import { BACKUP_MACHINE, readSnapshotFile, unreadable } from "./snapshot-file.ts";

export interface RestoreOptions extends Pick<Restoration, "clusterUid" | "revisionBump" | "newCredentials"> {
  readonly from: Recovery;
  /** All members of the new cluster. */
  readonly initialCluster: readonly BootstrapPeer[];
  /** Must be empty, or hold a restore that did not finish. */
  readonly dataDir: string;
  /** The member that will use this data directory. It must be in `initialCluster`. */
  readonly name: string;
}

export interface Restored {
  readonly dataDir: string;
  readonly clusterId: string;
  readonly memberId: string;
  readonly revision: number;
  readonly keys: number;
  readonly leases: number;
  readonly access: AccessSummary;
  /** The changes after the target of a point-in-time recovery that were applied, as sentences. */
  readonly laterRevocations: readonly string[];
  /** Set if root needs a new token: this member, which creates it after startup, and the file that it writes. */
  readonly rootToken: { readonly member: string; readonly file: string } | undefined;
  /** The other members have no name until they have joined. */
  readonly members: readonly { readonly id: string; readonly name: string; readonly peerUrls: readonly string[] }[];
}

/** The data directory of a member that receives the data when it joins. */
export interface Prepared {
  readonly dataDir: string;
  /** The member that has the data. */
  readonly restoredOn: string;
}

/** This empty file tells a program that embeds the store that it has been restored. The program may delete it. */
const RESTORED_NAME = "restored";
const CHECKPOINT = "checkpoint-1";
const FIRST_TERM = 1;

/**
 * Creates the data directory of one member of a new cluster from a backup. The backup is validated before anything is
 * written. An interrupted restore leaves a directory in which no member starts.
 *
 * Members that are restored separately could agree only on IDs and revisions that the next restore would repeat. So the
 * first member by name gets the data and chooses both, and the others join it (adr/0093).
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` for an invalid backup, `CONCORD_USAGE` for a directory that is not empty,
 * `CONCORD_DATA_DIR_LOCKED` or `CONCORD_STORAGE_FAILED`.
 */
export async function restoreMember(options: RestoreOptions): Promise<Restored | Prepared> {
  const { name } = options;
  if (options.initialCluster.every((member) => member.name !== name))
    throw new ConcordError(
      "CONCORD_USAGE",
      `"${name}" is not a member of the new cluster; add it to --initial-cluster`,
    );
  const { machine } = await readMachine(options);
  const restoredOn = machine.members().find(({ learner }) => !learner)?.name ?? name;
  if (restoredOn === name) return writeMember(options, machine);
  const directory = await openRestoredDirectory(options.dataDir);
  try {
    awaitRestore(new NoteFiles(new NodeDisk(), directory.path), machine.retiredIds.at(-1) ?? "", restoredOn);
    directory.finish();
  } finally {
    directory.close();
  }
  return { dataDir: directory.path, restoredOn };
}

/** Creates the first member's data directory for the state that `readMachine` has returned. */
export async function writeMember(options: RestoreOptions, machine: Machine): Promise<Restored> {
  const { name, from, newCredentials = false } = options;
  const memberId = machine.members().find((member) => member.name === name)?.id ?? NONE;
  const needsRootToken = (newCredentials || from.revocations?.needsRootToken === true) && machine.access.mode === "on";
  let rootToken: Restored["rootToken"];
  const directory = await openRestoredDirectory(options.dataDir);
  try {
    const checkpoint = await writeCheckpoint(directory.path, machine);
    const identity = { groupId: GROUP_ID, clusterId: machine.clusterId, memberId, memberName: name };
    const hardState = { term: FIRST_TERM, vote: NONE, commit: RESTORED_INDEX };
    await writeLog(join(directory.path, "log"), identity, machine.logFormat, { hardState, checkpoint, resetLog: true });
    if (needsRootToken) rootToken = { member: name, file: requestRootToken(directory.path) };
    new NodeDisk().writeFileDurably(join(directory.path, RESTORED_NAME), new Uint8Array(0));
    directory.finish();
  } finally {
    directory.close();
  }
  const { revision, clusterId } = machine;
  const { keys, leases } = machine.stats();
  const members = machine.members().map(({ id, name, peerUrls }) => ({ id, name, peerUrls }));
  const access = accessSummary(machine.access);
  const credentials = { access, laterRevocations: from.revocations?.applied ?? [], rootToken };
  return { dataDir: directory.path, clusterId, memberId, revision, keys, leases, ...credentials, members };
}

/** Loads a backup and converts its state into that of a new cluster. */
export async function readMachine(
  options: RestoreOptions,
): Promise<{ readonly machine: Machine; readonly isStale: boolean }> {
  const { from, initialCluster, revisionBump, clusterUid, newCredentials = false } = options;
  const restoration = {
    ...restoredMembers(initialCluster, () => systemEnvironment.randomId()),
    clusterId: systemEnvironment.randomId(),
    clusterUid,
    revisionBump,
    newCredentials,
    backupEnd: from.backupEnd,
    restoredAtMs: Date.now(),
  };
  let restorer: MachineRestorer<Machine> | undefined;
  const file = await readSnapshotFile(
    from,
    (header) => (restorer = machineRestorer(BACKUP_MACHINE, header.machine, restoration)),
  );
  try {
    if (restorer === undefined) throw new CodecError("It is empty");
    return { machine: restorer.finish(), isStale: file.header.isStale === true };
  } catch (error) {
    throw unreadable(from.name, error);
  }
}

/** Writes the state, verifies it by reading it back, and returns the checkpoint reference for the log. */
async function writeCheckpoint(dataDir: string, machine: Machine): Promise<NonNullable<LogGroup["checkpoint"]>> {
  const meta = { index: RESTORED_INDEX, term: FIRST_TERM, configuration: membersConfiguration(machine.members()) };
  const store = await new Promise<CheckpointStore>((resolve, reject) => {
    new LevelCheckpoints(dataDir, { groupId: GROUP_ID }).open(CHECKPOINT, (error, opened) => {
      if (opened === undefined) reject(error ?? new Error("No checkpoint store"));
      else resolve(opened);
    });
  });
  const frozen = machine.freeze({ onlyDirty: false });
  try {
    await settled((done) => writeFrozen(systemEnvironment, store.begin(), frozen, meta, () => false, done));
    await settled((done) =>
      store.verify((found) => {
        const reason = found.type === "damaged" ? found.reason : "it is empty";
        const message = `The restored state cannot be read back: ${reason}`;
        if (found.type === "loaded") done(undefined);
        else done(found.type === "failed" ? found.error : new ConcordError("CONCORD_STORAGE_DAMAGED", message));
      }),
    );
  } finally {
    frozen.close();
    await settled((done) => store.close(done));
  }
  return { meta, directory: CHECKPOINT };
}

async function writeLog(directory: string, identity: LogIdentity, format: number, group: LogGroup): Promise<void> {
  const log = createLog(new NodeDisk(), directory, identity, { groupId: GROUP_ID });
  try {
    log.raiseFormat(format);
    await settled((done) => log.append(group, done));
  } finally {
    await settled((done) => log.close(done));
  }
}

function settled(begin: (done: (error: Error | undefined) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    begin((error) => {
      if (error === undefined) resolve();
      else reject(error);
    });
  });
}
