import type { Command } from "commander";
import { ConcordError } from "../../../common/errors.ts";
import type { Encryption } from "../../../common/objects/encryption-keys.ts";
import type { BackupLocation } from "../../../common/objects/location.ts";
import type { SnapshotInfo } from "../../backup/snapshot-file.ts";
import type { AdminClient } from "../../client/admin-client.ts";
import type { SavedBackup } from "../../contract/saved-backup.ts";
import { isStandardOutput, isStream, type OutputIo, streamLocation } from "../backup-stream.ts";
import { addClientOptions, atAnyEndpoint, type ClientOptions, type CommandIo, loadAdminClient } from "../context.ts";
import { ENCRYPTION_OPTION, type EncryptionFlags, encryptionOf } from "../encryption-options.ts";
import { followersFirst } from "../followers-first.ts";
import { print } from "../output.ts";
import { OVERWRITE_OPTION, type OverwriteFlags, replacingOf } from "../overwrite-option.ts";
import { REPORT_OPTION, writeReport } from "./snapshot-report.ts";
import { staleWarning } from "./snapshot-text.ts";

interface SaveFlags extends ClientOptions, EncryptionFlags, OverwriteFlags {
  readonly report?: string;
  readonly verify?: true;
  readonly stale?: true;
  readonly diverged?: true;
}

const MIB = 1 << 20;

export function registerSave(snapshot: Command, io: OutputIo): void {
  addClientOptions(snapshot.command("save <file>"), io)
    .description(
      "save all acknowledged writes, from a follower if there is one; compressed if the name ends in .zst; - is standard output",
    )
    .option("--verify", "read the backup again, and restore it in memory")
    .option("--stale", "rescue the data of a member without a quorum; it may lack acknowledged writes")
    .option("--diverged", "like --stale, for one member that has stopped serving in a conflict")
    .option(...OVERWRITE_OPTION)
    .option(...ENCRYPTION_OPTION)
    .option(...REPORT_OPTION)
    .action(async (file: string, options: SaveFlags) => {
      if (options.verify && isStream(file))
        throw new ConcordError("CONCORD_USAGE", `--verify cannot read "${file}" back. Omit it, or give a file`);
      const encryption = await encryptionOf(options);
      const endpoints = await followersFirst(options);
      const saved = await save(file, { ...options, endpoints: endpoints.join(",") }, io, encryption);
      const verified = options.verify && (await verify(file, io, encryption));
      if (options.report !== undefined) await writeReport(options.report, saved);
      const result = { ...saved, ...(verified && { verified: true }) };
      const summary = isStandardOutput(file)
        ? { ...io, stdout: (text: string | Uint8Array) => io.stderr(String(text)) }
        : io;
      print(summary, options.output, result, () => `Saved ${saved.bytes} bytes, SHA-256 ${saved.sha256}\n`);
      if (saved.stale === true) io.stderr(staleWarning(file));
      if (verified && options.output !== "json")
        io.stderr(`Verified the backup of cluster ${saved.clusterId} at revision ${verified.revision}\n`);
    });
}

export const backupLocation = async (
  name: string,
  { env }: CommandIo,
  encryption: Encryption | undefined,
): Promise<BackupLocation> => (await import("../../../common/objects/locations.ts")).locationOf(name, env, encryption);

async function verify(file: string, io: CommandIo, encryption: Encryption | undefined): Promise<SnapshotInfo> {
  const { verifySnapshotFile } = await import("../../backup/snapshot-file.ts");
  return verifySnapshotFile(await backupLocation(file, io, encryption));
}

const isResponse = (error: unknown): error is ConcordError =>
  ConcordError.is(error) && error.details["status"] !== undefined;

async function save(
  file: string,
  options: SaveFlags,
  io: OutputIo,
  encryption: Encryption | undefined,
): Promise<SavedBackup> {
  const [{ saveSnapshot }, location] = await Promise.all([
    import("../../backup/save.ts"),
    isStream(file) ? { ...streamLocation(file, io), encryption } : backupLocation(file, io, encryption),
  ]);
  const replacing = isStream(file) ? { overwrite: true } : replacingOf(options, io);
  const report = (bytes: number, about: number): void =>
    io.progress(`${Math.floor(bytes / MIB)} MiB of about ${Math.ceil(Math.max(bytes, about) / MIB)}`);
  const diverged = options.diverged === true;
  const stale = diverged || options.stale === true;
  let rejection: ConcordError | undefined;
  const saveFrom = async (admin: AdminClient): Promise<SavedBackup> => {
    // The size serves only the progress line. It needs the `monitor` capability, and a denial needs a quorum.
    const { databaseBytes } = await admin.status().catch((error: unknown) => {
      if (isResponse(error)) return { databaseBytes: 0 };
      throw error;
    });
    const member = { snapshot: () => admin.snapshot({ stale, diverged }) };
    const saving = { ...replacing, stale, report: (bytes: number) => report(bytes, databaseBytes) };
    return saveSnapshot(member, () => location, saving).catch((error: unknown) => {
      if (isResponse(error)) rejection ??= error;
      throw error;
    });
  };
  try {
    return await atAnyEndpoint(options, loadAdminClient, saveFrom);
  } catch (error) {
    // A survivor's error names the next step, unlike those of the lost members that were tried after it.
    throw ConcordError.is(error) && error.retryable ? (rejection ?? error) : error;
  } finally {
    io.progress("");
  }
}
