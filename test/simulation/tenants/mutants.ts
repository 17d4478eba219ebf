import type { Mutant } from "../mutants.ts";
import { TENANTS } from "../settings.ts";

const LIMITS = "node/machine/access/tenant-limits.ts";

const MUTANTS: readonly Omit<Mutant, "settings">[] = [
  {
    name: "tenant-usage-not-loaded",
    file: "node/machine/pages/loader.ts",
    find: "store.access.ledger.open(account, count);",
    replace: "store.access.ledger.open(account, { ...count, usage: { keys: 0, bytes: 0 } });",
    why: "A member forgets the tenants' usage when it restarts or installs a snapshot",
    seed: 1,
  },
  {
    name: "deleted-tenant-keeps-account",
    file: "node/machine/access/apply.ts",
    find: `    if (kind === "tenant") table.ledger.close(name);\n`,
    replace: "",
    why: "The limits of a deleted tenant still apply, but only at members that have not restarted",
    seed: 11,
  },
  {
    name: "quota-ignores-deletes",
    file: LIMITS,
    find: "if (!fits(store, account, rest)) return true;",
    replace: "if (rest !== undefined) return true;",
    why: "A full tenant cannot replace one key with another in a transaction",
    seed: 1,
  },
  {
    name: "quota-counts-compressed-bytes",
    file: LIMITS,
    find: "(compressed ? plainLength(value) : value.length)",
    replace: "value.length",
    why: "A compressed value lets a tenant exceed its quota",
    seed: 2,
  },
  {
    name: "quota-rejects-claims",
    file: "node/machine/queue-steps.ts",
    find: "return !isCompletion(operation) && passesAlarm(store, operation);",
    replace: "return false;",
    why: "Under machine version 3, workers cannot empty a full tenant",
    seed: 1,
  },
  {
    name: "version-2-admits-claims",
    file: "node/machine/queue-steps.ts",
    find: "store.machineVersion >= TYPED_STATE_VERSION && isAffordable(",
    replace: "isAffordable(",
    why: "Before the raise, a member applies a claim that machine version 2 rejects",
    seed: 1,
  },
  {
    name: "history-not-released",
    file: "node/machine/access/ledger.ts",
    find: "this.historyBytesOf(tenant) - historyBytesOfVersion(rows, version)",
    replace: "this.historyBytesOf(tenant)",
    why: "A compaction does not free a tenant's history",
    seed: 1,
  },
  {
    name: "history-limit-rejects-retries",
    file: "node/runtime/space/tenant-admission.ts",
    find: "costs.isRetry(idempotency) || costs.isAffordable(command, mayRepeat",
    replace: "costs.isAffordable(command, mayRepeat",
    also: {
      file: "node/runtime/space/tenant-admission.ts",
      find: "else if (costs.isRetry(proposal.idempotency)) {",
      replace: "else if (costs === undefined) {",
    },
    why: "The retry of a write that was applied is reported as failed",
    seed: 3,
  },
];

export const TENANT_MUTANTS: readonly Mutant[] = MUTANTS.map((mutant) => ({ ...mutant, settings: TENANTS }));
