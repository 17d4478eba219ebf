import { ConcordError } from "../../../common/errors.ts";
import { pause } from "../../../common/timers.ts";
import type { Job } from "../../../node/client/store/queue-worker.ts";
import type { Prng } from "../../support/prng.ts";
import { InvariantViolation } from "../invariants.ts";
import type { EmbeddedStore } from "../programs/embedded.ts";
import type { World } from "../programs/world.ts";
import type { WeeksPlan } from "./plan.ts";

/** A large value takes this share of the quota, so that a hundred writes fill the store twice. */
const VALUE_SHARE = 1 / 50;
const DRAIN_MS = 60_000;
/** An alarm clears this soon after the space has become free. */
const CLEAR_MS = 5_000;
const RETRY_MS = 100;
/** After a power loss, the other members may send into a dead connection for this long. */
const HALF_OPEN_MS = 2_000;

const isFull = (error: unknown): boolean => ConcordError.is(error) && error.code === "CONCORD_NO_SPACE";

/** The work of a program that embeds the store. Its live keys always fit the quota, except for a backlog of jobs. */
export class Workload {
  readonly #world: World;
  readonly #plan: WeeksPlan;
  readonly #random: Prng;
  readonly #value: string;
  /** The last time at which a member was stopped while the others ran. */
  interruptedAt = -Infinity;

  constructor(world: World, plan: WeeksPlan) {
    this.#world = world;
    this.#plan = plan;
    this.#random = world.random.fork("workload");
    this.#value = "v".repeat(VALUE_SHARE * plan.quotaBytes);
  }

  async trickle(store: EmbeddedStore): Promise<void> {
    for (let writes = this.#random.between(1, 3); writes > 0; writes -= 1) await this.#put(store, "small", "value");
  }

  /** Overwrites large values, from several tasks at once or with pauses. */
  async burst(store: EmbeddedStore): Promise<void> {
    const random = this.#random;
    this.#world.count("a burst of writes");
    const keys = Math.floor(this.#plan.liveShare / VALUE_SHARE);
    const [lanes, pauseMs] = [random.pick([1, 4, 20]), random.pick([0, 0, 10])];
    let left = random.between(0.5 / VALUE_SHARE, 2 / VALUE_SHARE);
    const lane = async (): Promise<void> => {
      while ((left -= 1) >= 0) {
        await this.#put(store, `large/${left % keys}`, this.#value);
        if (pauseMs > 0) await pause(pauseMs);
      }
    };
    await Promise.all(Array.from({ length: lanes }, lane));
  }

  /** Adds jobs until the store is full. Returns their IDs. */
  async fill(store: EmbeddedStore): Promise<Set<string>> {
    const queue = store.queue<string>("jobs/");
    const ids = new Set<string>();
    for (;;) {
      try {
        ids.add((await this.#write(() => queue.add(this.#value))).id);
      } catch (error) {
        if (!isFull(error)) throw error;
        break;
      }
      if (ids.size * VALUE_SHARE > 2) throw new InvariantViolation("Quota: the jobs take twice the quota");
    }
    this.#world.count("a backlog fills the store");
    return ids;
  }

  /** A worker must run all jobs, after which the store takes writes again. */
  async drain(store: EmbeddedStore, ids: Set<string>): Promise<void> {
    const queue = store.queue<string>("jobs/");
    const jobs = ids.size;
    const stop = new AbortController();
    const timer = setTimeout(() => stop.abort(), DRAIN_MS);
    const options = { concurrency: this.#random.pick([1, 5]), signal: stop.signal, onError: () => undefined };
    const run = ({ id }: Job<string>): void => {
      ids.delete(id);
      if (ids.size === 0) stop.abort();
    };
    const failure = await queue.work(run, options).then(() => "", String);
    clearTimeout(timer);
    if (ids.size > 0 || failure !== "")
      throw new InvariantViolation(`Backlog: a worker has run ${jobs - ids.size} of ${jobs} jobs. ${failure}`);
    this.#world.count("a worker drains a full store");
    for (let waitedMs = 0; store.status().alarms.length > 0 && waitedMs < CLEAR_MS; waitedMs += RETRY_MS)
      await pause(RETRY_MS);
    await this.trickle(store);
  }

  /** Repeats a write once if it was lost with a connection. Any other unknown outcome is a violation. */
  async #write<T>(write: () => Promise<T>): Promise<T> {
    const mayBeLost = this.#world.clock.now < this.interruptedAt + HALF_OPEN_MS;
    try {
      return await write();
    } catch (error) {
      if (!mayBeLost || !ConcordError.is(error) || error.code !== "CONCORD_OUTCOME_UNKNOWN") throw error;
      return write();
    }
  }

  async #put(store: EmbeddedStore, key: string, value: string): Promise<void> {
    try {
      await this.#write(() => store.put(key, value));
      this.#world.acknowledged += 1;
    } catch (error) {
      if (!isFull(error)) throw error;
      const { databaseBytesInUse, quotaBytes } = store.status();
      const use = `the live data takes ${databaseBytesInUse} of ${quotaBytes} bytes`;
      throw new InvariantViolation(`Space: a write was rejected, although ${use}`);
    }
  }
}
