import type { Command } from "commander";
import type { Target } from "../../backup/archive.ts";
import type { Folder, Source } from "../../../common/objects/location.ts";
import type { PointInTime, Recovery } from "../../backup/point-in-time.ts";
import type { Prepared, Restored } from "../../backup/restore.ts";
import type { Encryption } from "../../../common/objects/encryption-keys.ts";
import { ConcordError } from "../../../common/errors.ts";
import {
  addClientOptions,
  atAnyEndpoint,
  type ClientOptions,
  type CommandIo,
  connectionOptions,
  loadAdminClient,
  optionalNumber,
  parseInteger,
} from "../context.ts";
import { millisecondsOf, pastTimeMs } from "../flag-units.ts";
import { addOutputOption, print } from "../output.ts";
import type { StreamingIo } from "../program.ts";
import { OPEN_OPTION, type EncryptionFlags, encryptionOf, UNENCRYPTED_OPTION } from "../encryption-options.ts";
import { isOlderRelease, RELEASE_MIN } from "../../contract/older-release.ts";
import { registerDrill } from "./snapshot-drill.ts";
import { registerList } from "./snapshot-list.ts";
import { REPORT_OPTION, reportFailure, writeReport } from "./snapshot-report.ts";
import { backupLocation, registerSave } from "./snapshot-save.ts";
import { registerShip } from "./snapshot-ship.ts";
import { type BackupInfo, type Bootstrapped, bootstrappedText, infoTable, restoredText } from "./snapshot-text.ts";

/** The flags that select a point in a continuous backup. */
interface TargetFlags extends EncryptionFlags {
  readonly toRevision?: string;
  readonly toTime?: string;
  readonly shippedBy?: string;
  readonly skipLaterRevocations?: true;
}

interface RestoreFlags extends TargetFlags, Readonly<Record<string, unknown>> {
  readonly revisionBump?: string;
  readonly newCredentials?: true;
  readonly output: ClientOptions["output"];
}

export function registerSnapshot(program: Command, io: StreamingIo): void {
  const snapshot = program
    .command("snapshot")
    .description(
      "save, verify and restore backups: files, or objects in a bucket (s3://<bucket>/<key>); the data directory of a stopped member can be read like a backup",
    )
    .hook("preAction", (_, action) => awaitProxy(action, io));

  registerSave(snapshot, io);
  registerShip(snapshot, io);
  registerList(snapshot, io);
  registerDrill(snapshot, io);

  addTargetOptions(addOutputOption(snapshot.command("verify <file>")))
    .description(
      "read an entire backup, verify its checksums and summarize it; for a continuous backup, show the restorable range",
    )
    .option(...REPORT_OPTION)
    .action(
      async (file: string, options: TargetFlags & Pick<ClientOptions, "output"> & { readonly report?: string }) => {
        const info = await verify(file, options, io, await encryptionOf(options)).catch((error: unknown) =>
          reportFailure(error, io),
        );
        if (options.report !== undefined) await writeReport(options.report, info);
        print(io, options.output, info, () => infoTable(info));
      },
    );

  addTargetOptions(addOutputOption(snapshot.command("restore <file>")))
    .description("create the data directory of one member of a new cluster from a backup")
    .option("--data-dir <path>", "directory to create; default: <name>.concord (CONCORD_DATA_DIR)")
    .option("--name <name>", 'name of this member; default: "default" (CONCORD_NAME)')
    .option(
      "--initial-cluster <name=url,...>",
      "all members, of which the first by name gets the data; default: this one alone (CONCORD_INITIAL_CLUSTER)",
    )
    .option(
      "--initial-cluster-token <token>",
      "accepted as in etcd, but not needed: every restore gets a new cluster ID (CONCORD_INITIAL_CLUSTER_TOKEN)",
    )
    .option("--initial-advertise-peer-urls <url,...>", "peer URLs of this member (CONCORD_INITIAL_ADVERTISE_PEER_URLS)")
    .option("--cluster-uid <uid>", "unique id of the new cluster, as passed to its members (CONCORD_CLUSTER_UID)")
    .option("--revision-bump <number>", REVISION_BUMP_HELP)
    .option(...NEW_CREDENTIALS_OPTION)
    .action(async (file: string, options: RestoreFlags) => {
      const restored = await restore(file, options, io);
      print(io, options.output, restored, () => restoredText(restored, options));
    });

  addTargetOptions(addClientOptions(snapshot.command("found <file>"), io))
    .description(
      "bootstrap a new cluster on a waiting member (--start-mode=wait), from a backup or from the URL of a member whose cluster is lost",
    )
    .option("--member-id <id>", "bootstrap only on the member with this id; default: the first that responds")
    .option("--member-name <name>", "bootstrap only on the member with this name; default: the first that responds")
    .option(
      "--cluster-id <id>",
      "id of the new cluster, 16 hex digits that no other cluster has; default: a random one",
    )
    .option("--cluster-uid <uid>", "unique id of the new cluster, as passed to its members", "")
    .option("--size <number>", "number of voters required before the first write", "1")
    .option("--revision-bump <number>", REVISION_BUMP_HELP)
    .option(...NEW_CREDENTIALS_OPTION)
    .action(async (file: string, options: ClientOptions & TargetFlags & BootstrapFlags) => {
      const bootstrapped = await bootstrap(file, options, io).catch((error: unknown) => reportFailure(error, io));
      const { state, clusterId, revision, access, revocations } = bootstrapped;
      const laterRevocations = revocations?.applied ?? [];
      print(io, options.output, { state, clusterId, revision, access, laterRevocations }, () =>
        bootstrappedText(bootstrapped, options.newCredentials),
      );
    });

  snapshot
    .command("delete <file>")
    .description("delete a backup; succeeds if it does not exist")
    .option("--cluster-id <id>", "delete it only if it is a backup of this cluster (CONCORD_CLUSTER_ID)")
    .option(OPEN_OPTION[0], `with --cluster-id: ${OPEN_OPTION[1]}`)
    .action(async (file: string, options: EncryptionFlags & { readonly clusterId?: string }) => {
      const { clusterId = io.env["CONCORD_CLUSTER_ID"] } = options;
      const location = await backupLocation(file, io, await encryptionOf(options));
      if (clusterId === undefined) await location.remove();
      else if (!(await (await import("../../backup/owner.ts")).removeOf(location, clusterId)))
        io.stderr(`"${file}" was not deleted, because it is a backup of another cluster\n`);
    });
}

/** Waits for the members, or else the bucket, for as long as `CONCORD_AWAIT_NETWORK` allows. */
async function awaitProxy(action: Command, { env }: CommandIo): Promise<void> {
  const wait = env["CONCORD_AWAIT_NETWORK"] ?? "";
  if (wait === "") return;
  const amazon = `https://s3.${env["AWS_REGION"] ?? "us-east-1"}.amazonaws.com`;
  const bucket = env["AWS_ENDPOINT_URL_S3"] ?? env["AWS_ENDPOINT_URL"] ?? amazon;
  const { endpoints } = action.opts<Partial<ClientOptions>>();
  const urls = endpoints?.split(",") ?? (action.args[0]?.startsWith("s3://") === true ? [bucket] : []);
  const { awaitNetwork } = await import("../await-network.ts");
  await awaitNetwork(urls, millisecondsOf("CONCORD_AWAIT_NETWORK", wait, 1));
}

const NEW_CREDENTIALS_OPTION = [
  "--new-credentials",
  "drop all API tokens and passwords, so that those revoked since the backup are not restored",
] as const;

const REVISION_BUMP_HELP =
  "amount to add to every revision; drops history and makes existing clients list their keys again; 0 keeps revisions and history; default: derived from the time, so that no revision is reused";

interface BootstrapFlags {
  readonly memberId?: string;
  readonly memberName?: string;
  readonly clusterId?: string;
  readonly clusterUid: string;
  readonly size: string;
  readonly revisionBump?: string;
  readonly newCredentials?: true;
}

function addTargetOptions(command: Command): Command {
  return command
    .option("--to-revision <number>", "restore a continuous backup to this revision")
    .option(
      "--to-time <time>",
      "restore a continuous backup to the last state before this time, or this long ago (10m); default: the newest",
    )
    .option(
      "--shipped-by <uid>",
      "for a continuous backup, use only files saved by clusters with this --cluster-uid (CONCORD_SHIPPED_BY)",
    )
    .option(
      "--skip-later-revocations",
      "keep users, roles, tokens and passwords as they were at the target, even if they were revoked or changed later (CONCORD_SKIP_LATER_REVOCATIONS=true)",
    )
    .option(...OPEN_OPTION)
    .option(...UNENCRYPTED_OPTION);
}

async function recoveryOf(source: Source | PointInTime, flags: TargetFlags, io: CommandIo): Promise<Recovery> {
  const isSkipped = flags.skipLaterRevocations === true || io.env["CONCORD_SKIP_LATER_REVOCATIONS"] === "true";
  if (isSkipped || !("recover" in source)) return source;
  const recovery = await source.recover();
  if (recovery.warning !== undefined) io.stderr(`Warning: ${recovery.warning}\n`);
  return recovery;
}

/** Returns undefined if neither flag is given. */
function targetOf({ toRevision, toTime }: TargetFlags): Target | undefined {
  if (toRevision !== undefined && toTime !== undefined)
    throw new ConcordError("CONCORD_USAGE", "Give either --to-revision or --to-time, not both");
  if (toRevision !== undefined) return { revision: parseInteger("--to-revision", toRevision, 1) };
  return toTime === undefined ? undefined : { timeMs: pastTimeMs("--to-time", toTime) };
}

/** Opens the directory or bucket prefix of a continuous backup. */
async function folderAt(
  name: string,
  { shippedBy, toTime }: TargetFlags,
  { env }: CommandIo,
  encryption: Encryption | undefined,
): Promise<Folder> {
  const { folderOf, isFile } = await import("../../../common/objects/locations.ts");
  if (await isFile(name)) {
    const flag = toTime === undefined ? "--to-revision" : "--to-time";
    const advice = 'Omit it, or give the directory of "concord snapshot ship"';
    throw new ConcordError("CONCORD_USAGE", `${flag} needs a continuous backup, but "${name}" is a file. ${advice}`);
  }
  const folder = await folderOf(name, env, encryption);
  const clusterUid = shippedBy ?? env["CONCORD_SHIPPED_BY"] ?? "";
  return clusterUid === "" ? folder : (await import("../../backup/owner.ts")).shippedBy(folder, clusterUid);
}

function warnAboutShippedBy(name: string, { shippedBy }: TargetFlags, io: CommandIo): void {
  if (shippedBy !== undefined)
    io.stderr(`Warning: --shipped-by is ignored, because "${name}" is not a continuous backup\n`);
}

const isMember = (name: string): boolean => /^https?:\/\//.test(name);

/** Reads from a member of a cluster that lost its quorum, with the same connection options as for the new cluster. */
async function survivorAt(url: string, options: ClientOptions): Promise<Source> {
  const [{ survivor }, AdminClient] = await Promise.all([import("../../backup/survivor.ts"), loadAdminClient()]);
  return survivor(new AdminClient(url, connectionOptions(options, [url])));
}

/** Returns a source for a stopped member, or undefined if `name` is not a data directory. */
async function stoppedMemberAt(name: string, encryption: Encryption | undefined): Promise<Source | undefined> {
  const { isDataDirectory, stoppedMember } = await import("../../backup/stopped-member.ts");
  if (!isDataDirectory(name)) return undefined;
  // Anyone who can write to a folder of encrypted backups can make it look like a data directory.
  if (encryption !== undefined && encryption.allowUnsealed !== true)
    throw (await import("../../../common/objects/encryption.ts")).notEncrypted(name);
  return stoppedMember(name);
}

/** Opens a backup, a point in a continuous backup, or the data directory of a stopped member. */
async function sourceOf(name: string, flags: TargetFlags, io: CommandIo): Promise<Source | PointInTime> {
  const { isFolder } = await import("../../../common/objects/locations.ts");
  const target = targetOf(flags);
  const encryption = await encryptionOf(flags);
  const member = target === undefined ? await stoppedMemberAt(name, encryption) : undefined;
  if (member !== undefined || (target === undefined && !(await isFolder(name)))) {
    warnAboutShippedBy(name, flags, io);
    return member ?? backupLocation(name, io, encryption);
  }
  const { pointInTime } = await import("../../backup/point-in-time.ts");
  const source = await pointInTime(await folderAt(name, flags, io, encryption), target ?? {});
  if (source.warning !== undefined) io.stderr(`Warning: ${source.warning}\n`);
  return source;
}

async function verify(
  name: string,
  flags: TargetFlags,
  io: CommandIo,
  encryption: Encryption | undefined,
): Promise<BackupInfo> {
  const { isFolder } = await import("../../../common/objects/locations.ts");
  const target = targetOf(flags);
  const member = target === undefined ? await stoppedMemberAt(name, encryption) : undefined;
  if (member === undefined && (target !== undefined || (await isFolder(name)))) {
    const { verifyFolder } = await import("../../backup/verify.ts");
    const folder = await folderAt(name, flags, io, encryption);
    const { warning, ...info } = await verifyFolder(folder, target, (source) => recoveryOf(source, flags, io));
    if (warning !== undefined) io.stderr(`Warning: ${warning}\n`);
    return info;
  }
  warnAboutShippedBy(name, flags, io);
  const { verifySnapshotFile } = await import("../../backup/snapshot-file.ts");
  return verifySnapshotFile(member ?? (await backupLocation(name, io, encryption)));
}

async function bootstrap(
  file: string,
  options: ClientOptions & TargetFlags & BootstrapFlags,
  io: CommandIo,
): Promise<Bootstrapped> {
  if (isMember(file) && targetOf(options) !== undefined)
    throw new ConcordError(
      "CONCORD_USAGE",
      `--to-revision and --to-time need a continuous backup, but "${file}" is a member. Omit them to copy its newest state`,
    );
  if (isMember(file)) warnAboutShippedBy(file, options, io);
  const source: Source | PointInTime = await (isMember(file) ? survivorAt(file, options) : sourceOf(file, options, io));
  const { unpacked } = await import("../../../common/objects/packing.ts");
  const request = {
    clusterId: options.clusterId ?? randomId(),
    clusterUid: options.clusterUid,
    size: parseInteger("--size", options.size, 1),
    revisionBump: optionalNumber("--revision-bump", options.revisionBump, 0),
    backupEnd: "backupEnd" in source ? source.backupEnd : undefined,
    ...(options.newCredentials && { newCredentials: true }),
  };
  return atAnyEndpoint(options, loadAdminClient, async (admin) => {
    const { memberId, memberName } = options;
    const displayed = await admin.status();
    if (isOlderRelease(displayed.version))
      throw new ConcordError(
        "CONCORD_MEMBERS_TOO_OLD",
        `The member at ${admin.url} runs Concord ${displayed.version}, but this command needs ${RELEASE_MIN} or newer. Start the member with a newer release`,
      );
    const target = { memberId: memberId ?? displayed.id, memberName: memberName ?? displayed.name };
    const recovery = await recoveryOf(source, options, io);
    const { revocations } = recovery;
    if (revocations?.needsRootToken === true && request.size > 1 && options.cert === undefined)
      throw new ConcordError(
        "CONCORD_USAGE",
        `Root has no credential left at this target. It gets a new token only once ${request.size} members vote, but needs that token to add them. Restore with --size=1, or use an administrator's certificate`,
      );
    const stored = await recovery.read();
    let rejection: ConcordError | undefined;
    async function* backup(): AsyncGenerator<Uint8Array> {
      try {
        yield* unpacked({ ...source, read: () => Promise.resolve(stored) });
      } catch (error) {
        if (ConcordError.is(error) && error.code === "CONCORD_FILE_FAILED") rejection = error;
        throw error;
      }
    }
    // The connection reports only an aborted request, so prefer the error about the backup itself.
    const answer = await admin.restore({ ...request, ...target }, backup()).catch((error: unknown) => {
      throw rejection ?? error;
    });
    return { ...answer, revocations };
  });
}

/** Returns 63 random bits as 16 hex digits, which is how members generate ids. */
function randomId(): string {
  const [drawn = 1n] = crypto.getRandomValues(new BigUint64Array(1));
  return BigInt.asUintN(63, drawn).toString(16).padStart(16, "0");
}

async function restore(file: string, flags: RestoreFlags, io: CommandIo): Promise<Restored | Prepared> {
  const [{ configurationFrom }, { restoreMember }, { REVISION_BUMP_MAX }] = await Promise.all([
    import("../../config/load.ts"),
    import("../../backup/restore.ts"),
    import("../../machine/pages/restoration.ts"),
  ]);
  const revisionBump = optionalNumber("--revision-bump", flags.revisionBump, 0);
  if (revisionBump !== undefined && revisionBump > REVISION_BUMP_MAX)
    throw new ConcordError(
      "CONCORD_USAGE",
      `--revision-bump is ${revisionBump}, but the maximum is ${REVISION_BUMP_MAX}`,
    );
  // A restore connects to no peer, so it needs no credential. The member requires one when it starts.
  const offline = { ...flags, allowPlainPeers: "true" };
  const { name, dataDir, initialMembers, clusterUid } = configurationFrom(offline, io.env);
  if (initialMembers.length === 0)
    throw new ConcordError("CONCORD_USAGE", "A restored member cannot use --start-mode=wait. Set it to static");
  return restoreMember({
    from: await recoveryOf(await sourceOf(file, flags, io), flags, io),
    dataDir,
    name,
    initialCluster: initialMembers,
    clusterUid,
    revisionBump,
    newCredentials: flags.newCredentials ?? false,
  });
}
