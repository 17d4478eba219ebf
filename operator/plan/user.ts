/** What a ConcordUser needs next. Only the ids of tokens get here. */
import { DAY_SECONDS } from "../api/v1alpha1/parts.ts";
import { type ConcordUserSpec, type ConcordUserStatus, ROTATION_SECONDS_DEFAULT } from "../api/v1alpha1/user.ts";
import {
  clientUserName,
  ISSUER_NAME,
  serviceAccountSubject,
  userName,
  userRoleName,
  userSecretName,
} from "../resources/names.ts";
import { compact } from "../resources/object.ts";
import type { AuthSettings, ObjectIdentity } from "./observed.ts";
import { authNotOn, type Outcome, outcome, statusAfter } from "./outcome.ts";
import { formatTime } from "./time.ts";

export interface UserState extends ObjectIdentity {
  readonly spec: ConcordUserSpec;
  readonly status: ConcordUserStatus;
}

export interface ObservedUser {
  readonly user: UserState;
  readonly clusterId: string;
  readonly auth: AuthSettings;
  /** Why the cluster may not have the present keys of the API server. */
  readonly issuerFault: Outcome | undefined;
  /** Its role exists, with the permissions of the spec and no more. */
  readonly isRoleAsSpecified: boolean;
  /** The first permission that the role does not get, because it reaches beyond the prefix of the tenant. */
  readonly outside: { readonly index: number; readonly prefix: string } | undefined;
  /** The cluster's user of this name. */
  readonly stored:
    { readonly roles: readonly string[]; readonly subjects: readonly string[]; readonly disabled: boolean } | undefined;
  /** Those of its tokens in the cluster that the operator made. */
  readonly tokens: readonly string[];
  /** The operator sets no expiry: a person has rotated these by hand. */
  readonly expiring: readonly string[];
  readonly secret: UserSecretInfo | undefined;
}

export interface UserSecretInfo {
  readonly isForeign: boolean;
  readonly token: string | undefined;
  readonly previous: string | undefined;
  /** Of the cluster in which both were valid when it was written. */
  readonly clusterId: string;
  readonly rotatedAt: number;
  /** Owner, address and authorities are as they should be. */
  readonly isCurrent: boolean;
}

export type UserAction =
  | { readonly type: "putRole" | "writeSecretWithoutToken" }
  | { readonly type: "putUser"; readonly subjects: readonly string[] }
  | { readonly type: "restoreToken" | "revokeToken"; readonly id: string }
  /** Without `token` a new one is created first. */
  | {
      readonly type: "writeSecret";
      readonly token: string | undefined;
      readonly previous: string | undefined;
      readonly rotatedAt: number;
    };

export const ISSUER_TAKEN = outcome(
  "stalled",
  "IssuerTaken",
  `The cluster has an issuer ${ISSUER_NAME} that this operator does not manage. The cluster's owner can recreate it under another name, and then run: concord issuer delete ${ISSUER_NAME}`,
);

export interface UserOutcome extends Outcome {
  /** Present if the Secret is as it should be. */
  readonly secret?: { readonly token?: { readonly id: string; readonly rotatesAt: number } };
}

/**
 * All that can take rights away. It does not look at the Secret, so nothing that is wrong with that can hold it up. The role comes
 * late for the same reason: a larger one may be refused.
 */
export function planPermissions(observed: Omit<ObservedUser, "secret">): UserAction | Outcome | undefined {
  const { user, stored, tokens, auth } = observed;
  const name = userName(user);
  const isReserved = ["root", clientUserName(user.spec.clusterRef), auth.certificates.user].includes(name);
  if (isReserved) return outcome("stalled", "NameTaken", `The name ${name} is reserved. Choose another one`);
  if (stored?.roles.includes(userRoleName(name)) === false) {
    const message = `The cluster has a user ${name} that the operator did not create. Choose another name, or run: concord user delete ${name}`;
    return outcome("stalled", "NameTaken", message);
  }
  // The ServiceAccounts of another Kubernetes have the same names.
  const allowed = observed.issuerFault === ISSUER_TAKEN ? [] : subjectsOf(user);
  const subjects = (stored?.subjects ?? []).filter((subject) => allowed.includes(subject));
  if (stored !== undefined && (stored.roles.length > 1 || stored.subjects.length > subjects.length))
    return { type: "putUser", subjects };
  const [id] = hasToken(user) ? [] : tokens;
  if (id !== undefined) return { type: "revokeToken", id };
  if (!observed.isRoleAsSpecified) return { type: "putRole" };
  return stored === undefined ? { type: "putUser", subjects } : undefined;
}

export function planUser(observed: ObservedUser, now: number): UserAction | UserOutcome {
  const { user, stored, secret, issuerFault } = observed;
  const first = planPermissions(observed);
  if (first !== undefined) return first;
  if (secret?.isForeign === true) {
    const message = `Secret ${userSecretName(user.name)} already exists and is not owned by this ConcordUser. Delete it, or choose another name`;
    return outcome("stalled", "SecretTaken", message);
  }
  const next = hasToken(user) ? planTokens(observed, now) : planNoToken(observed);
  // Last of all, as it is refused while another user has one of them.
  const subjects = subjectsOf(user);
  const isIncomplete = issuerFault === undefined && stored?.subjects.length !== subjects.length;
  return next.type === "outcome" && isIncomplete ? { type: "putUser", subjects } : next;
}

const subjectsOf = ({ namespace, spec }: UserState): string[] =>
  (spec.serviceAccounts ?? []).map((name) => serviceAccountSubject(namespace, name));
const hasToken = ({ spec }: UserState): boolean => spec.token?.enabled !== false;
export const hasServiceAccounts = ({ spec }: UserState): boolean => (spec.serviceAccounts ?? []).length > 0;

/** The Secret still has the address and the authorities, which a pod in another namespace finds nowhere else. */
function planNoToken(observed: ObservedUser): UserAction | UserOutcome {
  const { secret } = observed;
  if (secret?.isCurrent !== true || (secret.token ?? secret.previous) !== undefined)
    return { type: "writeSecretWithoutToken" };
  return { ...usability(observed), secret: {} };
}

/**
 * The Secret says which tokens are valid. A token is in the cluster before it gets into the Secret, and leaves the Secret
 * before it is revoked. So a crash leaves at most a token that nobody needs, and the next pass revokes it. Tokens do not
 * expire by themselves: an operator that is down locks nobody out.
 */
function planTokens(observed: ObservedUser, now: number): UserAction | UserOutcome {
  const { user, tokens, secret, clusterId } = observed;
  const { token, previous, rotatedAt = 0 } = secret ?? {};
  const stray = tokens.find((id) => id !== token && id !== previous);
  if (stray !== undefined) return { type: "revokeToken", id: stray };
  // A token is missing because the cluster was restored or created again, or else because a person revoked it.
  const isMoved = secret?.clusterId !== clusterId;
  const missing = [token, previous].find((id) => id !== undefined && !tokens.includes(id));
  if (isMoved && missing !== undefined) return { type: "restoreToken", id: missing };
  if (token === undefined || missing === token)
    return { type: "writeSecret", token: undefined, previous: undefined, rotatedAt: now };
  const { rotationPeriodSeconds: period = ROTATION_SECONDS_DEFAULT, overlapSeconds = DAY_SECONDS } =
    user.spec.token ?? {};
  const rotatesAt = rotatedAt + 1000 * period;
  if (now >= rotatesAt || observed.expiring.includes(token))
    return { type: "writeSecret", token: undefined, previous: token, rotatedAt: now };
  const overlapEndsAt = previous === undefined ? Infinity : rotatedAt + 1000 * overlapSeconds;
  if (now >= overlapEndsAt || missing !== undefined)
    return { type: "writeSecret", token, previous: undefined, rotatedAt };
  if (isMoved || !secret.isCurrent) return { type: "writeSecret", token, previous, rotatedAt };
  return {
    ...usability(observed),
    secret: { token: { id: token, rotatesAt } },
    dueAt: Math.min(rotatesAt, overlapEndsAt),
  };
}

function usability({ user, stored, auth, outside, issuerFault }: ObservedUser): Outcome {
  if (auth.mode !== "on") return authNotOn(user.spec.clusterRef.name);
  if (stored?.disabled === true) {
    const message = `The user is disabled. To enable it, run: concord user enable ${userName(user)}`;
    return outcome("stalled", "Disabled", message);
  }
  if (outside !== undefined) {
    const message = `spec.permissions[${outside.index}] is not granted, because it extends outside the tenant. Limit it to keys with the prefix "${outside.prefix}"`;
    return outcome("stalled", "OutsideTenant", message);
  }
  if (issuerFault !== undefined && hasServiceAccounts(user)) return issuerFault;
  const remark = auth.certificates.optional ? "" : ". The cluster also requires a client certificate";
  const content = hasToken(user) ? "token" : "address";
  return outcome("ready", "AsSpecified", `The ${content} is in Secret ${userSecretName(user.name)}${remark}`);
}

export function userStatus(user: UserState, result: UserOutcome, now: number): ConcordUserStatus {
  const status = statusAfter(user, result, now);
  if (result.secret === undefined) return status;
  const { token } = result.secret;
  return compact({
    ...status,
    binding: { name: userSecretName(user.name) },
    tokenID: token?.id,
    nextRotationTime: token && formatTime(token.rotatesAt),
  }) as ConcordUserStatus;
}
