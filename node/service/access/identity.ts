import type { Access } from "../../machine/access/accesses.ts";
import type { Actor, StoredOf } from "../../machine/access/objects.ts";
import type { Permissions } from "../../machine/access/permissions.ts";
import type { AccessState } from "../../runtime/node-api.ts";

/** The authenticated identity of a request. An administrator's certificate has an actor but no user. */
export interface Identity {
  readonly actor: Actor | undefined;
  readonly user: StoredOf<"user"> | undefined;
  /** The permissions of the credential. For a JWT, they are the union of those of all its users. */
  readonly permissions?: Permissions | undefined;
  /** The other users of a JWT that matches several. */
  readonly otherUsers?: readonly StoredOf<"user">[] | undefined;
  /** True if the request needs the permissions of several users together, so that `actor` alone would be rejected. */
  readonly isCombined?: boolean | undefined;
}

/**
 * Chooses the user that a request acts as: the first one that may make it alone.
 *
 * @returns undefined if the credential is no longer valid
 */
export function identityOf(
  state: AccessState,
  actors: readonly Actor[],
  accesses: readonly Access[],
  nowMs: number,
): Identity | undefined {
  const { access } = state;
  const [first] = actors;
  const firstPermissions = first && access.permissionsOf(first, nowMs);
  if (first === undefined || firstPermissions === undefined) return undefined;
  if (actors.length === 1) return { actor: first, user: access.userOf(first, nowMs), permissions: firstPermissions };
  const sufficient = actors.find((actor) => {
    const own = access.permissionsOf(actor, nowMs);
    return own !== undefined && accesses.every((each) => state.permits(own, each));
  });
  const actor = sufficient ?? first;
  const user = access.userOf(actor, nowMs);
  const users = actors.flatMap((each) => access.userOf(each, nowMs) ?? []);
  return {
    actor,
    user,
    permissions: access.permissionsOfRoles([...new Set(users.flatMap(({ roles }) => roles))]),
    otherUsers: users.filter((each) => each !== user),
    isCombined: sufficient === undefined,
  };
}
