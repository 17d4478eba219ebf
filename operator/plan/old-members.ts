/** Members of later versions refuse peers older than 0.7.0, so an older cluster must be upgraded to 0.7 first. */
import type { ConditionValue } from "../api/v1alpha1/conditions.ts";
import type { ClusterInfo, MemberReport, PodInfo, StatefulSetInfo } from "./observed.ts";
import { conditionOf } from "./status/condition-list.ts";
import { compareVersions, parseVersion, type Version, versionOf } from "./version.ts";

/** The oldest version that members of this release accept as a peer. */
const OLDEST_PEER: Version = [0, 7, 0];
const OLDEST_PEER_MINOR = OLDEST_PEER.slice(0, 2).join(".");

interface Member {
  readonly name: string;
  readonly report: MemberReport | undefined;
  readonly pod: PodInfo | undefined;
  readonly statefulSet: StatefulSetInfo | undefined;
}

export interface VersionSupport {
  /** The condition `VersionSupported`. */
  readonly condition: ConditionValue;
  /** The oldest version, if it is too old. It is unknown while the members with such a version are down. */
  readonly oldest?: Version;
}

export const isTooOld = (version: Version | undefined): boolean =>
  version !== undefined && compareVersions(version, OLDEST_PEER) < 0;

export const refusesOldPeers = (version: Version | undefined): boolean => isLaterMinor(version, OLDEST_PEER);

const isLaterMinor = (version: Version | undefined, [major, minor]: Version): boolean =>
  version !== undefined && compareVersions(version, [major, minor + 1, 0]) >= 0;

const nextMinor = ([major, minor]: Version): Version => [major, minor + 1, 0];

/** Returns the next step for a cluster that is too old. */
export function upgradeAdvice(oldest: Version | undefined): string {
  const next = oldest === undefined ? OLDEST_PEER : nextMinor(oldest);
  const further = isTooOld(next) ? `, and continue one minor version at a time up to ${OLDEST_PEER_MINOR}` : "";
  return `Set spec.image to version ${next.slice(0, 2).join(".")}${further}. Choose a later version only when every member runs ${OLDEST_PEER_MINOR}`;
}

/**
 * Decides whether the members are too old. While the version of one is unknown, the previous condition stays, so that a
 * missed response allows no upgrade.
 */
export function versionSupport({ status }: ClusterInfo, members: readonly Member[]): VersionSupport {
  const before = conditionOf(status.conditions, "VersionSupported");
  const versions = members.map(({ report, pod, statefulSet }) => {
    if (report !== undefined) return parseVersion(report.version);
    // A tag may follow the user's own numbering, so it does not override what the members have reported.
    return before?.status === "True" ? undefined : versionOf(pod?.image ?? statefulSet?.image ?? "");
  });
  const [oldest] = versions.filter((version) => version !== undefined).sort(compareVersions);
  if (oldest !== undefined && isTooOld(oldest)) {
    const names = members.filter((_, at) => isTooOld(versions[at])).map(({ name }) => name);
    const message = `Members are older than ${OLDEST_PEER.join(".")}, and later versions refuse them as peers: ${names.join(", ")}. The oldest runs ${oldest.join(".")}. ${upgradeAdvice(oldest)}`;
    return { condition: { status: "False", reason: "MembersTooOld", message }, oldest };
  }
  if (oldest !== undefined && !versions.includes(undefined))
    return { condition: { status: "True", reason: "Supported", message: "" } };
  if (before === undefined) return { condition: { status: "Unknown", reason: "NotReported", message: "" } };
  return { condition: { status: before.status, reason: before.reason, message: before.message } };
}

/**
 * Returns why members that are too old cannot be given an image. Unlike `versionRejection`, this also covers present
 * tags that are not versions, and pods that still run an earlier template.
 */
export function skipRejection(
  { condition, oldest }: VersionSupport,
  present: string,
  desired: string,
): string | undefined {
  // If old members have a later tag, the tags follow the user's own numbering and say nothing about the next image.
  if (condition.status !== "False" || desired === present || refusesOldPeers(versionOf(present))) return undefined;
  const next = versionOf(desired);
  if (!isLaterMinor(next, oldest === undefined ? OLDEST_PEER : nextMinor(oldest))) return undefined;
  return `Image ${desired} is more than one minor version ahead of the oldest member. ${upgradeAdvice(oldest)}`;
}
