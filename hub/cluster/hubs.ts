import type { KeyObject } from "node:crypto";
import { ConcordError } from "../../common/errors.ts";
import type { Logger } from "../../common/observability/log.ts";
import { partitionOf, partitionOfName } from "./assignment.ts";
import { isDisconnected } from "./caller.ts";
import type { Feature } from "./features.ts";
import { type Claim, isMoved, movedError, type Ownership } from "./ownership.ts";
import { isUnreachable, Peers } from "./peers.ts";
import { LEASE_SECONDS } from "./registration.ts";
import { within } from "../../common/timers.ts";

/**
 * How long work waits for an owner by default. In this time, the lease of a dead hub expires and another hub locks its
 * partitions.
 */
const OWNER_WAIT_MS = 1000 * (LEASE_SECONDS + 4);

export type Handler<Args, Result> = (args: Args, signal?: AbortSignal) => Promise<Result>;
export type AtOwner<Args, Result> = (partition: number, args: Args, signal?: AbortSignal) => Promise<Result>;

export interface Routing {
  /** Doing the work twice is harmless, so it is repeated when the connection to the owner is lost. */
  readonly isRepeatable?: boolean;
  /** How long the work waits for an owner. */
  readonly waitMs?: number;
}

/**
 * Runs named work at the hub that owns a partition, or at every hub. All hubs define the same work, and a hub that is
 * alone calls it directly. Names, arguments and results are a protocol between versions, which `protocol.txt` lists.
 */
export class Hubs {
  readonly ownership: Ownership;
  /** Undefined if this process has the history to itself. */
  readonly peers: Peers | undefined;
  readonly #handlers = new Map<string, Handler<never, unknown>>();
  #isClosed = false;

  /** @param key - present if other hubs share the history */
  constructor(ownership: Ownership, key?: KeyObject, logger?: Logger) {
    this.ownership = ownership;
    this.peers =
      key &&
      new Peers(key, ({ name, value, partition }, signal) => this.#serve(name, value, partition, signal), logger);
  }

  get isShared(): boolean {
    return this.peers !== undefined;
  }

  /** Returns whether every registered hub has a feature. */
  supports({ since }: Feature): boolean {
    return this.ownership.olderHubs(since).length === 0;
  }

  /** Rejects a feature while a hub that would misread it is registered. */
  require({ since, subject }: Feature): void {
    const older = this.ownership.olderHubs(since);
    if (older.length === 0) return;
    const message = `${subject} needs a newer version of these hubs: ${older.join(", ")}. Finish the upgrade`;
    throw new ConcordError("CONCORD_MEMBERS_TOO_OLD", message);
  }

  /** Divides a limit that is meant for all hubs together. */
  shareOf(limit: number): number {
    const { claims, partitions } = this.ownership;
    return Math.ceil((limit * Math.max(1, claims.size)) / partitions);
  }

  partitionOf(pseudonym: string): number {
    return partitionOf(pseudonym, this.ownership.partitions);
  }

  partitionOfName(name: string): number {
    return partitionOfName(name, this.ownership.partitions);
  }

  owns(partition: number): boolean {
    return this.ownership.claims.get(partition)?.isValid === true;
  }

  /** @throws ConcordError that `isMoved` recognizes */
  claimOf(partition: number): Claim {
    const claim = this.ownership.claims.get(partition);
    if (claim?.isValid !== true) throw movedError();
    return claim;
  }

  /** Defines work for the owner of a partition. If it throws `movedError`, it runs again at the next owner. */
  atOwner<Args, Result>(name: string, handler: Handler<Args, Result>, routing: Routing = {}): AtOwner<Args, Result> {
    const { peers } = this;
    if (peers === undefined) return (_, args, signal) => handler(args, signal);
    this.#handlers.set(name, handler);
    const { isRepeatable = false, waitMs = OWNER_WAIT_MS } = routing;
    return async (partition, args, signal) => {
      let deadlineMs: number | undefined;
      for (;;) {
        try {
          if (this.owns(partition)) return await handler(args, signal);
          const caller = await peers.callerFor(this.#ownerUrl(partition));
          return (await caller.call(name, args, partition, signal)) as Result;
        } catch (error) {
          if (!isMoved(error) && !isUnreachable(error) && !isDisconnected(error)) throw error;
          if (isDisconnected(error) && !isRepeatable) throw unknownOutcome(error);
          // The wait starts here, because work such as a flush may have run for longer before it lost its owner.
          deadlineMs ??= performance.now() + waitMs;
          const isRegistered = this.ownership.registration !== undefined && !this.#isClosed;
          if (!isRegistered || performance.now() >= deadlineMs) throw this.#unavailable(partition, error, isRegistered);
        }
        await this.ownership.changed();
        signal?.throwIfAborted();
      }
    };
  }

  /** Defines work for every hub. Calling it returns a promise for each, starting with this one. */
  atEach<Args = undefined, Result = void>(
    name: string,
    handler: Handler<Args, Result>,
  ): (args: Args) => Promise<Result>[] {
    const call = this.atHub(name, handler);
    return (args) => [undefined, ...this.otherUrls()].map((url) => call(url, args));
  }

  /** Defines work for one hub, which the caller names by its URL. Without a URL, the work runs at this hub. */
  atHub<Args, Result>(
    name: string,
    handler: Handler<Args, Result>,
  ): (url: string | undefined, args: Args) => Promise<Result> {
    const { peers } = this;
    if (peers === undefined) return (_, args) => handler(args);
    this.#handlers.set(name, handler);
    const callAt = async (url: string, args: Args) => (await (await peers.callerFor(url)).call(name, args)) as Result;
    return (url, args) => (url === undefined ? handler(args) : callAt(url, args));
  }

  otherUrls(): string[] {
    const urls = new Set(this.#isClosed ? [] : this.ownership.hubs().map(({ url }) => url));
    this.peers?.retain(urls);
    return [...urls].flatMap((url) => (url === undefined || url === this.ownership.url ? [] : url));
  }

  /** Runs work of `atOwner` once for each partition, so that it misses none that is moving. */
  async forEachPartition(work: AtOwner<number, void>): Promise<void> {
    const numbers = Array.from({ length: this.ownership.partitions }, (_, number) => number);
    for (const outcome of await Promise.allSettled(numbers.map((number) => work(number, number))))
      if (outcome.status === "rejected") throw outcome.reason;
  }

  /** Returns whether another hub accepts a connection. It is also true if there is no other hub. */
  async reachesOthers(): Promise<boolean> {
    const { peers } = this;
    const urls = this.otherUrls();
    if (peers === undefined || urls.length === 0 || this.unreachable < urls.length) return true;
    return (await Promise.allSettled(urls.map((url) => peers.callerFor(url)))).some(
      ({ status }) => status === "fulfilled",
    );
  }

  /** Counts the registered hubs to which the last attempt to connect has failed. */
  get unreachable(): number {
    return this.otherUrls().filter((url) => this.peers?.unreachable.has(url)).length;
  }

  /** Ends all connections. Work for partitions of other hubs fails from now on. */
  async stopRouting(): Promise<void> {
    this.#isClosed = true;
    await this.peers?.close();
  }

  async #serve(name: string, args: unknown, partition: number | undefined, signal?: AbortSignal): Promise<unknown> {
    const handler = this.#handlers.get(name);
    if (handler === undefined)
      throw new ConcordError("CONCORD_UNHEALTHY", `Another hub does not support "${name}" yet. Finish the upgrade`);
    if (partition !== undefined) this.claimOf(partition);
    return handler(args as never, signal);
  }

  #ownerUrl(partition: number): string {
    const url = this.ownership.ownerOf(partition);
    // A lock with this hub's URL belongs to the process that had the address before, or is about to be removed.
    if (url === undefined || url === this.ownership.url || this.#isClosed) throw movedError();
    return url;
  }

  /**
   * Creates the error for work that no owner has done. It has no details, so that an enclosing `atOwner` call does not
   * retry its own work.
   */
  #unavailable(partition: number, cause: unknown, isRegistered: boolean): ConcordError {
    const { url } = this.ownership;
    let message = `No hub serves the partition ${partition} at the moment. Try again`;
    if (!isRegistered) message = "The hub has lost contact with its store. Try again";
    else if (isUnreachable(cause)) message = (cause as Error).message;
    else if (this.ownership.hubs().filter((hub) => hub.url === url).length > 1)
      message = `Several hubs have the address ${url}. Give each its own --advertise-url`;
    return new ConcordError("CONCORD_UNHEALTHY", message, { cause });
  }
}

/** Returns the results of `atEach`, without those of other hubs that fail or take longer. */
export async function gathered<Result>(
  [own, ...others]: readonly Promise<Result>[],
  waitMs: number,
): Promise<Result[]> {
  const results: Result[] = [];
  const responded = Promise.allSettled(others.map(async (other) => results.push(await other)));
  const [first] = await Promise.all([own, within(waitMs, responded)]);
  return [first as Result, ...results];
}

const unknownOutcome = (cause: unknown): ConcordError =>
  new ConcordError(
    "CONCORD_OUTCOME_UNKNOWN",
    "The hub that handles this person did not respond. Repeat the request with the same id or idempotency key",
    { cause },
  );
