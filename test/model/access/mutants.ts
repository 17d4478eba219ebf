import type { SourceChange } from "../../simulation/mutation.ts";

function mutant(name: string, file: string, find: string, replace: string): SourceChange {
  return { name, file: `node/machine/access/${file}.ts`, find, replace };
}

/** Broken variants of the product, by the property that must find them. */
export const MUTANTS = {
  decisions: [
    mutant(
      "the old row needs no read",
      "accesses",
      "operation.previous || operation.ignoreValue",
      "operation.ignoreValue",
    ),
    mutant("a TTL needs no delete", "accesses", " || operation.ttlMs !== undefined", ""),
    mutant("a touch needs no delete", "accesses", "operation.ttlMs !== 0", "false"),
    mutant("any lease takes a key", "accesses", "into.push(owning(operation.lease))", ""),
    mutant("compares are free", "accesses", "of operation.compares", "of []"),
    mutant("the other branch is free", "accesses", "of operation.failure", "of []"),
    mutant("only the first key counts", "rights", "isSingleKey(range) || !endsBefore(allowed, range)", "true"),
    mutant("ranges do not add up", "rights", "from = allowed.rangeEnd;", "return false;"),
    mutant(
      "a range includes its end",
      "rights",
      "(key, range.rangeEnd) < 0) return range;",
      "(key, range.rangeEnd) < 0) return range; else if (compareBytes(key, range.rangeEnd) === 0) return ALL_KEYS;",
    ),
    mutant("a union mixes verbs", "rights", "(role) => role[verb]", "(role) => role.read"),
    mutant("a hull does not grow", "rights", "? b.rangeEnd : a.rangeEnd", "? a.rangeEnd : a.rangeEnd"),
    mutant("a lease forgets its old keys", "permits", "bounds.ranges.forEach(include)", ""),
    mutant("a lease misses new keys", "permits", " && bounds.attachedSince.size === 0", ""),
    mutant("an entry needs no actor", "permits", 'mode !== "on"', 'mode !== "on" || actor === undefined'),
    mutant("disabling does nothing", "table", " || user.disabled", ""),
    mutant("logins never end", "table", "actor.loginId !== user.loginId", "false"),
    mutant("tokens expire late", "table", "expiresMs <= nowMs", "expiresMs < nowMs"),
    mutant("a token keeps lost roles", "table", "granted.has(role)", "true"),
    mutant("tokens outlive their user", "apply", "of table.tokensOf(name)", "of []"),
    mutant("grants outlive their role", "apply", "roles.size === 0", "true"),
    mutant("root can lose its role", "apply", " && root.roles.includes(ROOT)", ""),
  ],
  delegation: [
    mutant("anybody can be replaced", "delegation", " && isWithin(old)", ""),
    mutant("anything can be given", "delegation", " && isWithin(next)", ""),
    mutant("everybody administers", "delegation", 'rights.has("access") && ', ""),
    mutant("settings are free", "delegation", "[ROOT_RIGHTS]", "[]"),
    mutant("users choose their roles", "delegation", " && haveSameRights(old, next)", ""),
    mutant("users take over tokens", "delegation", "both.every(", "both.some("),
    mutant("a token rewrites itself", "delegation", " && next === undefined", ""),
    mutant("capabilities are free", "rights", "this.has(capability)", "true"),
  ],
  reloading: [
    mutant("a lease remembers a decision", "permits", "rights.covers(verb, range)", "true"),
    mutant("a change leaves its page clean", "table", "stamp: this.#writes", "stamp: 1"),
    mutant("a deleted setting stays in force", "table", 'this.#mode = "off"', ""),
  ],
};
