import { join, resolve } from "node:path";
import { type Command, Option } from "commander";
import type { CommandIo, OutputFormat } from "../../node/cli/context.ts";
import { addOutputOption, print } from "../../node/cli/output.ts";
import { ConcordError, usageError } from "../../common/errors.ts";
import { jsonLogger } from "../../common/observability/log.ts";
import { shellWord } from "../../common/text/shell.ts";
import type { RestoreOptions, RestoreReport } from "../history/restore-backup.ts";
import type { BackupSource } from "../history/backup/open.ts";
import type { Verification } from "../history/backup/verify.ts";
import type { StoreSettings } from "../store.ts";
import { clientCommand, type ClientFlags, withHub } from "./client.ts";
import { clusterOptions } from "./cluster-options.ts";
import { DATA_DIR_DEFAULT, integer, option, switchOption, TEXT } from "./options.ts";

type SaveFlags = ClientFlags & { readonly failOnDamage?: boolean; readonly keep?: number };
type VerifyFlags = Omit<BackupSource, "backup" | "env"> & { readonly output: OutputFormat };
type RestoreFlags = VerifyFlags &
  Omit<StoreSettings, "auth"> &
  Pick<RestoreOptions, "history" | "allowDamage" | "allowLostErasures"> & {
    readonly encryption: "on" | "off";
    readonly dryRun?: boolean;
    readonly ifEmpty?: boolean;
  };

const PARTITIONS_DEFAULT = 16;

/** The commands that save, verify and restore backups. Only the first needs a running hub. */
export function registerBackups(hub: Command, io: CommandIo): void {
  clientCommand(
    hub,
    "backup <target>",
    "write a backup to an empty directory on the hub's machine, or to s3://<bucket>/<prefix>",
  )
    .addOption(
      option(
        "--keep <count>",
        "save to a new folder in the target, and keep this many backups there",
        integer(1, 10_000),
      ),
    )
    .addOption(
      switchOption("--fail-on-damage [boolean]", "with false, succeed although the history has a damaged file"),
    )
    .action((target: string, flags: SaveFlags) => save(target, flags, io));
  hub
    .command("export-key")
    .description("print the hub's encryption key, which no backup contains, and record that it has a copy")
    .addOption(option("--data-dir <path>", "the hub's directory", TEXT, DATA_DIR_DEFAULT))
    .addOption(
      option("--encryption-key-file <path>", "the key file; by default, encryption.key in that directory", TEXT),
    )
    .action(async ({ dataDir, encryptionKeyFile }: { dataDir: string; encryptionKeyFile?: string }) => {
      const { exportKey } = await import("../history/keys/key-export.ts");
      await exportKey(encryptionKeyFile ?? join(dataDir, "encryption.key"), (content) => io.stdout(content));
    });

  const reader = (usage: string, description: string, options: readonly Option[]): Command => {
    const command = addOutputOption(hub.command(usage).description(description))
      .addOption(option("--encryption-key-file <path>", "the key file of the hub that saved the backup", TEXT))
      .addOption(option("--current-history <path>", "the old hub's files, if the backup does not lead to them", TEXT))
      .addOption(option("--prefix <key>", "prefix of that hub's keys in its store", TEXT, "hub/"));
    for (const each of options) command.addOption(each);
    return command;
  };
  reader("verify <backup>", "check that a backup is complete and intact; with the key file, decrypt it too", []).action(
    (backup: string, flags: VerifyFlags) => verify(backup, flags, io),
  );
  reader("restore <backup>", "verify a backup, and restore it to a new data directory or to a cluster", [
    option("--data-dir <path>", "empty directory for a single hub", TEXT, DATA_DIR_DEFAULT),
    ...clusterOptions(),
    option("--history <path>", "empty directory or s3://<bucket>/<prefix> for the files; required for a cluster", TEXT),
    switchOption("--allow-lost-erasures [boolean]", "restore although the erasures since the backup cannot be found"),
    switchOption(
      "--if-empty [boolean]",
      "do nothing if the cluster has a history, and otherwise accept only the newest backup",
    ),
    switchOption("--allow-damage [boolean]", "restore a backup although some of its files are damaged or missing"),
    switchOption("--dry-run [boolean]", "only check the backup, the key file, --history and --current-history"),
    new Option("--encryption <mode>", "the hub's --encryption").choices(["on", "off"]).default("on"),
  ]).action((backup: string, flags: RestoreFlags) => restore(backup, flags, io));
}

async function save(given: string, flags: SaveFlags, io: CommandIo): Promise<void> {
  // The hub has another working directory. An empty name, as from an unset variable, is left for it to reject.
  const target = given === "" || given.startsWith("s3://") ? given : resolve(given);
  const { keep, failOnDamage } = flags;
  const options = { ...(keep !== undefined && { keep }), ...(failOnDamage === false && { failOnDamage }) };
  const report = await withHub(flags, (hub) => hub.backup(target, options));
  const { people, files, bytes, damagedFiles, location = target } = report;
  const counts = `people: ${people}, files: ${files}, bytes: ${bytes}`;
  const damage = damagedFiles.length === 0 ? "" : `, damaged files: ${damagedFiles.length}`;
  print(io, flags.output, report, () => `Saved a backup in ${location} (${counts}${damage})\n`);
  for (const path of damagedFiles) io.stderr(`Warning: the history's file ${path} is damaged or missing\n`);
}

function checkNamed(backup: string): void {
  if (backup === "") throw usageError("The name of the backup is empty. Pass its directory, or s3://<bucket>/<prefix>");
}

async function verify(name: string, flags: VerifyFlags, io: CommandIo): Promise<void> {
  checkNamed(name);
  const { openBackup } = await import("../history/backup/open.ts");
  const { verifyBackup } = await import("../history/backup/verify.ts");
  await using backup = await openBackup({ ...flags, backup: name, env: io.env });
  const { verification } = await verifyBackup(backup);
  const { problems, people, files, bytes, decrypted, hasManifest, isContinuous } = verification;
  const intact = `The backup ${name} is intact (people: ${people}, files: ${files}, bytes: ${bytes})\n`;
  print(io, flags.output, verification, () => (problems.length === 0 ? intact : linesOf(problems)));
  if (!decrypted) io.stderr("Warning: nothing was decrypted. Pass --encryption-key-file to check that too\n");
  if (!hasManifest && !isContinuous)
    io.stderr("Warning: the backup has no manifest, as in 0.2.0, so the loss of a person's last file would not show\n");
  if (problems.length > 0)
    throw new ConcordError(
      "CONCORD_FILE_FAILED",
      `The backup "${name}" has damaged or missing files (${problems.length}). Copy them from another backup, or use that one`,
    );
}

const linesOf = (problems: Verification["problems"], start = ""): string =>
  problems.map(({ file, problem }) => `${start}${file} ${problem}\n`).join("");

async function restore(backup: string, flags: RestoreFlags, io: CommandIo): Promise<void> {
  const { endpoints, encryptionKeyFile, history } = flags;
  checkNamed(backup);
  if (encryptionKeyFile === undefined)
    throw usageError("A backup does not include the hub's key file. Pass it with --encryption-key-file");
  if (endpoints !== undefined && history === undefined)
    throw usageError("The hubs of a cluster share their files. Pass an empty directory or bucket with --history");
  if (endpoints === undefined && flags.ifEmpty === true)
    throw usageError("--if-empty is for a cluster. Add --endpoints");
  const { openCluster } = await import("../store.ts");
  const { checkRestore, restoreBackup } = await import("../history/restore-backup.ts");
  await using parts = new AsyncDisposableStack();
  const logger = jsonLogger({ level: "warn", stream: { write: (line) => io.stderr(line) } });
  const cluster = endpoints && (await openCluster({ ...flags, endpoints, auth: "off" }, logger, parts)).store;
  if (flags.ifEmpty === true) {
    if ((await cluster?.read(`${flags.prefix}data/identity`)) !== undefined) {
      io.stderr("The cluster already has a history, so nothing was restored\n");
      return;
    }
    await (await import("../history/backup/existing.ts")).refuseOutdated(backup, io.env);
  }
  const encryption = flags.encryption === "on";
  const options = { ...flags, backup, encryptionKeyFile, encryption, cluster, env: io.env };
  if (flags.dryRun === true) {
    const { problems } = await checkRestore(options, parts);
    print(io, flags.output, { problems }, () => `The backup ${backup} passed the checks. Nothing was changed\n`);
    io.stderr(linesOf(problems, "Warning: "));
    return;
  }
  const report = await restoreBackup(options);
  print(io, flags.output, report, () => describe(report, { ...flags, encryptionKeyFile }));
  io.stderr(linesOf(report.problems, "Warning: "));
  if (report.mayLackErasures)
    io.stderr(
      "Warning: people who were erased after this backup are back. Erase them again, and repeat the later deletions, cancellations and opt-outs\n",
    );
}

function describe(report: RestoreReport, flags: RestoreFlags & { encryptionKeyFile: string }): string {
  const { people, files, bytes, erased, partitions, kafka, hasUsers } = report;
  const { endpoints, dataDir, history, prefix, encryptionKeyFile } = flags;
  const words = [
    endpoints === undefined ? `--data-dir=${shellWord(dataDir)}` : `--endpoints=${shellWord(endpoints.join(","))}`,
    `--encryption-key-file=${shellWord(encryptionKeyFile)}`,
    ...(history === undefined ? [] : [`--history=${shellWord(history)}`]),
    ...(prefix === "hub/" ? [] : [`--prefix=${shellWord(prefix)}`]),
    ...(partitions === PARTITIONS_DEFAULT ? [] : [`--partitions=${partitions}`]),
  ];
  const lines = [
    `Restored the backup (people: ${people}, files: ${files}, bytes: ${bytes}, erased since: ${erased}).`,
    "Permanently stop the old hubs. Then start with these flags, in addition to your other ones:",
    `  concord hub ${words.join(" ")}`,
    kafka !== undefined && `The backup still needs its topic (${kafka}), so keep the --kafka flags.`,
    endpoints === undefined &&
      `The hub writes a token for root to ${join(dataDir, "store/root-token")} when it starts.`,
    !hasUsers && "Users, roles and tokens were not restored. Create those that the store lacks again.",
  ];
  return `${lines.filter(Boolean).join("\n")}\n`;
}
