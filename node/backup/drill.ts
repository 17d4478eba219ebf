import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { ConcordError } from "../../common/errors.ts";
import { type Folder, locationError, type Source } from "../../common/objects/location.ts";
import { chooseCluster } from "../contract/cluster-choice.ts";
import type { DrillReport } from "../contract/saved-backup.ts";
import type { Machine } from "../machine/machine.ts";
import { archivesIn } from "./archive.ts";
import { findClusters } from "./find-clusters.ts";
import { readHash } from "./hashes.ts";
import { pointInTime } from "./point-in-time.ts";
import { readMachine, writeMember } from "./restore.ts";
import { readStoppedMember } from "./stopped-member.ts";

const NAME = "drill";

/** A backup whose reading fails if its data differs from what the cluster had. */
export interface ProvenSource extends Source {
  /** The revision at which the keys are compared with the cluster's hash. */
  readonly hashedRevision?: number | undefined;
}

export function hashOf(machine: Machine): string {
  const task = machine.hash(0, { history: false });
  for (;;) {
    const result = task.advance(Number.MAX_SAFE_INTEGER);
    if (result !== undefined) return result.hash;
  }
}

/** Returns the newest state in a folder, as a restore chooses it. A folder may also have only full backups. */
export async function newestIn(folder: Folder): Promise<ProvenSource> {
  if ((await archivesIn(folder)).length > 0) return newestProven(folder);
  const { clusters, problems } = await findClusters(folder, { watchMs: 0 });
  const fail = (cause: string): ConcordError =>
    locationError(`Cannot find the newest backup in "${folder.name}"`, cause);
  if (problems.length > 0) throw fail(problems.join("; "));
  const choice = chooseCluster(clusters.map((each) => ({ ...each, reachesTarget: true })));
  if (choice.type === "chosen") return folder.location(choice.cluster.path);
  if (choice.type === "unreachable") throw fail("it has no continuous backup, and no file named *.snap or *.snap.zst");
  throw fail(`"${choice.newest.path}" and "${choice.older.path}" are of different clusters. Give one of these files`);
}

/**
 * Returns the newest state of a continuous backup. Its replay is compared with the last hash that the cluster computed.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` if a restore would fail, or would lack writes that the backup once had.
 */
export async function newestProven(folder: Folder): Promise<ProvenSource> {
  const source = await pointInTime(folder, {});
  if (source.warning !== undefined) throw new ConcordError("CONCORD_FILE_FAILED", source.warning);
  const note = source.archive.hashes.findLast(({ revision }) => revision >= source.chain.snapshot.revision);
  if (note === undefined) return source;
  const { revision } = note;
  let expected: string | undefined = await readHash(folder, note.name);
  const compare = (machine: Machine): void => {
    if (expected === undefined || machine.revision !== revision) return;
    const hash = hashOf(machine);
    if (hash !== expected)
      throw locationError(
        `"${folder.name}" does not have the cluster's data`,
        `revision ${revision} has the hash ${hash}, but the cluster computed ${expected}. Take a new full backup`,
      );
    expected = undefined;
  };
  return { name: source.name, hashedRevision: revision, read: () => source.read(compare) };
}

/**
 * Restores a backup into a new folder below `scratch`, opens that as a member would, and compares its keys with those
 * that were read. It removes the folder again, and writes nowhere else.
 *
 * @param open - finds the backup, which counts towards the time of the restore
 * @throws ConcordError if the drill fails.
 */
export async function drill(
  open: () => Promise<ProvenSource>,
  scratch: string,
  signal: AbortSignal,
): Promise<DrillReport> {
  const beganAt = performance.now();
  const seconds = (): number => Math.round(performance.now() - beganAt) / 1000;
  const folder = await mkdtemp(join(scratch, "concord-drill-")).catch((cause: unknown) => {
    throw locationError(`Cannot create a folder in "${scratch}". Choose another one with --scratch-dir`, cause);
  });
  try {
    const from = await open();
    const dataDir = join(folder, NAME);
    const { hash, ...restored } = await restore(
      { ...from, read: async () => untilAborted(await from.read(), signal) },
      dataDir,
    );
    const restoreSeconds = seconds();
    const { machine } = await readStoppedMember(dataDir);
    if (machine.revision !== restored.revision || hashOf(machine) !== hash)
      throw new ConcordError(
        "CONCORD_STORAGE_DAMAGED",
        `The data in "${dataDir}" differs from the backup. Check that disk`,
      );
    const { name: backup, hashedRevision } = from;
    return {
      backup,
      ...restored,
      ...(hashedRevision !== undefined && { hashedRevision }),
      restoreSeconds,
      seconds: seconds(),
    };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function* untilAborted(chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    if (signal.aborted) throw new ConcordError("CONCORD_CANCELLED", "The drill was interrupted");
    yield chunk;
  }
}

/** The revisions are kept, because the hash covers them. */
async function restore(
  from: Source,
  dataDir: string,
): Promise<Pick<DrillReport, "clusterId" | "revision" | "keys" | "stale"> & { readonly hash: string }> {
  const initialCluster = [{ name: NAME, peerUrls: ["http://localhost:2380"] }];
  const cluster = { initialCluster, clusterUid: "", revisionBump: 0, newCredentials: false };
  const options = { ...cluster, from, dataDir, name: NAME };
  const { machine, isStale } = await readMachine(options);
  const { revision, keys } = await writeMember(options, machine);
  return {
    clusterId: machine.retiredIds.at(-1) ?? "",
    revision,
    keys,
    hash: hashOf(machine),
    ...(isStale && { stale: true }),
  };
}
