import type { BackupDestination } from "../api/v1alpha1/backup.ts";
import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import type { ConcordClusterStatus } from "../api/v1alpha1/cluster-status.ts";
import type { ConcordOperationSpec, ConcordOperationStatus } from "../api/v1alpha1/operation.ts";
import type { CaKind } from "../resources/names.ts";

/**
 * Everything `plan` may know, as one value. Times are Unix milliseconds. Nothing in here is guessed: what could not be
 * observed is absent, and an absence never counts as "gone" unless the list it belongs to was complete.
 */
export interface Observed {
  readonly cluster: ClusterInfo;
  readonly settings: OperatorSettings;
  /** ServiceAccounts, Services and PodDisruptionBudgets under the names of `resources/names.ts`, of any owner. */
  readonly objects: readonly ObjectInfo[];
  readonly statefulSets: readonly StatefulSetInfo[];
  readonly pods: readonly PodInfo[];
  /** Those that hold a member; all there are while members share one. One that may not be read is absent. */
  readonly nodes: readonly NodeInfo[];
  /** What Kubernetes tells in Events of objects that do not get further. */
  readonly incidents: readonly Incident[];
  /** Claims with the label `concord.io/cluster-uid` of this cluster, retained ones of removed members included. */
  readonly volumeClaims: readonly VolumeClaimInfo[];
  /** Secrets under the names of `resources/names.ts`, read by name. */
  readonly secrets: readonly SecretInfo[];
  /** Secrets of other people that spec refers to. */
  readonly givenSecrets: readonly SecretInfo[];
  /** Secrets of other namespaces that the spec wants to be filled for clients there. */
  readonly clientCopies: readonly ClientCopyInfo[];
  /**
   * Answers of the admin door, at most one per pod; a pod that did not answer has none. All were asked for after the
   * previous decisive action of this process had ended.
   */
  readonly reports: readonly MemberReport[];
  /** The Job that looks whether a backup can be restored, before anything is given up for it. */
  readonly verification: JobInfo | undefined;
  /** Of objects of this cluster, as they were sent last. */
  readonly refusals: readonly Rejection[];
  /** Own writes that the caches do not show yet. While there are any, `plan` waits. */
  readonly pending: readonly PendingExpectation[];
  /** SHA-256 of the settings that members follow while they run, hex. */
  readonly configurationHash: string;
  readonly maintenance: Maintenance;
  /** Those of this cluster, in the order of their making. */
  readonly operations: readonly OperationInfo[];
  /** Of the members that were asked, as an operation wants it; undefined: none does. */
  readonly hashes: readonly HashReport[] | undefined;
  /** Of the data that the cluster is to begin with, until it was founded. */
  readonly restoration: Restoration | undefined;
  /** Names of the volumes that a deleted cluster of the same name has left; only looked for until there is a cluster id. */
  readonly retainedClaims: readonly string[];
  /** What an operation wants to restore, looked up. */
  readonly restoreSource: Pick<Restoration, "source" | "fault"> | undefined;
  /** Undefined: there is no such pod, or none is wanted. */
  readonly shipper: ShipperInfo | undefined;
  /** 16 hex digits from a cryptographic source, new for every observation; used only if a cluster id is needed. */
  readonly proposedClusterId: string;
}

/** The API server does not take an object as it is, or somebody else does not leave it so. */
export interface Rejection {
  readonly reason: "ObjectRefused" | "FieldConflict" | "AuthRefused";
  readonly kind: string;
  readonly name: string;
  /** Of the manifest, or of the settings of auth. */
  readonly hash: string;
  readonly message: string;
  /** It was so long ago that another try may help. */
  readonly retry: boolean;
}

export interface OperationInfo extends ObjectIdentity {
  readonly spec: ConcordOperationSpec;
  readonly status: ConcordOperationStatus;
}

/** What one member says of its data at the revision that it was asked for. */
export type HashReport =
  | { readonly type: "hash"; readonly memberId: string; readonly hashedFrom: number; readonly hash: string }
  /** It has dropped that revision. */
  | { readonly type: "compacted"; readonly memberId: string };

/** Of `spec.maintenanceWindows`; without any it is always open. */
export interface Maintenance {
  readonly open: boolean;
  /** When that changes, Unix milliseconds; undefined: never. */
  readonly changesAt: number | undefined;
  /** Why a window cannot be understood. It never opens then. */
  readonly fault: string | undefined;
}

/** What every object of ours has. */
export interface ObjectIdentity {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly generation: number;
  readonly resourceVersion: string;
  /** Unix milliseconds. */
  readonly createdAt: number;
  readonly deleting: boolean;
}

export interface ClusterInfo extends ObjectIdentity {
  readonly annotations: Readonly<Record<string, string>>;
  readonly spec: ConcordClusterSpec;
  readonly status: ConcordClusterStatus;
}

/** What the operator was started with. */
export interface OperatorSettings {
  /** Its own image, the default of new clusters, as `repository[:tag][@digest]`. */
  readonly defaultImage: string;
  /** Usually `cluster.local`. */
  readonly clusterDomain: string;
  /** The platform chooses the users of pods, as OpenShift does. */
  readonly assignsUserIds: boolean;
}

export interface ObjectInfo {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** Another one after each change of its content; the status does not count where an object has a generation. */
  readonly contentVersion: string;
  readonly deleting: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** UID of the owner reference with `controller: true`. */
  readonly controllerUid: string | undefined;
  /** What this process applied last, kept in memory: the hash of the manifest and the resourceVersion of the answer. */
  readonly lastApplied: { readonly hash: string; readonly resourceVersion: string } | undefined;
}

export interface StatefulSetInfo extends ObjectInfo {
  /** Annotation `concord.io/template-hash` of the pod template. */
  readonly templateHash: string | undefined;
  /** Image of the container `concord` in the template. */
  readonly image: string | undefined;
  /** `status.observedGeneration` has reached `metadata.generation`: a pod made now comes from this template. */
  readonly settled: boolean;
  /** Wanted. */
  readonly replicas: number;
  readonly readyReplicas: number;
}

export interface NodeInfo {
  readonly name: string;
  /** Kubernetes knows it no more. */
  readonly gone: boolean;
  /** For how long it has not been ready; 0: it is. */
  readonly silentMs: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly { readonly key: string; readonly value?: string; readonly effect: string }[];
}

/** Why something does not start or stay: a word for machines, and the cause as Kubernetes or the member says it. */
export interface Problem {
  readonly reason: string;
  readonly message: string;
}

export interface Incident extends Problem {
  /** Of the object that does not get further. */
  readonly uid: string;
}

export interface PodInfo {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** Unix milliseconds. */
  readonly createdAt: number;
  readonly deleting: boolean;
  /** It is being deleted and should have ended a while ago: its node does not answer. It may never go by itself. */
  readonly overdue: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly controllerUid: string | undefined;
  /** Condition Ready. */
  readonly ready: boolean;
  /** For how long; 0 when it is not. */
  readonly readyMs: number;
  /** The container `concord` is in the state running. */
  readonly running: boolean;
  readonly nodeName: string | undefined;
  readonly restartCount: number;
  /** Of the container `concord`: why it ended last time. */
  readonly lastTermination:
    | {
        readonly exitCode: number;
        /** Kubernetes' reason, such as `OOMKilled` or `Error`. */
        readonly reason: string;
        /** `code` of the JSON that the member wrote as termination message; empty when there was none. */
        readonly code: string;
        readonly message: string;
      }
    | undefined;
  /** Why it does not start or stay; undefined too while it is ready. */
  readonly trouble: Problem | undefined;
  /** For how long no node was found for it. */
  readonly unscheduledMs: number;
  /** Why it is not running: reason of the waiting state or of the condition PodScheduled, such as `ImagePullBackOff`. */
  readonly waitingReason: string | undefined;
}

export interface VolumeClaimInfo extends ObjectInfo {
  readonly phase: string;
  /** `spec.resources.requests.storage`. */
  readonly requestedSize: string;
  readonly storageClassName: string | undefined;
  /** The node that its volume was made for, where Kubernetes says so. */
  readonly nodeName: string | undefined;
  /** The volume has grown, and its file system will only when a pod remounts it. Unix milliseconds. */
  readonly restartWantedSince: number | undefined;
}

export interface SecretInfo extends ObjectInfo {
  /** Facts about the PEM certificates under the keys of the Secret; a key whose value does not parse is absent. */
  readonly certificates: Readonly<Record<string, CertificateInfo>>;
  /** Keys that are present and not empty, certificates or not. */
  readonly keys: readonly string[];
}

export interface ClientCopyInfo {
  readonly namespace: string;
  readonly name: string;
  /** Undefined: there is none, or it cannot be read. */
  readonly secret: SecretInfo | undefined;
  /** Why the API server does not show it. */
  readonly unreadable: string | undefined;
}

export interface CertificateInfo {
  readonly notBefore: number;
  readonly notAfter: number;
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly uris: readonly string[];
  /** It may sign others. */
  readonly isAuthority: boolean;
  /** SHA-256 of the subject public key, hex. */
  readonly publicKeyFingerprint: string;
  /** Whether the private key beside it (same name, `.key`) belongs to it. False for a bare CA certificate. */
  readonly keyMatches: boolean;
  /** SHA-256 of each DER certificate in the value, in order: one for a leaf, several for a bundle. */
  readonly fingerprints: readonly string[];
  /** SHA-256 of the public key of the one among the cluster's authorities that clients accept as its issuer; undefined: none. */
  readonly issuerPublicKeyFingerprint: string | undefined;
  /** What an authority calls its own key; undefined for others, and where it does not say. */
  readonly subjectKeyId?: string | undefined;
}

export type MemberState = "waiting" | "founding" | "running" | "recovering" | "removed" | "failed";

/** The part of the admin door's `MemberStatus` that decisions rest on, and how old it is. */
export interface MemberReport {
  /** The pod that answered. */
  readonly podName: string;
  readonly podUid: string;
  /** Age of the answer in milliseconds. */
  readonly ageMs: number;
  readonly state: MemberState;
  readonly id: string;
  readonly name: string;
  readonly clusterId: string;
  readonly clusterUid: string;
  readonly role: "follower" | "preCandidate" | "candidate" | "leader" | "learner";
  readonly leaderId: string;
  readonly term: number;
  /** Of the data that it has applied. */
  readonly revision: number;
  readonly compactRevision: number;
  /** End of its Raft log, committed or not. */
  readonly lastLog: { readonly term: number; readonly index: number };
  /** Of the settings that it follows. */
  readonly configurationHash: string;
  /** Fingerprints of what it shows and trusts now. */
  readonly tls: Readonly<
    Partial<Record<CaKind, { readonly certificate: string; readonly trusted: readonly string[] }>>
  >;
  /** Raft ids of the members for which the alarm NOSPACE is set. With one, the cluster refuses writes. */
  readonly alarms: readonly string[];
  readonly members: readonly ReportedMember[];
  readonly machineVersion: number;
  /** The newest that its release runs. */
  readonly machineVersionMax: number;
  /** Undefined: its release has no users. */
  readonly auth: AuthSettings | undefined;
}

/** As the admin API has them. */
export interface AuthSettings {
  readonly mode: "off" | "observe" | "on";
  readonly certificates: {
    /** Whom client certificates prove that have no user of their own. */
    readonly user?: string;
    /** While auth is on, clients need none. */
    readonly optional: boolean;
  };
}

export interface ReportedMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly learner: boolean;
  /** True only at the leader: it heard from this member within an election timeout. */
  readonly active: boolean;
  /** True only at the leader: close enough to be promoted. */
  readonly caughtUp: boolean;
}

export interface PendingExpectation {
  readonly kind: string;
  readonly name: string;
  /** What the caches must show before the next action, in words. */
  readonly waitingFor: string;
}

/** What a Job has come to. */
export interface JobInfo {
  readonly name: string;
  readonly uid: string;
  readonly state: "running" | "succeeded" | "failed";
  /** It is there until its pods are gone. */
  readonly deleting?: boolean;
  /** Of what `bootstrap.restore` said when it was made for that. */
  readonly restoreHash?: string | undefined;
  /** Somebody else made it, under a name of ours. */
  readonly foreign: boolean;
  /** What its last pod said, or why that does not start; empty when nothing is known. */
  readonly message: string;
}

/** A backup at its destination, or a member that still has the data. */
export interface RestoredFrom {
  readonly destination?: BackupDestination;
  readonly allowUnsealed?: boolean;
  /** As `concord snapshot` takes it. */
  readonly location: string;
  /** Of a continuous backup; the newest state when neither is given. */
  readonly toRevision?: number;
  readonly toTime?: string;
  /** UID of the ConcordCluster whose continuous backup it is, where others may ship to the same place. */
  readonly shippedBy?: string;
  readonly keepRevisions?: boolean;
}

/** The data that a cluster is to begin with. */
export interface Restoration {
  /** Undefined: not to be had yet. */
  readonly source: RestoredFrom | undefined;
  /** Why not. */
  readonly fault: string;
  readonly job: JobInfo | undefined;
  /** One of them is the source, which is found out here. */
  readonly volumes?: readonly RetainedVolume[] | undefined;
}

/** A volume that a member of a deleted cluster has left, and the Job that finds out how far its log goes. */
export interface RetainedVolume {
  readonly claimName: string;
  readonly job: JobInfo | undefined;
}

export interface ShipperInfo {
  readonly pod: ShipperPod | undefined;
  /** Why there is no pod, or why it does not run; empty: nobody knows. */
  readonly trouble: string;
  readonly report: ShipperReport | undefined;
  /** The last one that this process heard, of an earlier pod too. */
  readonly lastReport: ShipperReport | undefined;
}

/** How far a backup reaches. */
export interface ShippedState {
  readonly revision: number;
  /** Unix milliseconds. */
  readonly timeMs: number;
}

/** What `concord snapshot ship` answers at `/status`. */
export interface ShipperReport {
  readonly clusterId?: string;
  /** Every state between the two can be restored. */
  readonly from?: ShippedState;
  readonly to?: ShippedState;
  /** What keeps it from going on; empty: nothing. */
  readonly fault: string;
}

/** The pod that ships the log of a cluster. */
export interface ShipperPod {
  readonly name: string;
  readonly uid: string;
  readonly nodeName: string | undefined;
  readonly deleting: boolean;
  /** It should have ended a while ago. */
  readonly overdue: boolean;
  /** Of the template that it was made from. */
  readonly templateHash: string | undefined;
  /** Kubernetes hears nothing from its node. */
  readonly isNodeSilent: boolean;
}
