import type { BackupDestination } from "../api/v1alpha1/backup.ts";

/** Where a volume of backups is mounted in a Job. */
const VOLUME_PATH = "/backups";
/** Where the authorities of a bucket's endpoint are. */
const AUTHORITIES_PATH = "/bucket-ca";
/** Where the Secret with the seal keys is, and its key. */
const ENCRYPTION_PATH = "/seal";
const ENCRYPTION_FILE = "seal.key";

/** The prefix without a leading `./` and a trailing slash, which are both optional. */
export const prefixOf = ({ prefix }: NonNullable<BackupDestination["s3"]>): string | undefined =>
  prefix?.replace(/^\.\/|\/$/g, "") || undefined;

/** Name of a backup as `concord snapshot` takes it. @param path - key in the bucket behind the prefix, or path in the volume */
export function locationOf({ s3 }: BackupDestination, path: string): string {
  return s3 === undefined ? `${VOLUME_PATH}/${path}` : `s3://${s3.bucket}/${path.replace(/^\.\//, "")}`;
}

/** The other way round: the path of a backup at its destination. */
export const pathOf = (destination: BackupDestination, location: string): string =>
  location.slice(locationOf(destination, "").length);

/**
 * Where the data of a new backup goes. Names may come again, in this Kubernetes cluster or in another one with the same
 * bucket; the UID of a ConcordBackup does not, so nothing is ever there but what an earlier attempt at the same one left.
 */
export function newLocation(
  destination: BackupDestination,
  cluster: { readonly namespace: string; readonly name: string; readonly clusterId: string },
  backup: { readonly name: string; readonly uid: string },
): string {
  const { namespace, name, clusterId } = cluster;
  const file = `${backup.name}.${backup.uid}.snap.zst`;
  // No folders in a volume: an older image makes none.
  if (destination.s3 === undefined) return locationOf(destination, `${name}.${clusterId}.${file}`);
  const folders = [prefixOf(destination.s3), namespace, name, clusterId].filter((each) => each !== undefined);
  return locationOf(destination, [...folders, file].join("/"));
}

/** What a pod needs to reach the destination. */
export interface Access {
  readonly env: readonly Record<string, unknown>[];
  readonly volumes: readonly Record<string, unknown>[];
  readonly volumeMounts: readonly Record<string, unknown>[];
  /** Undefined: that of the namespace. */
  readonly serviceAccountName?: string | undefined;
}

/** A flag and no variable: an older image must fail, where it would otherwise write backups that are not sealed. */
export const encryptionFlags = (destination: BackupDestination | undefined): readonly string[] =>
  destination?.sealKeySecretRef === undefined ? [] : [`--seal-key-file=${ENCRYPTION_PATH}/${ENCRYPTION_FILE}`];

/** For work that reads no backup, and must go on when the key is gone. */
export const withoutEncryption = ({ s3, volume }: BackupDestination): BackupDestination => ({
  ...(s3 && { s3 }),
  ...(volume && { volume }),
});

export function accessTo(destination: BackupDestination | undefined): Access {
  const access = storageAccess(destination);
  if (destination?.sealKeySecretRef === undefined) return access;
  // With the item named, the kubelet says so when the Secret lacks it.
  const secret = {
    secretName: destination.sealKeySecretRef.name,
    items: [{ key: ENCRYPTION_FILE, path: ENCRYPTION_FILE }],
  };
  return {
    ...access,
    volumes: [...access.volumes, { name: "seal-key", secret }],
    volumeMounts: [...access.volumeMounts, { name: "seal-key", mountPath: ENCRYPTION_PATH, readOnly: true }],
  };
}

function storageAccess(destination: BackupDestination | undefined): Access {
  const { s3, volume } = destination ?? {};
  if (volume !== undefined) {
    return {
      env: [],
      volumes: [{ name: "backups", persistentVolumeClaim: { claimName: volume.claimName } }],
      volumeMounts: [{ name: "backups", mountPath: VOLUME_PATH }],
    };
  }
  if (s3 === undefined) return { env: [], volumes: [], volumeMounts: [] };
  const { credentialsSecretRef: credentials, caSecretRef: authorities, serviceAccountName } = s3;
  const plain = {
    AWS_REGION: s3.region,
    // Not for all services of AWS: the one that gives a role its credentials is elsewhere.
    AWS_ENDPOINT_URL_S3: s3.endpoint?.replace(/\/$/, ""),
    // For older images, which know no other. With keys, no other service is asked for anything.
    AWS_ENDPOINT_URL: credentials === undefined ? undefined : s3.endpoint?.replace(/\/$/, ""),
    AWS_CA_BUNDLE: authorities === undefined ? undefined : `${AUTHORITIES_PATH}/ca.crt`,
  };
  const ca = authorities === undefined ? [] : [{ name: "bucket-ca", secret: { secretName: authorities.name } }];
  return {
    env: [
      ...(credentials === undefined ? [] : KEYS.map((key) => fromSecret(credentials.name, key))),
      ...Object.entries(plain).flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }])),
    ],
    volumes: ca,
    volumeMounts: ca.map(({ name }) => ({ name, mountPath: AUTHORITIES_PATH, readOnly: true })),
    serviceAccountName,
  };
}

const KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"] as const;

/** Only temporary keys have a token. */
const fromSecret = (name: string, key: (typeof KEYS)[number]): Record<string, unknown> => ({
  name: key,
  valueFrom: { secretKeyRef: { name, key, ...(key === "AWS_SESSION_TOKEN" ? { optional: true } : {}) } },
});
