import { permittedKeys } from "../../../client/permitted-keys.ts";
import { prefixRange } from "../../../client/store/prefix-range.ts";
import { type Permission as PermissionJson, RoleInfo, RolePage, RoleRequest } from "../../../contract/access.ts";
import { invalidArgument } from "../../../../common/errors.ts";
import {
  CAPABILITIES,
  type Permission,
  type Role,
  ROOT,
  type StoredOf,
  VERBS,
} from "../../../machine/access/objects.ts";
import { ALL_KEYS } from "../../../machine/access/permissions.ts";
import { putting } from "../../../service/access/changes.ts";
import { type Endpoint, endpoint, json, jsonBody } from "../endpoint.ts";
import { bytesOf, NO_BYTES } from "../row.ts";
import { listEndpoint, objectEndpoints } from "./object-endpoints.ts";
import {
  asStored,
  changed,
  checkConditions,
  NAME_PARAMETER,
  nameOf,
  PROBLEMS_OF_CHANGES,
  sendObject,
} from "./objects.ts";

const AT_NAME = { path: "/admin/v1/roles/{name}", parameters: { name: NAME_PARAMETER } } as const;

const list = listEndpoint("role", "Lists roles by name", RolePage, roleInfo);

const { get, remove } = objectEndpoints({
  kind: "role",
  schema: RoleInfo,
  info: roleInfo,
  get: {
    summary: "Returns a role; any user can read its own roles",
    options: (name) => ({ isOwn: (self) => self?.roles.includes(name) === true }),
  },
  remove: {
    summary: "Deletes a role and removes it from its users",
    problems: ["CONCORD_ROOT_REQUIRED", "CONCORD_TENANT_CONFLICT"],
  },
});

const put = endpoint({
  id: "putRole",
  method: "PUT",
  ...AT_NAME,
  summary: "Creates or replaces a role",
  description: "The `root` role always has all permissions, regardless of its stored definition.",
  headers: ["If-Match", "If-None-Match"],
  body: jsonBody(RoleRequest, "value"),
  responses: [json("The role", RoleInfo, ["ETag"])],
  problems: [...PROBLEMS_OF_CHANGES, "CONCORD_TENANT_CONFLICT"],
  async handle(exchange, { path, body }) {
    const { permissions = [], capabilities = [] } = await body();
    const role: Role = {
      kind: "role",
      name: nameOf(path.name),
      permissions: permissions.map((permission, at) => permissionOf(`/permissions/${at}`, permission)),
      capabilities: CAPABILITIES.filter((capability) => capabilities.includes(capability)),
    };
    const stored = await changed(exchange, (access) => {
      checkConditions(exchange, "role", access.get("role", role.name));
      return { change: putting(role), answer: asStored(access, role) };
    });
    sendObject(exchange, roleInfo(stored));
  },
});

export const ROLE_ENDPOINTS: readonly Endpoint[] = [list, get, put, remove];

/** Formats a role's permissions. Root has all permissions, whatever is stored. */
export function permissionsJson(name: string, stored: readonly Permission[] = []): PermissionJson[] {
  const permissions = name === ROOT ? [{ verbs: VERBS, ...ALL_KEYS }] : stored;
  return permissions.map(({ verbs, ...range }) => ({ verbs: [...verbs], ...permittedKeys(range) }));
}

function roleInfo({ name, permissions, capabilities, epoch }: StoredOf<"role">): RoleInfo {
  return {
    name,
    permissions: permissionsJson(name, permissions),
    capabilities: [...(name === ROOT ? CAPABILITIES : capabilities)],
    epoch,
  };
}

/** Unlike in a read, an omitted key never means all keys, and keys may be as long as the etcd API allows. */
function permissionOf(where: string, given: PermissionJson): Permission {
  const verbs = VERBS.filter((verb) => given.verbs.includes(verb));
  const key = bytesOf(where, "key", given);
  const rangeEnd = bytesOf(where, "rangeEnd", given);
  if (key === undefined) throw invalidArgument(`${where}: expected key or keyText`);
  if (given.prefix !== true) return { verbs, key, rangeEnd: rangeEnd ?? NO_BYTES };
  if (rangeEnd !== undefined) throw invalidArgument(`${where}: prefix and rangeEnd are mutually exclusive`);
  return { verbs, ...prefixRange(key) };
}
