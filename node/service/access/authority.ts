import { ConcordError } from "../../contract/errors.ts";
import { type Access, accessesOf } from "../../machine/access/accesses.ts";
import type { Actor, AuthMode, StoredOf } from "../../machine/access/objects.ts";
import type { Rights } from "../../machine/access/rights.ts";
import { AccessTable, type AccessView } from "../../machine/access/table.ts";
import { tenantOfUser } from "../../machine/access/tenants.ts";
import type { Command, KeyRange, Outcome } from "../../machine/commands.ts";
import type { AccessState, NodeApi, RequestOptions } from "../../runtime/node-api.ts";
import { type AuditOptions, Auditor } from "../audit/auditor.ts";
import type { Principal } from "../principal.ts";
import { areCertificatesOptional } from "./certificates.ts";
import { Confirmations } from "./confirmations.ts";
import { Credentials } from "./credentials.ts";
import { lacking, unproven } from "./denials.ts";
import { Observations } from "./observations.ts";
import { RequestRates, TokenUses } from "./usage.ts";
import { isOfCluster, limitedRoleOf, refusalWithoutUsers } from "./without-users.ts";

/** Whom a principal proves. Administrators' certificates have an actor and no user. */
export interface Identity {
  readonly actor: Actor | undefined;
  readonly user: StoredOf<"user"> | undefined;
}

interface Verdict extends Identity {
  readonly refusal: ConcordError | undefined;
  /** The first access that was refused. */
  readonly missing?: Access | undefined;
  /** Those by which it was decided, if it was by a user's. */
  readonly rights?: Rights;
}

const NO_USERS: AccessView = new AccessTable();
const ALLOWED: Verdict = { actor: undefined, user: undefined, refusal: undefined };

/** Every request of every door passes here, with everything it touches. A refusal does not say whether any of it exists. */
export class Authority {
  readonly credentials: Credentials;
  readonly confirmations: Confirmations;
  readonly observations = new Observations();
  readonly audit: Auditor;
  readonly #node: NodeApi;
  readonly #rates = new RequestRates();
  readonly #uses: TokenUses;
  readonly #mayWaiveCertificates: boolean;

  /** @param mayWaiveCertificates - this member requires client certificates, unless the cluster says otherwise */
  constructor(node: NodeApi, mayWaiveCertificates: boolean, audit?: AuditOptions) {
    this.#mayWaiveCertificates = mayWaiveCertificates;
    this.#node = node;
    this.credentials = new Credentials(node);
    this.confirmations = new Confirmations(node);
    this.audit = new Auditor(this, audit);
    this.#uses = new TokenUses(node);
  }

  /** As far as this member has applied the log. */
  get access(): AccessView {
    return this.#node.accessState()?.access ?? NO_USERS;
  }

  get mode(): AuthMode {
    return this.access.mode;
  }

  /** Whether clients may connect without the certificate that this member requires otherwise. */
  get waivesCertificates(): boolean {
    return this.#mayWaiveCertificates && this.mode === "on" && areCertificatesOptional(this.access);
  }

  /**
   * Admits a request. What is allowed gets its answer at once, so the requests of a connection keep their order. Before
   * one is refused, this member catches up with the cluster: a new token or permission works everywhere immediately.
   *
   * @throws ConcordError a refusal, `CONCORD_TOO_MANY_REQUESTS`, or `CONCORD_NO_LEADER` if it cannot catch up
   */
  authorize(principal: Principal, accesses: readonly Access[]): Identity | Promise<Identity> {
    const verdict = this.#judge(principal, accesses);
    const mayBeOutdated = this.mode === "on" || (principal.token !== undefined && this.access !== NO_USERS);
    if (verdict.refusal === undefined || !mayBeOutdated) return this.#admit(principal, verdict);
    return this.confirmations.confirm().then(() => this.#admit(principal, this.#judge(principal, accesses)));
  }

  /** For what `apply` cannot check again, such as membership changes: decides by the cluster's current state. */
  async authorizeNow(principal: Principal, accesses: readonly Access[], options?: RequestOptions): Promise<void> {
    if (principal.kind === "admin" && principal.token === undefined) return;
    await this.reading(principal, accesses, async () => this.#node.barrier(options));
  }

  /** For a request that was admitted earlier. @throws ConcordError when this member would refuse it now. */
  recheck(principal: Principal, accesses: readonly Access[]): Identity {
    return this.#require(principal, this.#judge(principal, accesses));
  }

  /** For a request that was admitted, and may show more to some. A "no" refuses nothing, so it is not counted or audited. */
  may(principal: Principal, access: Access): boolean {
    if (this.mode !== "on") return refusalWithoutUsers(principal, [access]) === undefined;
    return this.#judge(principal, [access]).refusal === undefined;
  }

  mayRead(principal: Principal, range: KeyRange): boolean {
    return this.may(principal, { type: "read", range });
  }

  /** For a request that was admitted to `browse`: the parts of the range that it may read, in order. */
  readable(principal: Principal, range: KeyRange): readonly KeyRange[] {
    if (this.mayRead(principal, range)) return [range];
    return this.#judge(principal, []).rights?.within("read", range) ?? [];
  }

  /** A read may bring this member up to date, so its result is handed out by the rights that hold afterwards. */
  async reading<T>(principal: Principal, accesses: readonly Access[], read: () => Promise<T>): Promise<T> {
    const admitted = this.authorize(principal, accesses);
    if (admitted instanceof Promise) await admitted;
    const result = await read();
    if (this.mode === "on") this.recheck(principal, accesses);
    return result;
  }

  /** `apply` decides again. If it refuses, this member was behind: it catches up, and refuses too or proposes once more. */
  async writing(
    principal: Principal,
    command: Command,
    propose: (identity: Identity) => Promise<Outcome>,
    stepOf?: string,
  ): Promise<Outcome> {
    const accesses = accessesOf(command);
    const admitted = this.authorize(principal, accesses);
    const identity = admitted instanceof Promise ? await admitted : admitted;
    const outcome = await this.audit.command(principal, command, propose(identity), stepOf);
    if (outcome.ok || (outcome.reason !== "unauthenticated" && outcome.reason !== "permissionDenied")) return outcome;
    await this.confirmations.confirm();
    return this.audit.command(principal, command, propose(this.recheck(principal, accesses)), stepOf);
  }

  /** Counts a refusal, records it, and throws it. */
  refuse(principal: Principal, user: Identity["user"], missing: Access | undefined, refusal: ConcordError): never {
    this.observations.counts.denied += 1;
    this.audit.refused(principal, user?.name, missing, refusal);
    throw refusal;
  }

  #judge(principal: Principal, accesses: readonly Access[]): Verdict {
    // Its connection is from a time when a token was enough. With auth off it would have all keys.
    if (this.#mayWaiveCertificates && principal.kind === "anonymous" && principal.secure && !this.waivesCertificates)
      return {
        ...ALLOWED,
        refusal: new ConcordError("CONCORD_CREDENTIALS_MISSING", "A client certificate is required now"),
      };
    const state = this.#node.accessState();
    if (state?.access.mode === "on") return this.#judgeByUsers(state, principal, accesses);
    const refusal = refusalWithoutUsers(principal, accesses);
    if (refusal !== undefined) return { ...ALLOWED, refusal, missing: accesses[0] };
    if (state === undefined || (state.access.mode === "off" && principal.token === undefined)) return ALLOWED;
    const { actor, user, missing } = this.#judgeByUsers(state, principal, accesses);
    if (state.access.mode === "observe" && missing !== undefined) {
      const name = user?.name ?? (principal.kind === "client" ? principal.name : "");
      this.observations.wouldDeny(name, principal.address ?? "", missing.type);
    }
    return { actor, user, refusal: undefined };
  }

  #judgeByUsers(state: AccessState, principal: Principal, accesses: readonly Access[]): Verdict {
    if (principal.token === undefined && limitedRoleOf(principal) !== undefined && isOfCluster(principal)) {
      const refusal = refusalWithoutUsers(principal, accesses);
      return { ...ALLOWED, refusal, missing: refusal && accesses[0] };
    }
    const { access } = state;
    const nowMs = Date.now();
    const actor = this.credentials.actorOf(principal, access, nowMs);
    const rights = actor === undefined ? undefined : access.rightsOf(actor, nowMs);
    const refuses = access.mode === "on";
    if (actor === undefined || rights === undefined)
      return {
        ...ALLOWED,
        refusal: refuses ? unproven(principal, this.credentials.flawOf(principal, access)) : undefined,
        missing: accesses[0],
      };
    const user = access.userOf(actor, nowMs);
    const missing = accesses.find((each) => !state.permits(rights, each));
    const refusal = refuses && missing !== undefined ? lacking(user?.name ?? "", missing) : undefined;
    return { actor, user, refusal, missing, rights };
  }

  #require(principal: Principal, verdict: Verdict): Identity {
    if (verdict.refusal === undefined) return verdict;
    return this.refuse(principal, verdict.user, verdict.missing, verdict.refusal);
  }

  #admit(principal: Principal, verdict: Verdict): Identity {
    const { actor, user } = this.#require(principal, verdict);
    if (actor !== undefined && principal.place !== undefined) principal.place.isProven = true;
    if (user === undefined) return verdict;
    const tenant = tenantOfUser(this.access, user.name);
    if ((user.requestsPerSecond > 0 || tenant !== undefined) && this.mode === "on" && !principal.isCounted)
      this.#rates.count(user, performance.now(), tenant);
    const token = actor?.kind === "token" ? this.access.get("token", actor.id) : undefined;
    if (token !== undefined) this.#uses.note(token, Date.now());
    return verdict;
  }
}
