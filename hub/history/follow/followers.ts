import { ConcordError } from "../../../common/errors.ts";
import { Stream } from "../../cluster/stream.ts";
import type { Following, FollowOptions, FollowScope } from "../model/backend.ts";
import { Follower } from "./follower.ts";
import { checked } from "../model/input.ts";
import { LIMITS } from "../model/limits.ts";
import { ignore } from "../../../common/concurrency.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { ForPerson, Runner } from "../partition/runner.ts";
import { FollowStart, type HistoryEvent, type PersonEvent } from "../model/schema.ts";

const DONE = { done: true, value: undefined } as const;

type Events = Stream<number, PersonEvent>;

interface Start extends FollowScope {
  readonly name: string;
  readonly after: number | undefined;
}

/** Starts, counts and ends the subscriptions of this process, whichever hub owns their people. */
export class Followers {
  readonly open: ForPerson<Start, Events>;
  readonly all = new Set<Subscription>();
  /** With other hubs, a subscription continues at the next owner. */
  readonly mayResume: boolean;
  isClosed = false;

  constructor(people: LoadedPeople, runner: Runner) {
    const open = (pseudonym: string, start: Start): Promise<Events> => followHere(people, pseudonym, start);
    this.open = runner.define("follow", open, { isRepeatable: true });
    this.mayResume = people.services.hubs.isShared;
  }

  /** Subscribes immediately, not at the first iteration, so that events in between are delivered as they happened. */
  follow(pseudonymOf: (name: string) => string, name: string, options: FollowOptions, scope: FollowScope): Following {
    return new Subscription(this, pseudonymOf, name, options, scope);
  }

  close(): void {
    this.isClosed = true;
    for (const subscription of this.all) void subscription.return();
  }
}

async function followHere(people: LoadedPeople, pseudonym: string, { name, after, ...scope }: Start): Promise<Events> {
  const person = await people.acquire(pseudonym);
  const follower = new Follower(person, name, after, scope);
  const events = follower.events();
  const end = (): Promise<IteratorResult<PersonEvent>> => {
    if (person.followers.has(follower)) person.partition.release(person);
    // A generator that waits for an event would not return before the next one.
    follower.end();
    return events.return(undefined);
  };
  try {
    // The start is a number that the caller may resume from, so it must be durable.
    await person.settled();
    return new Stream(follower.start, { next: () => events.next(), return: end });
  } catch (error) {
    await end();
    throw error;
  }
}

class Subscription implements Following, AsyncIterator<HistoryEvent> {
  readonly started: Promise<number>;
  readonly #followers: Followers;
  readonly #name: string;
  readonly #scope: FollowScope;
  readonly #signal: AbortSignal | undefined;
  readonly #onConversation: FollowOptions["onConversation"];
  #pseudonym = "";
  #opened: Promise<Events>;
  /** The number of the last change that was delivered. */
  #after: number | undefined;
  #isEnded = false;

  constructor(
    followers: Followers,
    pseudonymOf: (name: string) => string,
    name: string,
    options: FollowOptions,
    scope: FollowScope,
  ) {
    this.#onConversation = options.onConversation;
    this.#scope = options.onConversation === undefined ? scope : { ...scope, details: true };
    this.#followers = followers;
    this.#name = name;
    this.#signal = options.signal;
    this.#opened = this.#start(pseudonymOf, options);
    this.started = this.#opened.then(({ head }) => head);
    // The iteration reports the same failure, so a caller need not await this promise.
    this.started.catch(() => this.return());
    this.#signal?.addEventListener("abort", this);
    if (this.#signal?.aborted === true || followers.isClosed) void this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Runs when the signal aborts. */
  handleEvent(): void {
    void this.return();
  }

  async next(): Promise<IteratorResult<HistoryEvent>> {
    for (;;) {
      const { head, items } = await this.#opened;
      this.#after ??= head;
      try {
        const next = this.#isEnded ? DONE : await items.next();
        if (next.done === true) return await this.return();
        this.#after = next.value.data.changed;
        if (next.value.type !== "conversation.updated" || this.#onConversation === undefined)
          return next as IteratorResult<HistoryEvent>;
        this.#onConversation(next.value.data.details);
      } catch (error) {
        const mayResume = this.#followers.mayResume && ConcordError.is(error) && error.code === "CONCORD_UNHEALTHY";
        if (!mayResume || this.#isEnded) return this.return().then(() => Promise.reject(error as Error));
        items.return?.().catch(ignore);
        this.#opened = this.#open();
        this.#opened.catch(() => this.return());
      }
    }
  }

  async return(): Promise<IteratorResult<HistoryEvent>> {
    this.#isEnded = true;
    this.#followers.all.delete(this);
    this.#signal?.removeEventListener("abort", this);
    await this.#opened.then(({ items }) => items.return?.(), ignore);
    return DONE;
  }

  async #start(pseudonymOf: (name: string) => string, options: FollowOptions): Promise<Events> {
    const { signal: _, onConversation: __, ...start } = options;
    this.#after = checked("options", FollowStart, start).after;
    this.#pseudonym = pseudonymOf(this.#name);
    if (this.#followers.all.add(this).size <= LIMITS.followers) return this.#open();
    const message = `The history has ${LIMITS.followers} followers, which is the limit. Try again later`;
    throw new ConcordError("CONCORD_TOO_MANY_REQUESTS", message);
  }

  #open(): Promise<Events> {
    return this.#followers.open(this.#pseudonym, { name: this.#name, after: this.#after, ...this.#scope });
  }
}
