import type { CaKind } from "../resources/names.ts";
import type { KubernetesObject } from "../resources/object.ts";
import type { AuthSettings, Rejection } from "./observed.ts";

export type { CaKind };

/**
 * What the executor can do, as data. Every action names the state it was decided on (uid, resourceVersion, Raft id); the
 * executor passes these on as preconditions and gives up, without harm, when they do not hold any more.
 */
export type Action = SupportingAction | DecisiveAction;

/** May be several in one plan: they take nothing away from a running member. */
export type SupportingAction =
  ApplyAction | IssueCaAction | IssueLeavesAction | CopyClientSecretAction | LabelPodAction;

/** At most one in a plan: they change who is a member, who leads, which pods run, or which volumes and history exist. */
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

/** Server-side apply with `force` under the field manager of the operator. */
export interface ApplyAction {
  readonly type: "apply";
  readonly object: KubernetesObject;
  /** Hash of `object`; the executor remembers it together with the resourceVersion of the answer. */
  readonly hash: string;
  /** UID of the object the decision saw; undefined: it saw none, the apply creates it. */
  readonly uid: string | undefined;
  /** `contentVersion` of that object. */
  readonly seenVersion: string | undefined;
  /** Why it is not as wanted for long. */
  readonly refusal: Rejection | undefined;
}

/** What happens to an authority; the last three, in this order, give it another key. */
export type CaChange = "create" | "renew" | "introduce" | "promote" | "retire";

/**
 * Changes a certificate authority. Its Secret holds the signing pair in `tls.crt` and `tls.key`, what its holders trust in
 * `ca.crt`, the pair that will sign next in `next.crt` and `next.key`, and the authorities above it in `issuer.crt`.
 */
export interface IssueCaAction {
  readonly type: "issueAuthority";
  readonly authority: CaKind;
  readonly change: CaChange;
  /** The Secret without data. */
  readonly secret: KubernetesObject;
  /** Undefined: it does not exist, and must still not exist when it is written. */
  readonly resourceVersion: string | undefined;
  /** Name of the Secret that gives the pair; undefined: the operator makes it. */
  readonly givenBy: string | undefined;
  readonly commonName: string;
  readonly durationSeconds: number;
  readonly reason: string;
}

/** Reissues all leaves of one Secret, with fresh keys, beside the CA certificates the holder has to trust. */
export interface IssueLeavesAction {
  readonly type: "issueLeaves";
  /** The Secret without data. */
  readonly secret: KubernetesObject;
  readonly resourceVersion: string | undefined;
  readonly leaves: readonly LeafRequest[];
  readonly trust: readonly TrustRequest[];
  readonly reason: string;
}

/** Writes what the Secret of the cluster's clients holds into one of another namespace. */
export interface CopyClientSecretAction {
  readonly type: "copyClientSecret";
  /** The other Secret, without data. */
  readonly object: KubernetesObject;
  readonly resourceVersion: string;
  /** Of both Secrets, to know a refusal again. */
  readonly hash: string;
}

/** Certificates of an authority under a key of the Secret. */
export interface TrustRequest {
  readonly key: string;
  readonly authority: CaKind;
  /** With the authorities above it, for clients that want to see the end of a chain. */
  readonly withRoots: boolean;
  /** Secret whose `ca.crt` goes there too. */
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
  /** Cut to the end of the CA. */
  readonly durationSeconds: number;
  /** Secret that gives certificate and key; undefined: the authority issues them. */
  readonly givenBy: string | undefined;
}

/** Sets labels on one pod; `null` takes a label away. */
export interface LabelPodAction {
  readonly type: "labelPod";
  readonly podName: string;
  readonly podUid: string;
  readonly labels: Readonly<Record<string, string | null>>;
}

/** Where the executor finds the admin door of a member. */
export interface MemberTarget {
  readonly memberName: string;
  readonly podName: string;
  readonly podUid: string;
}

/** POST /admin/v1/grant. Only planned when `status` already holds the cluster id and the volume. */
export interface GrantBootstrapAction {
  readonly type: "grantFounding";
  readonly target: MemberTarget;
  readonly clusterId: string;
  readonly clusterUid: string;
  readonly size: number;
  readonly volumeClaimName: string;
  readonly volumeClaimUid: string;
  /** Undefined: off. A backup brings its own. */
  readonly auth: (AuthSettings & { readonly certificates: { readonly user: string } }) | undefined;
  /** Founds it with the data of a backup, in place of the call. */
  readonly job: KubernetesObject | undefined;
}

/** POST /admin/v1/members at the leader. */
export interface AddLearnerAction {
  readonly type: "addLearner";
  readonly leader: MemberTarget;
  readonly memberName: string;
  readonly peerUrls: readonly string[];
}

/** POST /admin/v1/members/<id>/promote at the leader. */
export interface PromoteAction {
  readonly type: "promote";
  readonly leader: MemberTarget;
  readonly memberName: string;
  readonly memberId: string;
}

/** DELETE /admin/v1/members/<id> at the leader. */
export interface RemoveMemberAction {
  readonly type: "removeMember";
  readonly leader: MemberTarget;
  readonly memberName: string;
  readonly memberId: string;
  readonly reason: string;
}

/** POST /admin/v1/transfer at the leader. */
export interface TransferLeadershipAction {
  readonly type: "transferLeadership";
  readonly leader: MemberTarget;
  readonly toName: string;
  readonly toId: string;
  readonly reason: string;
}

/** Once: a Job of this name that is there already is left alone. */
export interface CreateJobAction {
  readonly type: "createJob";
  readonly job: KubernetesObject;
}

/** POST /api/v1/compact at the leader. */
export interface CompactAction {
  readonly type: "compact";
  readonly leader: MemberTarget;
  readonly revision: number;
}

/** Lowers all alarms, at the leader. */
export interface DisarmAlarmsAction {
  readonly type: "disarmAlarms";
  readonly leader: MemberTarget;
}

/** PUT /admin/v1/auth at the leader. */
export interface SetAuthAction {
  readonly type: "setAuth";
  readonly leader: MemberTarget;
  /** The mode that the decision saw. */
  readonly from: AuthSettings["mode"];
  readonly auth: AuthSettings;
}

/** POST /admin/v1/raise-version at the leader. */
export interface RaiseVersionAction {
  readonly type: "raiseVersion";
  readonly leader: MemberTarget;
}

/** Delete one pod, with its UID as precondition; its StatefulSet makes it again from the current template. */
export interface DeletePodAction {
  readonly type: "deletePod";
  readonly podName: string;
  readonly podUid: string;
  readonly reason: string;
}

/** Delete with UID as precondition. A StatefulSet takes its pod along (background propagation). */
export interface DeleteObjectAction {
  readonly type: "deleteObject";
  readonly apiVersion: string;
  readonly kind: "StatefulSet" | "PersistentVolumeClaim" | "PodDisruptionBudget" | "Secret" | "Job" | "Pod";
  readonly name: string;
  readonly uid: string;
  readonly reason: string;
  /** It stays until its pods are gone. */
  readonly withPods?: boolean;
  /** It goes at once, though its node does not answer. Never for what holds data. */
  readonly force?: boolean;
}

const SUPPORTING: ReadonlySet<Action["type"]> = new Set([
  "apply",
  "issueAuthority",
  "issueLeaves",
  "copyClientSecret",
  "labelPod",
]);

/** Whether the action counts towards "at most one in a plan". */
export function isDecisive(action: Action): action is DecisiveAction {
  return !SUPPORTING.has(action.type);
}
