/** etcd has two verbs where Concord has three: its WRITE also deletes. */
import { type Permission, type Role, ROOT, type Verb } from "../../machine/access/objects.ts";
import { compareBytes, EMPTY } from "../../machine/key-range.ts";
import type { PermissionMessage } from "./messages.ts";

const VERBS_OF: Readonly<Record<string, readonly Verb[]>> = {
  READ: ["read"],
  WRITE: ["write", "delete"],
  READWRITE: ["read", "write", "delete"],
};
const EVERYTHING: PermissionMessage = { permType: "READWRITE", key: EMPTY, range_end: Uint8Array.of(0) };

/** An unknown type has no verbs. */
export function permissionOf({ permType, key, range_end: rangeEnd }: PermissionMessage): Permission {
  return { verbs: VERBS_OF[permType] ?? [], key, rangeEnd };
}

/** `write` or `delete` alone appears as WRITE, because a role must never appear to allow less than it does. */
export function permissionMessages({ name, permissions }: Role): readonly PermissionMessage[] {
  if (name === ROOT) return [EVERYTHING];
  return permissions
    .toSorted((a, b) => compareBytes(a.key, b.key))
    .map(({ verbs, key, rangeEnd }) => ({ permType: typeOf(verbs), key, range_end: rangeEnd }));
}

function typeOf(verbs: readonly Verb[]): string {
  if (!verbs.includes("read")) return "WRITE";
  return verbs.every((verb) => verb === "read") ? "READ" : "READWRITE";
}
