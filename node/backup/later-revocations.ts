/** Decides who has access after a point-in-time recovery. */
import {
  type AccessObject,
  CERTIFICATE_USER_SETTING,
  DELETED_USER_PREFIX,
  type Permission,
  type Role,
  ROOT,
  type Stored,
  type Token,
  type User,
} from "../machine/access/objects.ts";
import { Permissions, permissionsOfRole } from "../machine/access/permissions.ts";
import { ACCESS_LIMITS } from "../machine/access/shape.ts";
import { AccessTable, type AccessView } from "../machine/access/table.ts";

/** The changes that a recovery applies from the part of the backup after its target. */
export interface LaterRevocations {
  /** One sentence for each change. */
  readonly applied: readonly string[];
  /** Whether auth is on, and root is left without a password and without a token that lasts. */
  readonly needsRootToken: boolean;
}

/** An object that differs from that of the target. It is removed if `object` is undefined. */
interface Narrowed {
  readonly object?: AccessObject;
  readonly changes: readonly string[];
}

const KINDS = ["setting", "tenant", "role", "user", "token", "issuer"] as const;

/**
 * Withdraws from the target's users, roles and tokens whatever access they no longer have in the newest state. Access
 * that was granted after the target is not added, because an intruder may have granted it.
 *
 * @returns undefined if the target needs no change
 */
export function applyLaterRevocations(
  target: AccessView,
  newest: AccessView,
): { readonly table: AccessTable; readonly revocations: LaterRevocations } | undefined {
  const table = new AccessTable();
  const applied: string[] = [];
  // An open cluster has no access to withdraw, and may have no users that could work with auth.
  const isSwitchedOn = target.mode !== "on" && newest.mode === "on";
  const base = isSwitchedOn ? newest : target;
  if (isSwitchedOn) applied.push("Auth was switched on, so the users, roles and tokens are the newest in the backup");
  table.epoch = base.epoch + 1;
  table.authRevision = base.authRevision + 1;
  for (const stored of objectsOf(base)) {
    const { object, changes } = narrowed(stored, base, newest);
    applied.push(...changes.map((change) => `The ${stored.kind} ${JSON.stringify(stored.name)} ${change}`));
    if (object !== undefined) table.put(changes.length === 0 ? stored : { ...object, epoch: table.epoch });
  }
  for (const mark of newest.all("setting")) {
    if (!mark.name.startsWith(DELETED_USER_PREFIX) || base.get("setting", mark.name) !== undefined) continue;
    table.put({ ...mark, epoch: table.epoch });
    applied.push(
      `The certificates of the deleted user ${JSON.stringify(mark.name.slice(DELETED_USER_PREFIX.length))} are rejected`,
    );
  }
  if (applied.length === 0) return undefined;
  return { table, revocations: { applied, needsRootToken: table.mode === "on" && !hasRootCredential(table) } };
}

/** The order is that in which the changes are reported. */
function objectsOf(access: AccessView): Stored<AccessObject>[] {
  return KINDS.flatMap((kind) => access.all(kind).sort((a, b) => (a.name < b.name ? -1 : 1)));
}

function narrowed(object: AccessObject, target: AccessView, newest: AccessView): Narrowed {
  const deleted = { changes: ["was deleted"] };
  // Root can be removed while auth is off. A cluster with auth needs that user, so only its credentials are removed.
  const isRemovedRoot = (user: string): boolean => user === ROOT && target.mode === "on" && !isRootIntact(newest);
  switch (object.kind) {
    case "setting": {
      // This is the only setting that grants access: it admits certificates that name no user.
      const isKept =
        object.name !== CERTIFICATE_USER_SETTING || newest.get("setting", object.name)?.value === object.value;
      return isKept ? { object, changes: [] } : { changes: ["was withdrawn"] };
    }
    case "tenant":
      return newest.get("tenant", object.name)?.prefix === object.prefix ? { object, changes: [] } : deleted;
    case "role": {
      const later = newest.get("role", object.name);
      return later === undefined ? deleted : narrowedRole(object, later);
    }
    case "user": {
      if (isRemovedRoot(object.name))
        return {
          object: { ...object, roles: [ROOT], passwordHash: "", subjects: [] },
          changes: ["lost its credentials"],
        };
      const later = newest.get("user", object.name);
      return later === undefined ? deleted : narrowedUser(object, later);
    }
    case "token": {
      const later = isRemovedRoot(object.user) ? undefined : newest.get("token", object.name);
      return later === undefined ? { changes: [`of "${object.user}" was revoked`] } : narrowedToken(object, later);
    }
    case "issuer": {
      const later = newest.get("issuer", object.name);
      if (later === undefined) return deleted;
      return { object: later, changes: later.definition === object.definition ? [] : ["has new keys or settings"] };
    }
  }
}

function narrowedRole(role: Role, later: Role): Narrowed {
  const allowed = new Permissions([permissionsOfRole(later)]);
  if (allowed.includes(permissionsOfRole(role))) return { object: role, changes: [] };
  const permissions = role.permissions.flatMap((permission): Permission[] =>
    permission.verbs.every((verb) => allowed.covers(verb, permission))
      ? [permission]
      : permission.verbs.flatMap((verb) =>
          allowed.within(verb, permission).map((range) => ({ verbs: [verb], ...range })),
        ),
  );
  const object = {
    ...role,
    permissions: permissions.slice(0, ACCESS_LIMITS.permissionsOfRole),
    capabilities: role.capabilities.filter((capability) => allowed.has(capability)),
  };
  return { object, changes: ["lost permissions or capabilities"] };
}

function narrowedUser(user: User, later: User): Narrowed {
  const [roles, lostRoles] = partition(user.roles, later.roles);
  const [subjects, lostSubjects] = partition(user.subjects, later.subjects);
  const { passwordHash } = later;
  const changes = [
    ...(passwordHash === user.passwordHash ? [] : [passwordHash === "" ? "lost its password" : "has a new password"]),
    ...(later.disabled && !user.disabled ? ["was disabled"] : []),
    ...lostRoles.map((role) => `lost the role "${role}"`),
    ...lostSubjects.map((subject) => `lost the subject "${subject}"`),
  ];
  return { object: { ...user, roles, subjects, passwordHash, disabled: user.disabled || later.disabled }, changes };
}

/** A rotation shortens the lifetime of the token that it replaces. */
function narrowedToken(token: Token, { expiresMs }: Token): Narrowed {
  const isSooner = expiresMs !== 0 && (token.expiresMs === 0 || expiresMs < token.expiresMs);
  const changes = isSooner ? [`of "${token.user}" expires at ${new Date(expiresMs).toISOString()}`] : [];
  return { object: { ...token, expiresMs }, changes };
}

/** Returns the names that `later` still contains, and the others. */
function partition(names: readonly string[], later: readonly string[]): [string[], string[]] {
  return [names.filter((name) => later.includes(name)), names.filter((name) => !later.includes(name))];
}

function isRootIntact(access: AccessView): boolean {
  const root = access.get("user", ROOT);
  return root?.disabled === false && root.roles.includes(ROOT);
}

function hasRootCredential(access: AccessView): boolean {
  const isLasting = ({ expiresMs, roles }: Token): boolean => expiresMs === 0 && (roles?.includes(ROOT) ?? true);
  return access.get("user", ROOT)?.passwordHash !== "" || access.tokensOf(ROOT).some(isLasting);
}
