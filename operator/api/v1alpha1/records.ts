import { type Static, Type } from "typebox";
import { readJson } from "../../../common/read-json.ts";

/** The state that a cluster needs to resume from its PVCs. Each PVC has a copy, since only PVCs outlive the cluster. */
const VolumeRecord = Type.Object({
  /** The members' addresses are part of their data, so the volumes work only in this namespace. */
  namespace: Type.String(),
  /** The creation time, in Unix milliseconds, of the ConcordCluster that used the volumes last. */
  usedSince: Type.Number(),
  /** Absent until the cluster has had a leader. Until then, volumes from `firstSerial` on contain no writes. */
  clusterID: Type.Optional(Type.String()),
  /** The number of initial members. */
  size: Type.Optional(Type.Integer({ minimum: 1 })),
  /** The image that the members ran. It stays in use if the spec names no image. */
  image: Type.Optional(Type.String()),
  /** Volumes with a lower serial are from before an in-place restore or recovery. */
  firstSerial: Type.Integer({ minimum: 1 }),
  /** The serials of the members. Any other serial below `next` is that of a removed member. */
  members: Type.Optional(Type.Object({ serials: Type.Array(Type.Integer()), next: Type.Integer() })),
  /** The `bootstrap.restore` that the cluster began with, even if the spec no longer has it. */
  restore: Type.Optional(Type.Object({ hash: Type.String(), volumeClaimNames: Type.Array(Type.String()) })),
});
export type VolumeRecord = Static<typeof VolumeRecord>;

export const readVolumeRecord = (text: string | undefined): VolumeRecord | undefined => readJson(VolumeRecord, text);

/** The annotation that keeps an operation from running again after it is restored without its status. */
const OperationRecord = Type.Object({
  /** The identity of the cluster, and the UID of the ConcordCluster object that represented it. */
  clusterUID: Type.String(),
  objectUID: Type.String(),
  outcome: Type.Optional(Type.Object({ succeeded: Type.Boolean(), reason: Type.String(), message: Type.String() })),
});
export type OperationRecord = Static<typeof OperationRecord>;

export const readOperationRecord = (text: string | undefined): OperationRecord | undefined =>
  readJson(OperationRecord, text);

/** The tokens of one ConcordUser, in the Secret that outlives its cluster's ConcordCluster. */
const KeptToken = Type.Object({
  /** The UIDs of the ConcordCluster and the ConcordUser that the tokens were issued for. */
  objectUID: Type.String(),
  userUID: Type.String(),
  tokens: Type.Object({ token: Type.String(), previous: Type.String(), rotatedAt: Type.Number() }),
  /** The time, in Unix milliseconds, at which the operator found the ConcordUser deleted. */
  deletedAt: Type.Optional(Type.Number()),
});
export type KeptToken = Static<typeof KeptToken>;

const KeptTokens = Type.Record(Type.String(), KeptToken);

export const readKeptTokens = (text: string | undefined): Record<string, KeptToken> | undefined =>
  readJson(KeptTokens, text);
