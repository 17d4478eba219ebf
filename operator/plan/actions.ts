import type { CaKind } from "../resources/names.ts";
import type { KubernetesObject } from "../resources/object.ts";
import type { AuthSettings } from "./auth-settings.ts";
import type { Rejection } from "./observed.ts";

export type { CaKind };

/**
 * An action for the executor, as plain data. Each one records the state that it was planned on (UID, resourceVersion,
 * Raft ID). The executor uses these as preconditions, and safely gives up if they no longer hold.
 */
export type Action = SupportingAction | DecisiveAction;

/** A plan can have several of these, because they cannot disrupt a running member. */
export type SupportingAction =
  | ApplyAction
  | IssueCaAction
  | IssueLeavesAction
  | CopyClientSecretAction
  | LabelPodAction
  | AdoptAction
  | SetVolumeOwnersAction;

/** A plan has at most one of these, because they change membership, leadership, pods, volumes or history. */
export type DecisiveAction =
  | GrantBootstrapAction
  | AddLearnerAction
  | PromoteAction
  | RemoveMemberAction
  | TransferLeadershipAction
  | CompactAction
  | DisarmAlarmsAction
  | SetAuthAction
  | RaiseVersionAction
  | CreateJobAction
  | DeletePodAction
  | DeleteObjectAction;

/** Server-side apply with `force`, using the operator's field manager. */
export interface ApplyAction {
  readonly type: "apply";
  readonly object: KubernetesObject;
  /** Hash of `object`. The executor stores it with the resourceVersion of the response. */
  readonly hash: string;
  /** UID of the observed object. If undefined, there was none and the apply creates it. */
  readonly uid: string | undefined;
  /** `contentVersion` of that object. */
  readonly seenVersion: string | undefined;
  /** The last rejection of this manifest, or a persistent conflict with another controller. */
  readonly rejection: Rejection | undefined;
}

/** A change to a CA. The last three, in this order, rotate its key. */
export type CaChange = "create" | "renew" | "introduce" | "promote" | "retire";

/**
 * Changes a CA. Its Secret has the signing pair in `tls.crt` and `tls.key`, the trust bundle in `ca.crt`, the next
 * signing pair in `next.crt` and `next.key`, and the issuer chain in `issuer.crt`.
 */
export interface IssueCaAction {
  readonly type: "issueAuthority";
  readonly authority: CaKind;
  readonly change: CaChange;
  /** The Secret without data. */
  readonly secret: KubernetesObject;
  /** If undefined, the Secret does not exist and must still be absent when it is written. */
  readonly resourceVersion: string | undefined;
  /** Name of the Secret that provides the key pair. If undefined, the operator generates it. */
  readonly givenBy: string | undefined;
  readonly commonName: string;
  readonly durationSeconds: number;
  readonly reason: string;
}

/** Reissues all leaf certificates of one Secret with new keys, and writes the CA bundles that its holder trusts. */
export interface IssueLeavesAction {
  readonly type: "issueLeaves";
  /** The Secret without data. */
  readonly secret: KubernetesObject;
  readonly resourceVersion: string | undefined;
  readonly leaves: readonly LeafRequest[];
  readonly trust: readonly TrustRequest[];
  readonly reason: string;
}

/** Copies the cluster's client Secret into a Secret in another namespace. */
export interface CopyClientSecretAction {
  readonly type: "copyClientSecret";
  /** The target Secret, without data. */
  readonly object: KubernetesObject;
  readonly resourceVersion: string;
  /** The versions of both Secrets, used to match an earlier rejection. */
  readonly hash: string;
}

/** A CA bundle to store under a key of the Secret. */
export interface TrustRequest {
  readonly key: string;
  readonly authority: CaKind;
  /** Whether to include the issuer chain, for clients that require a root certificate. */
  readonly withRoots: boolean;
  /** A Secret whose `ca.crt` is added to the bundle. */
  readonly alsoOf: string | undefined;
}

export interface LeafRequest {
  readonly authority: CaKind;
  readonly certificateKey: string;
  readonly privateKeyKey: string;
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly uris: readonly string[];
  readonly usages: readonly ("serverAuth" | "clientAuth")[];
  /** Capped at the expiry of the CA. */
  readonly durationSeconds: number;
  /** The Secret that provides the certificate and key. If undefined, the CA issues them. */
  readonly givenBy: string | undefined;
}

/** Sets labels on one pod. `null` removes a label. */
export interface LabelPodAction {
  readonly type: "labelPod";
  readonly podName: string;
  readonly podUid: string;
  readonly labels: Readonly<Record<string, string | null>>;
}

/** Makes the ConcordCluster the owner of an object that has none, and leaves the rest of the object as it is. */
export interface AdoptAction {
  readonly type: "adopt";
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
}

/** Replaces the PVCs among the owners of a Secret. */
export interface SetVolumeOwnersAction {
  readonly type: "setVolumeOwners";
  readonly name: string;
  readonly uid: string;
  readonly owners: readonly { readonly name: string; readonly uid: string }[];
}

/** Identifies the member whose admin API the executor calls. */
export interface MemberTarget {
  readonly memberName: string;
  readonly podName: string;
  readonly podUid: string;
}

/** POST /admin/v1/grant. It is planned only after the status has recorded the cluster ID and the volume. */
export interface GrantBootstrapAction {
  readonly type: "grantFounding";
  readonly target: MemberTarget;
  readonly clusterId: string;
  readonly clusterUid: string;
  readonly size: number;
  readonly volumeClaimName: string;
  readonly volumeClaimUid: string;
  /** If undefined, auth is off. A restored backup has its own settings. */
  readonly auth: (AuthSettings & { readonly certificates: { readonly user: string } }) | undefined;
  /** A Job that bootstraps the cluster from a backup, instead of the API call. */
  readonly job: KubernetesObject | undefined;
}

/** POST /admin/v1/members on the leader. */
export interface AddLearnerAction {
  readonly type: "addLearner";
  readonly leader: MemberTarget;
  readonly memberName: string;
  readonly peerUrls: readonly string[];
}

/** POST /admin/v1/members/<id>/promote on the leader. */
export interface PromoteAction {
  readonly type: "promote";
  readonly leader: MemberTarget;
  readonly memberName: string;
  readonly memberId: string;
}

/** DELETE /admin/v1/members/<id> on the leader. */
export interface RemoveMemberAction {
  readonly type: "removeMember";
  readonly leader: MemberTarget;
  readonly memberName: string;
  readonly memberId: string;
  readonly reason: string;
}

/** POST /admin/v1/transfer on the leader. */
export interface TransferLeadershipAction {
  readonly type: "transferLeadership";
  readonly leader: MemberTarget;
  readonly toName: string;
  readonly toId: string;
  readonly reason: string;
}

/** Creates a Job, unless one with this name already exists. */
export interface CreateJobAction {
  readonly type: "createJob";
  readonly job: KubernetesObject;
}

/** POST /api/v1/compact on the leader. */
export interface CompactAction {
  readonly type: "compact";
  readonly leader: MemberTarget;
  readonly revision: number;
}

/** Clears all alarms on the leader. */
export interface DisarmAlarmsAction {
  readonly type: "disarmAlarms";
  readonly leader: MemberTarget;
}

/** PUT /admin/v1/auth on the leader. */
export interface SetAuthAction {
  readonly type: "setAuth";
  readonly leader: MemberTarget;
  readonly clusterId: string | undefined;
  /** The observed mode. */
  readonly from: AuthSettings["mode"];
  readonly auth: AuthSettings;
  /** The user that unknown certificates authenticate as, if this change ends that. */
  readonly formerFallback: string | undefined;
}

/** POST /admin/v1/raise-version on the leader. */
export interface RaiseVersionAction {
  readonly type: "raiseVersion";
  readonly leader: MemberTarget;
}

/** Deletes one pod, with its UID as a precondition. Its StatefulSet recreates it from the current template. */
export interface DeletePodAction {
  readonly type: "deletePod";
  readonly podName: string;
  readonly podUid: string;
  readonly reason: string;
}

/** Deletes an object, with its UID as a precondition. A StatefulSet's pod is deleted by background propagation. */
export interface DeleteObjectAction {
  readonly type: "deleteObject";
  readonly apiVersion: string;
  readonly kind: "StatefulSet" | "PersistentVolumeClaim" | "PodDisruptionBudget" | "Secret" | "Job" | "Pod";
  readonly name: string;
  readonly uid: string;
  readonly reason: string;
  /** Uses foreground deletion, so the object remains until its pods are gone. */
  readonly withPods?: boolean;
  /** Deletes immediately, even if the node is unreachable. Never use it for anything that holds data. */
  readonly force?: boolean;
}

const SUPPORTING: ReadonlySet<Action["type"]> = new Set([
  "apply",
  "issueAuthority",
  "issueLeaves",
  "copyClientSecret",
  "labelPod",
  "adopt",
  "setVolumeOwners",
]);

export function isDecisive(action: Action): action is DecisiveAction {
  return !SUPPORTING.has(action.type);
}
