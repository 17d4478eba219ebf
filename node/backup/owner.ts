import { ConcordError } from "../contract/errors.ts";
import { ETCDCTL_REST_BYTES_MAX, SnapshotDecoder, type SnapshotHeader } from "../codec/snapshot.ts";
import { Machine } from "../machine/machine.ts";
import { decodeMeta } from "../machine/pages/meta.ts";
import { archivesIn } from "./archive.ts";
import { unpacked } from "./packing.ts";
import { type Folder, isHidden, isMissing, type Place, placeError, type Source } from "./place.ts";
import { refusedKeyId } from "./seal.ts";
import { unreadable } from "./snapshot-file.ts";

/**
 * What a backup says of itself at its beginning; no more of it is read.
 *
 * @returns undefined when there is none, or an empty file
 * @throws ConcordError `CONCORD_FILE_FAILED` when it cannot be read, or is no backup of Concord
 */
async function headerOf(place: Source): Promise<SnapshotHeader | undefined> {
  const decoder = new SnapshotDecoder({ restBytesMax: ETCDCTL_REST_BYTES_MAX });
  let isEmpty = true;
  // Nothing is restored from here, and a sealed backup may take the place of one from before there was a key.
  const seal = place.seal && { ...place.seal, allowUnsealed: true };
  try {
    for await (const chunk of unpacked({ ...place, seal })) {
      isEmpty = false;
      decoder.push(chunk);
      if (decoder.header !== undefined) return decoder.header;
    }
    return isEmpty ? undefined : decoder.finish();
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw unreadable(place.name, error);
  }
}

/**
 * A backup gives way to a newer one of the same cluster, and to nothing else: it may be all that is left of another.
 *
 * @throws ConcordError `CONCORD_FILE_FAILED`
 */
export async function refuseToReplace(place: Place, clusterId: string): Promise<void> {
  const { name } = place;
  const header = await headerOf(place).catch((error: unknown) => {
    // Keys that may only write cannot look.
    if (isHidden(error)) return undefined;
    throw placeError("Nothing was saved or replaced", error);
  });
  if (header !== undefined && header.clusterId !== clusterId)
    throw new ConcordError(
      "CONCORD_FILE_FAILED",
      `"${name}" is a backup of cluster ${header.clusterId} and stays, this one is of ${clusterId}: give another name`,
    );
}

/** @returns whether it is gone: a backup of another cluster stays */
export async function removeOf(place: Place, clusterId: string): Promise<boolean> {
  const header = await headerOf(place);
  if (header !== undefined && header.clusterId !== clusterId) return false;
  await place.remove();
  return true;
}

/** A folder that several clusters ship to, as if only those with this unique id did. */
export function shippedBy(folder: Folder, clusterUid: string): Folder {
  /** By cluster id: it never gets another unique id. */
  const known = new Map<string, boolean>();
  return {
    ...folder,
    list: async () => {
      const names: string[] = [];
      for (const { clusterId, snapshots, segments } of await archivesIn(folder)) {
        const [whole] = snapshots.slice(-1);
        // Without a whole backup, nothing of it can be restored.
        if (whole === undefined) continue;
        let isOwn = known.get(clusterId);
        if (isOwn === undefined) {
          const header = await headerOf(folder.place(whole.name)).catch((error: unknown) => {
            if (refusedKeyId(error) === undefined) throw error;
            // The newest come first. To pass over one that may be the newest of its own would restore an old state unnoticed.
            if (names.length > 0) return undefined;
            throw placeError(
              `Cannot tell who shipped cluster ${clusterId}; if others did, name the folder of yours`,
              error,
            );
          });
          isOwn =
            header !== undefined && decodeMeta(header.machine, Machine.versionMax).cluster.clusterUid === clusterUid;
          known.set(clusterId, isOwn);
        }
        if (isOwn) names.push(...[...snapshots, ...segments].map(({ name }) => name));
      }
      return names;
    },
  };
}
