import type { Command } from "commander";
import { ConcordError } from "../../../common/errors.ts";
import type { Encryption } from "../../../common/objects/encryption-keys.ts";
import type { ProvenSource } from "../../backup/drill.ts";
import type { DrillReport } from "../../contract/saved-backup.ts";
import type { ClientOptions, CommandIo } from "../context.ts";
import { type EncryptionFlags, encryptionOf, OPEN_OPTION, UNENCRYPTED_OPTION } from "../encryption-options.ts";
import { addOutputOption, print } from "../output.ts";
import { REPORT_OPTION, writeReport } from "./snapshot-report.ts";
import { staleWarning } from "./snapshot-text.ts";

interface DrillFlags extends EncryptionFlags, Pick<ClientOptions, "output"> {
  readonly scratchDir?: string;
  readonly report?: string;
}

export const SCRATCH_OPTION = [
  "--scratch-dir <path>",
  "folder for a drill's unencrypted data; default: the temporary folder",
] as const;

export function registerDrill(snapshot: Command, io: CommandIo): void {
  addOutputOption(snapshot.command("drill <file>"))
    .description("prove a backup, or the newest one in a folder, by restoring it")
    .option(...SCRATCH_OPTION)
    .option(...OPEN_OPTION)
    .option(...UNENCRYPTED_OPTION)
    .option(...REPORT_OPTION)
    .action(async (name: string, flags: DrillFlags) => {
      const [{ drill }, { tmpdir }] = await Promise.all([import("../../backup/drill.ts"), import("node:os")]);
      const encryption = await encryptionOf(flags);
      const report = await drill(() => sourceOf(name, io, encryption), flags.scratchDir ?? tmpdir(), io.interrupted());
      if (flags.report !== undefined) await writeReport(flags.report, report);
      if (report.stale === true) io.stderr(staleWarning(report.backup));
      print(io, flags.output, report, () => textOf(report));
    });
}

async function sourceOf(name: string, { env }: CommandIo, encryption: Encryption | undefined): Promise<ProvenSource> {
  const [{ newestIn }, { folderOf, isFolder, locationOf }] = await Promise.all([
    import("../../backup/drill.ts"),
    import("../../../common/objects/locations.ts"),
  ]);
  return (await isFolder(name)) ? newestIn(await folderOf(name, env, encryption)) : locationOf(name, env, encryption);
}

function textOf({ backup, clusterId, revision, keys, hashedRevision, restoreSeconds, seconds }: DrillReport): string {
  const proof =
    hashedRevision === undefined
      ? "The data matches the checksums that the cluster computed. This backup has no hash of the keys"
      : `The keys match the hash that the cluster computed at revision ${hashedRevision}`;
  return (
    `The drill passed in ${seconds} s\n` +
    `Restored ${keys} keys of cluster ${clusterId} at revision ${revision} from "${backup}" in ${restoreSeconds} s\n` +
    `${proof}\n`
  );
}

interface ChildOptions extends Pick<CommandIo, "env"> {
  readonly scratchDir: string | undefined;
  readonly sealKeyFile: string | undefined;
  readonly signal: AbortSignal;
}

/** A drill needs the memory and the processor time of a member, so a shipper runs it in another process. */
export async function drillInChild(name: string, options: ChildOptions): Promise<DrillReport> {
  const { scratchDir, sealKeyFile, env, signal } = options;
  const [{ execFile }, { mkdtemp, rm }, { tmpdir }, { packagePath }, { readDrillReport }] = await Promise.all([
    import("node:child_process"),
    import("node:fs/promises"),
    import("node:os"),
    import("../../../common/package.ts"),
    import("../../contract/saved-backup.ts"),
  ]);
  const failure = (message: string): ConcordError => new ConcordError("CONCORD_FILE_FAILED", message);
  // This process removes the folder, because a drill that runs out of memory is killed.
  const scratch = await mkdtemp(`${scratchDir ?? tmpdir()}/concord-drills-`).catch((cause: unknown) => {
    throw failure(`Cannot create a folder for the drill: ${String(cause)}. Choose another one with --scratch-dir`);
  });
  const key = sealKeyFile === undefined ? [] : [`--seal-key-file=${sealKeyFile}`];
  const argv = [packagePath("node/cli/concord.js"), "snapshot", "drill", "--output=json", `--scratch-dir=${scratch}`];
  try {
    return await new Promise((resolve, reject) => {
      const child = execFile(process.execPath, [...argv, ...key, "--", name], { env }, (error, out, err) => {
        signal.removeEventListener("abort", kill);
        const report = readDrillReport(out);
        const ended = `The drill ended with ${error?.signal ?? error?.code ?? "no report"}. Check its memory`;
        if (report === undefined) reject(failure(messageIn(err) ?? ended));
        else resolve(report);
      });
      const kill = (): void => void child.kill("SIGKILL");
      signal.addEventListener("abort", kill);
      if (signal.aborted) kill();
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Returns the message of a command that has failed with `--output=json`. */
function messageIn(stderr: string): string | undefined {
  try {
    return (JSON.parse(stderr.trimEnd().split("\n").at(-1) ?? "") as { readonly message?: string }).message;
  } catch {
    return undefined;
  }
}
