/**
 * Names of everything that belongs to a cluster. Deterministic, so that a second look finds what a first one made.
 */
export const CONTAINER_NAME = "concord";
export const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;
export const METRICS_PORT = 9568;

const UID_PREFIX_LENGTH = 5;

/** The parts of a cluster's identity that names are made of. */
export interface ClusterName {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
}

/** Also the name of the StatefulSet. */
export const memberName = (cluster: ClusterName, serial: number): string => `${cluster.name}-m${serial}`;

/** The serial in a member's name; undefined for a name that is not of this cluster. */
export function memberSerial(cluster: ClusterName, name: string): number | undefined {
  const prefix = `${cluster.name}-m`;
  if (!name.startsWith(prefix)) return undefined;
  const digits = name.slice(prefix.length);
  return /^[1-9][0-9]{0,8}$/.test(digits) ? Number(digits) : undefined;
}

export const podName = (member: string): string => `${member}-0`;

/** The member a pod runs; undefined for a name that no StatefulSet of one replica gives. */
export const memberOfPod = (pod: string): string | undefined => (pod.endsWith("-0") ? pod.slice(0, -2) : undefined);

/** Carries a piece of the cluster's UID: a cluster that is made again under the same name gets volumes of its own. */
export const volumeClaimName = (cluster: ClusterName, serial: number): string =>
  `data-${cluster.name}-${cluster.uid.slice(0, UID_PREFIX_LENGTH)}-m${serial}`;

/** The serial in a claim's name; undefined for a claim that is not of this cluster. */
export function volumeClaimSerial(cluster: ClusterName, name: string): number | undefined {
  const prefix = volumeClaimName(cluster, 0).slice(0, -1);
  if (!name.startsWith(prefix)) return undefined;
  const digits = name.slice(prefix.length);
  return /^[1-9][0-9]{0,8}$/.test(digits) ? Number(digits) : undefined;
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

/** The two authorities of a cluster: one for its clients, one for its members among themselves. */
export type CaKind = "client" | "peer";
export const caSecretName = (cluster: ClusterName, ca: CaKind): string => `${cluster.name}-${ca}-ca`;
/** Of the Certificate that asks cert-manager for an authority, and of the Secret that answers. */
export const issuedCaName = (cluster: ClusterName, ca: CaKind): string => `${cluster.name}-${ca}-issued-ca`;
export const adminSecretName = (cluster: ClusterName): string => `${cluster.name}-admin-tls`;
export const backupSecretName = (cluster: ClusterName): string => `${cluster.name}-backup-tls`;
export const clientSecretName = (cluster: ClusterName): string => `${cluster.name}-client-tls`;
/** The name in the certificate of that Secret, and the user that it proves. */
export const clientUserName = (cluster: Pick<ClusterName, "name">): string => `${cluster.name}-client`;
export const memberSecretName = (member: string): string => `${member}-tls`;
export const userSecretName = (user: string): string => `${user}-concord`;

/**
 * The role of a ConcordUser. That a user has it is what makes the user the operator's, also after a restore. The name of a
 * tenant stays in front, so that the role takes up that tenant's room and not everybody's.
 */
export const userRoleName = (user: string): string => user.replace(/^([^/]*\/)?/, "$1concorduser:");

/** The reverse; undefined for any other role. */
export function userOfRole(role: string): string | undefined {
  const user = role.replace("concorduser:", "");
  return user !== "" && userRoleName(user) === role ? user : undefined;
}

/** A role without rights or users. That it exists is what makes a tenant the operator's. */
export const tenantMarkName = (tenant: string): string => `concordtenant:${tenant}`;

/** What the cluster calls a ConcordUser. No part can contain a slash, so no two objects get the same name. */
export const userName = ({
  name,
  namespace,
  spec: { tenant },
}: {
  readonly name: string;
  readonly namespace: string;
  readonly spec: { readonly tenant?: string };
}): string => (tenant === undefined ? name : `${tenant}/${namespace}/${name}`);

/** The reverse of `userName`. A user without a tenant is in the namespace of its cluster. */
export function originOfUser(username: string): {
  readonly name: string;
  readonly namespace: string | undefined;
  readonly tenant: string | undefined;
} {
  const [name = "", namespace, tenant] = username.split("/").reverse();
  return { name, namespace, tenant };
}

/** The API server, among the issuers of a cluster. */
export const ISSUER_NAME = "kubernetes";
export const serviceAccountSubject = (namespace: string, name: string): string =>
  `${ISSUER_NAME}:system:serviceaccount:${namespace}:${name}`;

export const serviceHost = (cluster: ClusterName): string => `${clientServiceName(cluster)}.${cluster.namespace}.svc`;
/** Where clients connect, and so the audience of their ServiceAccounts' tokens. */
export const serviceUrl = (cluster: ClusterName): string => `https://${serviceHost(cluster)}:${CLIENT_PORT}`;

/** DNS name of a member, the same for life; the peers Service publishes it even while the pod is not ready. */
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
