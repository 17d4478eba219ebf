import { METRICS_PORT, type ClusterName } from "./names.ts";

export const MANAGED_BY = "concord-operator";

/** Field managers of server-side apply. */
export const FIELD_MANAGER = "concord-operator";
export const STATUS_FIELD_MANAGER = "concord-operator-status";

export const LABEL = {
  name: "app.kubernetes.io/name",
  instance: "app.kubernetes.io/instance",
  component: "app.kubernetes.io/component",
  managedBy: "app.kubernetes.io/managed-by",
  cluster: "concord.io/cluster",
  clusterUid: "concord.io/cluster-uid",
  member: "concord.io/member",
  /** "true" on the encrypted backups of a schedule. Unlike `sealKeySecretRef`, it survives a downgrade of the CRDs. */
  encrypted: "concord.io/encrypted",
  /** "true" once the member's founding or join was confirmed: the client Service selects it. */
  serving: "concord.io/serving",
  /** On a backup: the schedule that made it. */
  schedule: "concord.io/schedule",
  /** On a Secret: the ConcordUser whose token it holds. */
  user: "concord.io/user",
} as const;

export const ANNOTATION = {
  /** On the pod template: hash of what the user can change about a pod. */
  templateHash: "concord.io/template-hash",
  /** On the peers Service: the cluster id, a second home beside status. On a user's Secret: where its tokens are valid. */
  clusterId: "concord.io/cluster-id",
  /** On the peers Service: how many members found the cluster. */
  foundingSize: "concord.io/founding-size",
  /** On the peers Service: the first serial of a cluster that was founded again in place. */
  firstSerial: "concord.io/first-member-serial",
  /** On the Secret of an authority whose key is being changed: when the last step of that was. On a user's: when it got its token. */
  rotatedAt: "concord.io/rotated-at",
  /** On a Secret of another namespace: the cluster, as `namespace/name`, whose client certificate it wants to hold. */
  clientOf: "concord.io/client-of",
  /** On a Job that works for `bootstrap.restore`: hash of what that said. */
  restoreHash: "concord.io/restore-hash",
  /** On the ConcordCluster: "true" pauses like `spec.paused`. */
  paused: "concord.io/paused",
  /** On the ConcordCluster: any new value restarts all members, one by one. */
  restartedAt: "concord.io/restarted-at",
} as const;

/** On every pod with metrics: where a Prometheus that goes by these annotations finds them. */
export const SCRAPED = {
  "prometheus.io/scrape": "true",
  "prometheus.io/port": String(METRICS_PORT),
  "prometheus.io/path": "/metrics",
} as const;

/** What selectors use: few labels, and never changed. */
export const selectorLabels = (cluster: ClusterName): Record<string, string> => ({
  [LABEL.name]: "concord",
  [LABEL.cluster]: cluster.name,
});

/** On every object of a cluster. */
export const clusterLabels = (cluster: ClusterName): Record<string, string> => ({
  ...selectorLabels(cluster),
  [LABEL.instance]: cluster.name,
  [LABEL.managedBy]: MANAGED_BY,
  [LABEL.clusterUid]: cluster.uid,
});

/** On the objects of one member. */
export const memberLabels = (cluster: ClusterName, member: string): Record<string, string> => ({
  ...clusterLabels(cluster),
  [LABEL.component]: "member",
  [LABEL.member]: member,
});
