import { GROUP, PLURAL } from "../../operator/api/v1alpha1/cluster.ts";
import { buildCrds } from "../../operator/api/v1alpha1/crd.ts";
import { NAME as DELETION_PROTECTION } from "../../operator/api/v1alpha1/deletion-protection.ts";

/** A rule of a Role, as rbac.authorization.k8s.io/v1 has it. */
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
 * What the operator may do in the namespaces it watches. It never writes a ConcordCluster, only its status, and it
 * neither lists nor watches Secrets: it reads them by name.
 */
export const NAMESPACE_RULES: readonly PolicyRule[] = [
  rule("concord.io", ["concordclusters"], ["get", "list", "watch"]),
  rule("concord.io", ["concordclusters/status"], ["patch"]),
  // The backups that a schedule makes and takes away, and the finalizer of those whose data goes with them.
  rule("concord.io", ["concordbackups"], ["list", "watch", "create", "patch", "delete"]),
  rule("concord.io", ["concordbackupschedules"], ["list", "watch"]),
  rule("concord.io", ["concordbackups/status", "concordbackupschedules/status"], ["patch"]),
  rule("concord.io", ["concordoperations"], ["list", "watch", "delete"]),
  rule("concord.io", ["concordoperations/status"], ["patch"]),
  rule("concord.io", ["concordusers", "concordtenants"], ["list", "watch"]),
  rule("concord.io", ["concordusers/status", "concordtenants/status"], ["patch"]),
  rule("batch", ["jobs"], ["get", "create", "delete"]),
  // Owner references with blockOwnerDeletion need this where the admission plugin for them is on.
  rule("concord.io", ["concordclusters/finalizers", "concordbackups/finalizers"], ["update"]),
  rule("apps", ["statefulsets"], [...CHILD_VERBS, "delete"]),
  rule("policy", ["poddisruptionbudgets"], [...CHILD_VERBS, "delete"]),
  rule("", ["persistentvolumeclaims"], [...CHILD_VERBS, "delete"]),
  rule("", ["configmaps", "services", "serviceaccounts"], CHILD_VERBS),
  rule("", ["pods"], ["get", "list", "watch", "patch", "delete"]),
  rule("", ["secrets"], ["get", "create", "patch", "delete"]),
  // Only where a cluster names an issuer of cert-manager.
  rule("cert-manager.io", ["certificates"], ["get", "create", "patch"]),
  // What is done to a cluster, and why something does not start.
  rule("", ["events"], ["create", "patch", "list"]),
];

/**
 * An operator for all namespaces also reads nodes, to see which members fail together. A Role must not name them: that grants
 * nothing, and keeps the administrator of a namespace from creating the Role.
 */
export const CLUSTER_RULES: readonly PolicyRule[] = [...NAMESPACE_RULES, rule("", ["nodes"], ["get", "list"])];

const plurals = buildCrds().map((crd) => (crd["spec"] as { readonly names: { readonly plural: string } }).names.plural);
const KINDS = [...plurals, `${PLURAL}/scale`];

/** Of people: what Kubernetes' own roles `view`, `edit` and `admin` say of our kinds. */
export const VIEW_RULES: readonly PolicyRule[] = [rule(GROUP, KINDS, ["get", "list", "watch"])];
export const EDIT_RULES: readonly PolicyRule[] = [
  rule(GROUP, KINDS, ["create", "update", "patch", "delete", "deletecollection"]),
];

/** Labels by which the roles of people take up others. */
export const aggregateTo = (...roles: readonly string[]): Readonly<Record<string, string>> =>
  Object.fromEntries(roles.map((role) => [`rbac.authorization.k8s.io/aggregate-to-${role}`, "true"]));

/** Leader election, in the operator's own namespace. */
export const LEASE_RULES: readonly PolicyRule[] = [
  rule("coordination.k8s.io", ["leases"], ["get", "create", "update"]),
];

/** The operator reads its own pod to learn its image. */
export const OWN_POD_RULES: readonly PolicyRule[] = [rule("", ["pods"], ["get"])];

/** Where the operator makes the policy behind `spec.deletionProtection` itself: that one, and no other. */
export const POLICY_RULES: readonly PolicyRule[] = [
  {
    ...rule(
      "admissionregistration.k8s.io",
      ["validatingadmissionpolicies", "validatingadmissionpolicybindings"],
      ["create", "patch"],
    ),
    resourceNames: [DELETION_PROTECTION],
  },
];
