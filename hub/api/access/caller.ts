export const VERBS = ["read", "write", "delete"] as const;
export type Verb = (typeof VERBS)[number];

/**
 * What a route requires: a verb on its person, `admin` (to read for GET, otherwise to write), or `token` (any verb on
 * its person, but not with a person's token).
 */
export type Permission = Verb | "admin" | "token";

/** An authenticated client. */
export interface Caller {
  /** The Concord user of an application. */
  readonly user?: string | undefined;
  /** The only history that a person's token opens. */
  readonly person?: string;
  /** Identifies the token in the audit log. It is not a secret. */
  readonly tokenId?: string | undefined;
  /** When a person's token expires, in Unix milliseconds. */
  readonly expiresAtMs?: number;
  /** @param key - `person/<name>` or `admin`, without the hub's prefix */
  may(verb: Verb, key: string): boolean;
}

export const ADMIN_KEY = "admin";
export const personKey = (person: string): string => `person/${person}`;
