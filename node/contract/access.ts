/** JSON schemas of users, roles and tokens; the routes are in `api/http/openapi.json`. No response contains a hash. */
import { Type, type Static, type TProperties } from "typebox";
import { TTL_SECONDS_MAX } from "./rest-limits.ts";

const request = <P extends TProperties>(properties: P) => Type.Object(properties, { additionalProperties: false });
const time = (description: string) => Type.String({ description: `${description}; RFC 3339` });

const Names = Type.Array(Type.String());
const Password = Type.String({ minLength: 1, writeOnly: true });
const Epoch = Type.Integer({ minimum: 0, description: "Number of the object's last change, and its ETag" });
const Cursor = Type.Optional(Type.String({ description: "Cursor for the next page; absent on the last page" }));
const ExpiresAt = Type.Optional(time("Absent if it never expires"));

export const Verb = Type.Enum(["read", "write", "delete"]);
export type Verb = Static<typeof Verb>;
export const Capability = Type.Enum(["monitor", "compact", "backup", "operate", "access", "audit"]);
export type Capability = Static<typeof Capability>;
export const AuthMode = Type.Enum(["off", "observe", "on"]);
export type AuthMode = Static<typeof AuthMode>;

/** Unlike a row, a permission has either text or base64, so it can be sent back unchanged. */
export const Permission = request({
  verbs: Type.Array(Verb, { minItems: 1 }),
  key: Type.Optional(Type.String({ contentEncoding: "base64", description: "The key as base64; this or keyText" })),
  keyText: Type.Optional(Type.String({ description: "The key as text; this or key" })),
  rangeEnd: Type.Optional(
    Type.String({ contentEncoding: "base64", description: "End of the range, exclusive; a single zero byte: no end" }),
  ),
  rangeEndText: Type.Optional(Type.String({ description: "rangeEnd as text" })),
  prefix: Type.Optional(Type.Boolean({ description: "Treats the key as a prefix; an empty one means all keys" })),
});
export type Permission = Static<typeof Permission>;

export const LoginRequest = request({ name: Type.String(), password: Type.String({ writeOnly: true }) });
export type LoginRequest = Static<typeof LoginRequest>;
export const LoginAnswer = Type.Object({ token: Type.String(), expiresAt: ExpiresAt });
export type LoginAnswer = Static<typeof LoginAnswer>;

export const PasswordRequest = request({ currentPassword: Password, password: Password });
export type PasswordRequest = Static<typeof PasswordRequest>;

/** The permissions are those that the credential grants while auth is on. */
export const Caller = Type.Object({
  auth: AuthMode,
  user: Type.Optional(Type.String({ description: "Absent if the request proves no stored user" })),
  tokenId: Type.Optional(Type.String({ description: "Id of the API token that was sent" })),
  roles: Names,
  permissions: Type.Array(Permission),
  capabilities: Type.Array(Capability),
  withoutAuth: Type.Optional(
    Type.Object(
      { keys: Type.Boolean({ description: "Whether it may use all keys" }), capabilities: Type.Array(Capability) },
      { description: "While auth is not on: what the caller may do instead" },
    ),
  ),
});
export type Caller = Static<typeof Caller>;

export const UserRequest = request({
  roles: Names,
  subjects: Type.Optional(
    Type.Array(Type.String(), { description: "`<issuer>:<subject>`: JWTs with one of these prove this user" }),
  ),
  password: Type.Optional(Type.Union([Password, Type.Null()], { description: "Absent: unchanged; null: none" })),
  disabled: Type.Optional(Type.Boolean({ default: false })),
  requestsPerSecond: Type.Optional(
    Type.Integer({ minimum: 0, default: 0, description: "At each member; 0: no limit" }),
  ),
});
export type UserRequest = Static<typeof UserRequest>;
export const UserInfo = Type.Object({
  name: Type.String(),
  roles: Names,
  subjects: Names,
  hasPassword: Type.Boolean(),
  disabled: Type.Boolean(),
  requestsPerSecond: Type.Integer(),
  epoch: Epoch,
});
export type UserInfo = Static<typeof UserInfo>;
export const UserPage = Type.Object({ items: Type.Array(UserInfo), cursor: Cursor });

export const RoleRequest = request({
  permissions: Type.Optional(Type.Array(Permission)),
  capabilities: Type.Optional(Type.Array(Capability)),
});
export type RoleRequest = Static<typeof RoleRequest>;
export const RoleInfo = Type.Object({
  name: Type.String(),
  permissions: Type.Array(Permission),
  capabilities: Type.Array(Capability),
  epoch: Epoch,
});
export type RoleInfo = Static<typeof RoleInfo>;
export const RolePage = Type.Object({ items: Type.Array(RoleInfo), cursor: Cursor });

const limit = (what: string) => Type.Integer({ minimum: 0, description: `${what}; 0: no limit` });
const TenantLimits = Type.Object({
  keys: limit("Keys under the prefix"),
  bytes: limit("Of these keys, their uncompressed values and their content types, without history"),
  requestsPerSecond: limit("Of all users of the tenant together, at each member"),
  historyBytes: Type.Optional(
    limit("Bytes of old versions and deletes, as stored. A request that omits it keeps the current limit"),
  ),
});

export const TenantRequest = request({
  prefix: Type.String({ minLength: 1, description: "As text. It cannot change, nor overlap that of another tenant" }),
  limits: Type.Optional(request(Type.Partial(TenantLimits).properties)),
});
export type TenantRequest = Static<typeof TenantRequest>;
export const TenantInfo = Type.Object({
  name: Type.String(),
  prefix: Type.String(),
  limits: TenantLimits,
  usage: Type.Object({
    keys: Type.Integer(),
    bytes: Type.Integer(),
    historyBytes: Type.Optional(Type.Integer({ description: "At this member; older releases do not report it" })),
  }),
  epoch: Epoch,
});
export type TenantInfo = Static<typeof TenantInfo>;
export const TenantPage = Type.Object({ items: Type.Array(TenantInfo), cursor: Cursor });

const seconds = (minimum: number, description: string) =>
  Type.Integer({ minimum, maximum: TTL_SECONDS_MAX, description });
const TokenRoles = Type.Optional(
  Type.Array(Type.String(), { description: "Only these of the user's roles count; absent: all of them" }),
);

export const TokenRequest = request({
  user: Type.Optional(Type.String({ description: "Default: the caller" })),
  roles: TokenRoles,
  description: Type.Optional(Type.String()),
  ttlSeconds: Type.Optional(seconds(1, "Default: it never expires")),
  token: Type.Optional(
    Type.String({
      writeOnly: true,
      description:
        "An earlier token to make valid again, as after a restore; needs the capability `access`. Default: a new one",
    }),
  ),
});
export type TokenRequest = Static<typeof TokenRequest>;
export const RotateRequest = request({
  overlapSeconds: seconds(0, "How long the old token stays valid at most; 0 revokes it now"),
  ttlSeconds: Type.Optional(seconds(1, "Of the new token; default: the lifetime of the old one")),
});
export type RotateRequest = Static<typeof RotateRequest>;
export const TokenInfo = Type.Object({
  id: Type.String({ description: "The part of the token behind cnc_; it is no secret" }),
  user: Type.String(),
  roles: TokenRoles,
  description: Type.String(),
  initial: Type.Boolean({ description: "Root's first token, which ends when root gets another credential" }),
  createdAt: time("When it was created"),
  expiresAt: ExpiresAt,
  lastUsedOn: Type.Optional(Type.String({ description: "The day in UTC, YYYY-MM-DD; absent if it was never used" })),
  epoch: Epoch,
});
export type TokenInfo = Static<typeof TokenInfo>;
export const TokenPage = Type.Object({ items: Type.Array(TokenInfo), cursor: Cursor });
export const CreatedToken = Type.Object({
  token: Type.String({ description: "The secret. It is shown only this once" }),
  ...TokenInfo.properties,
});
export type CreatedToken = Static<typeof CreatedToken>;

export const CertificateRules = Type.Object({
  user: Type.Optional(
    Type.String({
      pattern: "^[\\w.@:-]{1,256}$",
      description:
        "The user of client certificates that have none of their own. If it is missing, it is created with all keys and `compact`; a missing root is created too. Absent: unchanged",
    }),
  ),
  optional: Type.Boolean({
    description: "While auth is on, members with --cluster-uid accept clients without a certificate",
  }),
});
export type CertificateRules = Static<typeof CertificateRules>;

export const AuthRequest = request({
  mode: AuthMode,
  certificates: Type.Optional(request(CertificateRules.properties)),
  force: Type.Optional(Type.Boolean({ description: "Turns auth on although root has neither a password nor a token" })),
});
export type AuthRequest = Static<typeof AuthRequest>;
export const AuthStatus = Type.Object({ mode: AuthMode });
export type AuthStatus = Static<typeof AuthStatus>;

/** Requests of one kind that succeeded, but would be rejected with auth on. */
export const Observation = Type.Object({
  user: Type.String({ description: "Empty without a valid credential" }),
  address: Type.String(),
  client: Type.Optional(
    Type.String({ description: "The first 100 characters of the User-Agent, which is not verified" }),
  ),
  operation: Type.String(),
  administrative: Type.Optional(
    Type.Boolean({ description: "Concord's own command line or console showed the status, or managed access" }),
  ),
  permissions: Type.Optional(
    Type.Array(Permission, {
      description: "Up to 10 missing permissions; keys in one folder are merged into a prefix",
    }),
  ),
  morePermissions: Type.Optional(Type.Boolean({ description: "The requests needed more permissions than are listed" })),
  count: Type.Integer(),
  lastAt: time("When the last one came"),
});
export type Observation = Static<typeof Observation>;
export const ObservationsAnswer = Type.Object({ observations: Type.Array(Observation) });

export const CanAnswer = Type.Object({
  allowed: Type.Boolean(),
  roles: Type.Array(Type.String(), { description: "The roles that allow it, alone or together; empty if refused" }),
  disabled: Type.Boolean({ description: "The user is disabled, and may do nothing" }),
});
export type CanAnswer = Static<typeof CanAnswer>;

export const MachineVersionAnswer = Type.Object({ machineVersion: Type.Integer() });
export type MachineVersionAnswer = Static<typeof MachineVersionAnswer>;
