import type { KeptToken } from "../api/v1alpha1/records.ts";

/**
 * A GitOps tool deletes a cluster and its users in any order. A user's token is revoked at once, but it returns if the
 * cluster is deleted within this time too.
 */
export const TOGETHER_MS = 60_000;

export interface KeptUser {
  readonly uid: string;
  /** Absent if they were not observed, and null if the user has none that work. */
  readonly tokens?: KeptToken["tokens"] | null;
}

export interface KeptTokensInput {
  /** The stored tokens, by the name of their user. */
  readonly kept: Readonly<Record<string, KeptToken>>;
  /** UID of the current ConcordCluster. */
  readonly objectUid: string;
  readonly users: ReadonlyMap<string, KeptUser>;
  /** Whether a user of the earlier ConcordCluster may still be applied again. */
  readonly isAwaited: (username: string) => boolean;
}

/** Returns the tokens to keep for a later adoption of the cluster (adr/0006). */
export function planKeptTokens(input: KeptTokensInput, now: number): Record<string, KeptToken> {
  const { kept, objectUid, users, isAwaited } = input;
  const next = (name: string): KeptToken | undefined => {
    const user = users.get(name);
    const before = Object.hasOwn(kept, name) ? kept[name] : undefined;
    if (user?.tokens === null) return undefined;
    if (user?.tokens !== undefined) return { objectUID: objectUid, userUID: user.uid, tokens: user.tokens };
    if (before === undefined) return undefined;
    if (before.objectUID !== objectUid) return user !== undefined || isAwaited(name) ? before : undefined;
    if (before.userUID === user?.uid) return before;
    const { deletedAt = now } = before;
    return now < deletedAt + TOGETHER_MS ? { ...before, deletedAt } : undefined;
  };
  const names = new Set([...Object.keys(kept), ...users.keys()]);
  return Object.fromEntries(
    [...names].flatMap((name) => {
      const token = next(name);
      return token === undefined ? [] : [[name, token]];
    }),
  );
}
