const USER_ID = 1000;
/** OpenShift applies no security context constraints in these namespaces, so it assigns no IDs there either. */
const PRIVILEGED_NAMESPACES = [
  "default",
  "kube-public",
  "kube-system",
  "openshift",
  "openshift-infra",
  "openshift-node",
];

/**
 * Returns the pod security context that the restricted Pod Security Standard requires.
 *
 * @param assignsUserIds - whether the platform, like OpenShift, gives each namespace a range of IDs and rejects pods
 * that use others. The platform then chooses the user and the volumes' group.
 */
export function podSecurity(assignsUserIds: boolean, namespace: string): Readonly<Record<string, unknown>> {
  const getsIds = assignsUserIds && !PRIVILEGED_NAMESPACES.includes(namespace);
  return {
    runAsNonRoot: true,
    ...(getsIds ? {} : { runAsUser: USER_ID, runAsGroup: USER_ID, fsGroup: USER_ID }),
    seccompProfile: { type: "RuntimeDefault" },
  };
}

/** The container security context that the same standard requires. */
export const CONTAINER_SECURITY = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
} as const;
