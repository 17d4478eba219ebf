/** ID of the only Raft group. Every frame, record and file carries it. */
export const GROUP_ID = 0;
/** Tick length. The Raft core counts its timeouts in ticks. */
export const TICK_MS = 10;
