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
  key: Type.Optional(
    Type.String({ contentEncoding: "base64", description: "The key as base64; set either this or keyText" }),
  ),
  keyText: Type.Optional(Type.String({ description: "The key as text; set either this or key" })),
  rangeEnd: Type.Optional(
    Type.String({
      contentEncoding: "base64",
      description: "End of the range, exclusive; a single zero byte means unbounded",
    }),
  ),
  rangeEndText: Type.Optional(Type.String({ description: "rangeEnd as text" })),
  prefix: Type.Optional(Type.Boolean({ description: "Treats the key as a prefix; an empty one means all keys" })),
});
export type Permission = Static<typeof Permission>;

export const LoginRequest = request({
  name: Type.String(),
  password: Type.String({ writeOnly: true }),
  signInKey: Type.Optional(
    Type.String({
      description:
        "A key that ends with `/sign-in`, for an application that logs its own users in. Only users whose role names " +
        "exactly this key are accepted. If the caller is local or may write the key, it must limit the attempts itself",
    }),
  ),
});
export type LoginRequest = Static<typeof LoginRequest>;
export const LoginAnswer = Type.Object({ token: Type.String(), expiresAt: ExpiresAt });
export type LoginAnswer = Static<typeof LoginAnswer>;

export const PasswordRequest = request({ currentPassword: Password, password: Password });
export type PasswordRequest = Static<typeof PasswordRequest>;

/** The permissions are those that the credential grants while auth is on. */
export const Caller = Type.Object({
  auth: AuthMode,
  user: Type.Optional(Type.String({ description: "Absent if the request is not authenticated as a stored user" })),
  tokenId: Type.Optional(Type.String({ description: "Id of the API token that was sent" })),
  roles: Names,
  permissions: Type.Array(Permission),
  capabilities: Type.Array(Capability),
  withoutAuth: Type.Optional(
    Type.Object(
      {
        keys: Type.Boolean({ description: "Whether the caller may access all keys" }),
        capabilities: Type.Array(Capability),
      },
      { description: "What the caller may do while auth is not on. It then replaces `permissions` and `capabilities`" },
    ),
  ),
});
export type Caller = Static<typeof Caller>;

export const UserRequest = request({
  roles: Names,
  subjects: Type.Optional(
    Type.Array(Type.String(), {
      description: "Entries of the form `<issuer>:<subject>`; a matching JWT authenticates as this user",
    }),
  ),
  password: Type.Optional(
    Type.Union([Password, Type.Null()], { description: "Omit to keep the current password; null removes it" }),
  ),
  disabled: Type.Optional(Type.Boolean({ default: false })),
  requestsPerSecond: Type.Optional(
    Type.Integer({ minimum: 0, default: 0, description: "Rate limit at each member; 0 means no limit" }),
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

const limit = (what: string) => Type.Integer({ minimum: 0, description: `${what}; 0 means no limit` });
const TenantLimits = Type.Object({
  keys: limit("Number of keys under the prefix"),
  bytes: limit("Total size of the keys, uncompressed values and content types, excluding history"),
  requestsPerSecond: limit("Combined request rate of the tenant's users, at each member"),
  historyBytes: Type.Optional(
    limit("Stored size of old versions and deletes. A request that omits it keeps the current limit"),
  ),
});

export const TenantRequest = request({
  prefix: Type.String({
    minLength: 1,
    description: "The key prefix as text. It cannot be changed, and must not overlap another tenant's prefix",
  }),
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
    historyBytes: Type.Optional(Type.Integer({ description: "Measured at this member" })),
  }),
  epoch: Epoch,
});
export type TenantInfo = Static<typeof TenantInfo>;
export const TenantPage = Type.Object({ items: Type.Array(TenantInfo), cursor: Cursor });

const seconds = (minimum: number, description: string) =>
  Type.Integer({ minimum, maximum: TTL_SECONDS_MAX, description });
const TokenRoles = Type.Optional(
  Type.Array(Type.String(), {
    description: "Restricts the token to these roles of the user. Default: all of the user's roles",
  }),
);

export const TokenRequest = request({
  user: Type.Optional(Type.String({ description: "The owner of the token. Default: the caller" })),
  roles: TokenRoles,
  description: Type.Optional(Type.String()),
  ttlSeconds: Type.Optional(seconds(1, "Lifetime of the token. Default: it never expires")),
  token: Type.Optional(
    Type.String({
      writeOnly: true,
      description:
        "An earlier token to reinstate, for example after a restore; requires the `access` capability. Default: a new token",
    }),
  ),
});
export type TokenRequest = Static<typeof TokenRequest>;
export const RotateRequest = request({
  overlapSeconds: seconds(0, "Maximum time for which the old token stays valid; 0 revokes it immediately"),
  ttlSeconds: Type.Optional(seconds(1, "Lifetime of the new token. Default: the same as the old token's")),
});
export type RotateRequest = Static<typeof RotateRequest>;
export const TokenInfo = Type.Object({
  id: Type.String({ description: "The part of the token after cnc_; it is not secret" }),
  user: Type.String(),
  roles: TokenRoles,
  description: Type.String(),
  initial: Type.Boolean({
    description: "Whether this is root's initial token, which is revoked when root gets another credential",
  }),
  createdAt: time("Creation time"),
  expiresAt: ExpiresAt,
  lastUsedOn: Type.Optional(
    Type.String({ description: "Date of the last use in UTC, YYYY-MM-DD; absent if it was never used" }),
  ),
  epoch: Epoch,
});
export type TokenInfo = Static<typeof TokenInfo>;
export const TokenPage = Type.Object({ items: Type.Array(TokenInfo), cursor: Cursor });
export const CreatedToken = Type.Object({
  token: Type.String({ description: "The secret. It is shown only once" }),
  ...TokenInfo.properties,
});
export type CreatedToken = Static<typeof CreatedToken>;

export const CertificateRules = Type.Object({
  user: Type.Optional(
    Type.String({
      pattern: "^[\\w.@:-]{1,256}$",
      description:
        "The default user for client certificates that match no user. If it does not exist, it is created with access to all keys and `compact`; a missing root is created too. Omit to keep the current value",
    }),
  ),
  optional: Type.Boolean({
    description: "While auth is on, members with --cluster-uid accept clients without a certificate",
  }),
});
export type CertificateRules = Static<typeof CertificateRules>;

export const RejectUnknown = Type.Optional(
  Type.Boolean({ description: "Sets the default user to `concord:nobody`, which means none. `user` is still created" }),
);

export const AuthRequest = request({
  mode: AuthMode,
  certificates: Type.Optional(request({ ...CertificateRules.properties, rejectUnknown: RejectUnknown })),
  force: Type.Optional(Type.Boolean({ description: "Enables auth even if root has neither a password nor a token" })),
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
    Type.Boolean({
      description: "Whether the requests came from Concord's own CLI or console, to show the status or manage access",
    }),
  ),
  permissions: Type.Optional(
    Type.Array(Permission, {
      description: "Up to 10 missing permissions; keys in one folder are merged into a prefix",
    }),
  ),
  morePermissions: Type.Optional(Type.Boolean({ description: "The requests needed more permissions than are listed" })),
  count: Type.Integer(),
  lastAt: time("Time of the last request"),
});
export type Observation = Static<typeof Observation>;
export const ObservationsAnswer = Type.Object({ observations: Type.Array(Observation) });

export const CanAnswer = Type.Object({
  allowed: Type.Boolean(),
  roles: Type.Array(Type.String(), { description: "The roles that allow it, alone or together; empty if denied" }),
  disabled: Type.Boolean({ description: "Whether the user is disabled, which denies everything" }),
});
export type CanAnswer = Static<typeof CanAnswer>;

export const MachineVersionAnswer = Type.Object({ machineVersion: Type.Integer() });
export type MachineVersionAnswer = Static<typeof MachineVersionAnswer>;
