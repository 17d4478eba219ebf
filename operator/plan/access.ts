import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import { NOBODY } from "../../node/contract/nobody.ts";
import type { AccessStatus } from "../api/v1alpha1/access.ts";
import type { ConditionValue } from "../api/v1alpha1/conditions.ts";
import { contentHash } from "../resources/hash.ts";
import { adminSecretName, backupSecretName, clientSecretName, clientUserName } from "../resources/names.ts";
import type { GrantBootstrapAction } from "./actions.ts";
import { mayRaiseVersion } from "./invariants.ts";
import { podSpecOf } from "./member-settings.ts";
import type { AuthSettings } from "./auth-settings.ts";
import type { ClusterInfo, MemberReport } from "./observed.ts";
import { act, blocked, wait, type Step } from "./step.ts";
import type { ConfirmedLeader, View } from "./view.ts";

/** The first machine version that supports users. */
export const ACCESS_VERSION = 2;

const MEMBER_MODE = { Off: "off", Observe: "observe", On: "on" } as const;
const SPEC_MODE = { off: "Off", observe: "Observe", on: "On" } as const;
const REASON = "ChangingAccess";
const TOO_OLD =
  "The members are too old for the operator to change their access. Upgrade them with spec.image, as the condition VersionSupported describes";

export const hasFallback = (auth: AuthSettings | undefined): boolean => (auth?.certificates.user ?? NOBODY) !== NOBODY;

/**
 * Returns whether the user of the client Secret still has to be created. A backup of a cluster with another name lacks
 * it, and may reject unknown certificates. The first `status.access` records that this has been done.
 */
function awaitsClientUser({ observed, leader, clusterId }: View): boolean {
  const { spec, status } = observed.cluster;
  const auth = leader?.report.auth;
  const isRestored =
    status.renewal === undefined ? spec.bootstrap?.restore !== undefined : status.renewal.survivor === undefined;
  const rejects = auth?.certificates.user === NOBODY;
  return isRestored && rejects && status.access === undefined && observed.clientUserCreatedIn !== clusterId;
}

export function accessStatus(view: View): AccessStatus | undefined {
  const { observed, leader } = view;
  if (leader === undefined || awaitsClientUser(view)) return observed.cluster.status.access;
  const { auth } = leader.report;
  const mode = SPEC_MODE[auth?.mode ?? "off"];
  if (mode === "Off") return { mode };
  if (!hasFallback(auth)) return { mode, unknownCertificates: "Reject" };
  const names = [...new Set(observed.reports.flatMap((report) => report.auth?.unknownNames ?? []))].sort();
  return { mode, unknownCertificates: "Allow", ...(names.length > 0 && { unknownNames: names }) };
}

/**
 * Returns whether certificates may have the `backup` role. Members of the first release close connections with that
 * role, and such a member can come back at any time until the machine version is raised.
 */
export const supportsBackupRole = ({ status }: ClusterInfo): boolean => (status.machineVersion ?? 0) >= ACCESS_VERSION;

export const secretForBackups = (cluster: ClusterInfo): string =>
  supportsBackupRole(cluster) ? backupSecretName(cluster) : adminSecretName(cluster);

/** The Secrets with client certificates. */
export const identitySecretNames = (cluster: ClusterInfo): readonly string[] => [
  ...new Set([clientSecretName(cluster), adminSecretName(cluster), secretForBackups(cluster)]),
];

/** Returns a new cluster's auth settings, or undefined for off, the only mode that a release without users supports. */
export function bootstrapAuth(cluster: ClusterInfo, founder: MemberReport): GrantBootstrapAction["auth"] {
  const { access } = cluster.spec;
  const mode = MEMBER_MODE[access?.mode ?? "On"];
  if (mode === "off" || founder.auth === undefined) return undefined;
  const rejects = access?.unknownCertificates !== "Allow";
  const optional = isTokenEnough(cluster.spec);
  return { mode, certificates: { user: clientUserName(cluster), optional, ...(rejects && { rejectUnknown: true }) } };
}

/**
 * Plans a change of the auth settings. A cluster keeps those that `spec.access` omits, however they were set.
 *
 * @param isUpdating - whether some members run an older pod template
 */
export function accessStep(view: View, leader: ConfirmedLeader, isUpdating: boolean): Step | undefined {
  const { cluster, rejections } = view.observed;
  const { auth: present, machineVersion } = leader.report;
  const from = present?.mode ?? "off";
  const mode = cluster.spec.access?.mode === undefined ? from : MEMBER_MODE[cluster.spec.access.mode];
  const optional = isTokenEnough(cluster.spec);
  const unknown = mode === "off" ? undefined : cluster.spec.access?.unknownCertificates;
  const changesFallback = unknown !== undefined && hasFallback(present) !== (unknown === "Allow");
  const isUnchanged =
    mode === from && !changesFallback && (mode !== "on" || present?.certificates.optional === optional);
  const awaitsUser = awaitsClientUser(view);
  if (isUnchanged && !awaitsUser) return undefined;
  // Older pods may accept clients without a certificate, and only auth keeps those clients from the keys.
  if (isUpdating && from === "on" && mode !== "on") return undefined;
  if (present === undefined || view.versionSupport.condition.status === "False")
    return blocked(REASON, "SupportedVersion", TOO_OLD, { terminal: true });
  const obstacle = machineVersion < ACCESS_VERSION ? mayRaiseVersion(view) : undefined;
  if (obstacle !== undefined) return wait(REASON, obstacle);
  // Certificates keep the permissions that they had without auth. This happens only once, because deleting their user
  // is a deliberate way to revoke them.
  const isFirstTime = from !== "on" && mode !== "off" && present.certificates.user === undefined;
  const createsUser = isFirstTime || awaitsUser || (changesFallback && unknown === "Allow");
  const auth: AuthSettings = {
    mode,
    certificates: {
      optional,
      ...((unknown === "Reject" || (awaitsUser && unknown === undefined)) && { rejectUnknown: true }),
      ...(createsUser && { user: clientUserName(cluster) }),
    },
  };
  const rejection = rejections.find(({ reason, hash }) => reason === "AuthRefused" && hash === contentHash(auth));
  // Other steps run between retries, because a rolling update may fix the cause.
  if (rejection?.retry === false) {
    const why = `The cluster rejected the auth change, which is retried every minute: ${rejection.message}`;
    return blocked(REASON, "AuthRefused", why, { terminal: true });
  }
  const clients = changesFallback
    ? `${unknown === "Allow" ? "Accepting" : "Rejecting"} unknown certificates`
    : `${optional ? "Accepting" : "Rejecting"} clients that have only a token`;
  const change = mode === from ? clients : `Setting auth to ${SPEC_MODE[mode]}`;
  const message = isUnchanged ? `Creating the user ${clientUserName(cluster)}` : change;
  const formerFallback = changesFallback && unknown === "Reject" ? present.certificates.user : undefined;
  return act(REASON, message, {
    type: "setAuth",
    leader: leader.target,
    clusterId: view.clusterId,
    from,
    auth,
    formerFallback,
  });
}

/** Reports a cluster that anyone who reaches it can change. */
export function openAccessCondition(view: View): ConditionValue {
  const { mode = "On" } = accessStatus(view) ?? {};
  if (mode === "On" || podSpecOf(view.observed).tls?.client?.clientAuthentication !== "Optional")
    return { status: "False", reason: "CredentialsRequired", message: "" };
  const message = `Client certificates are optional and auth is ${mode}, so anyone who reaches the cluster can read and change every key. To require credentials, set spec.access.mode to On`;
  return { status: "True", reason: "AuthOff", message };
}

/** Returns a choice about access that the spec must make, because either default would open or lock the cluster. */
export function undecidedAccess(view: View): Pick<ConditionValue, "reason" | "message"> | undefined {
  const { cluster } = view.observed;
  const { access, tls } = cluster.spec;
  const { mode = "On", unknownCertificates, unknownNames } = accessStatus(view) ?? {};
  if (mode !== "On" && access?.mode === undefined && tls?.client?.clientAuthentication === "Optional") {
    const open = openAccessCondition(view);
    const message =
      open.status === "True"
        ? `${open.message}. To keep the cluster open, set it to Off`
        : `Auth is ${mode}, so clients still need a certificate. Set spec.access.mode to On to accept tokens, or to Off to let anyone read and change every key`;
    return { reason: "AccessModeNotSet", message };
  }
  if (mode !== "On" || unknownCertificates !== "Allow" || access?.unknownCertificates !== undefined) return undefined;
  const seen = unknownNames === undefined ? "" : `, as these have done: ${unknownNames.join(", ")}`;
  const message = `A certificate whose name is not a user can access all keys as ${clientUserName(cluster)}${seen}. Create a user for each such name, and set spec.access.unknownCertificates to Reject. To keep this access, set it to Allow`;
  return { reason: "UnknownCertificatesAllowed", message };
}

const isTokenEnough = ({ tls }: ConcordClusterSpec): boolean => tls?.client?.clientAuthentication !== "Required";
