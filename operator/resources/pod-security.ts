const USER_ID = 1000;
/** OpenShift applies no security context constraints in these namespaces, so it assigns no ids there either. */
const PRIVILEGED_NAMESPACES = [
  "default",
  "kube-public",
  "kube-system",
  "openshift",
  "openshift-infra",
  "openshift-node",
];

/**
 * What pods say about users, as the restricted Pod Security Standard asks for it.
 *
 * @param assignsUserIds - the platform has a range of ids for each namespace, as OpenShift does, and refuses pods that name
 * others: users and the group of the volumes are its to choose then
 */
export function podSecurity(assignsUserIds: boolean, namespace: string): Readonly<Record<string, unknown>> {
  const getsIds = assignsUserIds && !PRIVILEGED_NAMESPACES.includes(namespace);
  return {
    runAsNonRoot: true,
    ...(getsIds ? {} : { runAsUser: USER_ID, runAsGroup: USER_ID, fsGroup: USER_ID }),
    seccompProfile: { type: "RuntimeDefault" },
  };
}

/** The same for their containers. */
export const CONTAINER_SECURITY = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
} as const;
