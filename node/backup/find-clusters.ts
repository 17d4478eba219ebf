import { setTimeout as sleep } from "node:timers/promises";
import { mapInParallel } from "../../common/concurrency.ts";
import { ConcordError } from "../../common/errors.ts";
import { type Folder, isArchived, isUnpermitted } from "../../common/objects/location.ts";
import { truncateText } from "../../common/text/truncate.ts";
import { hasData, headsOf, mergeClusters } from "../contract/cluster-choice.ts";
import type { FoundBackups, FoundCluster } from "../contract/saved-backup.ts";
import { type ClusterFacts, originOf, relationsOf } from "./ancestry.ts";
import { type Archive, archivesIn, chainTo } from "./archive.ts";
import type { Point } from "./file-names.ts";
import { QUIET_MS } from "./log-tail.ts";
import { stateAt } from "./owner.ts";
import type { SnapshotState } from "./snapshot-file.ts";

export interface FindOptions {
  /** Limits the search to the files `<name>.*` and the subfolder `<name>/`. */
  readonly name?: string | undefined;
  /** Limits the search to the full backups in the folder and its direct subfolders, and to `continuous/<cluster ID>/`. */
  readonly shallow?: boolean | undefined;
  /** How long to watch a recent continuous backup for new files. With 0, no cluster counts as shipping. */
  readonly watchMs: number;
}

/** A backup, before it is related to the others. */
type Found = FoundCluster & Pick<ClusterFacts, "state">;

/** The outcome of reading one backup. */
interface Result {
  readonly lastFile: string;
  readonly found?: Found | undefined;
  readonly error?: ConcordError;
}

/** A running shipper writes a file within this time, even if its cluster is idle. */
export const SHIPPING_WATCH_MS = QUIET_MS + 5_000;
/** A backup whose last file is older has stopped. S3 rejects the requests of a client whose clock is further off. */
const CLOCK_ERROR_MS_MAX = 15 * 60_000;
const POLL_MS = 2_000;
const FULL_BACKUP = /\.snap(\.zst)?$/;
const SHALLOW_FULL = /^([^/]+\/)?[^/]+$/;
const SHALLOW_CONTINUOUS = /^continuous\/[^/]+\/[^/]+$/;
/** A report must fit in a pod's termination message. */
const REPORT_BYTES_MAX = 4_096;
const REPORTED_CLUSTERS_MAX = 7;
const PROBLEM_BYTES_MAX = 600;

/**
 * Finds the clusters that have a continuous or a full backup in a folder, newest first. It reads only names and headers.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` if the folder cannot be listed.
 */
export async function findClusters(
  whole: Folder,
  { name, shallow = false, watchMs }: FindOptions,
): Promise<FoundBackups> {
  const isWanted = (path: string): boolean =>
    (name === undefined || path.startsWith(`${name}.`) || path.startsWith(`${name}/`)) &&
    (!shallow || (FULL_BACKUP.test(path) ? SHALLOW_FULL : SHALLOW_CONTINUOUS).test(path));
  const folder: Folder = { ...whole, list: async () => (await whole.list()).filter(isWanted) };
  const [archives, shipping] = await watch(folder, watchMs);
  const files = (await folder.list()).filter((path) => FULL_BACKUP.test(path));
  // A schedule's retention can remove a file after it was listed.
  const unlessRemoved = async (path: string, error: unknown): Promise<undefined> => {
    if (isUnpermitted(error) || (await folder.list()).includes(path)) throw error;
  };
  const reads = [
    ...archives.map((archive) => ({
      lastFile: archive.end?.name ?? "",
      read: () => continuousBackup(folder, archive, shipping.has(archive.clusterId)),
    })),
    ...files.map((path) => ({
      lastFile: path,
      read: () => fullBackup(folder, path).catch((error: unknown) => unlessRemoved(path, error)),
    })),
  ];
  const results = await mapInParallel(reads, async ({ lastFile, read }): Promise<Result> => {
    try {
      return { lastFile, found: await read() };
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      return { lastFile, error };
    }
  });
  const errors = await relevantErrors(folder, results);
  const problems = errors.map(({ message }) => message);
  const denials = errors.filter(isUnpermitted).length;
  const known = mergeClusters(withoutStale(results.flatMap(({ found }) => found ?? []))).map((each) => ({
    ...each,
    archive: archives.find(({ clusterId }) => clusterId === each.clusterId),
  }));
  const related = known.map((each): FoundCluster => {
    const { clusterId, path, from, to, isShipping, stale } = each;
    return {
      clusterId,
      path,
      from,
      to,
      ...relationsOf(each, known),
      ...originOf(each),
      isShipping,
      ...(stale === true && { stale }),
    };
  });
  // A cluster that was replaced is older, whatever its clock showed.
  const heads = headsOf(related.map((each) => ({ ...each, reachesTarget: true }))).map(({ clusterId }) => clusterId);
  const isHead = ({ clusterId }: FoundCluster): boolean => heads.includes(clusterId);
  const clusters = [...related.filter(isHead), ...related.filter((each) => !isHead(each))];
  const newestMs = Math.max(0, ...clusters.filter((each) => hasData(each) && isHead(each)).map(({ to }) => to.timeMs));
  for (const archive of archives) {
    const { clusterId, end, revisionMax } = archive;
    const { index = -1, revision = 0 } = chainTo({}, archive)?.end ?? {};
    const isCutOff = end !== undefined && (end.index > index || revisionMax > revision);
    if (isCutOff && hasData({ to: end }) && end.timeMs >= newestMs)
      problems.push(`"${folder.name}" lacks files that are needed to restore the last state of cluster ${clusterId}`);
  }
  return {
    clusters,
    problems: problems.toSorted(),
    ...(denials > 0 && denials === problems.length && { denied: "read" }),
  };
}

/** A stale backup may be from the wrong side of a conflict, so it counts only if its cluster has no current one. */
function withoutStale(backups: readonly Found[]): readonly Found[] {
  const current = new Set(backups.filter(({ stale }) => stale !== true).map(({ clusterId }) => clusterId));
  return backups.filter(({ stale, clusterId }) => stale !== true || !current.has(clusterId));
}

/** Lifecycle rules archive old backups. Such a backup matters only if no readable one with data was written later. */
async function relevantErrors(folder: Folder, results: readonly Result[]): Promise<ConcordError[]> {
  const times = results.some(({ error }) => isArchived(error)) ? await folder.writeTimes?.() : undefined;
  const writtenMs = ({ lastFile }: Result): number => times?.get(lastFile) ?? NaN;
  const readable = results.filter(({ found }) => found !== undefined && hasData(found));
  const isOutdated = (result: Result): boolean =>
    isArchived(result.error) && readable.some((other) => writtenMs(other) > writtenMs(result));
  return results.filter((result) => !isOutdated(result)).flatMap(({ error }) => error ?? []);
}

/** Shortens a result for a report. It keeps the newest cluster, and then those that have data. */
export function shortened(found: FoundBackups): FoundBackups {
  const wanted = found.clusters.filter((each, at) => at === 0 || hasData(each));
  for (let count = Math.min(wanted.length, REPORTED_CLUSTERS_MAX); ; count -= 1) {
    const report = withOnly(wanted.slice(0, count), found);
    if (count <= 1 || Buffer.byteLength(JSON.stringify(report)) <= REPORT_BYTES_MAX) return report;
  }
}

function withOnly(kept: readonly FoundCluster[], { problems, denied }: FoundBackups): FoundBackups {
  const isKept = (id: string): boolean => kept.some(({ clusterId }) => clusterId === id);
  const isHead = (id: string): boolean =>
    kept.some(({ clusterId, replacedBy = [] }) => clusterId === id && !replacedBy.some(isKept));
  return {
    clusters: kept.map(({ replacedBy = [], forks = [], ...each }) => {
      // The choice needs only one successor of a cluster, or else one of its forks.
      const successor = replacedBy.find(isKept);
      const fork = forks.find(isHead);
      const relation = successor === undefined ? fork !== undefined && { forks: [fork] } : { replacedBy: [successor] };
      return { ...each, ancestors: each.ancestors.filter(isKept), ...relation };
    }),
    problems: problems.slice(0, 1).map((problem) => truncateText(problem, PROBLEM_BYTES_MAX)),
    ...(denied && { denied }),
  };
}

/** Returns the continuous backups, and the IDs of those that have grown during the watch. */
async function watch(folder: Folder, watchMs: number): Promise<[readonly Archive[], ReadonlySet<string>]> {
  const before = await archivesIn(folder);
  const isRecent = before.some(({ end }) => Date.now() - (end?.timeMs ?? 0) < CLOCK_ERROR_MS_MAX);
  const hasGrown = ({ clusterId, end }: Archive): boolean =>
    end?.name !== before.find((each) => each.clusterId === clusterId)?.end?.name;
  let archives = before;
  for (let leftMs = isRecent ? watchMs : 0; leftMs > 0 && !archives.some(hasGrown); leftMs -= POLL_MS) {
    await sleep(Math.min(POLL_MS, leftMs));
    archives = await archivesIn(folder);
  }
  return [archives, new Set(archives.filter(hasGrown).map(({ clusterId }) => clusterId))];
}

async function continuousBackup(folder: Folder, archive: Archive, isShipping: boolean): Promise<Found | undefined> {
  const first = archive.snapshots[0];
  const chain = chainTo({}, archive);
  if (first === undefined || chain === undefined) return undefined;
  const { clusterId, cluster } = await headerOf(folder, chain.snapshot.name);
  const path = chain.snapshot.name.replace(/[^/]+$/, "");
  return { clusterId, path, from: pointOf(first), to: pointOf(chain.end), ancestors: [], state: cluster, isShipping };
}

async function fullBackup(folder: Folder, path: string): Promise<Found> {
  const { clusterId, cluster, index, revision, wallTimeMs: timeMs, isStale: stale } = await headerOf(folder, path);
  const point = { index, revision, timeMs };
  return { clusterId, path, from: point, to: point, ancestors: [], state: cluster, isShipping: false, stale };
}

async function headerOf(folder: Folder, path: string): Promise<SnapshotState> {
  const state = await stateAt(folder.location(path));
  if (state !== undefined) return state;
  throw new ConcordError("CONCORD_FILE_FAILED", `"${folder.name}${path}" is empty or was just removed`);
}

const pointOf = ({ index, revision, timeMs }: Point): Point => ({ index, revision, timeMs });
