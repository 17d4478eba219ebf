import { GROUP, PLURAL } from "../../operator/api/v1alpha1/cluster.ts";
import { buildCrds } from "../../operator/api/v1alpha1/crd.ts";
import { NAME as DELETION_PROTECTION } from "../../operator/api/v1alpha1/deletion-protection.ts";

/** A PolicyRule of rbac.authorization.k8s.io/v1. */
export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
  readonly resourceNames?: readonly string[];
}

const rule = (group: string, resources: readonly string[], verbs: readonly string[]): PolicyRule => ({
  apiGroups: [group],
  resources,
  verbs,
});

/** Server-side apply needs `create` for a new object and `patch` for all. */
const CHILD_VERBS = ["get", "list", "watch", "create", "patch"];

/**
 * The operator's permissions in the namespaces that it watches. It never writes a ConcordCluster, only its status. It
 * reads Secrets by name, and cannot list or watch them.
 */
export const NAMESPACE_RULES: readonly PolicyRule[] = [
  rule("concord.io", ["concordclusters"], ["get", "list", "watch"]),
  rule("concord.io", ["concordclusters/status"], ["patch"]),
  // Schedules create and delete backups, and `patch` sets the finalizer that deletes a backup's data.
  rule("concord.io", ["concordbackups"], ["list", "watch", "create", "patch", "delete"]),
  rule("concord.io", ["concordbackupschedules"], ["list", "watch"]),
  rule("concord.io", ["concordbackups/status", "concordbackupschedules/status"], ["patch"]),
  // `patch` records an operation's outcome in an annotation. Its spec is immutable.
  rule("concord.io", ["concordoperations"], ["list", "watch", "patch", "delete"]),
  rule("concord.io", ["concordoperations/status"], ["patch"]),
  rule("concord.io", ["concordusers", "concordtenants"], ["list", "watch"]),
  rule("concord.io", ["concordusers/status", "concordtenants/status"], ["patch"]),
  // `patch` completes a Job whose pod has a sidecar that never exits.
  rule("batch", ["jobs"], ["get", "create", "patch", "delete"]),
  // Owner references with blockOwnerDeletion need this if OwnerReferencesPermissionEnforcement is enabled.
  rule("concord.io", ["concordclusters/finalizers", "concordbackups/finalizers"], ["update"]),
  rule("apps", ["statefulsets"], [...CHILD_VERBS, "delete"]),
  rule("policy", ["poddisruptionbudgets"], [...CHILD_VERBS, "delete"]),
  rule("", ["persistentvolumeclaims"], [...CHILD_VERBS, "delete"]),
  // With OwnerReferencesPermissionEnforcement, taking back a restored object needs `delete`.
  rule("", ["configmaps", "services", "serviceaccounts"], [...CHILD_VERBS, "delete"]),
  rule("", ["pods"], ["get", "list", "watch", "patch", "delete"]),
  rule("", ["secrets"], ["get", "create", "patch", "delete"]),
  // This is used only by clusters that name a cert-manager issuer.
  rule("cert-manager.io", ["certificates"], ["get", "create", "patch", "delete"]),
  // The operator records its actions as Events, and lists Events to explain why something does not start.
  rule("", ["events"], ["create", "patch", "list"]),
];

/** Allows something on the policy for `spec.deletionProtection`, and on no other policy. */
const policyRule = (verbs: readonly string[]): PolicyRule => ({
  ...rule("admissionregistration.k8s.io", ["validatingadmissionpolicies", "validatingadmissionpolicybindings"], verbs),
  resourceNames: [DELETION_PROTECTION],
});

/**
 * A cluster-wide operator also reads nodes, to see which members fail together, and checks that deletion protection is
 * enforced. A Role must not include these: that grants nothing, and prevents a namespace administrator from creating it.
 */
export const CLUSTER_RULES: readonly PolicyRule[] = [
  ...NAMESPACE_RULES,
  rule("", ["nodes"], ["get", "list"]),
  policyRule(["get"]),
];

const plurals = buildCrds().map((crd) => (crd["spec"] as { readonly names: { readonly plural: string } }).names.plural);
const KINDS = [...plurals, `${PLURAL}/scale`];

/** The rules for users that are aggregated into the built-in `view`, `edit` and `admin` roles. */
export const VIEW_RULES: readonly PolicyRule[] = [rule(GROUP, KINDS, ["get", "list", "watch"])];
export const EDIT_RULES: readonly PolicyRule[] = [
  rule(GROUP, KINDS, ["create", "update", "patch", "delete", "deletecollection"]),
];

/** Returns the labels that aggregate a ClusterRole into the built-in roles. */
export const aggregateTo = (...roles: readonly string[]): Readonly<Record<string, string>> =>
  Object.fromEntries(roles.map((role) => [`rbac.authorization.k8s.io/aggregate-to-${role}`, "true"]));

/** Leader election, in the operator's own namespace. */
export const LEASE_RULES: readonly PolicyRule[] = [
  rule("coordination.k8s.io", ["leases"], ["get", "create", "update"]),
];

/** The operator reads its own pod to determine its image. */
export const OWN_POD_RULES: readonly PolicyRule[] = [rule("", ["pods"], ["get"])];

/** With OLM, the operator applies that policy itself. */
export const POLICY_RULES: readonly PolicyRule[] = [policyRule(["create", "patch"])];
