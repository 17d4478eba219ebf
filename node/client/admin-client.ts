import { Readable } from "node:stream";
import { MachineVersionAnswer } from "../contract/access.ts";
import {
  AlarmsAnswer,
  HashAnswer,
  MembersAnswer,
  MemberStatus,
  RestoreAnswer,
  TransferAnswer,
  type AddLearnerRequest,
  type GrantRequest,
  type RestoreRequest,
} from "../contract/admin.ts";
import { AuditPage, type AuditQuery } from "../contract/audit.ts";
import { ConcordError } from "../../common/errors.ts";
import { StoreStatus } from "../contract/rest.ts";
import { unconfirmedBackup } from "../contract/unconfirmed-backup.ts";
import { AccessClient } from "./access-client.ts";
import { change, type JsonCaller, jsonCaller, post } from "./admin-call.ts";
import { HttpConnection, type Call, type CallOptions, type ConnectionOptions } from "./http-connection.ts";
import { looksLikeId, memberIdOrGiven, membersOf } from "./members.ts";
import { textOf } from "./store/checks.ts";

/** This allows for the largest store over a slow network. */
const RESTORE_TIMEOUT_MS = 3_600_000;
const UNKNOWN_MEMBER: readonly string[] = ["CONCORD_MEMBER_NOT_FOUND", "CONCORD_BAD_LEADER_TRANSFEREE"];

/**
 * A client for one member's admin API. Methods reject only with a ConcordError: the member's own code, or
 * `CONCORD_UNREACHABLE`, `CONCORD_TIMEOUT` (reads) or `CONCORD_OUTCOME_UNKNOWN` (changes). Nothing is retried; check
 * `status()` and then repeat the change if necessary. A member is given by its ID or its name.
 *
 * @example
 * ```ts
 * import { AdminClient, clientTlsFromFiles } from "concord-kv/client";
 *
 * const tls = clientTlsFromFiles({ ca: "ca.crt", cert: "tls.crt", key: "tls.key" });
 * const admin = new AdminClient("https://demo-m1-0.demo-peers.default.svc:2379", { tls });
 * const { state, clusterId } = await admin.status();
 * ```
 */
export class AdminClient {
  /** Manages users, roles, tokens and the auth mode. */
  readonly access: AccessClient;
  readonly #connection: HttpConnection;
  readonly #json: JsonCaller;

  constructor(url: string, options: ConnectionOptions = {}) {
    this.#connection = new HttpConnection(url, options);
    this.#json = jsonCaller(this.#connection);
    this.access = new AccessClient(this.#json);
  }

  get url(): string {
    return this.#connection.url;
  }

  status(options?: CallOptions): Promise<MemberStatus> {
    return this.#json(MemberStatus, { method: "GET", path: "/admin/v1/status" }, options);
  }

  /** Returns the status of the member and its cluster that any client may read. */
  storeStatus(options?: CallOptions): Promise<StoreStatus> {
    return this.#json(StoreStatus, { method: "GET", path: "/api/v1/status" }, options);
  }

  /** Bootstraps a cluster at this waiting member. Fails with `CONCORD_ALREADY_FOUNDED` if it is in a cluster. */
  grant(request: GrantRequest, options?: CallOptions): Promise<MemberStatus> {
    return this.#json(MemberStatus, post("/admin/v1/grant", request), change(options));
  }

  /**
   * Bootstraps a cluster from a backup at this waiting member.
   *
   * @param snapshot - a stream in the format that `snapshot()` returns
   * @throws ConcordError `CONCORD_ALREADY_FOUNDED`, or `CONCORD_INVALID_ARGUMENT` if the request is for a different
   * member or the backup is incomplete.
   */
  restore(request: RestoreRequest, snapshot: AsyncIterable<Uint8Array>, options?: CallOptions): Promise<RestoreAnswer> {
    const { backupEnd, ...parameters } = request;
    const query = new URLSearchParams(
      Object.entries(parameters).flatMap(([name, value]): [string, string][] =>
        value === undefined ? [] : [[name, String(value)]],
      ),
    );
    const call: Call = {
      method: "POST",
      path: `/admin/v1/restore?${query.toString()}`,
      headers: {
        "content-type": "application/octet-stream",
        ...(backupEnd !== undefined && { "concord-backup-end": String(backupEnd) }),
      },
      body: Readable.from(snapshot, { objectMode: false }),
    };
    return this.#json(RestoreAnswer, call, { timeoutMs: RESTORE_TIMEOUT_MS, ...options });
  }

  /** Adds the waiting member at `peerUrls` as a learner. Any member accepts this request. */
  addLearner(request: AddLearnerRequest, options?: CallOptions): Promise<MembersAnswer> {
    return this.#json(MembersAnswer, post("/admin/v1/members", request), change(options));
  }

  /** Promotes a learner to a voter. Fails with the retryable `CONCORD_LEARNER_NOT_READY` until it has caught up. */
  promote(member: string, options?: CallOptions): Promise<MembersAnswer> {
    return this.#withId(member, options, (id) =>
      this.#json(MembersAnswer, post(`/admin/v1/members/${id}/promote`), change(options)),
    );
  }

  remove(member: string, options?: CallOptions): Promise<MembersAnswer> {
    return this.#withId(member, options, (id) =>
      this.#json(MembersAnswer, { method: "DELETE", path: `/admin/v1/members/${id}` }, change(options)),
    );
  }

  /**
   * Transfers leadership.
   *
   * @param to - a member; if empty, the most up-to-date voter is chosen
   */
  transfer(to = "", options?: CallOptions): Promise<TransferAnswer> {
    const transfer = (id: string): Promise<TransferAnswer> =>
      this.#json(TransferAnswer, post("/admin/v1/transfer", { to: id }), change(options));
    return to === "" ? transfer(to) : this.#withId(to, options, transfer);
  }

  /**
   * Finalizes an upgrade by raising the machine version, after which older releases cannot run the cluster.
   *
   * @throws ConcordError `CONCORD_MEMBERS_TOO_OLD` that names a member to upgrade first.
   */
  raiseVersion(options?: CallOptions): Promise<MachineVersionAnswer> {
    return this.#json(MachineVersionAnswer, post("/admin/v1/raise-version"), change(options));
  }

  alarms(options?: CallOptions): Promise<AlarmsAnswer> {
    return this.#json(AlarmsAnswer, { method: "GET", path: "/admin/v1/alarms" }, options);
  }

  /**
   * Clears a member's alarm. A member does this itself once it has free space, so use it for one that no longer
   * responds. A member that is still full raises its alarm again.
   *
   * @param member - if empty, the alarms of all members are cleared
   */
  async disarm(member = "", options?: CallOptions): Promise<AlarmsAnswer> {
    // A member does not reject an unknown ID here, so the lookup has to come first.
    const query =
      member === "" ? "" : `?memberId=${memberIdOrGiven(await membersOf(this, options), textOf("member", member))}`;
    return this.#json(AlarmsAnswer, { method: "DELETE", path: `/admin/v1/alarms${query}` }, change(options));
  }

  /**
   * Discards the history before a revision.
   *
   * @throws ConcordError `CONCORD_COMPACTED` if it is already compacted, or `CONCORD_FUTURE_REVISION`.
   */
  async compact(revision: number, options?: CallOptions): Promise<void> {
    await this.#connection.call(post("/api/v1/compact", { revision }), change(options));
  }

  /**
   * Hashes the member's data at `options.revision`, or by default at its newest revision. With `options.memberId`, it
   * returns the hash of that member instead.
   *
   * @throws ConcordError `CONCORD_COMPACTED` or `CONCORD_FUTURE_REVISION`.
   */
  hash(options: CallOptions & { readonly revision?: number; readonly memberId?: string } = {}): Promise<HashAnswer> {
    const { revision, memberId, ...rest } = options;
    const member = memberId === undefined ? "" : `/members/${encodeURIComponent(memberId)}`;
    const query = revision === undefined ? "" : `?revision=${revision}`;
    return this.#json(HashAnswer, { method: "GET", path: `/admin/v1${member}/hash${query}` }, change(rest));
  }

  /**
   * Reads a page of this member's audit log.
   *
   * @throws ConcordError `CONCORD_NOT_FOUND` if the log is written to standard output.
   */
  audit(query: AuditQuery = {}, options?: CallOptions): Promise<AuditPage> {
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const text = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
    return this.#json(AuditPage, { method: "GET", path: `/admin/v1/audit${text === "" ? "" : "?"}${text}` }, options);
  }

  /**
   * Streams a snapshot that includes every write that was acknowledged before the call, or fails. Read the stream to
   * its end or destroy it. Its frames carry their own checksums.
   *
   * @param options - with `stale`, a member without a quorum sends the data that it has. With `diverged`, so does a
   * member that has stopped serving in a conflict.
   */
  async snapshot(
    options: CallOptions & { readonly stale?: boolean; readonly diverged?: boolean } = {},
  ): Promise<Readable> {
    const { stale = false, diverged = false, ...rest } = options;
    const open = (query: string): Promise<Readable> =>
      this.#connection.stream({ method: "GET", path: `/admin/v1/snapshot${query}` }, rest);
    if (diverged) return open("?diverged=true");
    try {
      return await open(`?stale=${stale}`);
    } catch (error) {
      // A member of 0.7.0 rejects the parameter, and does not ask a quorum itself.
      if (!ConcordError.is(error) || error.code !== "CONCORD_INVALID_ARGUMENT") throw error;
    }
    if (!stale) await this.#confirmQuorum(rest);
    return open("");
  }

  /** The readiness probe makes a linearizable read, and needs no permission. */
  async #confirmQuorum(options: CallOptions): Promise<void> {
    try {
      await this.#connection.call({ method: "GET", path: "/readyz?exclude=indexes" }, options);
    } catch (error) {
      if (!ConcordError.is(error) || error.details["status"] !== 503) throw error;
      const { details } = error;
      throw unconfirmedBackup(new ConcordError("CONCORD_NO_LEADER", `${this.url} is not ready`, { details }));
    }
  }

  /**
   * Streams the log entries after an index, and then follows new entries until you destroy the stream. The format is
   * defined in `codec/log-stream.ts`.
   *
   * @param options - with `uncommitted`, the stream has all of this member's entries and then ends. Use it to recover a
   * cluster that has lost its majority. With `readings`, the member adds its clocks to the marks.
   * @throws ConcordError `CONCORD_COMPACTED` if the member has discarded the entry that follows `after`.
   */
  log(
    after: number,
    options: CallOptions & { readonly uncommitted?: boolean; readonly readings?: boolean } = {},
  ): Promise<Readable> {
    const { uncommitted = false, readings = false, ...rest } = options;
    const path = `/admin/v1/log?after=${after}${uncommitted ? "&uncommitted=true" : ""}`;
    return this.#connection.stream(
      { method: "GET", path, headers: readings ? { "concord-clock-readings": "1" } : {} },
      rest,
    );
  }

  /** An ID needs no lookup, so a name that looks like one is resolved only after it was rejected as an ID. */
  async #withId<T>(member: string, options: CallOptions | undefined, call: (id: string) => Promise<T>): Promise<T> {
    if (!looksLikeId(textOf("member", member))) return call(memberIdOrGiven(await membersOf(this, options), member));
    try {
      return await call(member);
    } catch (error) {
      if (!ConcordError.is(error) || !UNKNOWN_MEMBER.includes(error.code)) throw error;
      const id = await membersOf(this, options)
        .then((list) => memberIdOrGiven(list, member))
        .catch(() => member);
      if (id === member) throw error;
      return call(id);
    }
  }

  /** Closes the connections, and rejects the requests in flight and all later ones. */
  close(): Promise<void> {
    return this.#connection.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
