import { parseImage } from "../api/v1alpha1/defaults.ts";
import type { MemberReport } from "./observed.ts";

export type Version = readonly [major: number, minor: number, patch: number];
type MachineVersions = Pick<MemberReport, "machineVersion" | "machineVersionMax">;

/** The highest machine version that all builds of an earlier minor version support. */
const MACHINE_VERSIONS: Readonly<Record<string, number>> = { "0.7": 3 };

/** Parses a version such as `0.7.0` or `v0.8.0-rc.1`. Returns undefined for any other text. */
export function parseVersion(text: string): Version | undefined {
  const match = /^v?(\d{1,6})\.(\d{1,6})\.(\d{1,6})(?:[-+][\w.-]*)?$/.exec(text);
  return match === null ? undefined : [Number(match[1]), Number(match[2]), Number(match[3])];
}

/** Parses the version in an image's tag. Returns undefined for other tags, such as `latest` or a commit hash. */
export const versionOf = (image: string): Version | undefined => parseVersion(parseImage(image).tag ?? "");

/**
 * Returns why the members cannot be given an image. Only adjacent minor versions are tested for compatibility, and an
 * older minor version cannot read data of a newer machine version.
 *
 * The oldest member decides: while any member runs the previous version, the data is in that version's format, so an
 * upgrade in progress can be rolled back.
 *
 * @param running - the images of all members
 * @param leader - the leader's report, without which no downgrade is known to be safe
 * @returns undefined if the image is allowed, or if the tags are not versions
 */
export function versionRejection(
  running: readonly string[],
  desired: string,
  leader?: MachineVersions,
): string | undefined {
  const versions = running
    .map(versionOf)
    .filter((version) => version !== undefined)
    .sort(compareVersions);
  const [oldest] = versions;
  const next = versionOf(desired);
  if (oldest === undefined || next === undefined) return undefined;
  const [major, minor] = oldest;
  const names = { is: oldest.join("."), next: next.join(".") };
  const isPrevious = versions.every((version) => version[0] === next[0] && version[1] === next[1] + 1);
  if (isPrevious && leader !== undefined && canRead(next, leader)) return undefined;
  if (next[0] < major || (next[0] === major && next[1] < minor)) {
    return `Version ${names.next} is older than ${names.is} and may be unable to read its data. Set spec.image back to ${names.is}. To run the older version, restore a backup to a new cluster`;
  }
  if (next[0] === major && next[1] <= minor + 1) return undefined;
  const through = next[0] === major ? `${major}.${minor + 1}` : `the last minor version of ${major}`;
  return `Version ${names.next} is more than one minor version ahead of ${names.is}: upgrade to ${through} first`;
}

/** A version that is not listed supports at least the machine version before that of its successor. */
const canRead = ([major, minor]: Version, { machineVersion, machineVersionMax }: MachineVersions): boolean =>
  machineVersion <= (MACHINE_VERSIONS[`${major}.${minor}`] ?? machineVersionMax - 1);

export const compareVersions = (a: Version, b: Version): number => a[0] - b[0] || a[1] - b[1] || a[2] - b[2];
