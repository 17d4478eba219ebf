import type { Command } from "commander";
import { memberId, membersOf } from "../../client/members.ts";
import type { AlarmsAnswer } from "../../contract/admin.ts";
import { ConcordError } from "../../../common/errors.ts";
import { MACHINE_VERSION_MAX } from "../../machine/versions.ts";
import { addConfirmOptions, confirm, type ConfirmFlags, type Plan, unlessDenied } from "../confirm.ts";
import {
  addClientOptions,
  atAnyEndpoint,
  loadAdminClient,
  type ClientOptions,
  type CommandIo,
  parseInteger,
  withStore,
} from "../context.ts";
import { print, formatText } from "../output.ts";
import { clusterHealth } from "./status.ts";

const NOT_EQUAL = 1;
/** The exit status of `alarm disarm` if a member is still over its quota, so that the alarm will return. */
const STILL_FULL = 1;

export function registerMaintenance(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  addConfirmOptions(addClientOptions(program.command("compact <revision>"), io))
    .description("discard the history before a revision")
    .action(async (text: string, options: ClientOptions & ConfirmFlags) => {
      const revision = parseInteger("<revision>", text, 1);
      if (!(await confirm(io, options, () => compactionPlan(revision, options)))) return;
      await withStore(options, (store) => store.compact(revision));
      print(io, options.output, { compactRevision: revision }, () => `OK, compacted at revision ${revision}\n`);
    });

  registerAlarm(program, io, setStatus);

  addClientOptions(program.command("hash"), io)
    .description("compare the data of all members at one revision; fails if they differ or one does not respond")
    .action(async (options: ClientOptions) => {
      const { compare, comparedText } = await import("../hashes.ts");
      const compared = await compare(options);
      print(io, options.output, compared, () => comparedText(compared));
      if (!compared.equal) setStatus(NOT_EQUAL);
    });

  addConfirmOptions(addClientOptions(program.command("raise-version"), io))
    .description("finalize an upgrade of all members; afterwards you cannot downgrade")
    .action(async (options: ClientOptions & ConfirmFlags) => {
      if (!(await confirm(io, options, () => upgradePlan(options)))) return;
      const response = await atAnyEndpoint(options, loadAdminClient, (admin) => admin.raiseVersion(), {
        repeatable: true,
      });
      if (response.machineVersion < MACHINE_VERSION_MAX) await requireOneRelease(response.machineVersion, options);
      print(io, options.output, response, () => `OK, the machine version is ${response.machineVersion}\n`);
    });
}

/** A member that is not upgraded yet knows no higher version than its own, and so reports success. */
async function requireOneRelease(machineVersion: number, options: ClientOptions): Promise<void> {
  const mixed = (await clusterHealth(options)).health.findings.find(({ code }) => code === "versions");
  if (mixed !== undefined)
    throw new ConcordError("CONCORD_MEMBERS_TOO_OLD", `${mixed.message}. The machine version is ${machineVersion}`);
}

async function compactionPlan(revision: number, options: ClientOptions): Promise<Plan> {
  const status = await unlessDenied(atAnyEndpoint(options, loadAdminClient, (admin) => admin.storeStatus()));
  const { compactRevision = 0, revision: newest = Infinity } = status ?? {};
  if (revision <= compactRevision)
    throw new ConcordError("CONCORD_COMPACTED", undefined, { details: { compactRevision } });
  // The member may be behind the leader, so a revision that it has not reached is not rejected here.
  const state = status === undefined ? "" : ` (the store has revisions ${Math.max(1, compactRevision)} to ${newest})`;
  return {
    action: `discard the history of all keys before revision ${revision}${state}`,
    affected: [
      "Current values stay as they are.",
      "history, diff and revert can no longer go back further, and watches that are further behind fail.",
    ],
    undo: "This cannot be undone. To keep the history, save it first: concord snapshot save",
    json: { compactRevision: revision, previousCompactRevision: status?.compactRevision, revision: status?.revision },
  };
}

async function upgradePlan(options: ClientOptions): Promise<Plan> {
  const status = await unlessDenied(atAnyEndpoint(options, loadAdminClient, (admin) => admin.status()));
  const { machineVersion, machineVersionMax } = status ?? {};
  const json = { machineVersion, machineVersionMax };
  if (machineVersion !== undefined && machineVersion === machineVersionMax)
    return { action: "change nothing", undo: `The machine version is already ${machineVersion}.`, json, isEmpty: true };
  const versions = machineVersionMax === undefined ? "" : ` from ${machineVersion ?? 1} to ${machineVersionMax}`;
  return {
    action: `raise the machine version${versions}, if all members support it`,
    affected: status?.members.map(({ name }) => formatText(name)) ?? [],
    undo: "This cannot be undone: older releases can no longer run these members.",
    json,
  };
}

function registerAlarm(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  const alarm = program.command("alarm").description("list and clear alarms; while one is active, writes are rejected");
  const format = ({ alarms }: AlarmsAnswer): string =>
    alarms.length === 0
      ? "No alarms are active\n"
      : alarms.map(({ memberName }) => `NOSPACE at ${memberName}\n`).join("");

  addClientOptions(alarm.command("list", { isDefault: true }), io)
    .description("list the active alarms")
    .action(async (options: ClientOptions) => {
      const response = await atAnyEndpoint(options, loadAdminClient, (admin) => admin.alarms());
      print(io, options.output, response, () => format(response));
    });

  addClientOptions(alarm.command("disarm [member]"), io)
    .description(
      "clear the alarm of a member (by id or name), or all alarms; needed only for a lost member, because running members clear their own",
    )
    .action(async (member: string | undefined, options: ClientOptions) => {
      const left = await atAnyEndpoint(options, loadAdminClient, async (admin) =>
        admin.disarm(member === undefined ? "" : memberId(await membersOf(admin), member)),
      );
      const { health } = await clusterHealth(options);
      const full = health.members.filter(({ databaseBytes = 0, quotaBytes = Infinity }) => databaseBytes > quotaBytes);
      const findings = health.findings.filter(({ members }) => full.some(({ name }) => members.includes(name)));
      const lines = findings.map(
        ({ message, next, command = "" }) => `${message}\n  Next: ${next}\n        ${command}\n`,
      );
      print(io, options.output, left, () => (full.length === 0 ? `OK. ${format(left)}` : lines.join("")));
      if (full.length > 0) setStatus(STILL_FULL);
    });
}
