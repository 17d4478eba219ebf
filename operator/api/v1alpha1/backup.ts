import { Type, type Static } from "typebox";
import { BackupPods } from "./backup-pods.ts";
import { choice, conditionList as conditions, cronSchedule, objectName, reference, time, written } from "./parts.ts";

/**
 * ConcordBackup and ConcordBackupSchedule, `concord.io/v1alpha1`. The types and CRDs are derived from these schemas.
 */
export const BACKUP_KIND = "ConcordBackup";
export const BACKUP_PLURAL = "concordbackups";
export const SCHEDULE_KIND = "ConcordBackupSchedule";
export const SCHEDULE_PLURAL = "concordbackupschedules";

/** Leaves space for the suffixes of Job and pod names. */
export const BACKUP_NAME_LENGTH_MAX = 52;
/** Leaves space for the timestamp suffix of the backups' names. */
export const SCHEDULE_NAME_LENGTH_MAX = 42;

/** Path syntax. `.` and `..` are rejected, except for a leading `./`, because storage backends disagree on them. */
const CHARACTER = String.raw`[A-Za-z0-9!_.*'()=@:+, -]`;
const NOT_A_DOT = String.raw`[A-Za-z0-9!_*'()=@:+, -]`;
const FOLDERS = `([.]/)?${CHARACTER}*${NOT_A_DOT}${CHARACTER}*(/${CHARACTER}*${NOT_A_DOT}${CHARACTER}*)*/?`;

export const BackupDestination = Type.Object(
  {
    s3: Type.Optional(
      Type.Object({
        bucket: written(
          "^[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]$",
          "a bucket name, such as my-backups, without s3:// or a path",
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
            "an http or https URL, such as https://s3.example.com:9000",
            {
              maxLength: 256,
              description: "URL of an S3-compatible service. Default: the Amazon S3 endpoint of the region.",
            },
          ),
        ),
        region: Type.Optional(Type.String({ maxLength: 64, description: "Region of the bucket. Default us-east-1." })),
        credentialsSecretRef: Type.Optional(
          reference(
            "Secret in the same namespace with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_SESSION_TOKEN for temporary credentials. Default: the pod's AWS identity, which is refreshed automatically: the IAM role of its ServiceAccount (IRSA, EKS Pod Identity) or of the instance.",
          ),
        ),
        serviceAccountName: Type.Optional(
          objectName(
            "ServiceAccount in the same namespace whose IAM role can access the bucket. Used if credentialsSecretRef is not set. Default: `default`.",
          ),
        ),
        caSecretRef: Type.Optional(
          reference("Secret in the same namespace with the endpoint's CA bundle in `ca.crt`. Default: the public CAs."),
        ),
      }),
    ),
    volume: Type.Optional(
      Type.Object({ claimName: objectName("PersistentVolumeClaim in the same namespace that pods can write to.") }),
    ),
    sealKeySecretRef: Type.Optional(
      reference(
        "Secret in the same namespace with the backup encryption keys in `seal.key`, one per line. The first key encrypts, and any of them can decrypt. Default: backups are not encrypted.",
      ),
    ),
  },
  {
    description: "The location where backups are stored. Set exactly one of `s3` and `volume`.",
    "x-kubernetes-validations": [
      { rule: "has(self.s3) != has(self.volume)", message: "destination must have exactly one of s3 and volume" },
    ],
  },
);
export type BackupDestination = Static<typeof BackupDestination>;

const backupFields = {
  verify: Type.Optional(
    Type.Boolean({
      description:
        "Whether to verify the finished backup by reading it back and restoring it in memory. This needs more memory and a second transfer. Default false.",
    }),
  ),
  clusterRef: reference("ConcordCluster in the same namespace."),
  destination: BackupDestination,
  timeoutSeconds: Type.Optional(
    Type.Integer({ minimum: 30, maximum: 86_400, description: "Total time limit, including retries. Default 3600." }),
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
        "Whether the backup data is kept or deleted when this object is deleted. Default Retain. A schedule's retention policy always deletes the data.",
      ),
    ),
  },
  {
    "x-kubernetes-validations": [{ rule: "self == oldSelf", message: "a backup is immutable: create a new one" }],
  },
);
export type ConcordBackupSpec = Static<typeof ConcordBackupSpec>;

export const ConcordBackupStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions,
  startTime: time("Time at which the first attempt started."),
  completionTime: time("Time at which the backup completed."),
  location: Type.Optional(Type.String({ description: "Location of the backup, for use with `concord snapshot`." })),
  path: Type.Optional(
    Type.String({ description: "Path of the backup within its destination, for use in `restore.path`." }),
  ),
  sizeBytes: Type.Optional(Type.Integer({ description: "Size of the stored, compressed backup." })),
  sha256: Type.Optional(Type.String()),
  clusterID: Type.Optional(Type.String()),
  revision: Type.Optional(Type.Integer({ description: "Last revision that the backup contains." })),
  pods: Type.Optional(
    Type.Object(BackupPods.properties, {
      description: "Settings of the backup's pod. If the cluster is gone, they apply to the pod that deletes the data.",
    }),
  ),
});
export type ConcordBackupStatus = Static<typeof ConcordBackupStatus>;

const kept = (description: string) =>
  Type.Integer({ minimum: 0, maximum: 1000, description: `${description} Counted in UTC.` });

export const ConcordBackupScheduleSpec = Type.Object({
  ...backupFields,
  schedule: cronSchedule(
    "Backup schedule in five-field cron format: `0 * * * *` runs every hour. If runs were missed, a single backup is taken to catch up.",
  ),
  timeZone: Type.Optional(
    Type.String({ maxLength: 64, description: "IANA name of the time zone, such as Europe/Berlin. Default UTC." }),
  ),
  suspend: Type.Optional(
    Type.Boolean({
      description: "If true, no new backups are started. The retention policy still applies. Default false.",
    }),
  ),
  immediate: Type.Optional(
    Type.Boolean({
      description:
        "Whether a backup starts at once when the schedule is created or its destination changes, which proves that it works. Default true.",
    }),
  ),
  retention: Type.Optional(
    Type.Object(
      {
        keepLast: Type.Optional(
          Type.Integer({
            minimum: 1,
            maximum: 1000,
            description: "Number of backups to keep. Default 7, or no limit if `maxAgeSeconds` is set.",
          }),
        ),
        maxAgeSeconds: Type.Optional(
          Type.Integer({ minimum: 60, description: "Age after which backups are deleted. Default: no limit." }),
        ),
        keepDaily: Type.Optional(kept("Number of daily backups to keep in addition (the last of each day).")),
        keepWeekly: Type.Optional(
          kept("Number of weekly backups to keep in addition (the last of each week, starting on Monday)."),
        ),
        keepMonthly: Type.Optional(kept("Number of monthly backups to keep in addition (the last of each month).")),
      },
      {
        description:
          "Retention policy for successful backups. Backups outside it are deleted with their data, except the newest one. Backups are counted per cluster ID, so a new cluster does not displace the backups of an earlier one with the same name.",
      },
    ),
  ),
});
export type ConcordBackupScheduleSpec = Static<typeof ConcordBackupScheduleSpec>;

export const ConcordBackupScheduleStatus = Type.Object({
  observedGeneration: Type.Optional(Type.Integer()),
  conditions,
  lastScheduleTime: time("Time of the last run."),
  lastSuccessfulTime: time("Time at which the last successful backup completed."),
  lastSuccessfulBackup: Type.Optional(
    Type.String({ description: "Name of the last successful backup, for use in `restore.backupRef`." }),
  ),
  nextScheduleTime: time("Time of the next run."),
  active: Type.Optional(Type.String({ description: "Name of the backup that is running." })),
  backups: Type.Optional(
    Type.Array(Type.String(), {
      description:
        "Names of the existing backups that this schedule created. The retention policy applies only to these.",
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
        description: "Interval between full backups. Default 6 hours.",
      }),
    ),
    retentionSeconds: Type.Optional(
      Type.Integer({ minimum: 3600, description: "Length of the recovery window. Default: no limit." }),
    ),
  },
  {
    description:
      "Continuous backup for point-in-time recovery: every write reaches the destination within seconds, and you can restore to any later revision or time.",
  },
);

/** The fields that identify the data source of a restore. */
export const restoreSourceFields = {
  backupRef: Type.Optional(reference("Successful ConcordBackup in the same namespace.")),
  destination: Type.Optional(BackupDestination),
  path: Type.Optional(
    written(`^${FOLDERS}$`, "a path within the bucket or volume, without s3:// or the bucket name", {
      maxLength: 1024,
      description:
        "Object key in the bucket, or path in the volume, of `destination`. For a continuous backup, give the folder with a trailing slash.",
    }),
  ),
  sealKeySecretRef: Type.Optional(
    reference(
      "Secret in the same namespace with the keys of an encrypted backup in `seal.key`. Default: the Secret of the backup's destination.",
    ),
  ),
  allowUnsealed: Type.Optional(
    Type.Boolean({
      description:
        "Whether to accept unencrypted files even though an encryption key is set. Use it for a continuous backup that started without a key. Default false.",
    }),
  ),
  toRevision: Type.Optional(
    Type.Integer({
      minimum: 1,
      description: "Recovery target for a continuous backup: restore up to and including this revision.",
    }),
  ),
  toTime: Type.Optional(
    Type.String({
      format: "date-time",
      description: "Recovery target for a continuous backup: restore the latest state at or before this time.",
    }),
  ),
  skipLaterRevocations: Type.Optional(
    Type.Boolean({
      description:
        "Whether to keep users, roles, tokens and passwords as they were at the recovery target, even if they were revoked or changed later. Default false.",
    }),
  ),
};

const targetRule = {
  rule: "!has(self.toRevision) && !has(self.toTime) || !has(self.backupRef) && has(self.toRevision) != has(self.toTime) && (!has(self.path) || self.path.endsWith('/'))",
  message: "set only one of toRevision and toTime, and only for a continuous backup (a path that ends with a slash)",
};

const restoreRules = [
  {
    rule: "has(self.volumeClaimNames) ? !has(self.backupRef) && !has(self.destination) && !has(self.path) && !has(self.toRevision) && !has(self.toTime) : has(self.backupRef) ? !has(self.destination) && !has(self.path) : has(self.destination) && has(self.path)",
    message: "restore requires one of: backupRef, destination with path, or volumeClaimNames",
  },
  targetRule,
];

/** An in-place restore can omit the source, because an existing cluster may have its own continuous backup. */
export const restoreInPlaceRules = [
  {
    rule: "has(self.destination) == has(self.path) && !(has(self.backupRef) && has(self.path))",
    message:
      "restore accepts either backupRef or destination with path; omit both to use the cluster's own continuous backup",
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
          "PVCs retained from the members of a deleted cluster. List all of them: every acknowledged write is on a majority, and the most up-to-date volume is used. The volumes are not modified.",
      }),
    ),
    keepRevisions: Type.Optional(
      Type.Boolean({
        description:
          "Whether to keep the revisions and history of the backup unchanged. Use it for data that `concord migrate` imported from etcd, if clients resume from revisions that they already know. Default false.",
      }),
    ),
  },
  {
    description:
      "The data to bootstrap the new cluster from. The cluster gets its own ID, all revisions are increased beyond those of any earlier cluster, and clients that watched the old cluster must list again.",
    "x-kubernetes-validations": restoreRules,
  },
);
export type RestoreSource = Static<typeof RestoreSource>;

export const BackupDrill = Type.Object(
  {
    periodSeconds: Type.Optional(
      Type.Integer({ minimum: 300, maximum: 2_592_000, description: "Interval between drills. Default 1 day." }),
    ),
  },
  {
    description:
      "Regularly restores the newest backup of each destination in a Job, to prove that it works. A failure makes the cluster unhealthy.",
  },
);

export const Recover = Type.Object(
  {
    destinations: Type.Array(BackupDestination, {
      minItems: 1,
      maxItems: 4,
      "x-kubernetes-list-type": "atomic",
      description:
        "The destinations to search, which must be readable. That of `continuousBackup` is searched too. List those of the schedules, which may be created later.",
    }),
  },
  {
    description:
      "Makes a new ConcordCluster continue an earlier one with the same name and namespace. It takes back that cluster's volumes if they exist, otherwise restores its newest backup, and starts empty only if there is neither. If that is uncertain, it waits, and the Stalled condition says why.",
  },
);
