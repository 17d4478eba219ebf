export const VERBS = ["read", "write", "delete"] as const;
export type Verb = (typeof VERBS)[number];

/**
 * A route requires a verb on its person, or one of these:
 * - `admin`: to read the key `admin` for GET, and otherwise to write it.
 * - `token`: any verb on its person, but not with a person's token.
 * - `send`: to write each account in the body, which the handler checks with `Access.checkAccounts`.
 * - `readAll`: to read every person.
 */
export type Permission = Verb | "admin" | "token" | "send" | "readAll";

/** An authenticated client. */
export interface Caller {
  /** The Concord user of an application. */
  readonly user?: string | undefined;
  /** The only history to which a person's token grants access. */
  readonly person?: string;
  /** Identifies the token in the audit log. It is not a secret. */
  readonly tokenId?: string | undefined;
  /** The expiry of a person's token, in Unix milliseconds. */
  readonly expiresAtMs?: number;
  /** Whether the caller may read every person, including those who have no history yet. */
  readonly readsAll?: boolean;
  /** @param key - `person/<name>`, `account/<name>` or `admin`, without the hub's prefix */
  may(verb: Verb, key: string): boolean;
}

export const ADMIN_KEY = "admin";
export const accountKey = (account: string): string => `account/${account}`;
export const personKey = (person: string): string => `person/${person}`;
