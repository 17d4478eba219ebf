import { mapInParallel } from "../../../common/concurrency.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { includedIn, predecessorIn } from "../../../node/backup/ancestry.ts";
import { archivesIn } from "../../../node/backup/archive.ts";
import { mirrorOf, SHIPPED } from "./layout.ts";

/**
 * Deletes the copies that this cluster was restored from, because erasures do not reach them. A copy stays if it has a
 * write that the restore lacked, or if its hub has been silent for less than `quietMs`. Returns the deleted copies' ids.
 */
export async function deleteReplaced(
  root: Folder,
  shipped: Folder,
  clusterId: string,
  quietMs: number,
): Promise<string[]> {
  const archives = await archivesIn(shipped);
  const own = archives.find((each) => each.clusterId === clusterId);
  if (own === undefined) return [];
  const others = archives.filter((each) => each !== own);
  const replaced = (await includedIn(shipped, own, others)).flatMap(({ clusterId: id, end }) => {
    const lastMs = Math.max(predecessorIn(own, id)?.seenAtMs ?? Infinity, end?.timeMs ?? 0);
    return Date.now() - lastMs >= quietMs ? id : [];
  });
  // The store's files go last, because they show that a deletion is unfinished.
  for (const below of replaced.flatMap((id) => [mirrorOf(id), `${SHIPPED}${id}/`]))
    await mapInParallel((await root.list(below)).toSorted(), (name) => root.location(below + name).remove());
  return replaced;
}
