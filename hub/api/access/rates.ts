import { RateLimiterMemory, RateLimiterRes } from "rate-limiter-flexible";
import { ConcordError } from "../../../node/contract/errors.ts";

/** One limit of requests a minute, counted separately for each key. */
export class Rate {
  readonly #flag: string;
  readonly #limiter: RateLimiterMemory | undefined;

  /** @param perMinute - 0 or undefined for no limit */
  constructor(flag: string, perMinute: number | undefined) {
    this.#flag = flag;
    this.#limiter = perMinute ? new RateLimiterMemory({ points: perMinute, duration: 60 }) : undefined;
  }

  /** @throws ConcordError `CONCORD_TOO_MANY_REQUESTS` with `details.retryAfterSeconds` */
  async count(key: string): Promise<void> {
    try {
      await this.#limiter?.consume(key);
    } catch (rejection) {
      if (!(rejection instanceof RateLimiterRes)) throw rejection;
      const retryAfterSeconds = Math.max(1, Math.ceil(rejection.msBeforeNext / 1000));
      const message = `The limit of ${this.#limiter?.points} requests a minute (${this.#flag}) is reached. Retry in ${retryAfterSeconds} s`;
      throw new ConcordError("CONCORD_TOO_MANY_REQUESTS", message, { details: { retryAfterSeconds } });
    }
  }
}
