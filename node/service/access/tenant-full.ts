import { ConcordError } from "../../../common/errors.ts";
import { sizeText } from "../../contract/health/space.ts";
import type { Usage } from "../../machine/access/ledger.ts";
import type { Tenant } from "../../machine/access/objects.ts";
import type { Command, Outcome } from "../../machine/commands.ts";
import type { NodeApi, NodeInfo } from "../../runtime/node-api.ts";
import { historyExcess } from "../../runtime/space/tenant-history.ts";

/**
 * Names the limit that rejected a write. The outcome's format has no field for it, so it is derived from this member's
 * state. The text is general if that state has changed meanwhile.
 */
export function tenantFull(
  node: NodeApi,
  command: Command,
  { revision, compactRevision }: Extract<Outcome, { readonly ok: false }>,
): ConcordError {
  const details = { revision, compactRevision };
  const state = node.accessState();
  const info = node.info();
  for (const [name, growth] of state?.costs.growthByTenant(command) ?? []) {
    const tenant = state?.access.get("tenant", name);
    if (state === undefined || tenant === undefined) continue;
    const historyText = historyMessage(name, state.access.historyOf(name), info);
    // The general text, which gRPC clients get otherwise, does not mention history.
    if (historyText !== undefined)
      return new ConcordError("CONCORD_TENANT_FULL", historyText, { details: { ...details, isExplained: true } });
    const usageText = usageMessage(tenant, state.access.usageOf(name), growth);
    if (usageText !== undefined) return new ConcordError("CONCORD_TENANT_FULL", usageText, { details });
  }
  return new ConcordError("CONCORD_TENANT_FULL", undefined, { details });
}

function usageMessage({ name, limits }: Tenant, usage: Usage, growth: Usage): string | undefined {
  const unit = (["keys", "bytes"] as const).find(
    (each) => limits[each] > 0 && growth[each] > 0 && usage[each] + growth[each] > limits[each],
  );
  if (unit === undefined) return undefined;
  return (
    `The tenant "${name}" uses ${usage[unit]} of its ${limits[unit]} ${unit}, and the write adds ${growth[unit]}. ` +
    `Delete keys, or have an administrator raise --${unit}`
  );
}

function historyMessage(
  name: string,
  history: Parameters<typeof historyExcess>[0],
  info: NodeInfo,
): string | undefined {
  // History that is compacted early does not compete for free space.
  const space = info.reclaimableBytes > 0 ? { ...info, quotaBytes: Infinity } : info;
  const excess = info.keepsUntilFull === true ? undefined : historyExcess(history, space);
  if (excess === undefined) return undefined;
  const cause =
    excess === "limit"
      ? `and its limit is ${sizeText(history.limit)}`
      : `more than the ${sizeText(info.quotaBytes - info.databaseBytes)} that are free in the store`;
  const flag = excess === "limit" ? "--history-bytes" : "--quota-backend-bytes";
  const compact = `an administrator compact now (concord compact ${info.revision}) or raise ${flag}`;
  let next = info.autoCompaction
    ? `Retry after the next automatic compaction, or have ${compact}`
    : `Automatic compaction is off, so have ${compact}`;
  if (info.compactRevision === info.revision) next = "It has been compacted and is being freed, so retry shortly";
  return `The tenant "${name}" has ${sizeText(history.bytes)} of history (old versions of its keys), ${cause}. ${next}`;
}
