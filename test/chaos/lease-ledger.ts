/** A lease with an attached key, whose deletion signals the expiry. */
export interface LedgerLease {
  readonly id: bigint;
  readonly key: string;
  readonly ttlSeconds: number;
  /** The monotonic time at which the grant was sent. */
  readonly grantSentMs: number;
  /** The lease is guaranteed until this time: the last reported TTL, counted from the request. */
  promisedUntilMs: number;
  /** The time at which the client first learned of the expiry. */
  endedMs: number | undefined;
}

/** Records until when each lease was guaranteed, and when it expired. */
export class LeaseLedger {
  readonly #leases = new Map<string, LedgerLease>();

  add(lease: Omit<LedgerLease, "promisedUntilMs" | "endedMs">): LedgerLease {
    const promisedUntilMs = lease.grantSentMs + lease.ttlSeconds * 1000;
    const added = { ...lease, promisedUntilMs, endedMs: undefined };
    this.#leases.set(lease.key, added);
    return added;
  }

  /** Records a successful renewal that was sent at `sentMs`. */
  renewed(lease: LedgerLease, sentMs: number, ttlSeconds: number): void {
    lease.promisedUntilMs = Math.max(lease.promisedUntilMs, sentMs + ttlSeconds * 1000);
  }

  /** Records that the key was deleted, or that a renewal did not find the lease. The first report counts. */
  ended(key: string, atMs: number): void {
    const lease = this.#leases.get(key);
    if (lease !== undefined) lease.endedMs ??= atMs;
  }
}

/** Returns how early a lease expired. Zero or less means that it did not expire early. */
export function earlyMs(lease: LedgerLease): number {
  return lease.endedMs === undefined ? 0 : lease.promisedUntilMs - lease.endedMs;
}
