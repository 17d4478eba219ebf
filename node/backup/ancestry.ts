/** Records and decides which clusters have replaced others, and where a history has forked (adr/0083). */
import type { Folder } from "../../common/objects/location.ts";
import type { Relations } from "../contract/cluster-choice.ts";
import type { FoundCluster } from "../contract/saved-backup.ts";
import { type ClusterState, retiredIdsOf } from "../machine/tables/members.ts";
import type { Archive } from "./archive.ts";
import { afterName, namedMs, type Point, type Predecessor } from "./file-names.ts";
import { writeJsonFile } from "./json-file.ts";
import { stateAt } from "./owner.ts";

/** A new backup records the ends of this many earlier ones. */
const PREDECESSORS_MAX = 8;
const UID_LENGTH = 8;

/** What the backups in a folder say about one cluster. */
export interface ClusterFacts {
  readonly clusterId: string;
  /** Its newest state. */
  readonly to: Point;
  /** From its newest full backup. It is undefined if that cannot be read. */
  readonly state: ClusterState | undefined;
  /** Its continuous backup. */
  readonly archive: Archive | undefined;
}

/** Records how far the other backups in a folder reach, before the first file of a new one is written. */
export async function recordPredecessors(folder: Folder, clusterId: string, others: readonly Archive[]): Promise<void> {
  for (const { clusterId: otherId, end } of others.slice(0, PREDECESSORS_MAX)) {
    if (end === undefined) continue;
    const other = { clusterId: otherId, index: end.index, namedMs: namedMs(end), seenAtMs: Date.now() };
    await writeJsonFile(folder, afterName(clusterId, other), other);
  }
}

/** Returns what a backup has recorded of another one when it began. */
export const predecessorIn = (archive: Archive | undefined, clusterId: string): Predecessor | undefined =>
  archive?.notes.filter((note) => note.type === "after").find((note) => note.clusterId === clusterId);

/** Returns those of the other backups that a cluster was restored from, and that have no later writes. */
export async function includedIn(folder: Folder, archive: Archive, others: readonly Archive[]): Promise<Archive[]> {
  const snapshot = archive.snapshots.at(-1);
  if (snapshot === undefined || others.length === 0) return [];
  const origins = (await stateAt(folder.location(snapshot.name)))?.cluster.origins ?? [];
  return others.filter(({ clusterId, revisionMax }) =>
    origins.some((origin) => origin.clusterId === clusterId && revisionMax <= origin.backupEnd),
  );
}

/** Returns how a cluster relates to the others. Backups of releases up to 0.5.0 record only its ancestors. */
export function relationsOf(cluster: ClusterFacts, all: readonly ClusterFacts[]): Relations {
  const others = all.filter(({ clusterId }) => clusterId !== cluster.clusterId);
  const isFork = (other: ClusterFacts): boolean => [relate(other, cluster), relate(cluster, other)].includes("fork");
  const idsOf = (clusters: readonly ClusterFacts[]): string[] => clusters.map(({ clusterId }) => clusterId);
  return {
    ancestors: retiredBy(cluster).ids.filter((id) => idsOf(others).includes(id)),
    replacedBy: idsOf(others.filter((other) => relate(other, cluster) === "replaces" && !isFork(other))),
    forks: idsOf(others.filter(isFork)),
  };
}

/** Returns the facts that relate a cluster to those in other folders. */
export function originOf(cluster: ClusterFacts): Pick<FoundCluster, "origin" | "uid"> {
  const { origins } = retiredBy(cluster);
  const uid = cluster.state?.clusterUid ?? "";
  const first = origins[0];
  const last = origins.at(-1);
  const origin = first &&
    last && { rootId: first.clusterId, clusterId: last.clusterId, revision: last.backupEnd, timeMs: last.restoredAtMs };
  return { ...(origin && { origin }), ...(uid !== "" && { uid: uid.slice(0, UID_LENGTH) }) };
}

function retiredBy({ state }: ClusterFacts): { readonly ids: readonly string[] } & Pick<ClusterState, "origins"> {
  return state === undefined ? { ids: [], origins: [] } : { ids: retiredIdsOf(state), origins: state.origins };
}

/** Returns what `later` is to `earlier`, or undefined if nothing shows that it came later. */
function relate(later: ClusterFacts, earlier: ClusterFacts): "replaces" | "fork" | undefined {
  const own = retiredBy(later);
  const other = retiredBy(earlier);
  if (other.ids.includes(later.clusterId)) return undefined;
  const overlap = overlapOf(later, earlier);
  if (!own.ids.some((id) => id === earlier.clusterId || other.ids.includes(id)))
    return overlap === "none" ? "replaces" : undefined;
  const origin = own.origins.find(({ clusterId }) => clusterId === earlier.clusterId);
  const restoredAtMs = (origin ?? own.origins.at(-1))?.restoredAtMs ?? -Infinity;
  // Two restores of one backup are ordered by their times only if neither was shipped after the other.
  const isYounger = restoredAtMs > (other.origins.at(-1)?.restoredAtMs ?? Infinity) && !overlapOf(earlier, later);
  if (origin === undefined && overlap === undefined && !isYounger) return undefined;

  if (overlap === "some") return "fork";
  // Unless both backups have grown, one ConcordCluster runs one cluster at a time, and so do the same machines.
  const uid = later.state?.clusterUid ?? "";
  if (uid !== "" && uid === earlier.state?.clusterUid) return "replaces";
  if (overlap === "none" && (origin === undefined || sharesMachines(later, earlier))) return "replaces";
  const hasMore = earlier.to.revision > (origin?.backupEnd ?? 0);
  return hasMore && (origin?.isContinuous === true || earlier.to.timeMs > restoredAtMs) ? "fork" : "replaces";
}

/** Whether the backup of `earlier` grew after that of `later` had begun. It is undefined if that was not recorded. */
function overlapOf(later: ClusterFacts, { clusterId, archive }: ClusterFacts): "some" | "none" | undefined {
  const seen = predecessorIn(later.archive, clusterId);
  const end = archive?.end;
  if (seen === undefined || end === undefined) return undefined;
  const hasGrown = end.index > seen.index || (end.index === seen.index && namedMs(end) > seen.namedMs);
  // A shipper can still deliver the last writes of a cluster that has stopped.
  return hasGrown && end.timeMs > seen.seenAtMs ? "some" : "none";
}

function sharesMachines({ state: a }: ClusterFacts, { state: b }: ClusterFacts): boolean {
  const urlsOf = (state: ClusterState | undefined): string[] =>
    state?.members.flatMap(({ peerUrls }) => peerUrls) ?? [];
  return a?.clusterUid === b?.clusterUid && urlsOf(a).some((url) => urlsOf(b).includes(url));
}
