import { Type, type Static } from "typebox";
import { AuthMode, CertificateRules, RejectUnknown } from "./access.ts";
import { Health } from "./health/health.ts";

/**
 * The admin API, served on the client port under `/admin/v1`. While auth is not on, it requires a certificate with the
 * URI SAN `concord://<cluster-uid>/role/admin` or, without TLS, a local connection. Bodies are JSON; errors are
 * `application/problem+json` with a `code`. The routes are in `api/http/openapi.json`.
 */
export const MemberInfo = Type.Object({
  id: Type.String({ pattern: "^[0-9a-f]{16}$", description: "Raft id, 16 hex digits" }),
  name: Type.String(),
  peerUrls: Type.Array(Type.String()),
  clientUrls: Type.Array(Type.String()),
  learner: Type.Boolean(),
});
export type MemberInfo = Static<typeof MemberInfo>;

const Fingerprint = Type.String({ pattern: "^[0-9a-f]{64}$", description: "SHA-256 of a certificate's DER form, hex" });

/** The most recently loaded certificates of a member's client or peer side, which new connections use. */
export const TlsStatus = Type.Object({
  certificate: Fingerprint,
  trusted: Type.Array(Fingerprint, {
    description: "Trusted certificate authorities; empty if none is configured",
  }),
});
export type TlsStatus = Static<typeof TlsStatus>;

export const MemberStatus = Type.Object({
  /**
   * `waiting`: empty disk, belongs to no cluster. `founding`: not all initial members vote yet. `recovering`: catching
   * up after damage or a snapshot.
   */
  state: Type.Union([
    Type.Literal("waiting"),
    Type.Literal("founding"),
    Type.Literal("running"),
    Type.Literal("recovering"),
    Type.Literal("removed"),
    Type.Literal("failed"),
  ]),
  id: Type.String({ description: "Raft id, 16 hex digits" }),
  name: Type.String(),
  clusterId: Type.String({ description: "16 hex digits, empty while waiting" }),
  clusterUid: Type.String(),
  version: Type.String({ description: "Version of Concord" }),
  /**
   * Like `members`, this reflects the configuration that this member has applied; the leader's may be newer. It is also
   * `learner` while that configuration does not contain this member.
   */
  role: Type.Union([
    Type.Literal("follower"),
    Type.Literal("preCandidate"),
    Type.Literal("candidate"),
    Type.Literal("leader"),
    Type.Literal("learner"),
  ]),
  leaderId: Type.String({ description: "Empty when no leader is known" }),
  term: Type.Integer(),
  commitIndex: Type.Integer(),
  appliedIndex: Type.Integer(),
  revision: Type.Integer(),
  compactRevision: Type.Integer(),
  members: Type.Array(
    Type.Object({
      ...MemberInfo.properties,
      /** Only known at the leader; elsewhere -1, false and false. */
      matchIndex: Type.Integer(),
      active: Type.Boolean(),
      caughtUp: Type.Boolean(),
    }),
  ),
  machineVersion: Type.Integer(),
  databaseBytes: Type.Integer(),
  alarms: Type.Array(Type.String()),
  certificateNotAfter: Type.String({ description: "Expiry of the server certificate, RFC 3339; empty without TLS" }),
  /** The remaining fields are optional so that `concord status` and the operator can name a member that is too old. */
  departedIds: Type.Optional(
    Type.Array(Type.String(), {
      description: "The last members that the cluster removed by itself, to repair or replace them",
    }),
  ),
  configHash: Type.Optional(
    Type.String({
      description: "SHA-256 of the raw bytes of the configuration file in effect, hex; empty without a file",
    }),
  ),
  /** A side without TLS is left out. */
  tls: Type.Optional(Type.Object({ client: Type.Optional(TlsStatus), peer: Type.Optional(TlsStatus) })),
  lastLogIndex: Type.Optional(Type.Integer({ description: "Index of the last log entry, committed or not" })),
  lastLogTerm: Type.Optional(
    Type.Integer({ description: "Term of the last log entry; the log with the higher term is more up to date" }),
  ),
  quotaBytes: Type.Optional(Type.Integer({ description: "Size in bytes above which writes are rejected" })),
  health: Type.Optional(Health),
  machineVersionMax: Type.Optional(
    Type.Integer({ description: "The newest machine version that this member supports" }),
  ),
  auth: Type.Optional(
    Type.Object({
      mode: AuthMode,
      certificates: CertificateRules,
      unknownNames: Type.Optional(
        Type.Array(Type.String(), {
          description: "Up to 20 common names that have used the default user at this member",
        }),
      ),
    }),
  ),
  manualIssuers: Type.Optional(Type.Array(Type.String(), { description: "JWT issuers whose keys are not refreshed" })),
});
export type MemberStatus = Static<typeof MemberStatus>;

export const GrantRequest = Type.Object(
  {
    clusterId: Type.String({ pattern: "^[0-9a-f]{16}$" }),
    clusterUid: Type.String({ maxLength: 128 }),
    /** No client write is accepted before this many members vote. */
    size: Type.Integer({ minimum: 1, maximum: 9 }),
    /** Must match the member's own name, or the grant is rejected. */
    memberName: Type.String(),
    /** Applies from the cluster's first entry. Only members whose status has `auth` accept it. */
    auth: Type.Optional(
      Type.Object(
        {
          mode: AuthMode,
          certificates: Type.Object(
            { ...Type.Required(CertificateRules).properties, rejectUnknown: RejectUnknown },
            { additionalProperties: false },
          ),
        },
        { additionalProperties: false },
      ),
    ),
  },
  { additionalProperties: false },
);
export type GrantRequest = Static<typeof GrantRequest>;

/** Query parameters for bootstrapping a cluster on a waiting member from a backup, which is the request body. */
export interface RestoreRequest extends Omit<GrantRequest, "auth"> {
  /** The Raft id that the member reports. It is generated with the data directory, so a wiped member has a new one. */
  readonly memberId: string;
  /** Added to every revision, and history is dropped; 0 keeps both. By default, it is derived from the time. */
  readonly revisionBump?: number | undefined;
  /** Drops all API tokens and passwords of the backup. @default false */
  readonly newCredentials?: boolean;
  /** The newest revision of the continuous backup that the state comes from. */
  readonly backupEnd?: number | undefined;
}

export const AccessSummary = Type.Object(
  { auth: AuthMode, users: Type.Integer(), passwords: Type.Integer(), tokens: Type.Integer() },
  { description: "Whether auth is on, and the number of users, passwords and API tokens" },
);
export type AccessSummary = Static<typeof AccessSummary>;

/** Releases without users leave `access` out. */
export const RestoreAnswer = Type.Object({ ...MemberStatus.properties, access: Type.Optional(AccessSummary) });
export type RestoreAnswer = Static<typeof RestoreAnswer>;

/**
 * The leader queries the member at `peerUrls` for its Raft id and adds it as a learner. The member must be empty and
 * have this name.
 */
export const AddLearnerRequest = Type.Object(
  {
    name: Type.String({ minLength: 1, maxLength: 253 }),
    peerUrls: Type.Array(Type.String(), { minItems: 1, maxItems: 8 }),
  },
  { additionalProperties: false },
);
export type AddLearnerRequest = Static<typeof AddLearnerRequest>;

export const MembersAnswer = Type.Object({ members: Type.Array(MemberInfo) });
export type MembersAnswer = Static<typeof MembersAnswer>;

/** Active alarms. The cluster rejects writes while there is one. */
export const AlarmsAnswer = Type.Object({
  alarms: Type.Array(
    Type.Object({
      memberId: Type.String({ description: "Raft id, 16 hex digits" }),
      memberName: Type.String(),
      alarm: Type.Enum(["noSpace"]),
    }),
  ),
});
export type AlarmsAnswer = Static<typeof AlarmsAnswer>;

export const TransferRequest = Type.Object(
  {
    /** A Raft id, or empty for the most up-to-date voter. */
    to: Type.String({ pattern: "^([0-9a-f]{16})?$" }),
  },
  { additionalProperties: false },
);
export type TransferRequest = Static<typeof TransferRequest>;

export const TransferAnswer = Type.Object({ leaderId: Type.String() });
export type TransferAnswer = Static<typeof TransferAnswer>;

/** A hash of the keys at a revision, as if compacted there, which is equal on all members. */
export const HashAnswer = Type.Object({
  revision: Type.Integer(),
  compactRevision: Type.Integer({
    description: "The revision at which the member's history is compacted; -1 if it was never compacted",
  }),
  hashedFrom: Type.Optional(
    Type.Integer({
      description: "The oldest revision that the hash covers; compare only hashes that agree on it",
    }),
  ),
  hash: Type.String(),
});
export type HashAnswer = Static<typeof HashAnswer>;
