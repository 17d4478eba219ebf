/** Nobody may change a role that has more rights than they have, nor a user with such a role, nor its tokens. */
import { useEffect } from "preact/hooks";
import type { RoleInfo, UserInfo } from "../../../contract/access.ts";
import { me } from "../../cluster/account.ts";
import { useLoad } from "../../cluster/load.ts";
import { may } from "../../cluster/may.ts";
import { hasAllPermissions, includesRole } from "../../cluster/permissions.ts";
import { attempts } from "./changing.tsx";
import { readList } from "./objects.ts";

export const reachesRole = (role: RoleInfo): boolean => me.value !== undefined && includesRole(me.value, role);

interface Lists {
  users: UserInfo;
  roles: RoleInfo;
}

/** Root reaches everybody, and so reads nothing. If the list cannot be read, the member alone decides. */
function useAll<K extends keyof Lists>(list: K): readonly Lists[K][] | undefined {
  const isNeeded = may("access") && me.value !== undefined && !hasAllPermissions(me.value);
  const { data, error, reload } = useLoad<readonly Lists[K][]>(
    async (signal) => (isNeeded ? (await readList<Lists[K]>(`admin/v1/${list}`, Infinity, signal)).items : []),
    [isNeeded],
  );
  useEffect(() => attempts.subscribe(reload), []);
  return isNeeded && error === undefined ? data : [];
}

/** @returns whether the viewer may change a user; undefined until that is known */
export function useUserReach(): (user: Pick<UserInfo, "roles">) => boolean | undefined {
  const roles = useAll("roles");
  // Root's role counts also where it is not stored.
  const beyond = new Set(
    [{ name: "root" }, ...(roles ?? []).filter((role) => !reachesRole(role))].map(({ name }) => name),
  );
  if (me.value !== undefined && hasAllPermissions(me.value)) return () => true;
  return (user) => roles && !user.roles.some((name) => beyond.has(name));
}

/** The same for the tokens of a user. */
export function useOwnerReach(): (owner: string) => boolean | undefined {
  const reaches = useUserReach();
  const users = useAll("users");
  const byName = new Map(users?.map((user) => [user.name, user]));
  return (owner) => users && reaches(byName.get(owner) ?? { roles: [] });
}
