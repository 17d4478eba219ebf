import type { Command } from "commander";
import { isAuthenticationFailure } from "../../../common/rejections.ts";
import type { MemberStatus } from "../../contract/admin.ts";
import { ConcordError, type ErrorCode, exitStatus } from "../../../common/errors.ts";
import { assess } from "../../contract/health/assess.ts";
import { hasDiverged } from "../../contract/health/divergence.ts";
import type { Finding, Health, MemberHealth } from "../../contract/health/health.ts";
import { departureText, sizeText } from "../../contract/health/joining.ts";
import { mergeViews, type View } from "../../contract/health/merge.ts";
import { percent, shareText } from "../../contract/health/space.ts";
import { olderReleaseText, UPGRADE_STEP } from "../../contract/older-release.ts";
import { listText, oneLine } from "../../contract/text.ts";
import {
  addClientOptions,
  type ClientOptions,
  type CommandIo,
  ENDPOINT_DEFAULT,
  endpointsOf,
  memberOptions,
} from "../context.ts";
import { print, table } from "../output.ts";

/** The exit status for each health state. */
const STATUS_OF = { healthy: 0, degraded: 1, unavailable: exitStatus("CONCORD_UNREACHABLE") } as const;

export function registerStatus(program: Command, io: CommandIo, setStatus: (status: number) => void): void {
  addClientOptions(program.command("status"), io)
    .description("show cluster health, recommended actions and all members; exit status 0 means healthy")
    .option("--cluster", "with --output=json: print an entry for every member, not only for those in --endpoints")
    .action(async (options: ClientOptions & { readonly cluster?: boolean }) => {
      const { perMember, named, health } = await clusterHealth(options);
      const displayed = options.cluster === true ? perMember : named;
      const entries = displayed.map(({ endpoint, status, error }) => ({ endpoint, status, error, health }));
      print(io, options.output, entries, () => healthText(health) + manualIssuersText(perMember));
      setStatus(STATUS_OF[health.state]);
    });
}

interface MemberResult {
  readonly endpoint: string;
  /** This is also undefined if the member shows its status only to administrators. */
  readonly status?: MemberStatus;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
  readonly view?: View;
}

interface ClusterReport {
  /** The results in the order of `--endpoints`. */
  readonly named: readonly MemberResult[];
  /** One result for each known member. */
  readonly perMember: readonly MemberResult[];
  readonly health: Health;
}

/** Queries the members in `--endpoints`, and then the other members that they report. */
export async function clusterHealth(options: ClientOptions): Promise<ClusterReport> {
  const named = await Promise.all(endpointsOf(options).map(async (endpoint) => queryMember(endpoint, options)));
  const views = (): readonly View[] => [...named, ...others].flatMap(({ view }) => view ?? []);
  // A member that rejects the credentials is not down.
  const rejection = named.flatMap(({ error }) => error ?? []).find(({ code }) => isAuthenticationFailure(code));
  if (rejection !== undefined && named.every(({ view }) => view === undefined))
    throw new ConcordError(rejection.code, rejection.message);
  const others: MemberResult[] = [];
  const known = new Set(views().map(({ memberId }) => memberId));
  const urls = new Set(named.map(({ endpoint }) => endpoint));
  const missing = mergeViews(views()).members.filter(({ id }) => !known.has(id));
  others.push(...(await Promise.all(missing.map(async (member) => queryOther(member, urls, options)))));
  const reached = [...named, ...others].find(({ view }) => view !== undefined)?.endpoint;
  const merged = mergeViews(views());
  const info = { ...merged, members: await withRelayedReports(merged.members, reached, options) };
  // Members that are known to be down are reported by name rather than by URL.
  const down = new Set(info.members.flatMap(({ answers, clientUrls }) => (answers ? [] : clientUrls)));
  const unreachable = named.flatMap(({ endpoint: url, view, error }) =>
    view !== undefined || down.has(url) ? [] : [{ url, reason: error?.message ?? "" }],
  );
  const clocks = views().map(({ clockMs }) => clockMs);
  const clocksAheadMs = clocks.sort((a, b) => Math.abs(a) - Math.abs(b))[0] ?? 0;
  const health = assess({ ...info, unreachable, clocksAheadMs, flags: flagsOf(options, reached), now: Date.now() });
  const all = [...named.filter(({ view }) => view !== undefined), ...others];
  return { named, perMember: all.length === 0 ? named : all, health };
}

/**
 * Fills in the reports of embedded members, which publish no client URL. The member at `url` relays them, together with
 * the leader's view of each member's replication.
 */
async function withRelayedReports(
  members: readonly MemberHealth[],
  url: string | undefined,
  options: ClientOptions,
): Promise<readonly MemberHealth[]> {
  const lacksReport = ({ answers, state }: MemberHealth): boolean => answers && state === undefined;
  if (url === undefined || !members.some(lacksReport)) return members;
  const { readClusterStatus } = await import("../pages.ts");
  const relayed = (await readClusterStatus(url, options))?.health.members ?? [];
  return members.map((member) => {
    const other = relayed.find(({ id }) => id === member.id);
    if (lacksReport(member) && other?.state !== undefined) return other;
    return other?.replication === undefined ? member : { replication: other.replication, ...member };
  });
}

async function queryOther(
  { clientUrls, answers }: MemberHealth,
  tried: ReadonlySet<string>,
  options: ClientOptions,
): Promise<MemberResult> {
  if (answers && clientUrls.length === 0) return { endpoint: "" };
  let last: MemberResult = {
    endpoint: clientUrls[0] ?? "",
    error: { code: "CONCORD_UNREACHABLE", message: "It has not published its client URL yet" },
  };
  for (const url of clientUrls.filter((each) => !tried.has(each))) {
    last = await queryMember(url, options);
    if (last.view !== undefined) break;
  }
  return last;
}

async function queryMember(url: string, options: ClientOptions): Promise<MemberResult> {
  const { AdminClient } = await import("../../client/admin-client.ts");
  await using admin = new AdminClient(url, memberOptions(options, url));
  const { url: endpoint } = admin;
  const requestedAt = Date.now();
  const viewOf = (memberId: string, clusterId: string, health: Health): View => {
    const clockMs = Date.parse(health.time) - (requestedAt + Date.now()) / 2;
    return { memberId, clusterId, health, clockMs };
  };
  try {
    const status = await admin.status();
    if (status.health !== undefined)
      return { endpoint, status, view: viewOf(status.id, status.clusterId, status.health) };
    const message = `${olderReleaseText(`Member "${status.name}"`, status.version)}. ${UPGRADE_STEP}`;
    return { endpoint, status, error: { code: "CONCORD_MEMBERS_TOO_OLD", message } };
  } catch (error) {
    if (!ConcordError.is(error)) throw error;
    const { code, message } = error;
    const rejected = { endpoint, error: { code, message } };
    if (code !== "CONCORD_PERMISSION_DENIED") return rejected;
    // The status that every user may read is enough to assess the cluster.
    const known = await admin.storeStatus().catch(() => undefined);
    if (known?.health === undefined) return rejected;
    return { ...rejected, view: viewOf(known.memberId, known.clusterId, known.health) };
  }
}

/** Returns the connection flags for suggested commands, so that they can be pasted unchanged. */
function flagsOf({ cacert, cert, key }: ClientOptions, endpoint: string | undefined): string {
  const quoted = (text: string): string =>
    /^[\w@%+=:,./[\]-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
  const flags = { endpoints: endpoint === ENDPOINT_DEFAULT ? undefined : endpoint, cacert, cert, key };
  return Object.entries(flags)
    .map(([name, value]) => (value === undefined ? "" : ` --${name}=${quoted(value)}`))
    .join("");
}

function healthText(health: Health): string {
  const { summary, findings, members } = health;
  const [first, ...rest] = findings;
  const isFirst = first?.message === summary;
  const head = isFirst ? `${summary}\n${nextText(first)}` : `${summary}\n`;
  const others = (isFirst ? rest : findings).map((finding) => `\n${finding.message}\n${nextText(finding)}`);
  const listed = members.length === 0 ? "" : `\n${memberTable(health)}`;
  return [head, listed, joiningText(health), ...others, compactionText(members)].join("");
}

/** Returns the members' problems, and the size and the last departures of a cluster that uses `join`. */
export function joiningText({ members, size, departures = [] }: Health): string {
  const section = (title: string, lines: readonly string[]): string =>
    lines.length === 0 ? "" : `\n${[title, ...lines].map(oneLine).join("\n  ")}\n`;
  const departed = departures.map(({ name, reason }) => departureText(name, reason));
  return [
    size === undefined || members.every(({ state }) => state === "waiting") ? "" : `\n${sizeText(members, size)}\n`,
    ...members.map(({ name, problems = [] }) => section(`${name} reports:`, problems)),
    section("Recent departures, oldest first:", departed),
  ].join("");
}

/** This is not a finding, because released clients reject an unknown finding code. */
function compactionText(members: readonly MemberHealth[]): string {
  const names = members.filter(({ retention }) => retention === "everything").map(({ name }) => name);
  if (names.length === 0) return "";
  const next =
    "Unless a client compacts it, start the members with --auto-compaction-retention=1h (CONCORD_AUTO_COMPACTION_RETENTION) and --auto-compaction-when-full";
  return `\nHistory grows until the quota is full: automatic compaction is off on ${listText(names)}\n  Next: ${next}\n`;
}

function manualIssuersText(members: readonly MemberResult[]): string {
  const names = [...new Set(members.flatMap(({ status }) => status?.manualIssuers ?? []))];
  if (names.length === 0) return "";
  const next = 'Run "concord issuer refresh <name> --refresh-every 15m", unless you supply the keys yourself';
  return `\nThe keys of these issuers are not refreshed, so a withdrawn key stays valid: ${listText(names)}\n  Next: ${next}\n`;
}

function nextText({ next, command }: Finding): string {
  return `  Next: ${next}${command === undefined ? "" : `\n        ${command}`}\n`;
}

function memberTable({ members, size }: Health): string {
  const rows = members.map((member) => {
    const { name, version = "-", lag, databaseBytes, quotaBytes, alarms, clientUrls } = member;
    const data =
      databaseBytes === undefined || quotaBytes === undefined
        ? "-"
        : `${shareText(databaseBytes, quotaBytes)}, ${percent(databaseBytes, quotaBytes)} %`;
    const alarm = alarms.length === 0 ? "-" : "NOSPACE";
    const behind = lag === undefined || !member.answers ? "-" : String(lag);
    return [name, roleText(member, size), version, behind, data, alarm, clientUrls.join(",")];
  });
  return table([["NAME", "ROLE", "VERSION", "LAG", "DATA", "ALARM", "CLIENT URLS"], ...rows]);
}

function roleText(member: MemberHealth, size: number | undefined): string {
  const { answers, role, state, replication } = member;
  if (hasDiverged(member)) return "diverged";
  if (!answers || replication === "silent") return "not responding";
  if (replication === "rolledBack") return "rolled back";
  if (state !== undefined && state !== "running" && state !== "founding") return state;
  return role === "learner" && size !== undefined ? "spare" : role;
}
