import { type Static, Type } from "typebox";
import { readJson } from "../../common/read-json.ts";

/** The result of `concord snapshot save`, which `--report` writes as JSON. */
export const SavedBackup = Type.Object({
  file: Type.String(),
  bytes: Type.Integer({ description: "Size as stored, after compression and encryption" }),
  sha256: Type.String(),
  clusterId: Type.String(),
  revision: Type.Integer(),
  stale: Type.Optional(Type.Boolean({ description: "Set if it was taken without a quorum, and may lack writes" })),
});
export type SavedBackup = Static<typeof SavedBackup>;

/** Returns undefined if the text is not a valid report. */
export const readSavedBackup = (text: string): SavedBackup | undefined => readJson(SavedBackup, text);

/** The part of `concord snapshot verify --report` that describes the cluster and the end of its log. */
export const VerifiedBackup = Type.Object({
  clusterId: Type.String(),
  keys: Type.Integer(),
  revision: Type.Optional(Type.Integer()),
  lastEntry: Type.Object({ term: Type.Integer(), index: Type.Integer() }),
});
export type VerifiedBackup = Static<typeof VerifiedBackup>;

/** Returns undefined if the text is not a valid report. */
export const readVerifiedBackup = (text: string): VerifiedBackup | undefined => readJson(VerifiedBackup, text);

/** A state of a cluster, which includes every entry up to `index` and everything that happened up to `timeMs`. */
export const BackupPoint = Type.Object({ index: Type.Integer(), revision: Type.Integer(), timeMs: Type.Number() });
export type BackupPoint = Static<typeof BackupPoint>;

/** The backups of one cluster in a folder. */
const FoundCluster = Type.Object({
  clusterId: Type.String(),
  /** The backup with the newest state, relative to the folder. A continuous one ends with a slash. */
  path: Type.String(),
  /** The oldest and the newest state that can be restored. */
  from: BackupPoint,
  to: BackupPoint,
  /** The clusters in the folder from which it descends through restores and quorum recoveries, oldest first. */
  ancestors: Type.Immutable(Type.Array(Type.String())),
  /** The clusters that took its place, and those that share its past but went on separately. */
  replacedBy: Type.Optional(Type.Immutable(Type.Array(Type.String()))),
  forks: Type.Optional(Type.Immutable(Type.Array(Type.String()))),
  /** The restore that created it, which relates it to clusters in other folders. */
  origin: Type.Optional(
    Type.Object({
      /** The first cluster of its recorded ancestry, and the one that was restored. */
      rootId: Type.String(),
      clusterId: Type.String(),
      /** How far the backup reached, and when it was restored. */
      revision: Type.Integer(),
      timeMs: Type.Number(),
    }),
  ),
  /** The beginning of its cluster UID, which an in-place restore keeps. */
  uid: Type.Optional(Type.String()),
  /** Whether its continuous backup was seen to grow. */
  isShipping: Type.Boolean(),
  /** Set if the cluster has only backups that were taken without a quorum. */
  stale: Type.Optional(Type.Boolean()),
});
export type FoundCluster = Static<typeof FoundCluster>;

/** The result of `concord snapshot list`. With any problem, the folder may have more than it lists. */
const FoundBackups = Type.Object({
  clusters: Type.Array(FoundCluster),
  problems: Type.Array(Type.String()),
  /** Set if the only problem is that valid credentials lack this permission. */
  denied: Type.Optional(Type.Enum(["list", "read"])),
});
export type FoundBackups = Static<typeof FoundBackups>;

/** Returns undefined if the text is not a valid report. */
export const readFoundBackups = (text: string): FoundBackups | undefined => readJson(FoundBackups, text);

/** The result of `concord snapshot drill`, if the drill has passed. */
const DrillReport = Type.Object({
  /** The file, or the folder of a continuous backup. */
  backup: Type.String(),
  clusterId: Type.String(),
  /** The restored state. */
  revision: Type.Integer(),
  keys: Type.Integer(),
  /**
   * The newest revision whose keys have the hash that the cluster computed. It is absent if the backup has no such hash,
   * and then only the cluster's checksums of the pages and entries were compared.
   */
  hashedRevision: Type.Optional(Type.Integer()),
  /** Set if the backup was taken without a quorum, and may lack writes. */
  stale: Type.Optional(Type.Boolean()),
  /** The time that the restore took, and the time of the whole drill. */
  restoreSeconds: Type.Number(),
  seconds: Type.Number(),
});
export type DrillReport = Readonly<Static<typeof DrillReport>>;

/** Returns undefined if the text is not a valid report. */
export const readDrillReport = (text: string): DrillReport | undefined => readJson(DrillReport, text);

/** A failure that the operator acts on. `verify` and `found` write it to the file in `CONCORD_FAILURE_REPORT`. */
const JobFailure = Type.Object({
  message: Type.String(),
  /** Set if the source is the data directory of a member that never had any data. */
  isEmpty: Type.Optional(Type.Boolean()),
  /** The location of the older data, if a person must choose among the clusters of a continuous backup. */
  olderData: Type.Optional(Type.String()),
});
export type JobFailure = Readonly<Static<typeof JobFailure>>;

/** Returns undefined for any other failure. */
export const readJobFailure = (text: string): JobFailure | undefined => readJson(JobFailure, text);
