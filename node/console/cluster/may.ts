import { me } from "./account.ts";
import { allows, type PermissionCheck } from "./permissions.ts";

/** Checks a permission of the current user, as in `may("write", { key })` or `may("operate")`. */
export function may(...check: PermissionCheck): boolean {
  return me.value !== undefined && allows(me.value, ...check);
}
