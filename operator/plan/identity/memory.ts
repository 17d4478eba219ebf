import type { VolumeRecord } from "../../api/v1alpha1/records.ts";
import { contentHash } from "../../resources/hash.ts";
import { ANNOTATION, LABEL } from "../../resources/labels.ts";
import { type ClusterName, objectUid, peersServiceName } from "../../resources/names.ts";
import { compact } from "../../resources/object.ts";
import { volumeRecordOf } from "../../resources/volume-record.ts";
import type { ObjectInfo, Observed } from "../observed.ts";

// The peers Service and the PVCs keep copies of the values that must survive the loss of the status.

/** The part of the record that the status also has. */
export type Remembered = Pick<VolumeRecord, "clusterID" | "size" | "image" | "firstSerial" | "members">;

/** Returns whether an object is the cluster's. One that has lost its owner reference is recognized by its label. */
export const isOwn = (
  cluster: ClusterName,
  { controllerUid, labels }: Pick<ObjectInfo, "controllerUid" | "labels">,
): boolean =>
  controllerUid === undefined ? labels[LABEL.clusterUid] === cluster.uid : controllerUid === objectUid(cluster);

export const peersService = ({ cluster, objects }: Observed): ObjectInfo | undefined =>
  objects.find((each) => each.kind === "Service" && each.name === peersServiceName(cluster) && isOwn(cluster, each));

const recordsOf = ({ volumeClaims }: Observed): readonly VolumeRecord[] =>
  volumeClaims.flatMap((claim) => volumeRecordOf(claim) ?? []);

function positiveInteger(text: string | undefined): number | undefined {
  const value = Number(text);
  return Number.isInteger(value) && value > 0 ? value : undefined;
}

/** Returns the latest state among the copies. Some copies may be outdated, or restored from an older backup. */
export function rememberedState(observed: Observed): Remembered {
  const annotations = peersService(observed)?.annotations ?? {};
  const copies = [
    {
      clusterID: annotations[ANNOTATION.clusterId],
      size: positiveInteger(annotations[ANNOTATION.bootstrapSize]),
      firstSerial: positiveInteger(annotations[ANNOTATION.firstSerial]) ?? 1,
    },
    ...recordsOf(observed),
  ];
  const { renewal } = observed.cluster.status;
  const firstSerial = Math.max(renewal?.firstMemberSerial ?? 1, ...copies.map((copy) => copy.firstSerial));
  const latest = copies.find(
    (copy) =>
      copy.firstSerial === firstSerial && copy.clusterID !== undefined && copy.clusterID !== renewal?.previousClusterID,
  );
  // Serials are never reused, so a later list of members has a higher next serial, or the same one and fewer members.
  const [{ image, members } = {}] = recordsOf(observed)
    .filter((record) => record.firstSerial === firstSerial && record.clusterID !== undefined)
    .toSorted(
      ({ members: a }, { members: b }) =>
        (b?.next ?? 0) - (a?.next ?? 0) || (a?.serials.length ?? 0) - (b?.serials.length ?? 0),
    );
  return compact({ clusterID: latest?.clusterID, size: latest?.size, image, firstSerial, members }) as Remembered;
}

/**
 * Returns the record that the cluster's PVCs should have.
 *
 * @param mayHoldData - whether the cluster may have had a leader
 */
export function volumeRecord(
  observed: Observed,
  state: { readonly [Field in keyof Remembered]-?: Remembered[Field] | undefined },
  mayHoldData: boolean,
): VolumeRecord {
  const { namespace, createdAt, spec } = observed.cluster;
  const records = recordsOf(observed);
  const isRecorded = mayHoldData || records.some(({ clusterID }) => clusterID === state.clusterID);
  const restore = spec.bootstrap?.restore;
  return compact({
    namespace,
    usedSince: createdAt,
    ...(isRecorded ? state : { firstSerial: state.firstSerial }),
    restore:
      restore === undefined
        ? records.find((each) => each.restore !== undefined)?.restore
        : { hash: contentHash(restore), volumeClaimNames: restore.volumeClaimNames ?? [] },
  }) as VolumeRecord;
}
