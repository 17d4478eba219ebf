import { LRUCache } from "lru-cache";
import { ConcordError } from "../../../common/errors.ts";
import { TokenBucket } from "../../../common/token-bucket.ts";
import { dayOf } from "../../machine/access/apply.ts";
import { MEMBER, type Tenant, type Token, type User } from "../../machine/access/objects.ts";
import { ACCESS_LIMITS } from "../../machine/access/shape.ts";
import type { AccessView } from "../../machine/access/table.ts";
import { tenantOfUser } from "../../machine/access/tenants.ts";
import type { NodeApi } from "../../runtime/node-api.ts";
import type { Allowance } from "./allowances.ts";

const ALLOWANCES_MAX = 100_000;

/** Limits the requests of users and tenants that have a limit: a token bucket that holds one second's worth. */
export class RequestRates {
  readonly #buckets = new WeakMap<User | Tenant, TokenBucket>();
  /** With `max` instead of `maxSize`, the cache would allocate all of its entries at the start. */
  readonly #allowances = new LRUCache<string, TokenBucket>({ maxSize: ALLOWANCES_MAX, sizeCalculation: () => 1 });

  /**
   * Counts a request against several limits. If one of them rejects it, it counts against none.
   *
   * @param nowMs - monotonic
   * @param delayMsMax - how far ahead the request may reserve its turn
   * @returns how many ms the request must wait
   * @throws ConcordError `CONCORD_TOO_MANY_REQUESTS`
   */
  count(owners: readonly (User | Tenant)[], nowMs: number, delayMsMax = 0): number {
    let delayMs = 0;
    for (const owner of owners) {
      delayMs = Math.max(delayMs, this.#bucketOf(owner).waitMs(nowMs));
      if (delayMs > delayMsMax) throw overLimit(owner);
    }
    for (const owner of owners) this.#bucketOf(owner).reserve(nowMs);
    return delayMs;
  }

  /** Takes one request from each of a user's allowances, if there are any and all have capacity. */
  exempts(user: User, allowances: readonly Allowance[], nowMs: number): boolean {
    // A request that names one allowance several times takes from it once.
    const buckets = new Map<string, TokenBucket>();
    for (const allowance of allowances) {
      const key = `${allowance.name} ${user.name}`;
      const bucket = this.#allowances.get(key) ?? new TokenBucket(allowance);
      if (bucket.waitMs(nowMs) > 0) return false;
      buckets.set(key, bucket);
    }
    for (const [key, bucket] of buckets) {
      bucket.reserve(nowMs);
      this.#allowances.set(key, bucket);
    }
    return buckets.size > 0;
  }

  #bucketOf(owner: User | Tenant): TokenBucket {
    return this.#buckets.getOrInsertComputed(
      owner,
      () => new TokenBucket({ perSecond: rateOf(owner), burst: rateOf(owner) }),
    );
  }
}

/** Returns those of the users and their tenants that have a rate limit. */
export function limitedOwners(access: AccessView, users: readonly User[]): (User | Tenant)[] {
  const owners = users.flatMap((user) => [user, tenantOfUser(access, user.name) ?? []].flat());
  return [...new Set(owners)].filter((owner) => rateOf(owner) > 0);
}

function rateOf(owner: User | Tenant): number {
  return (owner.kind === "user" ? owner : owner.limits).requestsPerSecond;
}

function overLimit(owner: User | Tenant): ConcordError {
  const limit = `The ${owner.kind} "${owner.name}" is limited to ${rateOf(owner)} requests per second`;
  return new ConcordError("CONCORD_TOO_MANY_REQUESTS", `${limit}. Retry later, or raise the limit`);
}

/** Records the day on which an API token was last used, to show which are safe to revoke. No request waits for it. */
export class TokenUses {
  readonly #node: NodeApi;
  /** Tokens reported on `#day`. Otherwise a member whose clock is ahead of the leader's would report every request. */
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
      // After a failure, each token is reported again at its next use.
      await this.#node.propose({ type: "tokensUsed", ids }, { actor: MEMBER }).catch(() => {
        for (const id of ids) this.#reported.delete(id);
      });
    }
    this.#isSending = false;
  }
}
