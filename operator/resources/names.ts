/** Names of everything that belongs to a cluster. They are deterministic, so that reconciles are idempotent. */
export const CONTAINER_NAME = "concord";
export const JOB_CONTAINER_NAME = "snapshot";
export const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;
export const METRICS_PORT = 9568;

const UID_PREFIX_LENGTH = 5;

/** The parts of a cluster's identity that names are derived from. */
export interface ClusterName {
  readonly name: string;
  readonly namespace: string;
  /** The UID of the cluster's first ConcordCluster object. It is part of the members' data. */
  readonly uid: string;
  /** The UID of the current ConcordCluster, if that is a later one. */
  readonly adoptedBy?: string | undefined;
}

/** The UID of the current ConcordCluster, which owner references and preconditions need. */
export const objectUid = ({ uid, adoptedBy }: ClusterName): string => adoptedBy ?? uid;

/** The name of a member, and of its StatefulSet. */
export const memberName = (cluster: ClusterName, serial: number): string => `${cluster.name}-m${serial}`;

/** Returns the serial in a member's name, or undefined if the name does not belong to this cluster. */
export function memberSerial(cluster: ClusterName, name: string): number | undefined {
  const prefix = `${cluster.name}-m`;
  if (!name.startsWith(prefix)) return undefined;
  const digits = name.slice(prefix.length);
  return /^[1-9][0-9]{0,8}$/.test(digits) ? Number(digits) : undefined;
}

export const podName = (member: string): string => `${member}-0`;

/** Returns the member that a pod runs, or undefined if the name is not that of a single-replica StatefulSet's pod. */
export const memberOfPod = (pod: string): string | undefined => (pod.endsWith("-0") ? pod.slice(0, -2) : undefined);

/** Includes part of the cluster's UID, so that another cluster with the same name gets its own volumes. */
export const volumeClaimName = (cluster: ClusterName, serial: number): string =>
  `data-${cluster.name}-${cluster.uid.slice(0, UID_PREFIX_LENGTH)}-m${serial}`;

/** Splits the name of any cluster's PVC into the part that all PVCs of that cluster share, and the serial. */
export function parseVolumeClaimName(name: string): { readonly prefix: string; readonly serial: number } | undefined {
  const [, prefix, digits] = /^(data-.+-m)([1-9][0-9]{0,8})$/.exec(name) ?? [];
  return prefix === undefined ? undefined : { prefix, serial: Number(digits) };
}

/** Returns the serial in a PVC's name, or undefined if the PVC does not belong to this cluster. */
export function volumeClaimSerial(cluster: ClusterName, name: string): number | undefined {
  const { serial } = parseVolumeClaimName(name) ?? {};
  return serial !== undefined && name === volumeClaimName(cluster, serial) ? serial : undefined;
}

export const clientServiceName = (cluster: ClusterName): string => cluster.name;
export const peersServiceName = (cluster: ClusterName): string => `${cluster.name}-peers`;
export const anyServiceName = (cluster: ClusterName): string => `${cluster.name}-any`;
export const serviceAccountName = (cluster: ClusterName): string => cluster.name;
export const podDisruptionBudgetName = (cluster: ClusterName): string => cluster.name;

export const configMapName = (cluster: ClusterName): string => `${cluster.name}-config`;
export const shipperName = (cluster: ClusterName): string => `${cluster.name}-shipper`;
export const verifyJobName = (cluster: Pick<ClusterName, "name">, operationUid: string): string =>
  `${cluster.name}-verify-${operationUid.slice(0, 8)}`;
export const volumeJobName = (cluster: Pick<ClusterName, "name">, at: number): string => `${cluster.name}-volume-${at}`;
export const restoreJobName = (member: string): string => `${member}-restore`;

/** A cluster has two CAs: one for clients, and one for traffic between members. */
export type CaKind = "client" | "peer";
export const caSecretName = (cluster: ClusterName, ca: CaKind): string => `${cluster.name}-${ca}-ca`;
/** The name of both the cert-manager Certificate that requests a CA and the resulting Secret. */
export const issuedCaName = (cluster: ClusterName, ca: CaKind): string => `${cluster.name}-${ca}-issued-ca`;
export const adminSecretName = (cluster: ClusterName): string => `${cluster.name}-admin-tls`;
export const backupSecretName = (cluster: ClusterName): string => `${cluster.name}-backup-tls`;
export const clientSecretName = (cluster: ClusterName): string => `${cluster.name}-client-tls`;
/** The common name of the client certificate, and the user that it authenticates as. */
export const clientUserName = (cluster: Pick<ClusterName, "name">): string => `${cluster.name}-client`;
export const memberSecretName = (member: string): string => `${member}-tls`;
/** Includes part of the cluster's UID, because it lasts as long as that cluster's volumes. */
export const keptTokensName = ({ name, uid }: ClusterName): string =>
  `${name}-${uid.slice(0, UID_PREFIX_LENGTH)}-tokens`;
export const userSecretName = (user: string): string => `${user}-concord`;

/**
 * The role of a ConcordUser. Having it marks a user as operator-managed, even after a restore. The tenant name stays in
 * front, so that the role counts against that tenant's limits instead of the global ones.
 */
export const userRoleName = (user: string): string => user.replace(/^([^/]*\/)?/, "$1concorduser:");

/** The inverse of `userRoleName`. Returns undefined for any other role. */
export function userOfRole(role: string): string | undefined {
  const user = role.replace("concorduser:", "");
  return user !== "" && userRoleName(user) === role ? user : undefined;
}

/** A role without permissions or users, whose existence marks a tenant as operator-managed. */
export const tenantMarkName = (tenant: string): string => `concordtenant:${tenant}`;

/** The name of a ConcordUser in the cluster. No part can contain a slash, so names are unique. */
export const userName = ({
  name,
  namespace,
  spec: { tenant },
}: {
  readonly name: string;
  readonly namespace: string;
  readonly spec: { readonly tenant?: string };
}): string => (tenant === undefined ? name : `${tenant}/${namespace}/${name}`);

/** The inverse of `userName`. A user without a tenant is in its cluster's namespace. */
export function originOfUser(username: string): {
  readonly name: string;
  readonly namespace: string | undefined;
  readonly tenant: string | undefined;
} {
  const [name = "", namespace, tenant] = username.split("/").reverse();
  return { name, namespace, tenant };
}

/** The name of the Kubernetes API server among a cluster's token issuers. */
export const ISSUER_NAME = "kubernetes";
export const serviceAccountSubject = (namespace: string, name: string): string =>
  `${ISSUER_NAME}:system:serviceaccount:${namespace}:${name}`;

export const serviceHost = (cluster: ClusterName): string => `${clientServiceName(cluster)}.${cluster.namespace}.svc`;
/** The URL that clients connect to, which is also the audience of their ServiceAccount tokens. */
export const serviceUrl = (cluster: ClusterName): string => `https://${serviceHost(cluster)}:${CLIENT_PORT}`;

/** A member's permanent DNS name. The peers Service publishes it even while the pod is not ready. */
export const memberHost = (cluster: ClusterName, member: string): string =>
  `${podName(member)}.${peersServiceName(cluster)}.${cluster.namespace}.svc`;

export const clientUrl = (cluster: ClusterName, member: string): string =>
  `https://${memberHost(cluster, member)}:${CLIENT_PORT}`;
export const peerUrl = (cluster: ClusterName, member: string): string =>
  `https://${memberHost(cluster, member)}:${PEER_PORT}`;

/** URI SAN of the operator's own certificate. */
export const adminUri = (cluster: ClusterName): string => `concord://${cluster.uid}/role/admin`;
/** URI SAN of the certificate of backup Jobs and the shipper. */
export const backupUri = (cluster: ClusterName): string => `concord://${cluster.uid}/role/backup`;
/** URI SAN of a member's peer certificate. */
export const memberUri = (cluster: ClusterName, member: string): string => `concord://${cluster.uid}/member/${member}`;
