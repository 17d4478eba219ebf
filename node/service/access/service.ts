import { isDeepStrictEqual } from "node:util";
import { ConcordError } from "../../../common/errors.ts";
import type { Access } from "../../machine/access/accesses.ts";
import { applyChange } from "../../machine/access/apply.ts";
import { mayChange } from "../../machine/access/delegation.ts";
import {
  ACCESS_VERSION,
  type AccessChange,
  type AccessObject,
  type Actor,
  MEMBER,
  ROOT,
  type StoredOf,
} from "../../machine/access/objects.ts";
import type { Permissions } from "../../machine/access/permissions.ts";
import { violationOf } from "../../machine/access/shape.ts";
import { AccessTable, type AccessView } from "../../machine/access/table.ts";
import { tenantConflict } from "../../machine/access/tenants.ts";
import type { RejectionReason } from "../../machine/commands.ts";
import type { NodeApi, RequestOptions } from "../../runtime/node-api.ts";
import type { Principal } from "../principal.ts";
import { rejectionError } from "../rejections.ts";
import type { Authorizer, Identity } from "./authorizer.ts";
import { notFound, putting, withConsequences, withoutImpliedSettings } from "./changes.ts";
import { denied } from "./denials.ts";
import { hasRootCredential } from "./lockout.ts";
import { LIST_OBSERVATIONS, type Observation } from "./observations.ts";
import type { PasswordChecks } from "./password-checks.ts";
import { tenantView } from "./tenant-view.ts";

const MANAGE: readonly Access[] = [{ type: "access" }];
const ANY_USER: readonly Access[] = [{ type: "status" }];
const QUEUED_MAX = 1_000;
/** An attempt fails if a change at another member comes first. */
const TRIES_MAX = 100;
const ROOT_REQUIRED =
  "This would lock root out. While auth is on, root must be enabled and have the root role. Change another user, or disable auth first";
const LAST_CREDENTIAL =
  "This would lock root out, because it removes root's last password or token. Give root another one first, or make the change with a client certificate";

/** Computes a change from the current state, or undefined for none. It runs again if another change comes first. */
export type Plan = (access: AccessView, self: StoredOf<"user"> | undefined) => AccessChange | undefined;

export interface AccessOptions extends RequestOptions {
  /**
   * Whether the request concerns only the caller, and so needs no capability `access`. Changes are checked again in
   * `apply`, so for them it counts only while auth is on.
   */
  readonly isOwn?: (self: StoredOf<"user"> | undefined, access: AccessView) => boolean;
}

/** Manages users, roles, tokens and the auth mode. */
export class AccessService {
  readonly #node: NodeApi;
  readonly #authorizer: Authorizer;
  readonly #passwords: PasswordChecks;
  /** Serializes this member's changes, because all but one of several concurrent changes would be rejected. */
  #previous: Promise<unknown> = Promise.resolve();
  #queued = 0;

  constructor(node: NodeApi, authorizer: Authorizer, passwords: PasswordChecks) {
    this.#node = node;
    this.#authorizer = authorizer;
    this.#passwords = passwords;
  }

  /** Requires no credentials, since clients call it to learn whether they need any. */
  async status(): Promise<Pick<AccessView, "mode" | "authRevision">> {
    if (!this.#node.header().isCutOff) await this.#authorizer.confirmations.confirm();
    const { mode, authRevision } = this.#authorizer.access;
    return { mode, authRevision };
  }

  /** Returns the principal's identity, and the permissions that it has while auth is on. */
  async self(principal: Principal): Promise<Identity & { readonly permissions: Permissions | undefined }> {
    // The console calls this first. Without a leader, its sign-in must not wait for a quorum round that will fail.
    const shouldFailFast = principal.token === undefined && this.#node.header().isCutOff;
    if (shouldFailFast) this.#authorizer.recheck(principal, ANY_USER);
    const { actor, user, permissions } = await this.#authorizer.authorize(principal, ANY_USER);
    // Unless auth is on, a request is admitted without its permissions.
    return {
      actor,
      user,
      permissions: permissions ?? (actor && this.#authorizer.identify(principal, ANY_USER)?.permissions),
    };
  }

  /** A linearizable read. The state contains hashes, which `look` must not pass on. */
  async read<T>(
    principal: Principal,
    look: (access: AccessView, self: StoredOf<"user"> | undefined) => T,
    { isOwn, ...options }: AccessOptions = {},
  ): Promise<T> {
    await this.#authorizer.authorize(principal, isOwn === undefined ? MANAGE : ANY_USER);
    await this.#node.barrier(options);
    const identity = this.#identify(principal, isOwn);
    this.#authorizer.audit.looked(principal, "readAccess", MANAGE);
    return look(this.#viewOf(principal, identity), identity.user);
  }

  /**
   * Applies a change, which is in effect at this member when this resolves. The first change raises the machine
   * version.
   *
   * @throws ConcordError errors from `plan`, rejections from `apply`, `CONCORD_MEMBERS_TOO_OLD`
   */
  async change(principal: Principal, plan: Plan, options: AccessOptions = {}): Promise<void> {
    await this.#authorizer.authorize(principal, options.isOwn === undefined ? MANAGE : ANY_USER);
    await this.#authorizer.audit.change(principal, (onPlanned) =>
      this.#inTurn(() => this.#attempt(principal, plan, onPlanned, options), options),
    );
  }

  async #inTurn(attempt: () => Promise<boolean>, options: RequestOptions): Promise<void> {
    if (this.#queued >= QUEUED_MAX) throw new ConcordError("CONCORD_TOO_MANY_REQUESTS");
    this.#queued += 1;
    // Without a majority the change fails here, instead of queueing and being made long after its client gave up.
    const changed = Promise.all([this.#node.barrier(options), this.#previous]).then(async () => {
      for (let tries = 0; tries < TRIES_MAX; tries += 1) if (await attempt()) return;
      throw new ConcordError("CONCORD_ACCESS_CHANGED");
    });
    this.#previous = Promise.allSettled([this.#previous, changed]).then(() => (this.#queued -= 1));
    await changed;
  }

  /** Hashes a password for a later change, so that the log never contains it in plain text. */
  async hashPassword(principal: Principal, password: string): Promise<string> {
    await this.#authorizer.authorize(principal, MANAGE);
    return this.#passwords.hash(password);
  }

  /** Checks in advance that the caller may make a change that only root can make. */
  async authorizeRoot(principal: Principal): Promise<void> {
    const { user, permissions } = await this.#authorizer.authorize(principal, MANAGE);
    if (this.#authorizer.mode === "on" && permissions?.isRoot === false)
      this.#authorizer.reject(
        principal,
        user,
        MANAGE[0],
        denied(user?.name ?? "", "needs the role root for this change"),
      );
  }

  /** Requires the current password, so that a stolen login cannot lock its user out. */
  async changeOwnPassword(
    principal: Principal,
    current: string,
    next: string,
    options?: RequestOptions,
  ): Promise<void> {
    const { user } = await this.#authorizer.authorize(principal, ANY_USER);
    const { name = "", passwordHash: hash = "" } = user ?? {};
    await this.#authorizer.audit.login(principal, "confirmPassword", name, async () => {
      if (!(await this.#passwords.verify({ name, password: current, hash, address: principal.address ?? "" })))
        throw new ConcordError("CONCORD_LOGIN_FAILED");
    });
    const passwordHash = await this.#passwords.hash(next);
    const plan: Plan = (_access, self) => {
      if (self?.passwordHash !== hash) throw new ConcordError("CONCORD_LOGIN_FAILED");
      return putting({ ...self, passwordHash });
    };
    await this.change(principal, plan, { ...options, isOwn: () => true });
  }

  /** Returns the requests that this member would have denied, as recorded in observe mode. */
  async observations(principal: Principal): Promise<readonly Observation[]> {
    await this.#authorizer.authorize(principal, LIST_OBSERVATIONS);
    const identity = this.#authorizer.recheck(principal, LIST_OBSERVATIONS);
    if (this.#limitedPermissionsOf(identity) !== undefined) this.#rejectBeyondTenant(principal, identity);
    return this.#authorizer.observations.list();
  }

  #viewOf(principal: Principal, identity: Identity): AccessView {
    const { access } = this.#authorizer;
    const permissions = this.#limitedPermissionsOf(identity);
    if (permissions === undefined || identity.user === undefined) return access;
    return tenantView(access, identity.user, permissions, () => this.#rejectBeyondTenant(principal, identity));
  }

  /** Undefined unless the caller has the capability `access` for some tenants only. */
  #limitedPermissionsOf(identity: Identity): Permissions | undefined {
    const permissions = this.#authorizer.mode === "on" ? identity.permissions : undefined;
    return permissions?.has("access") === true && !permissions.manages() ? permissions : undefined;
  }

  #rejectBeyondTenant(principal: Principal, { user }: Identity): never {
    const rejection = denied(user?.name ?? "", "may manage only the users, roles and tokens of its own tenant");
    return this.#authorizer.reject(principal, user, MANAGE[0], rejection);
  }

  #identify(principal: Principal, isOwn: AccessOptions["isOwn"]): Identity {
    const authorizer = this.#authorizer;
    if (isOwn === undefined) return authorizer.recheck(principal, MANAGE);
    const identity = authorizer.recheck(principal, ANY_USER);
    return isOwn(identity.user, authorizer.access) ? identity : authorizer.recheck(principal, MANAGE);
  }

  /** @returns false if the state has changed and the change must be planned again. */
  async #attempt(
    principal: Principal,
    plan: Plan,
    onPlanned: (change: AccessChange) => void,
    { isOwn, ...options }: AccessOptions,
  ): Promise<boolean> {
    await this.#node.barrier(options);
    const { access } = this.#authorizer;
    const identity = this.#identify(principal, access.mode === "on" ? isOwn : undefined);
    const { user } = identity;
    const planned = plan(this.#viewOf(principal, identity), user);
    if (planned === undefined) return true;
    const command = { type: "access", epoch: access.epoch, ...withConsequences(access, planned) } as const;
    const violation = violationOf(command);
    if (violation !== undefined) throw new ConcordError("CONCORD_INVALID_ARGUMENT", violation);
    onPlanned(command);
    const actor = actorOfChange(access, identity, command);
    if (removesLastCredential(access, identity, command))
      throw new ConcordError("CONCORD_ROOT_REQUIRED", LAST_CREDENTIAL);
    if ((this.#node.accessState()?.version ?? 0) < ACCESS_VERSION) {
      // Raising the version cannot be undone, so a change that would be rejected must not trigger it.
      const reason = applyChange(new AccessTable(), command);
      if (reason !== undefined) throw rejectionOf(access, reason, command);
      await this.#node.raiseVersion(options, ACCESS_VERSION);
    }
    const outcome = await this.#node.propose(command, { ...options, actor });
    const reason = outcome.ok ? undefined : outcome.reason;
    if (reason === "accessChanged" || reason === "unauthenticated") return false;
    if (reason === "beyondOwnRights") throw beyondOwnPermissions(access, identity, command);
    if (reason !== undefined) throw rejectionOf(access, reason, command);
    // The change is committed, whether or not this member applies it in time.
    await Promise.allSettled([this.#node.barrier(options)]);
    return true;
  }
}

/**
 * An entry names one user, so the change of a JWT with several users is checked here and proposed in the member's name.
 * So is a change that implies a setting, such as a history limit, which `apply` allows only root. This is safe because
 * the change is applied only at the epoch for which it was checked.
 */
function actorOfChange(access: AccessView, identity: Identity, change: AccessChange): Actor | undefined {
  const { actor, permissions, otherUsers } = identity;
  if (access.mode !== "on" || actor === undefined || permissions === undefined) return actor;
  const checked = withoutImpliedSettings(change);
  const hasSettings = checked.puts.length + checked.deletes.length < change.puts.length + change.deletes.length;
  if (otherUsers === undefined && (!hasSettings || permissions.isRoot)) return actor;
  if (mayChange(access, actor, permissions, checked)) return MEMBER;
  throw beyondOwnPermissions(access, identity, checked);
}

/** A caller with a certificate keeps its access. Callers that may not change root get their denial from `apply`. */
function removesLastCredential(access: AccessView, { actor, permissions }: Identity, change: AccessChange): boolean {
  if (access.mode !== "on" || permissions?.isRoot !== true || actor?.kind === "certificate" || actor?.kind === "member")
    return false;
  const deletesRoot = change.deletes.some(({ kind, name }) => kind === "user" && name === ROOT);
  return !deletesRoot && hasRootCredential(access) && !hasRootCredential(access, change);
}

/** Names the one rule of `mayChange` that the change breaks. */
function beyondOwnPermissions(
  access: AccessView,
  { user, permissions }: Identity,
  { puts, deletes }: AccessChange,
): ConcordError {
  const because = (reason: string): ConcordError => denied(user?.name ?? "", `may not make this change. ${reason}`);
  if (permissions?.has("access") !== true)
    return because(
      "To change your own password or tokens, log in with your password. Other changes require the access capability",
    );
  if ([...puts, ...deletes].some(({ kind }) => kind === "issuer" || kind === "setting"))
    return because("Changing issuers or auth settings requires the root role");
  const changesSubjects = (object: AccessObject): boolean =>
    object.kind === "user" && !isDeepStrictEqual(object.subjects, access.get("user", object.name)?.subjects ?? []);
  if (puts.some(changesSubjects)) return because("Changing a user's subjects requires the root role");
  if (!permissions.manages() && [...puts, ...deletes].some(({ kind }) => kind === "tenant"))
    return because("Only a cluster administrator can change a tenant");
  const scope = permissions.manages() ? "that you lack" : "that you lack, or that are outside your tenant";
  return because(`It grants or affects permissions ${scope}. Have an administrator with these permissions make it`);
}

/** Finds the name for which `apply` has rejected a change as `userNotFound` or `roleNotFound`. */
function missingName(access: AccessView, kind: "user" | "role", { puts }: AccessChange): string | undefined {
  const names = puts.flatMap((object) => {
    if (kind === "user") return object.kind === "token" ? object.user : [];
    return object.kind === "user" ? object.roles.filter((role) => role !== ROOT) : [];
  });
  return names.find(
    (name) => !access.get(kind, name) && !puts.some((each) => each.kind === kind && each.name === name),
  );
}

function rejectionOf(access: AccessView, reason: RejectionReason, change: AccessChange): ConcordError {
  if (reason === "tenantConflict") return new ConcordError("CONCORD_TENANT_CONFLICT", tenantConflict(access, change));
  if (reason === "rootRequired") return new ConcordError("CONCORD_ROOT_REQUIRED", ROOT_REQUIRED);
  if (reason !== "userNotFound" && reason !== "roleNotFound") return rejectionError(reason);
  const kind = reason === "userNotFound" ? "user" : "role";
  const name = missingName(access, kind, change);
  return name === undefined ? rejectionError(reason) : notFound(kind, name);
}
