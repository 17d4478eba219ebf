import type { JobFailure } from "../../node/contract/saved-backup.ts";
import type { BackupDestination } from "../api/v1alpha1/backup.ts";
import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import type { ConcordClusterStatus } from "../api/v1alpha1/cluster-status.ts";
import type { ConcordOperationSpec, ConcordOperationStatus } from "../api/v1alpha1/operation.ts";
import type { CaKind, ClusterName } from "../resources/names.ts";
import type { ShipperInfo } from "./backups/shipper-report.ts";
import type { AuthSettings } from "./auth-settings.ts";

/**
 * The complete input of `plan`. Times are Unix milliseconds. Nothing here is guessed: anything that could not be
 * observed is absent, and absence means "deleted" only if the list that it belongs to was complete.
 */
export interface Observed {
  readonly cluster: ClusterInfo;
  readonly settings: OperatorSettings;
  /** Child objects with the names from `resources/names.ts`, such as Services, regardless of their owner. */
  readonly objects: readonly ObjectInfo[];
  readonly statefulSets: readonly StatefulSetInfo[];
  readonly pods: readonly PodInfo[];
  /** The members' nodes, or all nodes while members share one. Nodes that cannot be read are absent. */
  readonly nodes: readonly NodeInfo[];
  /** Problems that Kubernetes reports in Events about stuck objects. */
  readonly incidents: readonly Incident[];
  /** PVCs with this cluster's `concord.io/cluster-uid` label, including those retained from removed members. */
  readonly volumeClaims: readonly VolumeClaimInfo[];
  /** Secrets with the names from `resources/names.ts`, read by name. */
  readonly secrets: readonly SecretInfo[];
  /** Externally provided Secrets that the spec refers to. */
  readonly givenSecrets: readonly SecretInfo[];
  /** Secrets in other namespaces that should receive a copy of the client certificate. */
  readonly clientCopies: readonly ClientCopyInfo[];
  /**
   * Responses from the admin API, at most one per pod. All were requested after this process finished its previous
   * decisive action.
   */
  readonly reports: readonly MemberReport[];
  /** The Job that verifies a backup before an in-place restore discards any data. */
  readonly verification: JobInfo | undefined;
  /** Rejections of the most recent writes for this cluster. */
  readonly rejections: readonly Rejection[];
  /** The cluster ID under which this process has last created the user of the client Secret. */
  readonly clientUserCreatedIn?: string | undefined;
  /** The operator's writes that the caches do not reflect yet. `plan` waits while there are any. */
  readonly pending: readonly PendingExpectation[];
  /** Hex SHA-256 of the reloadable configuration. */
  readonly configurationHash: string;
  readonly maintenance: Maintenance;
  /** The cluster's operations, in creation order. */
  readonly operations: readonly OperationInfo[];
  /** The members' data hashes. Undefined unless an operation is checking consistency. */
  readonly hashes: readonly HashReport[] | undefined;
  /** The state of a restore, until the cluster is bootstrapped. */
  readonly restoration: Restoration | undefined;
  /** Unowned objects, such as PVCs, left by other clusters with the same name. */
  readonly leftovers: readonly ObjectInfo[];
  /** The resolved data source of a restore operation. */
  readonly restoreSource: Pick<Restoration, "source" | "fault"> | undefined;
  /** Undefined if the continuous backup has no StatefulSet. */
  readonly shipper: ShipperInfo | undefined;
  /** Changes with the Secrets that the shipper reads at startup. */
  readonly shipperSecretsVersion?: string | undefined;
  /** The destinations of the cluster's ConcordBackupSchedules that are not suspended. */
  readonly scheduledDestinations?: readonly BackupDestination[] | undefined;
  readonly suspendedDestinations?: readonly BackupDestination[] | undefined;
  /** Whether a quota or the scheduler holds up a member, the shipper, a ConcordBackup or a ConcordOperation. */
  readonly isRoomNeeded?: boolean | undefined;
  /** The successful ConcordBackups of the current cluster ID, newest first. */
  readonly savedBackups?: readonly SavedBackupInfo[] | undefined;
  /** The pods of an earlier cluster that are still stopping, while this one has yet to choose its data. */
  readonly formerPods?: readonly string[] | undefined;
  /** The existing Jobs that search or drill backups. */
  readonly searchJobs?: readonly JobInfo[] | undefined;
  /** The name of a ConcordUser through which a hub uses the cluster. */
  readonly hubUser?: string | undefined;
  /** Undefined if the cluster has no `deletionProtection`, or the policy cannot be read. */
  readonly isDeletionPolicyInstalled?: boolean | undefined;
  /** 16 cryptographically random hex digits, new for each observation. Used only if a cluster ID is needed. */
  readonly proposedClusterId: string;
}

export interface SavedBackupInfo {
  readonly destination: BackupDestination;
  readonly location: string;
  readonly revision: number;
}

/** A write that the API server or the cluster rejected, or that another controller keeps reverting. */
export interface Rejection {
  readonly reason: "ObjectRefused" | "FieldConflict" | "AuthRefused";
  readonly kind: string;
  readonly name: string;
  /** Hash of the manifest or of the auth settings. */
  readonly hash: string;
  readonly message: string;
  /** Whether enough time has passed to retry. */
  readonly retry: boolean;
}

export interface OperationInfo extends ObjectIdentity {
  readonly spec: ConcordOperationSpec;
  readonly status: ConcordOperationStatus;
  /** The annotation `concord.io/operation-record`. */
  readonly record?: string | undefined;
  /** Whether a GitOps tool would create the object again if it were deleted. */
  readonly isTracked?: boolean;
}

/** One member's hash of its data at the requested revision. */
export type HashReport =
  | { readonly type: "hash"; readonly memberId: string; readonly hash: string }
  /** The member has compacted that revision. */
  | { readonly type: "compacted"; readonly memberId: string };

/** The state of `spec.maintenanceWindows`. Without any windows, it is always open. */
export interface Maintenance {
  readonly open: boolean;
  /** Time at which `open` next changes, in Unix milliseconds, or undefined if it never does. */
  readonly changesAt: number | undefined;
  /** The reason why a window is invalid. An invalid window never opens. */
  readonly fault: string | undefined;
}

/** The metadata that all Concord resources have. */
export interface ObjectIdentity {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly generation: number;
  readonly resourceVersion: string;
  /** Unix milliseconds. */
  readonly createdAt: number;
  readonly deleting: boolean;
  /** Whether Velero has created the object. */
  readonly isRestored?: boolean;
}

/** A ConcordCluster. Its `uid` is the cluster's identity, which need not be the object's own UID. */
export interface ClusterInfo extends ObjectIdentity, ClusterName {
  readonly annotations: Readonly<Record<string, string>>;
  readonly spec: ConcordClusterSpec;
  readonly status: ConcordClusterStatus;
}

/** Settings that are fixed when the operator starts. */
export interface OperatorSettings {
  /** The operator's own image, as `repository[:tag][@digest]`. New clusters use it by default. */
  readonly defaultImage: string;
  /** Usually `cluster.local`. */
  readonly clusterDomain: string;
  /** Whether the platform assigns the user IDs of pods, as OpenShift does. */
  readonly assignsUserIds: boolean;
  /** Whether pods are reached through IPv6. @default false */
  readonly usesIpv6?: boolean;
}

export interface ObjectInfo {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** Changes whenever the content does. Status updates do not count for objects that have a generation. */
  readonly contentVersion: string;
  readonly createdAt: number;
  readonly deleting: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** UID of the object's controller. */
  readonly controllerUid: string | undefined;
  /** UIDs of the PVCs that also own the object. */
  readonly volumeOwnerUids?: readonly string[];
  /** This process's last apply, kept in memory: the manifest's hash and the response's resourceVersion. */
  readonly lastApplied: { readonly hash: string; readonly resourceVersion: string } | undefined;
}

export interface StatefulSetInfo extends ObjectInfo {
  /** Annotation `concord.io/template-hash` of the pod template. */
  readonly templateHash: string | undefined;
  /** The annotation that `kubectl rollout restart` puts on the pod template. */
  readonly restartRequest?: string | undefined;
  /** Image of the container `concord` in the template. */
  readonly image: string | undefined;
  /** Whether the template lets clients connect without a certificate, even while auth is off. */
  readonly isCertificateOptional?: boolean;
  /** Whether `status.observedGeneration` has caught up, so that a new pod would use this template. */
  readonly settled: boolean;
  /** The desired count. */
  readonly replicas: number;
  readonly readyReplicas: number;
}

export interface NodeInfo {
  readonly name: string;
  /** Whether the Node object was deleted. */
  readonly gone: boolean;
  /** Time since the node stopped being ready, or 0 if it is ready. */
  readonly silentMs: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly { readonly key: string; readonly value?: string; readonly effect: string }[];
}

/** The reason why something fails to start or keep running, and the message from Kubernetes or the member. */
export interface Problem {
  readonly reason: string;
  readonly message: string;
}

/** The reason why a Job or the shipper cannot start, and the message from Kubernetes. */
export interface Obstacle extends Problem {
  readonly reason:
    | "JobRefused"
    | "PodRefused"
    | "Unschedulable"
    | "ImagePullBackOff"
    | "VolumeUnavailable"
    | "SecretUnavailable"
    | "ContainerRefused";
}

export interface Incident extends Problem {
  /** UID of the stuck object. */
  readonly uid: string;
}

export interface PodInfo {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** Unix milliseconds. */
  readonly createdAt: number;
  readonly deleting: boolean;
  /** Whether the pod is still terminating well after its grace period, as it does forever on an unreachable node. */
  readonly overdue: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly controllerUid: string | undefined;
  /** Image of the container `concord`. */
  readonly image?: string | undefined;
  /** Whether Velero is still copying files to the pod's volume, which deleting the pod would abort. */
  readonly isBeingFilled?: boolean;
  /** The Ready condition. */
  readonly ready: boolean;
  /** Time since the pod became ready, or 0 if it is not ready. */
  readonly readyMs: number;
  /** Whether the `concord` container is running. */
  readonly running: boolean;
  readonly nodeName: string | undefined;
  readonly restartCount: number;
  /** The last termination of the `concord` container. */
  readonly lastTermination:
    | {
        readonly exitCode: number;
        /** Kubernetes' reason, such as `OOMKilled` or `Error`. */
        readonly reason: string;
        /** The `code` in the member's JSON termination message, or empty if there was none. */
        readonly code: string;
        readonly message: string;
      }
    | undefined;
  /** The reason why the pod fails to start or keep running. Undefined while it is ready. */
  readonly problem: Problem | undefined;
  /** Time for which the pod has been unschedulable. */
  readonly unscheduledMs: number;
  /** The reason of the container's waiting state or of the PodScheduled condition, such as `ImagePullBackOff`. */
  readonly waitingReason: string | undefined;
}

export interface VolumeClaimInfo extends ObjectInfo {
  readonly phase: string;
  /** `spec.resources.requests.storage`. */
  readonly requestedSize: string;
  readonly storageClassName: string | undefined;
  /** The node that the volume was provisioned for, if Kubernetes records one. */
  readonly nodeName: string | undefined;
  /** Time since which a file system resize has been waiting for a remount, in Unix milliseconds. */
  readonly restartRequestedSince: number | undefined;
  /** The storage driver's error, if it has failed to expand the volume. */
  readonly resizeError?: string | undefined;
}

export interface SecretInfo extends ObjectInfo {
  /** The PEM certificates in the Secret, by key. Values that do not parse are omitted. */
  readonly certificates: Readonly<Record<string, CertificateInfo>>;
  /** All keys with a non-empty value. */
  readonly keys: readonly string[];
}

export interface ClientCopyInfo {
  readonly namespace: string;
  readonly name: string;
  /** Undefined if the Secret does not exist or cannot be read. */
  readonly secret: SecretInfo | undefined;
  /** The API server's error, if the Secret cannot be read. */
  readonly unreadable: string | undefined;
}

export interface CertificateInfo {
  readonly notBefore: number;
  readonly notAfter: number;
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly uris: readonly string[];
  /** Whether it is a CA certificate. */
  readonly isCa: boolean;
  /** SHA-256 of the subject public key, hex. */
  readonly publicKeyFingerprint: string;
  /** Whether the private key with the same base name (`.key`) matches. False for a bare CA certificate. */
  readonly keyMatches: boolean;
  /** SHA-256 of each DER certificate in the value, in order: one for a leaf, several for a bundle. */
  readonly fingerprints: readonly string[];
  /** SHA-256 of the public key of the cluster CA that clients would accept as its issuer, if there is one. */
  readonly issuerPublicKeyFingerprint: string | undefined;
  /** The subject key identifier of a CA certificate, if it has one. */
  readonly subjectKeyId?: string | undefined;
}

export type MemberState = "waiting" | "founding" | "running" | "recovering" | "removed" | "failed";

/** The fields of the admin API's `MemberStatus` that planning uses, and their age. */
export interface MemberReport {
  /** The pod that responded. */
  readonly podName: string;
  readonly podUid: string;
  /** Age of the response in milliseconds. */
  readonly ageMs: number;
  readonly state: MemberState;
  readonly id: string;
  readonly name: string;
  readonly clusterId: string;
  readonly clusterUid: string;
  readonly role: "follower" | "preCandidate" | "candidate" | "leader" | "learner";
  readonly leaderId: string;
  readonly term: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** The last entry in the Raft log, whether committed or not. */
  readonly lastLog: { readonly term: number; readonly index: number };
  /** Hash of the reloadable configuration in use. */
  readonly configurationHash: string;
  /** Whether the member has rejected its latest configuration file. */
  readonly isConfigurationRejected?: boolean;
  /** Whether the member lacks entries that it has acknowledged, and therefore does not vote. */
  readonly isRolledBack?: boolean;
  /** Present on both sides of a conflict between members. `peers` has names, or IDs if the names are unknown. */
  readonly divergence?:
    | { readonly cause: string; readonly peers: readonly string[]; readonly isServing: boolean }
    | undefined;
  /** The `diverged-*` and `damaged-*` folders in its data directory. */
  readonly setAside?: readonly string[] | undefined;
  /** The IDs that a leader has removed by itself, to add their members again under new ones. */
  readonly departedIds?: readonly string[] | undefined;
  /** Fingerprints of the certificates that the member currently presents and trusts. */
  readonly tls: Readonly<
    Partial<Record<CaKind, { readonly certificate: string; readonly trusted: readonly string[] }>>
  >;
  /** Raft IDs of the members with a NOSPACE alarm. The cluster rejects writes if there are any. */
  readonly alarms: readonly string[];
  readonly members: readonly ReportedMember[];
  /** The version of Concord that the member runs. */
  readonly version: string;
  readonly machineVersion: number;
  /** The highest machine version that the member's release supports. */
  readonly machineVersionMax: number;
  /** Undefined if the member's release does not support users. */
  readonly auth: AuthSettings | undefined;
}

export interface ReportedMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly learner: boolean;
  /** Whether the leader heard from this member within an election timeout. Only the leader reports true. */
  readonly active: boolean;
  /** Whether the member has caught up enough to be promoted. Only the leader reports true. */
  readonly caughtUp: boolean;
}

export interface PendingExpectation {
  readonly kind: string;
  readonly name: string;
  /** Describes what the caches must reflect before the next action. */
  readonly waitingFor: string;
}

/** The observed state of a Job. */
export interface JobInfo extends Omit<JobFailure, "message"> {
  readonly name: string;
  readonly uid: string;
  readonly state: "running" | "succeeded" | "failed";
  /** Unix milliseconds. */
  readonly createdAt?: number;
  /** A deleted Job remains until its pods are gone. */
  readonly deleting?: boolean;
  /** Hash of the `bootstrap.restore` that the Job was created for. */
  readonly restoreHash?: string | undefined;
  /** Hash of the image and the pod settings that the Job was created with. */
  readonly settingsHash?: string | undefined;
  /** The reason why the pod of a running Job cannot start. */
  readonly obstacle?: Obstacle | undefined;
  /** Whether a pod of a running Job has failed. */
  readonly hasFailedAttempt?: boolean;
  /** Whether a Job has succeeded, but the pod with its result is gone, as happens when a node is removed. */
  readonly isResultLost?: boolean;
  /** Whether the Job has the expected name but another owner. */
  readonly foreign: boolean;
  /** The last pod's termination message, or the reason why it cannot start. Empty if neither is known. */
  readonly message: string;
}

/** A backup at its destination, or a member that still has the data. */
export interface RestoredFrom {
  readonly destination?: BackupDestination;
  readonly allowUnsealed?: boolean;
  /** The location, as passed to `concord snapshot`. */
  readonly location: string;
  /** The recovery target in a continuous backup. Without this and `toTime`, the latest state is restored. */
  readonly toRevision?: number;
  readonly toTime?: string;
  /** UID of the ConcordCluster that wrote the continuous backup, since others may write to the same location. */
  readonly shippedBy?: string;
  readonly keepRevisions?: boolean;
  readonly skipLaterRevocations?: boolean;
}

/** The state of bootstrapping a cluster from existing data. */
export interface Restoration {
  /** Undefined while the source is unavailable. */
  readonly source: RestoredFrom | undefined;
  /** The reason why the source is unavailable. */
  readonly fault: string;
  readonly job: JobInfo | undefined;
  /** Retained volumes, one of which is selected as the source. */
  readonly volumes?: readonly RetainedVolume[] | undefined;
}

/** A volume left by a member of a deleted cluster, and the Job that reads its last log entry. */
export interface RetainedVolume {
  readonly claimName: string;
  readonly job: JobInfo | undefined;
}
