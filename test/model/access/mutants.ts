import type { SourceChange } from "../../support/mutant.ts";

function mutant(name: string, file: string, find: string, replace: string): SourceChange {
  return { name, file: `node/machine/access/${file}.ts`, find, replace };
}

/** Deliberate bugs, grouped by the property that must detect them. */
export const MUTANTS = {
  decisions: [
    mutant(
      "the previous value needs no read",
      "accesses",
      "operation.previous || operation.ignoreValue",
      "operation.ignoreValue",
    ),
    mutant("an add needs no read", "accesses", ', { type: "read", range });', ");"),
    mutant("an add needs no write", "accesses", '{ type: "write", range }, ', ""),
    mutant("a TTL needs no delete", "accesses", " || operation.ttlMs !== undefined", ""),
    mutant("a touch needs no delete", "accesses", "operation.ttlMs !== 0", "false"),
    mutant("any lease accepts a key", "accesses", "into.push(owning(operation.lease))", ""),
    mutant("comparisons are unchecked", "accesses", "of operation.compares", "of []"),
    mutant("the failure branch is unchecked", "accesses", "of operation.failure", "of []"),
    mutant("only the first key counts", "permissions", "isSingleKey(range) || !endsBefore(allowed, range)", "true"),
    mutant("adjacent ranges are not combined", "permissions", "from = allowed.rangeEnd;", "return false;"),
    mutant(
      "a range includes its end",
      "permissions",
      "(key, range.rangeEnd) < 0) return range;",
      "(key, range.rangeEnd) < 0) return range; else if (compareBytes(key, range.rangeEnd) === 0) return ALL_KEYS;",
    ),
    mutant("a union mixes verbs", "permissions", "(role) => role[verb]", "(role) => role.read"),
    mutant("a hull does not grow", "permissions", "? b.rangeEnd : a.rangeEnd", "? a.rangeEnd : a.rangeEnd"),
    mutant("a lease forgets its old keys", "permits", "bounds.ranges.forEach(include)", ""),
    mutant("a lease misses new keys", "permits", " && bounds.attachedSince.size === 0", ""),
    mutant("an entry needs no actor", "permits", 'mode !== "on"', 'mode !== "on" || actor === undefined'),
    mutant("disabling does nothing", "table", " || user.disabled", ""),
    mutant("logins are never invalidated", "table", "actor.loginId !== user.loginId", "false"),
    mutant("tokens expire late", "table", "expiresMs <= nowMs", "expiresMs < nowMs"),
    mutant("a token keeps lost roles", "table", "granted.has(role)", "true"),
    mutant("tokens outlive their user", "apply", "of table.tokensOf(name)", "of []"),
    mutant("grants outlive their role", "apply", "roles.size === 0", "true"),
    mutant("root can lose its role", "apply", " && root.roles.includes(ROOT)", ""),
  ],
  delegation: [
    mutant("any user can be replaced", "delegation", " && isWithin(old)", ""),
    mutant("anything can be granted", "delegation", " && isWithin(next)", ""),
    mutant("every user is an administrator", "delegation", "administers(old, next) && ", ""),
    mutant("settings are unchecked", "delegation", "[ROOT_PERMISSIONS]", "[]"),
    mutant("users choose their roles", "delegation", " && haveSamePermissions(old, next)", ""),
    mutant("users take over tokens", "delegation", "both.every((object) => object", "both.some((object) => object"),
    mutant("a token rewrites itself", "delegation", " && next === undefined", ""),
    mutant("capabilities are unchecked", "permissions", "this.has(capability)", "true"),
  ],
  delegationInTenant: [
    mutant("access is never limited", "delegation", "if (permissions.manages())", 'if (permissions.has("access"))'),
    mutant("any tenant can be managed", "delegation", " || !permissions.manages(tenant.name)", ""),
    mutant("foreign roles are granted", "delegation", "(tenantOfName(role) ?? role) !== tenant.name", "false"),
    mutant(
      "an administrator's permissions can be granted outside the tenant",
      "delegation",
      "every(isInside)",
      "every(() => true)",
    ),
    mutant("tenants choose subjects", "delegation", 'next?.kind === "user" && !areSame', "false && !areSame"),
    mutant("foreign objects are replaced", "delegation", "both.every(isOf", "both.some(isOf"),
  ],
  limits: [
    mutant(
      "the limit itself is rejected",
      "tenant-limits",
      "after[what] <= limits[what]",
      "after[what] < limits[what]",
    ),
    mutant("a full tenant cannot overwrite", "tenant-limits", "growth[what] <= 0", "growth[what] < 0"),
    mutant("an overwrite counts in full", "tenant-limits", "usageOfVersion(store, version)", "NO_USAGE"),
    mutant("a kept value counts as empty", "tenant-limits", " || operation.ignoreValue", ""),
    mutant("an add is free", "tenant-limits", 'operation.type !== "add" && ', ""),
    mutant("an add forgets the content type", "tenant-limits", " + typeLength", ""),
    mutant("puts do not add up", "tenant-limits", "growths.get(account) ?? ", ""),
    mutant("deletes free no space", "tenant-limits", "of deleted", "of []"),
    mutant(
      "a key is deleted twice",
      "tenant-limits",
      "??= merged(",
      "??= ((all) => all.flatMap((one) => merged([one])))(",
    ),
    mutant("deletes elsewhere free space", "tenant-limits", "? account.key : key", "? key : key"),
    mutant("a put counts as compressed", "tenant-limits", "plainLength(value)", "value.length"),
    mutant("existing keys are free", "ledger", "set(account.tenant, usage)", "set(account.tenant, NO_USAGE)"),
    mutant("a prefix includes its end", "ledger", "(account.rangeEnd) < 0", "(account.rangeEnd) <= 0"),
    mutant("readers see half a write", "ledger", "this.#staged.set(", "this.#committed.set("),
  ],
  reloading: [
    mutant("a lease caches a decision", "permits", "permissions.covers(verb, range)", "true"),
    mutant("a change leaves its page clean", "table", "stamp: this.#writes", "stamp: 1"),
    mutant("a deleted setting stays in force", "table", 'this.#mode = "off"', ""),
  ],
};
