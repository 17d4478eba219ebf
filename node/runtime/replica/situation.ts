/** The state of the quorum, which decides when and why a waiting request fails. */
export interface Situation {
  /** Why there is no leader; undefined while there is one. */
  readonly noLeader: string | undefined;
  /** No majority is reachable, and not just briefly, so requests that need a leader can fail immediately. */
  readonly isLost: boolean;
}
