/** The text output of the snapshot commands. */
import { rangeText } from "../../backup/archive.ts";
import type { Recovery } from "../../backup/point-in-time.ts";
import type { Prepared, Restored } from "../../backup/restore.ts";
import type { SnapshotInfo } from "../../backup/snapshot-file.ts";
import type { FolderInfo } from "../../backup/verify.ts";
import type { AccessSummary, RestoreAnswer } from "../../contract/admin.ts";
import { table } from "../output.ts";

export type BackupInfo = SnapshotInfo & Partial<Pick<FolderInfo, "ranges" | "gaps">>;

export const staleWarning = (name: string): string =>
  `Warning: "${name}" is stale. It was taken without a quorum, so it may lack acknowledged writes\n`;

export function infoTable(info: BackupInfo): string {
  const { format, wallTimeMs, members, ranges = [], gaps = [] } = info;
  return table([
    ["File", info.file],
    ["Size", `${info.bytes} bytes`],
    ["SHA-256", info.sha256],
    ...(info.sealKeyId === undefined ? [] : [["Encrypted", `with the key ${info.sealKeyId}`]]),
    ["Format", `version ${format.version}, saved by ${format.savedBy}; state machine version ${info.machineVersion}`],
    ...(info.stale ? [["Stale", "taken without a quorum, so it may lack acknowledged writes"]] : []),
    ["Cluster", info.clusterId],
    ["Last entry", `${info.lastEntry.index} in term ${info.lastEntry.term}`],
    ["Members", members.map(({ name }) => name).join(", ")],
    ["Last write", wallTimeMs === 0 ? "-" : new Date(wallTimeMs).toISOString()],
    [
      "Revision",
      `${info.revision}, ${info.compactRevision < 0 ? "never compacted" : `compacted at ${info.compactRevision}`}`,
    ],
    ["Keys", String(info.keys)],
    ["Leases", String(info.leases)],
    ...(info.access.users === 0 ? [] : [["Access", accessText(info.access)]]),
    ["Data", `${info.databaseBytes} bytes in memory`],
    ...ranges.map((range) => ["Restorable", rangeText(range)]),
    ...gaps.map(({ first, last }) => ["Missing", `entries ${first} to ${last} of the log`]),
  ]);
}

function accessText({ auth, users, passwords, tokens }: AccessSummary): string {
  return `auth: ${auth}, users: ${users}, passwords: ${passwords}, API tokens: ${tokens}`;
}

function accessLines(access: AccessSummary | undefined, applied: readonly string[], newCredentials: boolean): string[] {
  if (access === undefined || (access.users === 0 && applied.length === 0)) return [];
  const lines = [`Restored access control (${accessText(access)}). All users must log in again`];
  if (applied.length > 0)
    lines.push(
      "Applied these changes from after the target, which --skip-later-revocations omits:",
      ...applied.map((change) => `  ${change}`),
    );
  lines.push("Users, roles and issuers are as in the backup: repeat any revocations made since");
  if (newCredentials) lines.push("All passwords and API tokens were dropped");
  else if (access.passwords + access.tokens > 0)
    lines.push("Passwords and API tokens that were revoked after the backup work again. --new-credentials drops all");
  return lines;
}

export type Bootstrapped = RestoreAnswer & Pick<Recovery, "revocations">;

export function bootstrappedText(bootstrapped: Bootstrapped, newCredentials = false): string {
  const { name, clusterId, revision, access, revocations } = bootstrapped;
  const lines = [`Cluster ${clusterId} at revision ${revision}`];
  lines.push(...accessLines(access, revocations?.applied ?? [], newCredentials));
  if ((newCredentials || revocations?.needsRootToken === true) && access?.auth === "on")
    lines.push(`For a new root token, run "concord auth recover --data-dir <path>" on "${name}", and restart it`);
  return `${lines.join("\n")}\n`;
}

export function restoredText(
  restored: Restored | Prepared,
  { newCredentials, revisionBump }: { readonly newCredentials?: true; readonly revisionBump?: string },
): string {
  if ("restoredOn" in restored)
    return `Prepared "${restored.dataDir}", which has no data yet\nThis member receives the data from "${restored.restoredOn}" when both are running. Only the backup and the options that you restore on "${restored.restoredOn}" take effect\n`;
  const { dataDir, clusterId, revision, keys, leases, access, laterRevocations, rootToken, memberId, members } =
    restored;
  const lines = [`Restored ${keys} keys and ${leases} leases at revision ${revision} to "${dataDir}"`];
  lines.push(`Cluster ${clusterId}, this member is ${memberId}`);
  lines.push(...accessLines(access, laterRevocations, newCredentials ?? false));
  if (rootToken !== undefined)
    lines.push(`Once the cluster is running, a new root token is written to ${rootToken.file}`);
  if (members.length > 1)
    lines.push(
      `Restore the other ${members.length - 1} members with the same list, then start all members. They receive the data from this one`,
    );
  lines.push(
    Number(revisionBump) === 0
      ? "Revisions were not bumped, so restart all programs that used the old cluster"
      : "Running clients of the old cluster can continue at the same addresses. Their watches fail with a compaction error, and they lose their locks",
  );
  return `${lines.join("\n")}\n`;
}
