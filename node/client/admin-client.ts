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
import { ConcordError } from "../contract/errors.ts";
import { StoreStatus } from "../contract/rest.ts";
import { AccessClient } from "./access-client.ts";
import { change, type JsonCaller, jsonCaller, post } from "./admin-call.ts";
import { HttpConnection, type Call, type CallOptions, type ConnectionOptions } from "./http-connection.ts";

/** For the largest store over a slow line. */
const RESTORE_TIMEOUT_MS = 3_600_000;

/**
 * The admin door of one member. All methods reject with ConcordError only: the member's own code, or
 * `CONCORD_UNREACHABLE`, `CONCORD_TIMEOUT` (reads), `CONCORD_OUTCOME_UNKNOWN` (changes). Nothing is retried: every change
 * can be repeated after a look at `status()`.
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
  /** Users, roles, tokens, and whether auth is on. */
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

  /** What every client may know of the member and its cluster. */
  storeStatus(options?: CallOptions): Promise<StoreStatus> {
    return this.#json(StoreStatus, { method: "GET", path: "/api/v1/status" }, options);
  }

  /** Founds the cluster at this waiting member. `CONCORD_ALREADY_FOUNDED` when it belongs to a cluster. */
  grant(request: GrantRequest, options?: CallOptions): Promise<MemberStatus> {
    return this.#json(MemberStatus, post("/admin/v1/grant", request), change(options));
  }

  /**
   * Founds a cluster at this waiting member with the data of a backup.
   *
   * @param snapshot - as `snapshot()` gives it
   * @throws ConcordError `CONCORD_ALREADY_FOUNDED`; `CONCORD_INVALID_ARGUMENT` for another member than the one meant, and for
   * a backup that is not whole
   */
  restore(request: RestoreRequest, snapshot: AsyncIterable<Uint8Array>, options?: CallOptions): Promise<RestoreAnswer> {
    const query = new URLSearchParams(
      Object.entries(request).map(([name, value]): [string, string] => [name, String(value)]),
    );
    const call: Call = {
      method: "POST",
      path: `/admin/v1/restore?${query.toString()}`,
      headers: { "content-type": "application/octet-stream" },
      body: Readable.from(snapshot, { objectMode: false }),
    };
    return this.#json(RestoreAnswer, call, { timeoutMs: RESTORE_TIMEOUT_MS, ...options });
  }

  /** Adds the waiting member at `peerUrls` as a learner; any member takes the request. */
  addLearner(request: AddLearnerRequest, options?: CallOptions): Promise<MembersAnswer> {
    return this.#json(MembersAnswer, post("/admin/v1/members", request), change(options));
  }

  /** `CONCORD_LEARNER_NOT_READY` (retryable) until the learner has caught up. */
  async promote(id: string, options?: CallOptions): Promise<MembersAnswer> {
    return this.#json(MembersAnswer, post(`${memberPath(id)}/promote`), change(options));
  }

  async remove(id: string, options?: CallOptions): Promise<MembersAnswer> {
    return this.#json(MembersAnswer, { method: "DELETE", path: memberPath(id) }, change(options));
  }

  /** Hands leadership over. @param to - Raft id; empty: the voter that is furthest. */
  transfer(to = "", options?: CallOptions): Promise<TransferAnswer> {
    return this.#json(TransferAnswer, post("/admin/v1/transfer", { to }), change(options));
  }

  /** Ends the way back to older releases. `CONCORD_MEMBERS_TOO_OLD` names a member that has to be upgraded first. */
  raiseVersion(options?: CallOptions): Promise<MachineVersionAnswer> {
    return this.#json(MachineVersionAnswer, post("/admin/v1/raise-version"), change(options));
  }

  alarms(options?: CallOptions): Promise<AlarmsAnswer> {
    return this.#json(AlarmsAnswer, { method: "GET", path: "/admin/v1/alarms" }, options);
  }

  /**
   * Lowers the alarm of a member, which it does by itself once it has room: for one that does not answer any more. A member
   * that is full sets its alarm again.
   *
   * @param memberId - empty: of all members
   */
  async disarm(memberId = "", options?: CallOptions): Promise<AlarmsAnswer> {
    const query = memberId === "" ? "" : `?memberId=${encodeURIComponent(memberId)}`;
    try {
      return await this.#json(AlarmsAnswer, { method: "DELETE", path: `/admin/v1/alarms${query}` }, change(options));
    } catch (error) {
      if (memberId !== "" || !ConcordError.is(error) || error.code !== "CONCORD_NOT_FOUND") throw error;
      // A member of an older version, which an operator may meet, takes it at etcd's door alone.
      const request = { action: "DEACTIVATE", memberID: "0", alarm: "NOSPACE" };
      await this.#connection.call(post("/v3/maintenance/alarm", request), change(options));
      return { alarms: [] };
    }
  }

  /**
   * Drops the history before a revision.
   *
   * @throws ConcordError `CONCORD_COMPACTED` when it is dropped already, `CONCORD_FUTURE_REVISION`
   */
  async compact(revision: number, options?: CallOptions): Promise<void> {
    await this.#connection.call(post("/api/v1/compact", { revision }), change(options));
  }

  /**
   * @param options - `revision`: of the data as it was then; without it, the newest that the member has
   * @throws ConcordError `CONCORD_COMPACTED`, `CONCORD_FUTURE_REVISION`
   */
  hash(options: CallOptions & { readonly revision?: number } = {}): Promise<HashAnswer> {
    const { revision, ...rest } = options;
    const query = revision === undefined ? "" : `?revision=${revision}`;
    return this.#json(HashAnswer, { method: "GET", path: `/admin/v1/hash${query}` }, change(rest));
  }

  /** A page of this member's audit log. @throws ConcordError `CONCORD_NOT_FOUND` when that goes to standard output */
  audit(query: AuditQuery = {}, options?: CallOptions): Promise<AuditPage> {
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const text = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
    return this.#json(AuditPage, { method: "GET", path: `/admin/v1/audit${text === "" ? "" : "?"}${text}` }, options);
  }

  /** The snapshot as it comes. Read it to the end or destroy it; the frames inside carry their own checksums. */
  snapshot(options?: CallOptions): Promise<Readable> {
    return this.#connection.stream({ method: "GET", path: "/admin/v1/snapshot" }, options);
  }

  /**
   * What was written behind an entry of the log, and what is written from then on: it has no end of its own
   * (codec/log-stream.ts). Destroy it to end it.
   *
   * @param options - `uncommitted`: all that this member's log holds, and then an end; for one whose cluster is lost
   *
   * @throws ConcordError `CONCORD_COMPACTED` when this member has let go of the entry behind `after`
   */
  log(after: number, options: CallOptions & { readonly uncommitted?: boolean } = {}): Promise<Readable> {
    const { uncommitted = false, ...rest } = options;
    const path = `/admin/v1/log?after=${after}${uncommitted ? "&uncommitted=true" : ""}`;
    return this.#connection.stream({ method: "GET", path }, rest);
  }

  /** Ends the connections; what is under way is rejected. */
  close(): Promise<void> {
    return this.#connection.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/** The member checks the id. Anything but a word is rejected here, because a proxy could resolve it to another route. */
function memberPath(id: string): string {
  if (/^\w+$/.test(id)) return `/admin/v1/members/${id}`;
  throw new ConcordError(
    "CONCORD_INVALID_ARGUMENT",
    `The member id is ${JSON.stringify(id)}, expected 16 hex digits, as in the members of status()`,
  );
}
