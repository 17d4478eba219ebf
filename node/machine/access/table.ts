import { Ledger, type Usage } from "./ledger.ts";
import { sizeOf } from "./object-fields.ts";
import {
  type Actor,
  AUTH_MODES,
  AUTH_SETTING,
  type AuthMode,
  issuerOf,
  type Kind,
  ROOT,
  type Stored,
  type StoredOf,
} from "./objects.ts";
import { Permissions, permissionsOfRole, type RolePermissions, ROOT_PERMISSIONS } from "./permissions.ts";
import { historyLimitName, markName, tenantOfObject } from "./tenants.ts";

/** Objects in the same bucket share a page of the checkpoint. */
export const ACCESS_BUCKETS = 1024;

export interface AccessBucket {
  /** `AccessTable.writes` as of the bucket's last change; 0 if unchanged since loading. */
  readonly stamp: number;
  readonly objects: readonly Stored[];
}

/** The access table's part of a state's meta. */
export interface AccessMeta {
  readonly epoch: number;
  readonly authRevision: number;
  readonly objects: number;
}

export const NO_ACCESS: AccessMeta = { epoch: 0, authRevision: 1, objects: 0 };

/** A read-only view of the table. */
export type AccessView = Readonly<
  Pick<
    AccessTable,
    | "mode"
    | "epoch"
    | "authRevision"
    | "writes"
    | "get"
    | "all"
    | "count"
    | "tokensOf"
    | "userOfSubject"
    | "usageOf"
    | "historyOf"
    | "userOf"
    | "permissionsOf"
    | "permissionsOfRoles"
    | "objectsOf"
  >
>;

const ALL_PERMISSIONS = new Permissions([ROOT_PERMISSIONS]);

/** Users, roles, tokens and settings. Decisions are not cached: permissions are looked up for every request. */
export class AccessTable {
  /** Counts the `access` commands that were applied. */
  epoch = NO_ACCESS.epoch;
  /** Counts changes as etcd does: it starts at 1, and enabling auth does not increment it. */
  authRevision = NO_ACCESS.authRevision;
  readonly ledger = new Ledger();
  readonly #objects: Readonly<Record<Kind, Map<string, Stored>>> = {
    role: new Map(),
    user: new Map(),
    token: new Map(),
    tenant: new Map(),
    setting: new Map(),
    loginKeys: new Map(),
    issuer: new Map(),
  };
  readonly #buckets = new Map<number, { readonly stamp: number; readonly objects: Set<Stored> }>();
  readonly #rolePermissions = new Map<string, RolePermissions>();
  readonly #tokens = new Map<string, readonly StoredOf<"token">[]>();
  readonly #usersBySubject = new Map<string, string>();
  readonly #byTenant = new Map<string, Set<Stored>>();
  #mode: AuthMode = "off";
  #writes = 0;
  #bytes = 0;

  get mode(): AuthMode {
    return this.#mode;
  }

  /** Grows with every change of this table. It is not replicated: a table that was loaded starts at 0. */
  get writes(): number {
    return this.#writes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get meta(): AccessMeta {
    const objects = Object.values(this.#objects).reduce((sum, { size }) => sum + size, 0);
    return { epoch: this.epoch, authRevision: this.authRevision, objects };
  }

  get<K extends Kind>(kind: K, name: string): StoredOf<K> | undefined {
    return this.#objects[kind].get(name) as StoredOf<K> | undefined;
  }

  /** Returns all objects of a kind, in no particular order. */
  all<K extends Kind>(kind: K): StoredOf<K>[] {
    return [...this.#objects[kind].values()] as StoredOf<K>[];
  }

  count(kind: Kind): number {
    return this.#objects[kind].size;
  }

  /** Returns a user's tokens, in no particular order. */
  tokensOf(user: string): readonly StoredOf<"token">[] {
    return this.#tokens.get(user) ?? [];
  }

  /** The name of the user that has this subject. */
  userOfSubject(subject: string): string | undefined {
    return this.#usersBySubject.get(subject);
  }

  /** The users and roles called `<tenant>/…`, and the tokens of these users, in no particular order. */
  objectsOf(tenant: string): StoredOf<"user" | "role" | "token">[] {
    return [...(this.#byTenant.get(tenant) ?? [])] as StoredOf<"user" | "role" | "token">[];
  }

  usageOf(tenant: string): Usage {
    return this.ledger.usageOf(tenant);
  }

  /** The bytes of a tenant's old versions at this member, and their limit, which is 0 if there is none. */
  historyOf(tenant: string): { readonly bytes: number; readonly limit: number } {
    const setting = this.get("setting", historyLimitName(tenant));
    // An older release leaves the setting behind when it deletes a tenant. It must not limit a later one of that name.
    const addedAt = this.get("tenant", tenant) && this.get("setting", markName(tenant))?.epoch;
    const limit = setting !== undefined && setting.epoch >= (addedAt ?? Infinity) ? Number(setting.value) : 0;
    return { bytes: this.ledger.historyBytesOf(tenant), limit };
  }

  /** Undefined if the user or its credential is gone, disabled, or expired by `nowMs` (unix). */
  userOf(actor: Actor, nowMs: number): StoredOf<"user"> | undefined {
    if (actor.kind === "member") return undefined;
    const name = actor.kind === "token" ? this.#ownerOf(actor.id, nowMs) : actor.user;
    const user = name === undefined ? undefined : this.get("user", name);
    if (user === undefined || user.disabled) return undefined;
    if (actor.kind === "subject") {
      const hasSameKeys = this.get("issuer", issuerOf(actor.subject))?.epoch === actor.issuerEpoch;
      return hasSameKeys && this.userOfSubject(actor.subject) === name ? user : undefined;
    }
    return actor.kind === "login" && actor.loginId !== user.loginId ? undefined : user;
  }

  /** Returns undefined if the actor does not authenticate as any user. */
  permissionsOf(actor: Actor, nowMs: number): Permissions | undefined {
    if (actor.kind === "member") return ALL_PERMISSIONS;
    const user = this.userOf(actor, nowMs);
    if (user === undefined) return undefined;
    const only = actor.kind === "token" ? this.get("token", actor.id)?.roles : undefined;
    if (only === undefined) return this.permissionsOfRoles(user.roles);
    const granted = new Set(user.roles);
    return this.permissionsOfRoles(only.filter((role) => granted.has(role)));
  }

  permissionsOfRoles(names: readonly string[]): Permissions {
    const roles: RolePermissions[] = [];
    for (const name of names) {
      if (name === ROOT) return ALL_PERMISSIONS;
      const role = this.#rolePermissions.get(name);
      if (role !== undefined) roles.push(role);
    }
    return new Permissions(roles);
  }

  put(object: Stored): void {
    this.delete(object.kind, object.name);
    this.#index(object);
    this.#bucketToChange(object.name).add(object);
  }

  delete(kind: Kind, name: string): void {
    const known = this.get(kind, name);
    if (known === undefined) return;
    this.#unindex(known);
    this.#bucketToChange(name).delete(known);
  }

  freeze(): ReadonlyMap<number, AccessBucket> {
    return new Map(
      [...this.#buckets].map(([number, { stamp, objects }]) => [number, { stamp, objects: [...objects] }]),
    );
  }

  /** Loads a bucket from a checkpoint. */
  load(bucket: number, objects: readonly Stored[]): void {
    this.#buckets.set(bucket, { stamp: 0, objects: new Set(objects) });
    for (const object of objects) this.#index(object);
  }

  #ownerOf(id: string, nowMs: number): string | undefined {
    const token = this.get("token", id);
    return token === undefined || isExpired(token, nowMs) ? undefined : token.user;
  }

  #bucketToChange(name: string): Set<Stored> {
    const bucket = accessBucketOf(name);
    const objects = this.#buckets.get(bucket)?.objects ?? new Set();
    this.#writes += 1;
    this.#buckets.set(bucket, { stamp: this.#writes, objects });
    return objects;
  }

  #index(object: Stored): void {
    this.#objects[object.kind].set(object.name, object);
    this.#bytes += sizeOf(object);
    const tenant = tenantOfObject(object);
    if (tenant !== undefined) this.#byTenant.getOrInsertComputed(tenant, () => new Set()).add(object);
    if (object.kind === "role") this.#rolePermissions.set(object.name, permissionsOfRole(object));
    if (object.kind === "user") for (const subject of object.subjects) this.#usersBySubject.set(subject, object.name);
    if (object.kind === "token") this.#tokens.set(object.user, [...this.tokensOf(object.user), object]);
    if (object.kind === "setting" && object.name === AUTH_SETTING)
      this.#mode = AUTH_MODES.find((mode) => mode === object.value) ?? "on";
  }

  #unindex(object: Stored): void {
    this.#objects[object.kind].delete(object.name);
    this.#bytes -= sizeOf(object);
    const tenant = tenantOfObject(object);
    if (tenant !== undefined) {
      const objects = this.#byTenant.get(tenant);
      objects?.delete(object);
      if (objects?.size === 0) this.#byTenant.delete(tenant);
    }
    if (object.kind === "role") this.#rolePermissions.delete(object.name);
    if (object.kind === "setting" && object.name === AUTH_SETTING) this.#mode = "off";
    // A change that moves a subject may have put its new user first.
    if (object.kind === "user")
      for (const subject of object.subjects)
        if (this.userOfSubject(subject) === object.name) this.#usersBySubject.delete(subject);
    if (object.kind !== "token") return;
    const others = this.tokensOf(object.user).filter((token) => token !== object);
    if (others.length > 0) this.#tokens.set(object.user, others);
    else this.#tokens.delete(object.user);
  }
}

export function isExpired({ expiresMs }: { readonly expiresMs: number }, nowMs: number): boolean {
  return expiresMs !== 0 && expiresMs <= nowMs;
}

/** FNV-1a over the UTF-16 units of the name. */
export function accessBucketOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at += 1) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return ((hash ^ (hash >>> 16)) >>> 0) % ACCESS_BUCKETS;
}
