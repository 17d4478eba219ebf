import { Type, type Static } from "typebox";
import { choice, conditionList as conditions, cronSchedule, objectName, reference, time, written } from "./parts.ts";

/**
 * ConcordBackup and ConcordBackupSchedule, `concord.io/v1alpha1`. As in cluster.ts, the schemas are the source of types and
 * CRDs.
 */
export const BACKUP_KIND = "ConcordBackup";
export const BACKUP_PLURAL = "concordbackups";
export const SCHEDULE_KIND = "ConcordBackupSchedule";
export const SCHEDULE_PLURAL = "concordbackupschedules";

/** Leaves room for what Jobs and their pods put behind it. */
export const BACKUP_NAME_LENGTH_MAX = 52;
/** Leaves room for the time that the names of its backups end with. */
export const SCHEDULE_NAME_LENGTH_MAX = 42;

/** Folders in a bucket or volume. Apart from a leading `./`, `.` and `..` mean different things to different storages. */
const CHARACTER = String.raw`[A-Za-z0-9!_.*'()=@:+, -]`;
const NOT_A_DOT = String.raw`[A-Za-z0-9!_*'()=@:+, -]`;
const FOLDERS = `([.]/)?${CHARACTER}*${NOT_A_DOT}${CHARACTER}*(/${CHARACTER}*${NOT_A_DOT}${CHARACTER}*)*/?`;

export const BackupDestination = Type.Object(
  {
    s3: Type.Optional(
      Type.Object({
        bucket: written(
          "^[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]$",
          "the name of a bucket alone, such as my-backups, without s3:// and folders",
          { maxLength: 255 },
        ),
        prefix: Type.Optional(
          written(`^(${FOLDERS})?$`, "a folder in the bucket, such as prod/backups", {
            maxLength: 256,
            description: "Folder in the bucket.",
          }),
        ),
        endpoint: Type.Optional(
          written(
            String.raw`^https?://[^/\s?#@]+(/[^\s?#]*)?$`,
            "the address of a service, such as https://s3.example.com:9000",
            {
              maxLength: 256,
              description: "URL of a service with the S3 protocol. Default: Amazon S3 in the region.",
            },
          ),
        ),
        region: Type.Optional(Type.String({ maxLength: 64, description: "Region of the bucket. Default us-east-1." })),
        credentialsSecretRef: Type.Optional(
          reference(
            "Secret in the same namespace with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_SESSION_TOKEN for temporary credentials. Default: the AWS identity of the pod, which is renewed automatically: the role of its ServiceAccount (IRSA, EKS Pod Identity) or of the instance.",
          ),
        ),
        serviceAccountName: Type.Optional(
          objectName(
            "ServiceAccount in the same namespace whose AWS role may use the bucket. It is used if there is no credentialsSecretRef. Default: `default`.",
          ),
        ),
        caSecretRef: Type.Optional(
          reference(
            "Secret in the same namespace whose key `ca.crt` holds the certificate authorities of the endpoint. Default: the public ones.",
          ),
        ),
      }),
    ),
    volume: Type.Optional(
      Type.Object({ claimName: objectName("PersistentVolumeClaim in the same namespace that pods can write to.") }),
    ),
    sealKeySecretRef: Type.Optional(
      reference(
        "Secret in the same namespace whose key `seal.key` holds the keys that encrypt the backups, one in each line: the first seals, all open. Default: backups are not encrypted.",
      ),
    ),
  },
  {
    description: "Where backups are stored: exactly one of `s3` and `volume`.",
    "x-kubernetes-validations": [
      { rule: "has(self.s3) != has(self.volume)", message: "destination needs exactly one of s3 and volume" },
    ],
  },
);
export type BackupDestination = Static<typeof BackupDestination>;

const backupFields = {
  verify: Type.Optional(
    Type.Boolean({
      description:
        "Whether a finished backup is read back and restored in memory as a test. It needs more memory and a second transfer. Default false.",
    }),
  ),
  clusterRef: reference("ConcordCluster in the same namespace."),
  destination: BackupDestination,
  timeoutSeconds: Type.Optional(
    Type.Integer({ minimum: 30, maximum: 86_400, description: "Time limit for all attempts together. Default 3600." }),
  ),
  backoffLimit: Type.Optional(
    Type.Integer({ minimum: 0, maximum: 20, description: "Number of retries after a failure. Default 3." }),
  ),
};

export const ConcordBackupSpec = Type.Object(
  {
    ...backupFields,
    deletionPolicy: Type.Optional(
      choice(
        ["Retain", "Delete"],
        "What happens to the data when this object is deleted. Default Retain. The retention of a schedule always deletes the data too.",
      ),
    ),
  },
  {
    "x-kubernetes-validations": [
      { rule: "self == oldSelf", message: "a backup cannot be changed: create another one" },
    ],
  },
);
export type ConcordBackupSpec = Static<typeof ConcordBackupSpec>;

export const ConcordBackupStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions,
  startTime: time("Start of the first attempt."),
  completionTime: time("When the backup was complete at its destination."),
  location: Type.Optional(Type.String({ description: "Address of the backup, as `concord snapshot` accepts it." })),
  path: Type.Optional(
    Type.String({ description: "Path of the backup at its destination, as `restore.path` accepts it." }),
  ),
  sizeBytes: Type.Optional(Type.Integer({ description: "Size of the stored, compressed backup." })),
  sha256: Type.Optional(Type.String()),
  clusterID: Type.Optional(Type.String()),
  revision: Type.Optional(Type.Integer({ description: "Last revision that the backup contains." })),
});
export type ConcordBackupStatus = Static<typeof ConcordBackupStatus>;

const kept = (description: string) =>
  Type.Integer({ minimum: 0, maximum: 1000, description: `${description} Counted in UTC.` });

export const ConcordBackupScheduleSpec = Type.Object({
  ...backupFields,
  schedule: cronSchedule(
    "When backups start, in the five fields of cron: `0 * * * *` is every hour. After missed runs, one backup is made.",
  ),
  timeZone: Type.Optional(
    Type.String({ maxLength: 64, description: "IANA name of the time zone, such as Europe/Berlin. Default UTC." }),
  ),
  suspend: Type.Optional(
    Type.Boolean({ description: "If true, no further backups are started. Retention still applies. Default false." }),
  ),
  immediate: Type.Optional(
    Type.Boolean({
      description: "If true, the first backup starts at once, not at the first scheduled time. Default false.",
    }),
  ),
  retention: Type.Optional(
    Type.Object(
      {
        keepLast: Type.Optional(
          Type.Integer({ minimum: 1, maximum: 1000, description: "Number of backups to keep. Default 7." }),
        ),
        maxAgeSeconds: Type.Optional(
          Type.Integer({ minimum: 60, description: "Age after which backups are deleted. Default: no limit." }),
        ),
        keepDaily: Type.Optional(kept("Number of days of which the last backup is kept too.")),
        keepWeekly: Type.Optional(kept("Number of weeks of which the last backup is kept too. Weeks begin on Monday.")),
        keepMonthly: Type.Optional(kept("Number of months of which the last backup is kept too.")),
      },
      {
        description:
          "Which successful backups are kept. All others are deleted with their data, except the newest one. Backups are counted separately for each cluster id, so a new cluster does not displace the backups of an earlier one with the same name.",
      },
    ),
  ),
});
export type ConcordBackupScheduleSpec = Static<typeof ConcordBackupScheduleSpec>;

export const ConcordBackupScheduleStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions,
  lastScheduleTime: time("Time of the last run."),
  lastSuccessfulTime: time("When the last successful backup was complete."),
  lastSuccessfulBackup: Type.Optional(
    Type.String({ description: "Name of the last successful backup, as `restore.backupRef` accepts it." }),
  ),
  nextScheduleTime: time("Time of the next run."),
  active: Type.Optional(Type.String({ description: "Name of the backup that is running." })),
  backups: Type.Optional(
    Type.Array(Type.String(), {
      description: "Names of the existing backups that this schedule created. Its retention deletes no others.",
    }),
  ),
});
export type ConcordBackupScheduleStatus = Static<typeof ConcordBackupScheduleStatus>;

export const ContinuousBackup = Type.Object(
  {
    destination: BackupDestination,
    wholePeriodSeconds: Type.Optional(
      Type.Integer({
        minimum: 300,
        maximum: 2_592_000,
        description: "Time between two full backups. Default 6 hours.",
      }),
    ),
    retentionSeconds: Type.Optional(
      Type.Integer({ minimum: 3600, description: "How far back you can restore. Default: no limit." }),
    ),
  },
  {
    description:
      "Continuous backup: every write reaches the destination within seconds, and you can restore any later revision or time.",
  },
);

/** Where data lies that a cluster begins with. */
export const restoreSourceFields = {
  backupRef: Type.Optional(reference("Successful ConcordBackup in the same namespace.")),
  destination: Type.Optional(BackupDestination),
  path: Type.Optional(
    written(`^${FOLDERS}$`, "the place in the bucket or volume alone, without s3:// and the name of the bucket", {
      maxLength: 1024,
      description:
        "With `destination`: key of the object in the bucket, or path in the volume. For a continuous backup it is the folder, with a slash at its end.",
    }),
  ),
  sealKeySecretRef: Type.Optional(
    reference(
      "Secret in the same namespace whose key `seal.key` holds the keys of a sealed backup. Default: that of the backup's destination.",
    ),
  ),
  allowUnsealed: Type.Optional(
    Type.Boolean({
      description:
        "Whether files that are not sealed are read although there is a seal key: for a continuous backup that began without one. Default false.",
    }),
  ),
  toRevision: Type.Optional(
    Type.Integer({ minimum: 1, description: "For a continuous backup: restore the state right after this revision." }),
  ),
  toTime: Type.Optional(
    Type.String({
      format: "date-time",
      description: "For a continuous backup: restore the last state up to this time.",
    }),
  ),
};

const targetRule = {
  rule: "!has(self.toRevision) && !has(self.toTime) || !has(self.backupRef) && has(self.toRevision) != has(self.toTime) && (!has(self.path) || self.path.endsWith('/'))",
  message: "toRevision or toTime, not both, is for a continuous backup: a path that ends with a slash",
};

const restoreRules = [
  {
    rule: "has(self.volumeClaimNames) ? !has(self.backupRef) && !has(self.destination) && !has(self.path) && !has(self.toRevision) && !has(self.toTime) : has(self.backupRef) ? !has(self.destination) && !has(self.path) : has(self.destination) && has(self.path)",
    message: "restore needs either backupRef, or destination and path, or volumeClaimNames",
  },
  targetRule,
];

/** A cluster that is there may have a continuous backup of its own. */
export const restoreInPlaceRules = [
  {
    rule: "has(self.destination) == has(self.path) && !(has(self.backupRef) && has(self.path))",
    message: "restore takes backupRef, or destination and path, or nothing: the cluster's own continuous backup",
  },
  targetRule,
];

export const RestoreSource = Type.Object(
  {
    ...restoreSourceFields,
    volumeClaimNames: Type.Optional(
      Type.Array(objectName("PersistentVolumeClaim in the same namespace."), {
        minItems: 1,
        maxItems: 9,
        "x-kubernetes-list-type": "set",
        description:
          "Volumes that the members of a deleted cluster left. Name all that exist: acknowledged writes are on most of them, and the most complete one is used. The volumes are not changed.",
      }),
    ),
    keepRevisions: Type.Optional(
      Type.Boolean({
        description:
          "Whether revisions and history stay as they are in the backup. Use it for data that `concord migrate` brought from etcd, if clients continue with the revisions that they know. Default false.",
      }),
    ),
  },
  {
    description:
      "Data that the new cluster starts with. The cluster gets its own id, all revisions are raised by 10⁹, and clients that watched the old cluster must list again.",
    "x-kubernetes-validations": restoreRules,
  },
);
export type RestoreSource = Static<typeof RestoreSource>;
