/** What a ConcordUser needs next. Only the ids of tokens get here. */
import { DAY_SECONDS } from "../api/v1alpha1/parts.ts";
import { type ConcordUserSpec, type ConcordUserStatus, ROTATION_SECONDS_DEFAULT } from "../api/v1alpha1/user.ts";
import { clientUserName, userRoleName, userSecretName } from "../resources/names.ts";
import type { AuthSettings, ObjectIdentity } from "./observed.ts";
import { conditionOf, dateConditions } from "./status/status.ts";
import { formatTime } from "./time.ts";

export interface UserFacts extends ObjectIdentity {
  readonly spec: ConcordUserSpec;
  readonly status: ConcordUserStatus;
}

export interface ObservedUser {
  readonly user: UserFacts;
  readonly clusterId: string;
  readonly auth: AuthSettings;
  /** Its role exists, with the permissions of the spec and no more. */
  readonly isRoleAsSpecified: boolean;
  /** The cluster's user of this name. */
  readonly stored: { readonly roles: readonly string[]; readonly disabled: boolean } | undefined;
  /** Those of its tokens in the cluster that the operator made. */
  readonly tokens: readonly string[];
  /** The operator sets no expiry: a person has rotated these by hand. */
  readonly expiring: readonly string[];
  readonly secret: UserSecretFacts | undefined;
}

export interface UserSecretFacts {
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
  | { readonly type: "putRole" | "putUser" }
  | { readonly type: "restoreToken" | "revokeToken"; readonly id: string }
  /** Without `token` a new one is created first. */
  | {
      readonly type: "writeSecret";
      readonly token: string | undefined;
      readonly previous: string | undefined;
      readonly rotatedAt: number;
    };

/** Nothing is left to do now. */
export interface UserOutcome {
  readonly type: "outcome";
  /** `stalled`: until a person acts. `unseen`: the cluster could not be asked. */
  readonly state: "ready" | "waiting" | "stalled" | "unseen";
  readonly reason: string;
  readonly message: string;
  readonly token?: { readonly id: string; readonly rotatesAt: number };
  /** When there is something to do again. */
  readonly dueAt?: number;
}

export const outcome = (state: UserOutcome["state"], reason: string, message: string): UserOutcome => ({
  type: "outcome",
  state,
  reason,
  message,
});

export const authNotOn = (cluster: string): UserOutcome =>
  outcome(
    "waiting",
    "AuthNotOn",
    `ConcordCluster ${cluster} does not check tokens and permissions. Set its spec.access.mode to On`,
  );

export function planUser(observed: ObservedUser, now: number): UserAction | UserOutcome {
  const { user, stored, secret, auth } = observed;
  const { name } = user;
  const isReserved = ["root", clientUserName(user.spec.clusterRef), auth.certificates.user].includes(name);
  if (isReserved) return outcome("stalled", "NameTaken", `The name ${name} is reserved. Choose another one`);
  if (stored?.roles.includes(userRoleName(name)) === false) {
    const message = `The cluster has a user ${name} that the operator did not create. Choose another name, or run: concord user delete ${name}`;
    return outcome("stalled", "NameTaken", message);
  }
  // Before the Secret is looked at: whatever is wrong with that, rights can be taken away.
  if (!observed.isRoleAsSpecified) return { type: "putRole" };
  if (stored?.roles.length !== 1) return { type: "putUser" };
  if (secret?.isForeign === true) {
    const message = `Secret ${userSecretName(name)} exists and does not belong to this ConcordUser. Delete it, or choose another name`;
    return outcome("stalled", "SecretTaken", message);
  }
  return planTokens(observed, now);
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
  return { ...usability(observed), token: { id: token, rotatesAt }, dueAt: Math.min(rotatesAt, overlapEndsAt) };
}

function usability({ user: { name, spec }, stored, auth }: ObservedUser): UserOutcome {
  if (auth.mode !== "on") return authNotOn(spec.clusterRef.name);
  if (stored?.disabled === true)
    return outcome("stalled", "Disabled", `Somebody disabled the user. To undo that, run: concord user enable ${name}`);
  const remark = auth.certificates.optional ? "" : ". The cluster requires a client certificate too";
  return outcome("ready", "AsSpecified", `The token is in Secret ${userSecretName(name)}${remark}`);
}

export function userStatus(
  { name, generation, status }: UserFacts,
  result: UserOutcome,
  now: number,
): ConcordUserStatus {
  const { state, reason, message, token } = result;
  const wasReady =
    status.observedGeneration === generation && conditionOf(status.conditions, "Ready")?.status === "True";
  // An election changes nothing about a user.
  if (state === "unseen" && wasReady) return status;
  const holds = (isTrue: boolean) => ({ status: isTrue ? "True" : "False", reason, message }) as const;
  const values = [
    ["Ready", holds(state === "ready")],
    ["Stalled", holds(state === "stalled")],
  ] as const;
  return {
    ...status,
    observedGeneration: generation,
    conditions: dateConditions(values, status.conditions ?? [], generation, now),
    ...(token && {
      binding: { name: userSecretName(name) },
      tokenID: token.id,
      nextRotationTime: formatTime(token.rotatesAt),
    }),
  };
}
