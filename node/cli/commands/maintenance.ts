import type { Command } from "commander";
import type { AdminClient } from "../../client/admin-client.ts";
import { memberId, membersOf } from "../../client/members.ts";
import type { AlarmsAnswer, HashAnswer } from "../../contract/admin.ts";
import { ConcordError } from "../../../common/errors.ts";
import { addConfirmOptions, confirm, type ConfirmFlags, type Plan, unlessDenied } from "../confirm.ts";
import {
  addClientOptions,
  atAnyEndpoint,
  loadAdminClient,
  type ClientOptions,
  type CommandIo,
  connectionOptions,
  parseInteger,
  withStore,
} from "../context.ts";
import { print, formatText, table } from "../output.ts";
import { clusterHealth } from "./status.ts";

/** Members do not compact simultaneously, so a comparison that overlaps a compaction is retried. */
const HASH_ROUNDS = 5;
const NOT_EQUAL = 1;
/** The exit status of `alarm disarm` if a member is still over its quota, so that the alarm will return. */
const STILL_FULL = 1;

/** Hashes are comparable only if they cover the same history. Members before 0.2.0 report that as `compactRevision`. */
const hashedFrom = (response: HashAnswer): number => response.hashedFrom ?? response.compactRevision;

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
      print(io, options.output, response, () => `OK, the machine version is ${response.machineVersion}\n`);
    });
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

interface MemberHash {
  readonly name: string;
  readonly endpoint: string;
  readonly answer?: HashAnswer;
  readonly error?: string;
}

interface Compared {
  readonly equal: boolean;
  readonly revision: number;
  readonly members: readonly MemberHash[];
}

/** Queries every member, including those not in `--endpoints`, for the hash of a revision that all of them have. */
async function compare(options: ClientOptions): Promise<Compared> {
  const { members } = await atAnyEndpoint(options, loadAdminClient, (admin) => admin.status());
  const known = members.map(({ name, clientUrls }) => ({ name, endpoint: clientUrls[0] ?? "" }));
  for (let round = 1; ; round += 1) {
    const statuses = await Promise.all(known.map((member) => queryMember(options, member, (admin) => admin.status())));
    const revision = Math.min(...statuses.flatMap(({ answer }) => (answer === undefined ? [] : [answer.revision])));
    const hashes = await Promise.all(
      known.map((member) => queryMember(options, member, (admin) => admin.hash({ revision }))),
    );
    const responses = hashes.flatMap(({ answer }) => (answer === undefined ? [] : [answer]));
    const compacted = new Set(responses.map(hashedFrom));
    const allResponded = responses.length === hashes.length;
    if (allResponded && compacted.size > 1 && round < HASH_ROUNDS) continue;
    const equal = allResponded && compacted.size === 1 && new Set(responses.map(({ hash }) => hash)).size === 1;
    return { equal, revision, members: hashes };
  }
}

async function queryMember<T>(
  options: ClientOptions,
  member: { readonly name: string; readonly endpoint: string },
  use: (admin: AdminClient) => Promise<T>,
): Promise<{ readonly name: string; readonly endpoint: string; readonly answer?: T; readonly error?: string }> {
  const Client = await loadAdminClient();
  try {
    if (member.endpoint === "")
      throw new ConcordError("CONCORD_UNREACHABLE", "It has not published its client URL yet");
    await using admin = new Client(member.endpoint, connectionOptions(options, [member.endpoint]));
    return { ...member, answer: await use(admin) };
  } catch (error) {
    if (!ConcordError.is(error)) throw error;
    return { ...member, error: error.message };
  }
}

function comparedText({ equal, revision, members }: Compared): string {
  const rows = members.map(({ name, endpoint, answer, error }) => [name, endpoint, answer?.hash ?? "-", error ?? ""]);
  const differ = members.some(({ answer }) => answer === undefined)
    ? "Not every member responded"
    : new Set(members.map(({ answer }) => answer && hashedFrom(answer))).size > 1
      ? "Members of different versions cannot be compared"
      : "The members differ";
  const decision = equal ? `All ${members.length} members are equal` : differ;
  return `${table([["NAME", "ENDPOINT", "HASH", "NOTE"], ...rows])}${decision} at revision ${revision}\n`;
}
