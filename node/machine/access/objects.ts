/** Users, roles and tokens: what the cluster stores about who may do what, and the commands that change it. */
import type { KeyRange } from "../commands.ts";

/** The first machine version that has any of this. */
export const ACCESS_VERSION = 2;
/** The role that has all rights, stored or not, and the user that must have it while auth is on. */
export const ROOT = "root";
/** The setting whose value is an `AuthMode`. */
export const AUTH_SETTING = "auth";
/** The setting that names the user of all client certificates that have none of their own. */
export const CERTIFICATE_USER_SETTING = "certificateUser";

// The place in these two lists is stored: append only.
export const VERBS = ["read", "write", "delete"] as const;
export const CAPABILITIES = ["monitor", "compact", "backup", "operate", "access", "audit"] as const;
export const AUTH_MODES = ["off", "observe", "on"] as const;

export type Verb = (typeof VERBS)[number];
/** A right that concerns no particular key. */
export type Capability = (typeof CAPABILITIES)[number];
export type AuthMode = (typeof AUTH_MODES)[number];

export interface Permission extends KeyRange {
  readonly verbs: readonly Verb[];
}

export interface Role {
  readonly kind: "role";
  readonly name: string;
  readonly permissions: readonly Permission[];
  readonly capabilities: readonly Capability[];
}

export interface User {
  readonly kind: "user";
  readonly name: string;
  readonly roles: readonly string[];
  /** `<issuer>:<subject>`: a JWT with one of these proves this user. No two users share one. */
  readonly subjects: readonly string[];
  /** In the PHC string format; empty for a user without a password. */
  readonly passwordHash: string;
  /** Random, and part of every login token of this user. Replacing it ends them all. */
  readonly loginId: string;
  readonly disabled: boolean;
  /** At each member; 0 = no limit. */
  readonly requestsPerSecond: number;
}

/** An API token. Times are unix ms. */
export interface Token {
  readonly kind: "token";
  /** Its id, which is no secret. */
  readonly name: string;
  readonly user: string;
  /** Of its user's roles only these count. Undefined: all. */
  readonly roles: readonly string[] | undefined;
  /** SHA-256 of the whole token, in hex digits. */
  readonly hash: string;
  readonly description: string;
  /** A member wrote it to a file, so that root can get in before it has another credential. */
  readonly initial: boolean;
  readonly createdMs: number;
  /** 0 = never. */
  readonly expiresMs: number;
  /** The start of that day in UTC; 0 = never. */
  readonly lastUsedMs: number;
}

/** See tenants.ts for what belongs to it. */
export interface Tenant {
  readonly kind: "tenant";
  readonly name: string;
  readonly prefix: string;
  /** 0 = no limit. The requests are those of all its users, at each member. */
  readonly limits: { readonly keys: number; readonly bytes: number; readonly requestsPerSecond: number };
}

export interface Setting {
  readonly kind: "setting";
  readonly name: string;
  readonly value: string;
}

/** Somebody whose JWTs are accepted. */
export interface Issuer {
  readonly kind: "issuer";
  readonly name: string;
  /** JSON that only doors read, so that a new algorithm needs no new machine version. */
  readonly definition: string;
}

/** The public keys with which login tokens of a member are verified, the newest first. */
export interface LoginKeys {
  readonly kind: "loginKeys";
  /** The member's id. */
  readonly name: string;
  readonly keys: readonly string[];
}

/** What administrators change. */
export type AccessObject = Role | User | Token | Setting | Issuer | Tenant;

/** `epoch`: of the change that made it what it is. */
export type Stored<T = AccessObject | LoginKeys> = T & { readonly epoch: number };
export type Kind = Stored["kind"];
export type StoredOf<K extends Kind> = Extract<Stored, { readonly kind: K }>;

/** Applied as a whole. A user's tokens are deleted with it, and a deleted role is taken from its users. */
export interface AccessChange {
  readonly puts: readonly AccessObject[];
  readonly deletes: readonly Pick<AccessObject, "kind" | "name">[];
}

export type AccessCommand =
  /** `epoch`: of the state from which the change was computed. It is refused if another one came first. */
  | ({ readonly type: "access"; readonly epoch: number } & AccessChange)
  | { readonly type: "loginKey"; readonly member: string; readonly publicKey: string }
  | { readonly type: "tokensUsed"; readonly ids: readonly string[] };

/** In whose name a command is applied. A door has verified the proof; whether it still holds is decided by the state. */
export type Actor =
  /** Has all rights: a member itself, the program that embeds it, or an administrator's certificate. */
  | { readonly kind: "member" }
  | { readonly kind: "certificate"; readonly user: string }
  | { readonly kind: "login"; readonly user: string; readonly loginId: string }
  /** `issuerEpoch`: of the issuer whose key has verified the JWT. */
  | { readonly kind: "subject"; readonly user: string; readonly subject: string; readonly issuerEpoch: number }
  | { readonly kind: "token"; readonly id: string };

/** The name of the issuer in one of `User.subjects`. */
export function issuerOf(subject: string): string {
  return subject.slice(0, subject.indexOf(":"));
}

export const MEMBER: Actor = { kind: "member" };
