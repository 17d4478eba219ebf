import { isOlderRelease, olderReleaseText, refusesOlderReleases, UPGRADE_STEP } from "../older-release.ts";
import { listText } from "../text.ts";
import { divergenceFinding } from "./divergence.ts";
import type { ClusterInfo, Finding, Health, MemberHealth } from "./health.ts";
import { repairAdvice, secondCluster } from "./joining.ts";
import { memberFindings } from "./member-findings.ts";
import { majorityOf, noLeaderSentence, RECOVERY_ADVICE } from "./no-leader.ts";

/** Findings that make the cluster unavailable. */
const UNAVAILABLE: readonly Finding["code"][] = ["unreachable", "waiting", "founding", "noLeader"];
const SEVERITIES: readonly Finding["severity"][] = ["critical", "warning", "info"];

/** Diagnoses a cluster, and returns its problems with advice, the most urgent first. */
export function assess(info: ClusterInfo): Health {
  const { revision, awaited, now, flags, size, departures = [] } = info;
  const members = [...info.members].sort((a, b) => (a.name < b.name ? -1 : 1));
  const sorted = { ...info, members };
  const tooOld = olderReleases(members);
  // A refusal also makes members silent, and the advice for a member that hangs would not help.
  const isRefusing = tooOld.some(({ severity }) => severity === "critical");
  const ofMembers = memberFindings(sorted).filter(({ cause }) => !isRefusing || cause !== "silent");
  const found = [...tooOld, ...clusterFindings(sorted), ...ofMembers].map(({ command, ...finding }) =>
    command === undefined ? finding : { ...finding, command: `${command}${flags}` },
  );
  const findings = SEVERITIES.flatMap((severity) => found.filter((finding) => finding.severity === severity));
  const wrong = findings.filter(({ severity }) => severity !== "info");
  const state = wrong.some(({ code }) => UNAVAILABLE.includes(code))
    ? "unavailable"
    : wrong.length > 0
      ? "degraded"
      : "healthy";
  const count = members.length;
  const summary = wrong[0]?.message ?? `${count} of ${count} ${count === 1 ? "member is" : "members are"} healthy`;
  const time = new Date(now).toISOString();
  const joining = size === undefined ? {} : { size, departures };
  return { state, summary, findings, members, time, revision, awaited: [...awaited], ...joining };
}

/** Formats a member's name and URL. */
export function labelOf({ name, peerUrls, clientUrls }: MemberHealth): string {
  const url = clientUrls[0] ?? peerUrls[0];
  return url === undefined || url === name ? name : `${name} (${url})`;
}

const labels = (members: readonly MemberHealth[]): string => listText(members.map(labelOf));
const namesOf = (members: readonly MemberHealth[]): string[] => members.map(({ name }) => name);

/** Names the members that are too old. If another member refuses them, that is the cause of the other findings. */
function olderReleases(members: readonly MemberHealth[]): readonly Finding[] {
  const severity = members.some(({ version = "" }) => refusesOlderReleases(version)) ? "critical" : "info";
  return members.flatMap(({ name, version = "" }): Finding[] =>
    isOlderRelease(version)
      ? [{ severity, code: "versions", message: olderReleaseText(name, version), next: UPGRADE_STEP, members: [name] }]
      : [],
  );
}

/** Returns cluster-wide findings. Only the first cause is reported. */
function clusterFindings(info: ClusterInfo): readonly Finding[] {
  const { members, unreachable = [] } = info;
  const here = members.filter(({ answers }) => answers);
  const missing = members.filter(({ answers }) => !answers);
  if (here.length === 0) {
    return [
      {
        severity: "critical",
        code: "unreachable",
        message: `No member is responding: ${unreachable.map(({ reason }) => reason).join("; ")}`,
        next: "Start the members, or specify other addresses with --endpoints",
        members: namesOf(missing),
      },
    ];
  }
  const endpoints = unreachable.map(({ url, reason }): Finding => ({
    severity: "warning",
    code: "endpointMissing",
    message: `An address in --endpoints is unusable: ${reason}`,
    next: `Remove ${url} from --endpoints, or start the member at that address`,
    members: [],
  }));
  const conflict = divergenceFinding(info);
  // A conflict that has stopped the cluster is the reason why it has no leader.
  const others = conflict?.code === "noLeader" ? [] : leadership(info, here, missing);
  return [...(conflict === undefined ? [] : [conflict]), ...others, ...secondCluster(info), ...endpoints];
}

function leadership(
  { members, awaited, size }: ClusterInfo,
  here: readonly MemberHealth[],
  missing: readonly MemberHealth[],
): readonly Finding[] {
  const waiting = here.filter(({ state }) => state === "waiting");
  if (waiting.length === here.length) {
    const which = waiting.length === 1 ? "has" : "have";
    const bootstraps = size === undefined && waiting.every(({ problems = [] }) => problems.length === 0);
    return [
      {
        severity: "critical",
        code: "waiting",
        message: `${labels(waiting)} ${which} not joined a cluster yet${bootstraps ? ": bootstrap completes when all members in --initial-cluster are running" : ""}`,
        next: bootstraps
          ? "Start the missing members, which the log lists. To join a running cluster instead, run concord members add against it"
          : "Resolve the problems that each replica reports; it then joins by itself",
        members: namesOf(waiting),
      },
    ];
  }
  const voters = members.filter(({ role }) => role !== "learner");
  const isLost = voters.filter(({ answers }) => answers).length < majorityOf(voters.length);
  if (isLost || !here.some(({ role }) => role === "leader")) {
    return [
      {
        severity: "critical",
        code: "noLeader",
        message: noLeaderSentence(voters.map((voter) => ({ name: labelOf(voter), answers: voter.answers }))),
        next: isLost
          ? RECOVERY_ADVICE
          : "Wait for the election. If it does not finish, check that the members can reach each other's peer URLs",
        members: namesOf(voters.filter(({ answers }) => !isLost || !answers)),
      },
    ];
  }
  if (
    awaited.length > 0 ||
    (size !== undefined && here.some(({ role, state }) => role === "leader" && state === "founding"))
  ) {
    return [
      {
        severity: "critical",
        code: "founding",
        message: `The cluster is bootstrapping and does not accept writes yet: it is waiting for ${listText(awaited) || `${size} replicas`}`,
        next: "Start any of them that are not running; bootstrap then completes automatically",
        members: [...awaited],
      },
    ];
  }
  if (missing.length === 0) return [];
  const finding = missingFinding(members, here, missing, voters);
  if (size === undefined) return [finding];
  // A replica that an administrator has removed would stay out, so that command is poor advice with `join`.
  const { command: _, ...withoutCommand } = finding;
  return [{ ...withoutCommand, next: repairAdvice(members) }];
}

function missingFinding(
  members: readonly MemberHealth[],
  here: readonly MemberHealth[],
  missing: readonly MemberHealth[],
  voters: readonly MemberHealth[],
): Finding {
  const spare = voters.filter(({ answers }) => answers).length - majorityOf(voters.length);
  const margin = spare > 0 ? "" : "; the cluster stops if one more fails";
  const count = `${here.length} of ${members.length} members ${here.length === 1 ? "is" : "are"} responding`;
  const gone = missing[0]?.name ?? "";
  return {
    severity: "warning",
    code: "memberMissing",
    message: `${count}; ${labels(missing)} ${missing.length === 1 ? "is" : "are"} not${margin}`,
    next: `Restart ${listText(namesOf(missing))}. If a member has lost its data, remove it and add it again with an empty data directory`,
    command: `concord members remove ${gone}`,
    members: namesOf(missing),
  };
}
