/** The oldest release that can be in one cluster with this one (adr/0088). */
export const RELEASE_MIN = "0.7.0";

export const UPGRADE_STEP: string = `Upgrade every member to ${RELEASE_MIN} first, or stop all members and then start them with the new version`;

/** Returns whether a member's version is that of a release before `RELEASE_MIN`. */
export function isOlderRelease(version: string): boolean {
  return /^0\.[1-6]\./.test(version);
}

/** Returns whether a member of this version refuses the older releases. Release 0.7.0 still admits 0.6.0. */
export function refusesOlderReleases(version: string): boolean {
  return version !== "" && !/^0\.[0-7]\./.test(version);
}

/** @param member - the subject of the sentence, such as `Member "a"` */
export function olderReleaseText(member: string, version: string): string {
  return `${member} runs Concord ${version}, but a rolling upgrade must start from ${RELEASE_MIN}`;
}
