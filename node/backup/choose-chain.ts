import { ConcordError } from "../../common/errors.ts";
import type { Folder } from "../../common/objects/location.ts";
import { type Archive, type Chain, chainTo, type Target, unreachable } from "./archive.ts";
import { ambiguityText, chooseCluster, type ListedCluster, type ShippedCluster } from "../contract/cluster-choice.ts";
import { stateAt } from "./owner.ts";

interface Candidate extends ShippedCluster {
  readonly chain: Chain | undefined;
  /** The full backup whose header names the cluster's ancestors. */
  readonly snapshotName: string;
}

/**
 * Chooses the cluster, and its full backup to start from.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED` if no cluster reaches the target, or the user must choose one.
 */
export async function chooseChain(folder: Folder, archives: readonly Archive[], target: Target): Promise<Chain> {
  let clusters = archives.flatMap((archive) => candidateOf(archive, target) ?? []);
  let choice = chooseCluster(clusters);
  if (choice.type !== "unreachable" && clusters.length > 1) {
    const newest = choice.type === "chosen" ? choice.cluster : choice.newest;
    clusters = await Promise.all(clusters.map((each) => withAncestors(folder, each, each === newest)));
    choice = chooseCluster(clusters);
  }
  if (choice.type === "ambiguous") {
    const listed = await Promise.all(clusters.map((each) => withSize(folder, each)));
    throw new ConcordError(
      "CONCORD_FILE_FAILED",
      ambiguityText(choice.newest.clusterId, choice.older.clusterId, listed),
    );
  }
  const chain = choice.type === "chosen" ? choice.cluster.chain : undefined;
  if (chain === undefined) throw unreachable(target, archives, folder.name);
  return chain;
}

/** Returns undefined for a cluster without a full backup, of which nothing can be restored. */
function candidateOf(archive: Archive, target: Target): Candidate | undefined {
  const [from, newest, chain] = [archive.snapshots[0], chainTo({}, archive), chainTo(target, archive)];
  if (from === undefined || newest === undefined) return undefined;
  return {
    clusterId: archive.clusterId,
    from,
    to: newest.end,
    ancestors: [],
    reachesTarget: chain !== undefined,
    chain,
    snapshotName: (chain ?? newest).snapshot.name,
  };
}

/** @param isNeeded - whether the restore reads this backup anyway. Any other may need a key that the user lacks. */
async function withAncestors(folder: Folder, cluster: Candidate, isNeeded: boolean): Promise<Candidate> {
  const state = await stateAt(folder.location(cluster.snapshotName)).catch((error: unknown) => {
    if (isNeeded || !ConcordError.is(error)) throw error;
    return undefined;
  });
  return { ...cluster, ancestors: state?.cluster.removed ?? [] };
}

async function withSize(folder: Folder, cluster: Candidate): Promise<ListedCluster> {
  const below = cluster.snapshotName.replace(/[^/]+$/, "");
  return { ...cluster, location: `${folder.name}${below}`, bytes: await folder.bytes(below) };
}
