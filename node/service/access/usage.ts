import { ConcordError } from "../../contract/errors.ts";
import { dayOf } from "../../machine/access/apply.ts";
import { MEMBER, type Tenant, type Token, type User } from "../../machine/access/objects.ts";
import { ACCESS_LIMITS } from "../../machine/access/shape.ts";
import type { NodeApi } from "../../runtime/node-api.ts";

/** Limits the requests of users and tenants that have a limit: a token bucket that holds one second's worth. */
export class RequestRates {
  readonly #buckets = new WeakMap<User | Tenant, { left: number; atMs: number }>();

  /**
   * A request that one of the two limits refuses does not count for the other.
   *
   * @param nowMs - monotonic
   * @throws ConcordError `CONCORD_TOO_MANY_REQUESTS`
   */
  count(user: User, nowMs: number, tenant?: Tenant): void {
    const own = this.#bucketWithRoom(user, user.requestsPerSecond, nowMs);
    const shared = tenant && this.#bucketWithRoom(tenant, tenant.limits.requestsPerSecond, nowMs);
    if (own !== undefined) own.left -= 1;
    if (shared !== undefined) shared.left -= 1;
  }

  /** Undefined without a limit. */
  #bucketWithRoom(owner: User | Tenant, rate: number, nowMs: number): { left: number } | undefined {
    if (rate === 0) return undefined;
    const { left, atMs } = this.#buckets.get(owner) ?? { left: rate, atMs: nowMs };
    const bucket = { left: Math.min(rate, left + ((nowMs - atMs) * rate) / 1000), atMs: nowMs };
    if (bucket.left < 1)
      throw new ConcordError(
        "CONCORD_TOO_MANY_REQUESTS",
        `The ${owner.kind} "${owner.name}" is limited to ${rate} requests a second`,
      );
    this.#buckets.set(owner, bucket);
    return bucket;
  }
}

/** Records the day on which an API token was last used, so that people dare to revoke it. No request waits for that. */
export class TokenUses {
  readonly #node: NodeApi;
  /** Of `#day`. Without it, a member whose clock is ahead of the leader's would report a token with every request. */
  readonly #reported = new Set<string>();
  readonly #waiting: string[] = [];
  #day = 0;
  #isSending = false;

  constructor(node: NodeApi) {
    this.#node = node;
  }

  note({ name: id, lastUsedMs }: Token, nowMs: number): void {
    const day = dayOf(nowMs);
    if (lastUsedMs >= day) return;
    if (day !== this.#day) this.#reported.clear();
    this.#day = day;
    if (this.#reported.has(id)) return;
    this.#reported.add(id);
    this.#waiting.push(id);
    if (!this.#isSending) void this.#send();
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    while (this.#waiting.length > 0) {
      const ids = this.#waiting.splice(0, ACCESS_LIMITS.objectsOfChange);
      // What fails is reported again at its next use.
      await this.#node.propose({ type: "tokensUsed", ids }, { actor: MEMBER }).catch(() => {
        for (const id of ids) this.#reported.delete(id);
      });
    }
    this.#isSending = false;
  }
}
