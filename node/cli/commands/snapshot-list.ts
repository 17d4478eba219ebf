import { existsSync } from "node:fs";
import type { Command } from "commander";
import { ConcordError } from "../../../common/errors.ts";
import { isUnpermitted } from "../../../common/objects/location.ts";
import type { FoundBackups } from "../../contract/saved-backup.ts";
import type { ClientOptions, CommandIo } from "../context.ts";
import { type EncryptionFlags, encryptionOf, OPEN_OPTION } from "../encryption-options.ts";
import { addOutputOption, print, table, timeText } from "../output.ts";
import { REPORT_OPTION, writeReport } from "./snapshot-report.ts";

interface ListFlags extends EncryptionFlags, Pick<ClientOptions, "output"> {
  readonly name?: string;
  readonly shallow?: true;
  readonly watch?: true;
  readonly report?: string;
}

export function registerList(snapshot: Command, io: CommandIo): void {
  addOutputOption(snapshot.command("list <prefix>"))
    .description("list the newest backup of each cluster: continuous backups, and files named *.snap or *.snap.zst")
    .option("--name <name>", "consider only the files <name>.* and the subfolder <name>/")
    .option("--shallow", "consider only full backups at most one folder deep, and the continuous backup in continuous/")
    .option("--watch", "wait up to 20 seconds to see whether a continuous backup still grows")
    .option(...OPEN_OPTION)
    .option(REPORT_OPTION[0], `${REPORT_OPTION[1]}; a failure is then part of the result`)
    .action(async (prefix: string, flags: ListFlags) => {
      const { report } = flags;
      const { shortened } = await import("../../backup/find-clusters.ts");
      const found = await find(prefix, flags, io).catch((error: unknown): FoundBackups => {
        if (report === undefined || !ConcordError.is(error)) throw error;
        return { clusters: [], problems: [error.message], ...(isUnpermitted(error) && { denied: "list" }) };
      });
      if (report !== undefined) await writeReport(report, shortened(found));
      print(io, flags.output, found, () => textOf(found));
      if (report === undefined && found.problems.length > 0)
        throw new ConcordError("CONCORD_FILE_FAILED", `The list is incomplete: ${found.problems.join("; ")}`);
    });
}

async function find(prefix: string, flags: ListFlags, { env }: CommandIo): Promise<FoundBackups> {
  const [{ findClusters, SHIPPING_WATCH_MS }, { folderOf, isFile }] = await Promise.all([
    import("../../backup/find-clusters.ts"),
    import("../../../common/objects/locations.ts"),
  ]);
  if (await isFile(prefix))
    throw new ConcordError("CONCORD_USAGE", `"${prefix}" is a file. Give its folder, or use concord snapshot verify`);
  const folder = await folderOf(prefix, env, await encryptionOf(flags));
  // A missing folder lists as empty, which would make a typo look like the absence of backups.
  if (folder.isLocal === true && !existsSync(prefix))
    throw new ConcordError("CONCORD_FILE_FAILED", `The folder "${prefix}" does not exist. Check its path`);
  return findClusters(folder, {
    name: flags.name,
    shallow: flags.shallow,
    watchMs: flags.watch ? SHIPPING_WATCH_MS : 0,
  });
}

function textOf({ clusters }: FoundBackups): string {
  if (clusters.length === 0) return "No backups found\n";
  const rows = clusters.map(({ clusterId, to, path, isShipping, stale }) => [
    clusterId,
    String(to.revision),
    `${timeText(to.timeMs)}${isShipping ? " (growing)" : ""}${stale === true ? " (stale)" : ""}`,
    path,
  ]);
  return table([["CLUSTER", "REVISION", "TIME", "PATH"], ...rows]);
}
