// The deliberate differences from the last release. Users gain from each, and the changelog has its upgrade step.

/** Matches a missing name, or a difference that a replay reports. */
const CHANGES: readonly RegExp[] = [];

/** Returns the missing names or differences that are not deliberate. */
export const unplanned = (changes: readonly string[]): readonly string[] =>
  changes.filter((change) => !CHANGES.some((each) => each.test(change)));
