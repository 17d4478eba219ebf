/** Machine version 2 has no fields for these facts of a queue, so they are kept in lease IDs and content types. */

/** Whether a cluster is known to need none of these marks. */
export const needsNoMarks = (machineVersion = 0): boolean => machineVersion >= 3;

/** The high 32 bits of the ID of a lease that a worker requests from a full store (adr/0076). */
export const WORKER_LEASE_MARK = 0x6a6f6273n;

export const hasWorkerMark = (leaseId: bigint): boolean => leaseId >> 32n === WORKER_LEASE_MARK;

/** A job's delay by the wall clock, which the content type of its claim records (adr/0076). */
export interface Delay {
  /** Its beginning, in Unix milliseconds. */
  readonly sinceMs: number;
  readonly delayMs: number;
}

export const delayType = ({ sinceMs, delayMs }: Delay): string => `text/plain; since=${sinceMs}; delay=${delayMs}`;

/** Returns undefined for the claim of a running job, and for a delay that has only its TTL. */
export function delayOf(contentType: string | undefined): Delay | undefined {
  const match = /^text\/plain; since=(\d{1,16}); delay=(\d{1,16})$/.exec(contentType ?? "");
  return match === null ? undefined : { sinceMs: Number(match[1]), delayMs: Number(match[2]) };
}
