type Version = readonly [major: number, minor: number, patch: number];

/** Of an image's tag; undefined for one that is no version, such as `latest` or a commit. */
export function versionOf(image: string): Version | undefined {
  const match = /:v?(\d{1,6})\.(\d{1,6})\.(\d{1,6})(?:[-+][\w.-]*)?(?:@.*)?$/.exec(image);
  return match === null ? undefined : [Number(match[1]), Number(match[2]), Number(match[3])];
}

/**
 * Why members may not be given an image. Neighbouring minor versions understand each other and each other's data; nobody
 * tries more than that, and what a newer minor version wrote is not read by an older one.
 *
 * The oldest member counts: as long as one runs the version before, the cluster's data is of that version, and an upgrade
 * that was begun may be taken back.
 *
 * @param running - the images of all members
 * @param isUnraised - the members still write the machine version of an earlier release, so they may go one minor version back
 * @returns undefined when they may, or when the tags are no versions
 */
export function versionRejection(running: readonly string[], desired: string, isUnraised = false): string | undefined {
  const versions = running
    .map(versionOf)
    .filter((version) => version !== undefined)
    .sort(compare);
  const [oldest] = versions;
  const next = versionOf(desired);
  if (oldest === undefined || next === undefined) return undefined;
  const [major, minor] = oldest;
  const names = { is: oldest.join("."), next: next.join(".") };
  if (isUnraised && versions.every((version) => version[0] === next[0] && version[1] === next[1] + 1)) return undefined;
  if (next[0] < major || (next[0] === major && next[1] < minor)) {
    return `Version ${names.next} is older than ${names.is} and may be unable to read its data. Restore a backup to a new cluster instead`;
  }
  if (next[0] === major && next[1] <= minor + 1) return undefined;
  const through = next[0] === major ? `${major}.${minor + 1}` : `the last minor version of ${major}`;
  return `Version ${names.next} is more than one minor version ahead of ${names.is}: upgrade to ${through} first`;
}

const compare = (a: Version, b: Version): number => a[0] - b[0] || a[1] - b[1] || a[2] - b[2];
