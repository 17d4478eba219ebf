import { randomBytes } from "node:crypto";
import type { Lock } from "../../node/client/store/acquire.ts";
import type { Lease } from "../../node/client/store/lease.ts";
import { op, when } from "../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { pause } from "../../common/timers.ts";
import { ConcordError } from "../../common/errors.ts";
import type { HubInfo } from "./ownership.ts";

export const LEASE_SECONDS = 8;
const RENEW_MS = 1000;
/** The timeout of a request to the store. It is short, so that the client soon fails over from a hung member. */
const TIMEOUT_MS = 2000;
const RETRY_MS = 200;
/**
 * How long a hub trusts its lease. It stops a little before the lease can expire, because the clocks of two machines
 * run at different speeds.
 */
const VALID_MS = 1000 * LEASE_SECONDS - 500;

/** The entry `<prefix>cluster/hubs/<id>`. */
export interface HubRow extends Omit<HubInfo, "id" | "partitions"> {
  /** The newest format of the history that the hub reads. A new format is written only when all hubs read it. */
  readonly reads: number;
  /** The hub's entry in `FEATURE_LEVELS`. It is absent in version 0.2.0. */
  readonly features?: number;
}

export const clusterPrefix = (prefix: string): string => `${prefix}cluster/`;
export const HUBS = "hubs/";

export async function registeredHubs(store: KeyValueStore, prefix: string): Promise<HubRow[]> {
  return (await store.list({ prefix: clusterPrefix(prefix) + HUBS })).map((row) => row.json() as HubRow);
}

/** A hub's entry and its lease. An expired registration is never revived; the hub registers again with a new id. */
export class Registration {
  readonly id = randomBytes(8).toString("hex");
  readonly key: string;
  readonly lease: Lease;
  /** The revision at which the entry was last written. */
  revision = 0;
  readonly #store: KeyValueStore;
  readonly #ended = new AbortController();
  #validUntilMs: number;

  private constructor(store: KeyValueStore, prefix: string, lease: Lease, grantedMs: number) {
    this.#store = store;
    this.key = clusterPrefix(prefix) + HUBS + this.id;
    this.lease = lease;
    this.#validUntilMs = grantedMs + VALID_MS;
  }

  /** Registers a hub under the start lock. It resolves with undefined if that lock has expired. */
  static async open(store: KeyValueStore, prefix: string, row: HubRow, lock: Lock): Promise<Registration | undefined> {
    const startedMs = performance.now();
    const registration = new Registration(store, prefix, await store.lease(LEASE_SECONDS), startedMs);
    const put = op.put(registration.key, JSON.stringify(row), { lease: registration.lease.id });
    const { succeeded, revision } = await store.txn({ if: [when.exists(lock.key)], then: [put] });
    if (!succeeded) {
      await registration.end();
      return undefined;
    }
    registration.revision = revision;
    void registration.#renew();
    return registration;
  }

  /** Whether the lease still holds. This reads the clock, so it is right even just after the process was paused. */
  get isValid(): boolean {
    return performance.now() < this.#validUntilMs;
  }

  async save(row: HubRow): Promise<void> {
    ({ revision: this.revision } = await this.#store.put(this.key, JSON.stringify(row), { lease: this.lease.id }));
  }

  /** Frees the hub's partitions at once. If the store does not respond, the lease expires by itself. */
  async end(): Promise<void> {
    this.#validUntilMs = 0;
    this.#ended.abort();
    await this.lease.revoke({ timeoutMs: RENEW_MS }).catch(() => undefined);
  }

  async #renew(): Promise<void> {
    const { signal } = this.#ended;
    for (let waitMs = RENEW_MS; (await pause(waitMs, signal)) && this.isValid;) {
      const startedMs = performance.now();
      waitMs = await this.lease.renew({ signal, timeoutMs: TIMEOUT_MS }).then(
        () => {
          if (this.#validUntilMs > performance.now()) this.#validUntilMs = startedMs + VALID_MS;
          return RENEW_MS;
        },
        (error: unknown) => {
          if (ConcordError.is(error) && error.code === "CONCORD_LEASE_NOT_FOUND") this.#validUntilMs = 0;
          return RETRY_MS;
        },
      );
    }
  }
}
