import type { BackupDestination } from "../api/v1alpha1/backup.ts";

/** Mount path of the backup volume. */
const VOLUME_PATH = "/backups";
/** Mount path of the CA bundle for an S3 endpoint. */
const CA_PATH = "/bucket-ca";
/** Mount path and key of the Secret with the encryption keys. */
const ENCRYPTION_PATH = "/seal";
const ENCRYPTION_FILE = "seal.key";

/** The prefix without a leading `./` and a trailing slash, which are both optional. */
export const prefixOf = ({ prefix }: NonNullable<BackupDestination["s3"]>): string | undefined =>
  prefix?.replace(/^\.\/|\/$/g, "") || undefined;

/**
 * Returns a backup's location for `concord snapshot`.
 *
 * @param path - the object key, or the path in the volume
 */
export function locationOf({ s3 }: BackupDestination, path: string): string {
  return s3 === undefined ? `${VOLUME_PATH}/${path}` : `s3://${s3.bucket}/${path.replace(/^\.\//, "")}`;
}

/** The inverse of `locationOf`. */
export const pathOf = (destination: BackupDestination, location: string): string =>
  location.slice(locationOf(destination, "").length);

/**
 * Returns the location for a new backup. Names can be reused, in this Kubernetes cluster or in another that shares the
 * bucket, but a ConcordBackup's UID cannot. The location can therefore only contain an earlier attempt of the same
 * backup.
 */
export function newLocation(
  destination: BackupDestination,
  cluster: { readonly namespace: string; readonly name: string; readonly clusterId: string },
  backup: { readonly name: string; readonly uid: string },
): string {
  const { namespace, name, clusterId } = cluster;
  const file = `${backup.name}.${backup.uid}.snap.zst`;
  // Volumes use flat names, because a save creates no directories.
  if (destination.s3 === undefined) return locationOf(destination, `${name}.${clusterId}.${file}`);
  const folders = [prefixOf(destination.s3), namespace, name, clusterId].filter((each) => each !== undefined);
  return locationOf(destination, [...folders, file].join("/"));
}

/** The pod configuration needed to access a destination. */
export interface Access {
  readonly env: readonly Record<string, unknown>[];
  readonly volumes: readonly Record<string, unknown>[];
  readonly volumeMounts: readonly Record<string, unknown>[];
  /** If undefined, the namespace's default ServiceAccount is used. */
  readonly serviceAccountName?: string | undefined;
}

/**
 * Uses a flag instead of an environment variable, so that an older image fails instead of writing unencrypted backups.
 */
export const encryptionFlags = (destination: BackupDestination | undefined): readonly string[] =>
  destination?.sealKeySecretRef === undefined ? [] : [`--seal-key-file=${ENCRYPTION_PATH}/${ENCRYPTION_FILE}`];

/** Drops the encryption key, for work that reads no backup and must succeed even if the key is gone. */
export const withoutEncryption = ({ s3, volume }: BackupDestination): BackupDestination => ({
  ...(s3 && { s3 }),
  ...(volume && { volume }),
});

export function accessTo(destination: BackupDestination | undefined): Access {
  const access = storageAccess(destination);
  if (destination?.sealKeySecretRef === undefined) return access;
  // Naming the item makes the kubelet report a Secret that lacks it.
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
    // The endpoint is set only for S3, because a role's credentials come from a different AWS service.
    AWS_ENDPOINT_URL_S3: s3.endpoint?.replace(/\/$/, ""),
    AWS_CA_BUNDLE: authorities === undefined ? undefined : `${CA_PATH}/ca.crt`,
  };
  const ca = authorities === undefined ? [] : [{ name: "bucket-ca", secret: { secretName: authorities.name } }];
  return {
    env: [
      ...(credentials === undefined ? [] : KEYS.map((key) => fromSecret(credentials.name, key))),
      ...Object.entries(plain).flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }])),
    ],
    volumes: ca,
    volumeMounts: ca.map(({ name }) => ({ name, mountPath: CA_PATH, readOnly: true })),
    serviceAccountName,
  };
}

const KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"] as const;

/** Reads an AWS variable from a Secret. The session token is optional, because only temporary credentials have one. */
const fromSecret = (name: string, key: (typeof KEYS)[number]): Record<string, unknown> => ({
  name: key,
  valueFrom: { secretKeyRef: { name, key, ...(key === "AWS_SESSION_TOKEN" ? { optional: true } : {}) } },
});
