import { setTimeout as delay } from "node:timers/promises";
import { ConcordError } from "../../common/errors.ts";
import { HttpConnection } from "../../node/client/http-connection.ts";
import type { RenewedLease } from "../../node/contract/rest.ts";
import { Load } from "./driver.ts";
import { clientAt, endpointOf } from "./etcd-client.ts";
import type { LedgerLease, LeaseLedger } from "./lease-ledger.ts";

const REQUEST_TIMEOUT_MS = 2_000;
/** Clients pause after a failure, so that they do not take CPU time from members that are starting. */
const PAUSE_FAILED_MS = 50;

export interface KeeperOptions {
  readonly endpoints: readonly string[];
  readonly leases: readonly LedgerLease[];
  readonly ledger: LeaseLedger;
  readonly periodMs: number;
  /** Selects the first member to use. */
  readonly attempt: number;
}

/** Renews some leases until it is stopped. */
export abstract class LeaseKeeper extends Load {
  abstract readonly api: string;
  /** The number of renewals that got a response. */
  done = 0;
  protected readonly options: KeeperOptions;
  protected attempt: number;

  constructor(options: KeeperOptions) {
    super();
    this.options = options;
    this.attempt = options.attempt;
    // The subclass has its fields only after this constructor has returned.
    this.start(1, () => Promise.resolve().then(() => this.run()));
  }

  protected abstract run(): Promise<void>;
}

interface KeepAliveResponse {
  readonly ID: string;
  readonly TTL: string;
}

/** Renews all leases over one gRPC stream, and moves to the next member when the stream ends. */
export class GrpcKeeper extends LeaseKeeper {
  readonly api = "etcd gRPC stream";

  protected async run(): Promise<void> {
    while (!this.isStopping) {
      await this.#stream().catch(() => undefined);
      this.attempt += 1;
      await delay(PAUSE_FAILED_MS);
    }
  }

  /** Renews over one stream until it fails. */
  async #stream(): Promise<void> {
    const { endpoints, leases, ledger, periodMs } = this.options;
    using client = clientAt(endpoints, this.attempt);
    const stream = client.stream<object, KeepAliveResponse>("Lease", "LeaseKeepAlive");
    const byId = new Map(leases.map((lease) => [String(lease.id), lease]));
    /** Responses arrive in the order of the requests. */
    const sentMs: number[] = [];
    let responded = true;
    const failed = new Promise<never>((_, reject) => {
      stream.on("error", reject);
      stream.on("end", () => reject(new Error("The stream ended")));
    });
    stream.on("data", ({ ID, TTL }: KeepAliveResponse) => {
      const lease = byId.get(ID);
      const sent = sentMs.shift();
      if (lease === undefined || sent === undefined) return;
      responded = true;
      this.done += 1;
      if (Number(TTL) === 0) ledger.ended(lease.key, performance.now());
      else ledger.renewed(lease, sent, Number(TTL));
    });
    try {
      while (!this.isStopping) {
        // The keeper leaves a member that is silent for a whole period.
        if (!responded) throw new Error("No renewal got a response");
        responded = false;
        for (const { id } of leases) {
          sentMs.push(performance.now());
          stream.write({ ID: String(id) });
        }
        await Promise.race([delay(periodMs), failed]);
      }
    } finally {
      failed.catch(() => undefined);
      stream.cancel();
    }
  }
}

/** Renews each lease with separate REST requests. */
export class RestKeeper extends LeaseKeeper {
  readonly api = "REST";
  #connection = new HttpConnection(endpointOf(this.options.endpoints, this.attempt));

  protected async run(): Promise<void> {
    while (!this.isStopping) {
      const at = performance.now();
      await this.#renewAll();
      await delay(Math.max(0, this.options.periodMs - (performance.now() - at)));
    }
    await this.#connection.close();
  }

  async #renewAll(): Promise<void> {
    for (let left = this.options.leases; left.length > 0 && !this.isStopping;) {
      const outcomes = await Promise.all(left.map(async (lease) => ({ lease, ok: await this.#renew(lease) })));
      left = outcomes.filter(({ ok }) => !ok).map(({ lease }) => lease);
      if (left.length > 0) await this.#next();
    }
  }

  /** @returns whether the member responded */
  async #renew(lease: LedgerLease): Promise<boolean> {
    const sentMs = performance.now();
    const path = `/api/v1/leases/${lease.id.toString(16).padStart(16, "0")}/keepalive`;
    try {
      const { body } = await this.#connection.call({ method: "POST", path }, { timeoutMs: REQUEST_TIMEOUT_MS });
      const { ttlSeconds } = JSON.parse(body.toString("utf8")) as RenewedLease;
      this.options.ledger.renewed(lease, sentMs, ttlSeconds);
    } catch (error) {
      if (!ConcordError.is(error) || error.code !== "CONCORD_LEASE_NOT_FOUND") return false;
      this.options.ledger.ended(lease.key, performance.now());
    }
    this.done += 1;
    return true;
  }

  async #next(): Promise<void> {
    await this.#connection.close();
    this.attempt += 1;
    this.#connection = new HttpConnection(endpointOf(this.options.endpoints, this.attempt));
    await delay(PAUSE_FAILED_MS);
  }
}
