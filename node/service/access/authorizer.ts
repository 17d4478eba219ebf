import { setTimeout } from "node:timers/promises";
import { ConcordError } from "../../../common/errors.ts";
import type { KeyRange } from "../../contract/operations.ts";
import { type Access, accessesOf } from "../../machine/access/accesses.ts";
import { type AuthMode, MEMBER, type Tenant } from "../../machine/access/objects.ts";
import { ALL_KEYS } from "../../machine/access/permissions.ts";
import { AccessTable, type AccessView } from "../../machine/access/table.ts";
import { rangeOfTenant } from "../../machine/access/tenants.ts";
import type { Command, Outcome } from "../../machine/commands.ts";
import { after, type Eventually } from "../../runtime/eventually.ts";
import { openClusterText } from "../../runtime/member/required-auth.ts";
import type { AccessState, NodeApi, RequestOptions } from "../../runtime/node-api.ts";
import { type AuditOptions, Auditor } from "../audit/auditor.ts";
import type { Principal } from "../principal.ts";
import { type Allowance, allowancesOf } from "./allowances.ts";
import { areCertificatesOptional } from "./certificates.ts";
import { Confirmations } from "./confirmations.ts";
import { Credentials } from "./credentials.ts";
import { lacking, unauthenticated } from "./denials.ts";
import { type Identity, identityOf } from "./identity.ts";
import { KeyRefresh } from "./key-refresh.ts";
import { LIST_OBSERVATIONS, Observations } from "./observations.ts";
import { tenantFull } from "./tenant-full.ts";
import { limitedOwners, RequestRates, TokenUses } from "./usage.ts";
import { isOfCluster, limitedRoleOf, rejectionWithoutUsers } from "./without-users.ts";

export type { Identity } from "./identity.ts";

/** How a request counts against rate limits. */
export interface RateOptions {
  /** Exempts the request while these have capacity. It is called only for a user that has a limit. */
  readonly allowances?: (state: AccessState) => readonly Allowance[];
  /** Delays the request by up to this time instead of rejecting it. */
  readonly delayMsMax?: number;
}

interface Decision extends Identity {
  readonly rejection: ConcordError | undefined;
  /** The first access that was denied. */
  readonly missing?: Access | undefined;
}

const NO_USERS: AccessView = new AccessTable();
const ALLOWED: Decision = { actor: undefined, user: undefined, rejection: undefined };

/** Authorizes every request of every API, with everything it accesses. A denial does not reveal what exists. */
export class Authorizer {
  readonly credentials: Credentials;
  readonly confirmations: Confirmations;
  readonly observations = new Observations();
  readonly audit: Auditor;
  readonly keyRefresh: KeyRefresh;
  readonly #node: NodeApi;
  readonly #rates = new RequestRates();
  readonly #uses: TokenUses;
  readonly #mayWaiveCertificates: boolean;
  readonly #requirement: string | undefined;

  /**
   * @param mayWaiveCertificates - this member requires client certificates unless a cluster setting waives them
   * @param requirement - why this member serves only while auth is on, if it does
   */
  constructor(node: NodeApi, mayWaiveCertificates: boolean, audit?: AuditOptions, requirement?: string) {
    this.#requirement = requirement;
    this.#mayWaiveCertificates = mayWaiveCertificates;
    this.#node = node;
    this.credentials = new Credentials(node);
    this.confirmations = new Confirmations(node);
    this.audit = new Auditor(this, node, audit);
    this.keyRefresh = new KeyRefresh(node, this.audit);
    this.#uses = new TokenUses(node);
  }

  /** As far as this member has applied the log. */
  get access(): AccessView {
    return this.#node.accessState()?.access ?? NO_USERS;
  }

  get mode(): AuthMode {
    return this.access.mode;
  }

  /** Set while this member rejects its clients, because it requires auth and its cluster has none. */
  get whyClosed(): string | undefined {
    if (this.#requirement === undefined || this.mode === "on" || this.access === NO_USERS) return undefined;
    return openClusterText(this.#requirement, this.mode);
  }

  /** @throws ConcordError `CONCORD_PERMISSION_DENIED` if this member would reject all clients in that mode */
  checkNewMode(mode: AuthMode): void {
    if (mode === "on" || this.#requirement === undefined) return;
    const why = `this member ${this.#requirement}, so it would reject all clients. Restart the members with --auth=off first`;
    throw new ConcordError("CONCORD_PERMISSION_DENIED", `permission denied: ${why}`);
  }

  /** Whether clients may connect without the certificate that this member requires otherwise. */
  get waivesCertificates(): boolean {
    return this.#mayWaiveCertificates && this.mode === "on" && areCertificatesOptional(this.access);
  }

  /**
   * Admits a request. An allowed request returns synchronously, so the requests of a connection keep their order.
   * Before denying one, this member catches up with the cluster, so a new token or permission works everywhere
   * immediately.
   *
   * @throws ConcordError a denial, `CONCORD_TOO_MANY_REQUESTS`, or `CONCORD_NO_LEADER` if it cannot catch up
   */
  authorize(principal: Principal, accesses: readonly Access[], rate?: RateOptions): Identity | Promise<Identity> {
    const decision = this.#check(principal, accesses);
    const mayBeOutdated =
      this.mode === "on" ||
      ((principal.token !== undefined || this.#requirement !== undefined) && this.access !== NO_USERS);
    if (decision.rejection === undefined || !mayBeOutdated) return this.#admit(principal, accesses, decision, rate);
    return this.confirmations
      .confirm()
      .then(() => this.refreshKeysFor(principal))
      .then(() => this.#admit(principal, accesses, this.#check(principal, accesses), rate));
  }

  /** If the token is a JWT with an unknown key, gives its issuer the chance to download that key. */
  async refreshKeysFor(principal: Principal): Promise<void> {
    await this.keyRefresh.onUnknownKey(this.credentials.jwtOf(principal, this.access).mayHaveNewKeys ?? []);
  }

  /** Returns the identity of a request, without deciding whether it is allowed. */
  identify(principal: Principal, accesses: readonly Access[]): Identity | undefined {
    const state = this.#node.accessState();
    const nowMs = Date.now();
    return state && identityOf(state, this.credentials.actorsOf(principal, state.access, nowMs), accesses, nowMs);
  }

  /** Authorizes against the cluster's current state, for what `apply` cannot recheck, such as membership changes. */
  async authorizeNow(principal: Principal, accesses: readonly Access[], options?: RequestOptions): Promise<void> {
    if (principal.kind === "admin" && principal.token === undefined) return;
    await this.reading(principal, accesses, async () => this.#node.barrier(options));
  }

  /**
   * Rechecks a request that was admitted earlier.
   *
   * @throws ConcordError if this member would deny it now.
   */
  recheck(principal: Principal, accesses: readonly Access[]): Identity {
    return this.#require(principal, this.#check(principal, accesses));
  }

  /** Tests an optional permission of an admitted request. False denies nothing, so it is not counted or audited. */
  may(principal: Principal, access: Access): boolean {
    if (this.mode !== "on") return this.#rejectionWithoutAuth(principal, [access]) === undefined;
    return this.#check(principal, [access]).rejection === undefined;
  }

  mayRead(principal: Principal, range: KeyRange): boolean {
    return this.may(principal, { type: "read", range });
  }

  /** Returns the readable parts of the range, in order, for a request that was admitted to `browse`. */
  readable(principal: Principal, range: KeyRange): readonly KeyRange[] {
    if (this.mayRead(principal, range)) return [range];
    return this.#check(principal, []).permissions?.within("read", range) ?? [];
  }

  /** Returns the tenants in whose prefix the principal may read at least one key. */
  tenantsOf(principal: Principal): Tenant[] {
    const tenants = this.access.all("tenant");
    if (tenants.length === 0 || this.mayRead(principal, ALL_KEYS)) return tenants;
    const { permissions } = this.#check(principal, []);
    return tenants.filter(
      (tenant) => permissions !== undefined && permissions.within("read", rangeOfTenant(tenant)).length > 0,
    );
  }

  /** Authorizes and runs a read. It may bring this member up to date, so permissions are checked again afterwards. */
  reading<T>(
    principal: Principal,
    accesses: readonly Access[],
    read: () => Eventually<T>,
    rate?: RateOptions,
  ): Eventually<T> {
    return after(after(this.authorize(principal, accesses, rate), read), (result) => {
      if (this.mode === "on" || this.#requirement !== undefined) this.recheck(principal, accesses);
      return result;
    });
  }

  /**
   * Authorizes and proposes a write, which `apply` checks again. A denial there means that this member was behind, so
   * it catches up and then either denies the write too or proposes it once more.
   */
  async writing(
    principal: Principal,
    command: Command,
    propose: (identity: Identity) => Promise<Outcome>,
    stepOf?: string,
  ): Promise<Outcome> {
    const accesses = accessesOf(command);
    const admitted = this.authorize(principal, accesses, {
      allowances: (state) => allowancesOf(state, command, principal.queueKey),
    });
    let identity = admitted instanceof Promise ? await admitted : admitted;
    // A renewal has no actor in the log.
    if (identity.otherUsers !== undefined && this.mode === "on" && command.type !== "leaseKeepAlive") {
      const needsRound = identity.isCombined === true;
      const turn = this.confirmations.inOrder(principal.token ?? "", needsRound);
      if (turn !== undefined) await turn;
      if (needsRound) identity = this.#confirmed(principal, accesses);
    }
    const outcome = await this.audit.command(principal, command, propose(identity), stepOf);
    if (outcome.ok) return outcome;
    if (outcome.reason === "tenantFull") {
      // A follower gets the outcome before it has applied the writes that filled the tenant.
      await Promise.allSettled([this.confirmations.confirm()]);
      throw tenantFull(this.#node, command, outcome);
    }
    if (outcome.reason !== "unauthenticated" && outcome.reason !== "permissionDenied") return outcome;
    await this.confirmations.confirm();
    return this.audit.command(principal, command, propose(this.#confirmed(principal, accesses)), stepOf);
  }

  /**
   * Checks a write right after a quorum round. An entry names one user, so a write that needs the permissions of
   * several is decided here and proposed in the member's name (adr/0023).
   */
  #confirmed(principal: Principal, accesses: readonly Access[]): Identity {
    const identity = this.recheck(principal, accesses);
    return identity.isCombined === true ? { ...identity, actor: MEMBER } : identity;
  }

  /** Counts, audits and throws a denial. */
  reject(principal: Principal, user: Identity["user"], missing: Access | undefined, rejection: ConcordError): never {
    this.observations.counts.denied += 1;
    this.audit.rejected(principal, user?.name, missing, rejection);
    throw rejection;
  }

  #check(principal: Principal, accesses: readonly Access[]): Decision {
    // The connection dates from when a token was enough. With auth off, it would have access to all keys.
    if (this.#mayWaiveCertificates && principal.kind === "anonymous" && principal.secure && !this.waivesCertificates)
      return {
        ...ALLOWED,
        rejection: new ConcordError(
          "CONCORD_CREDENTIALS_MISSING",
          "Auth is no longer on, so a client certificate is required; reconnect with one",
        ),
      };
    const state = this.#node.accessState();
    if (state?.access.mode === "on") return this.#checkByUsers(state, principal, accesses);
    const rejection = this.#rejectionWithoutAuth(principal, accesses);
    if (rejection !== undefined) return { ...ALLOWED, rejection, missing: accesses[0] };
    if (state === undefined || (state.access.mode === "off" && principal.token === undefined)) return ALLOWED;
    const { actor, user, permissions, missing } = this.#checkByUsers(state, principal, accesses);
    if (state.access.mode === "observe" && missing !== undefined && accesses !== LIST_OBSERVATIONS) {
      const name = user?.name ?? (principal.kind === "client" ? principal.name : "");
      const all = accesses.filter((each) => permissions === undefined || !state.permits(permissions, each));
      this.observations.wouldDeny(name, principal, missing.type, all);
    }
    return { actor, user, rejection: undefined };
  }

  /** A closed member still reports its status, so that the cause can be found. */
  #rejectionWithoutAuth(principal: Principal, accesses: readonly Access[]): ConcordError | undefined {
    const why = principal.kind === "admin" ? undefined : this.whyClosed;
    if (why === undefined || accesses.every(({ type }) => type === "status" || type === "monitor"))
      return rejectionWithoutUsers(principal, accesses);
    return new ConcordError("CONCORD_PERMISSION_DENIED", `permission denied: ${why}`);
  }

  #checkByUsers(state: AccessState, principal: Principal, accesses: readonly Access[]): Decision {
    if (principal.token === undefined && limitedRoleOf(principal) !== undefined && isOfCluster(principal)) {
      const rejection = rejectionWithoutUsers(principal, accesses);
      return { ...ALLOWED, rejection, missing: rejection && accesses[0] };
    }
    const { access } = state;
    const identity = this.identify(principal, accesses);
    const permissions = identity?.permissions;
    const rejects = access.mode === "on";
    if (identity === undefined || permissions === undefined)
      return {
        ...ALLOWED,
        rejection: rejects
          ? unauthenticated(principal, this.credentials.jwtOf(principal, access).violation)
          : undefined,
        missing: accesses[0],
      };
    const { actor, user, otherUsers, isCombined } = identity;
    const missing = accesses.find((each) => !state.permits(permissions, each));
    const rejection = rejects && missing !== undefined ? lacking(user?.name ?? "", missing, otherUsers) : undefined;
    return { actor, user, permissions, otherUsers, isCombined, rejection, missing };
  }

  #require(principal: Principal, decision: Decision): Identity {
    const { actor, user, missing, rejection } = decision;
    if (rejection !== undefined) this.reject(principal, user, missing, rejection);
    const token = actor?.kind === "token" ? this.access.get("token", actor.id) : undefined;
    if (token !== undefined) this.#uses.note(token, Date.now());
    return decision;
  }

  #admit(
    principal: Principal,
    accesses: readonly Access[],
    decision: Decision,
    rate: RateOptions | undefined,
  ): Identity | Promise<Identity> {
    const { actor } = this.#require(principal, decision);
    if (actor !== undefined && principal.state !== undefined) principal.state.isVerified = true;
    // A request without accesses only authenticates, as when a session connects.
    const isCounted = this.mode === "on" && accesses.length > 0 && !principal.isCounted;
    const delayMs = isCounted ? this.#count(decision, rate) : 0;
    return delayMs === 0 ? decision : setTimeout(delayMs, decision, { ref: false });
  }

  /** @returns how many ms the request must wait */
  #count({ user, otherUsers = [], isCombined }: Identity, { allowances, delayMsMax }: RateOptions = {}): number {
    const state = this.#node.accessState();
    if (user === undefined || state === undefined) return 0;
    const owners = limitedOwners(state.access, isCombined === true ? [user, ...otherUsers] : [user]);
    if (owners.length === 0) return 0;
    const nowMs = performance.now();
    if (this.#rates.exempts(user, allowances?.(state) ?? [], nowMs)) return 0;
    return this.#rates.count(owners, nowMs, delayMsMax);
  }
}
