import { ConcordError } from "../../node/contract/errors.ts";
import type { Following, FollowOptions } from "./backend.ts";
import { Follower } from "./follower.ts";
import { checked } from "./input.ts";
import { LIMITS } from "./limits.ts";
import { ignore } from "./mutex.ts";
import type { Person } from "./person.ts";
import { FollowStart, type HistoryEvent } from "./schema.ts";

/** Starts, counts and ends the subscriptions of a history. */
export class Followers {
  readonly #acquire: (name: string) => Promise<Person>;
  readonly #stops = new Set<() => void>();
  #isClosed = false;

  constructor(acquire: (name: string) => Promise<Person>) {
    this.#acquire = acquire;
  }

  get count(): number {
    return this.#stops.size;
  }

  /** Subscribes at once, not at the first iteration, so that the events in between are delivered as they happened. */
  follow(name: string, options: FollowOptions): Following {
    const subscribed = this.#subscribe(name, options);
    const started = subscribed.then(({ follower }) => follower.start);
    // The iteration reports the same failure, so a caller need not await this promise.
    started.catch(ignore);
    async function* events(): AsyncGenerator<HistoryEvent> {
      const { follower, stop } = await subscribed;
      try {
        yield* follower.events();
      } finally {
        stop();
      }
    }
    const iterator = events();
    const end = async (): Promise<IteratorResult<HistoryEvent>> => {
      // A generator that waits for an event would not return before the next one.
      await subscribed.then(({ stop }) => stop(), ignore);
      return iterator.return(undefined);
    };
    return { started, [Symbol.asyncIterator]: () => ({ next: () => iterator.next(), return: end }) };
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stops) stop();
  }

  async #subscribe(
    name: string,
    { signal, ...start }: FollowOptions,
  ): Promise<{ follower: Follower; stop: () => void }> {
    const { after } = checked("options", FollowStart, start);
    const person = await this.#acquire(name);
    const follower = new Follower(person, name, after);
    const stop = (): void => {
      if (!this.#stops.delete(stop)) return;
      signal?.removeEventListener("abort", stop);
      follower.end();
      person.partition.release(person);
    };
    this.#stops.add(stop);
    try {
      if (this.#stops.size > LIMITS.followers)
        throw new ConcordError(
          "CONCORD_TOO_MANY_REQUESTS",
          `The history has ${LIMITS.followers} followers, which is the limit. Try again later`,
        );
      signal?.addEventListener("abort", stop);
      if (signal?.aborted === true || this.#isClosed) stop();
      // The start is a number that the caller may resume from, so it must be durable.
      await person.settled();
      return { follower, stop };
    } catch (error) {
      stop();
      throw error;
    }
  }
}
