/** A voting member, and whether it is reachable. */
export interface Voter {
  readonly name: string;
  readonly answers: boolean;
}

export const RECOVERY_ADVICE =
  'Restart the missing members with their data. If the data is lost, recover with "concord snapshot restore <data directory>": see docs/operate/troubleshooting.md#majority-lost';

/** Returns the quorum size. */
export const majorityOf = (voters: number): number => Math.floor(voters / 2) + 1;

/**
 * Explains in one sentence why there is no leader: how many voters respond, how many are needed, and who is missing.
 */
export function noLeaderSentence(voters: readonly Voter[]): string {
  const missing = voters.filter(({ answers }) => !answers).map(({ name }) => name);
  const here = voters.length - missing.length;
  const count = `No leader: ${here} of ${voters.length} voters ${here === 1 ? "is" : "are"} responding`;
  const needed = majorityOf(voters.length);
  if (here >= needed) return `${count}, but none has been elected yet`;
  return `${count}, ${needed} ${needed === 1 ? "is" : "are"} needed; missing ${missing.join(", ")}`;
}
