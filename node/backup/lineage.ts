import { createHash } from "node:crypto";
import { bootstrapList, type BootstrapPeer } from "../runtime/member/member-options.ts";
import type { SnapshotState } from "./snapshot-file.ts";

/** The options of `concord snapshot restore` that determine the id of the new cluster. */
export interface ClusterIdOptions {
  /** All members of the new cluster, each to be restored from the same state with the same options. */
  readonly initialCluster: readonly BootstrapPeer[];
  /** Another token makes another cluster of the same state and the same list. */
  readonly token: string;
  readonly clusterUid: string;
  /** @see Restoration.revisionBump */
  readonly revisionBump: number;
  /** @see Restoration.newCredentials */
  readonly newCredentials: boolean;
}

/** The defaults of `--initial-cluster-token` and `--revision-bump` in 0.1.0. */
const RELEASED_TOKEN = "concord-cluster";
const RELEASED_BUMP = 10 ** 9;

/** Every member derives the same new id, so that members can be restored one by one. */
export function restoredClusterId(
  backup: Pick<SnapshotState, "clusterId" | "index">,
  { initialCluster, token, clusterUid, revisionBump, newCredentials }: ClusterIdOptions,
): string {
  // Members with different credentials have different states, so they must reject each other.
  const state = [backup.clusterId, String(backup.index), ...(newCredentials ? ["new credentials"] : [])];
  return idOf("cluster", ...state, token, clusterUid, String(revisionBump), bootstrapList(initialCluster));
}

export const restoredMemberId = (clusterId: string, name: string): string => idOf("member", clusterId, name);

/** Whether `state` belongs to the cluster of `backup`, or to one that descends from it through restores. */
export function continues(state: SnapshotState, backup: SnapshotState): boolean {
  if (state.clusterId === backup.clusterId || state.cluster.removed.includes(backup.clusterId)) return true;
  return likelyRestores(state, backup).some((options) => restoredClusterId(backup, options) === state.clusterId);
}

/**
 * Restores by 0.1.0 did not record their source, but the id that they derived proves it. This returns the options that
 * can be reconstructed from the two states. A wrong guess only yields another id.
 */
function likelyRestores(
  { clusterId, cluster, compactRevision }: SnapshotState,
  backup: SnapshotState,
): ClusterIdOptions[] {
  const initialCluster = cluster.members.filter(({ id, name }) => id === restoredMemberId(clusterId, name));
  const known = { initialCluster, token: RELEASED_TOKEN, clusterUid: cluster.clusterUid };
  return [RELEASED_BUMP, 0, compactRevision - backup.revision].flatMap((revisionBump) =>
    [false, true].map((newCredentials) => ({ ...known, revisionBump, newCredentials })),
  );
}

/** Ids have 63 bits. JSON keeps the parts apart. */
function idOf(...parts: readonly string[]): string {
  const digest = createHash("sha256").update(JSON.stringify(parts)).digest();
  return (digest.readBigUInt64BE() & 0x7fff_ffff_ffff_ffffn).toString(16).padStart(16, "0");
}
