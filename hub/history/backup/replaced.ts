import { mapInParallel } from "../../../common/concurrency.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { predecessorIn } from "../../../node/backup/ancestry.ts";
import { archivesIn } from "../../../node/backup/archive.ts";
import { mirrorOf, SHIPPED } from "./layout.ts";

/**
 * Deletes the copies that were in the target when this cluster's backup began, once nothing has written to them for
 * `quietMs` since then. Erasures do not reach them. Returns the ids of the deleted copies.
 */
export async function deleteReplaced(
  root: Folder,
  shipped: Folder,
  clusterId: string,
  quietMs: number,
): Promise<string[]> {
  const archives = await archivesIn(shipped);
  const own = archives.find((each) => each.clusterId === clusterId);
  const replaced = archives.flatMap(({ clusterId: id, end }) => {
    const lastMs = Math.max(predecessorIn(own, id)?.seenAtMs ?? Infinity, end?.timeMs ?? 0);
    return Date.now() - lastMs >= quietMs ? id : [];
  });
  // The store's files go last, because they show that a deletion is unfinished.
  for (const below of replaced.flatMap((id) => [mirrorOf(id), `${SHIPPED}${id}/`]))
    await mapInParallel((await root.list(below)).toSorted(), (name) => root.location(below + name).remove());
  return replaced;
}
