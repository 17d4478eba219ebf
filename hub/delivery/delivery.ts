import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import type { Logger } from "../../node/observability/log.ts";
import type { Connector, Hook } from "../connectors/connector.ts";
import type { Appended } from "../history/backend.ts";
import type { Engine } from "../history/engine.ts";
import { ignore } from "../history/mutex.ts";
import type { Message, Page, PageOptions } from "../history/schema.ts";
import { accept, type SendOptions, showTyping } from "./accept.ts";
import { Accounts } from "./accounts.ts";
import { Backlog } from "./backlog.ts";
import { type Context, TIMES, type Times } from "./context.ts";
import { Directory } from "./directory.ts";
import { Downloads } from "./downloads.ts";
import { type EndpointHealth, Endpoints } from "./endpoints.ts";
import { listFailed, noteFailure, pruneFailed } from "./failed-messages.ts";
import { HttpClient } from "./http-client.ts";
import { Inbox } from "./inbox.ts";
import { Queues } from "./queues.ts";
import { DELIVERY_LIMITS } from "./schema.ts";
import { Sender } from "./sender.ts";
import { Webhooks } from "./webhooks.ts";

const PRUNE_MS = 3_600_000;

export interface DeliveryOptions {
  readonly engine: Engine;
  /** The engine's store. */
  readonly store: KeyValueStore;
  /** The hub's prefix, such as `hub/`. */
  readonly prefix: string;
  readonly connectors: readonly Connector[];
  readonly publicUrl?: string | undefined;
  readonly allowAddresses?: readonly string[] | undefined;
  readonly isOnLoopback: boolean;
  readonly logger: Logger;
  /** @internal Lets tests shorten times and lower a limit. */
  readonly testing?: Partial<Times & { readonly waitingBytesForEndpoint: number }> | undefined;
}

/** Connects a history to channels and to the endpoints of applications. */
export class Delivery {
  readonly accounts: Accounts;
  readonly endpoints: Endpoints;
  readonly webhooks: Webhooks;
  /** Why the queues cannot be saved, if the last attempt failed. */
  problem: string | undefined;
  readonly #context: Context;
  readonly #sender: Sender;
  readonly #inbox: Inbox;
  readonly #downloads: Downloads;
  readonly #stopping = new AbortController();
  readonly #aborting = new AbortController();
  #background: Promise<unknown> | undefined;
  #closed: Promise<void> | undefined;

  private constructor(parts: Omit<Context, "signal">, endpoints: Endpoints, waitingBytesForEndpoint: number) {
    setMaxListeners(0, this.#aborting.signal);
    const context = (this.#context = { ...parts, signal: this.#aborting.signal });
    this.accounts = context.accounts;
    this.endpoints = endpoints;
    this.webhooks = new Webhooks(context, endpoints, waitingBytesForEndpoint);
    this.#sender = new Sender(context);
    this.#inbox = new Inbox(context, this.#sender);
    this.#downloads = new Downloads(context);
  }

  static async open(options: DeliveryOptions): Promise<Delivery> {
    const { engine, store, connectors, publicUrl, logger, testing } = options;
    const { waitingBytesForEndpoint = DELIVERY_LIMITS.waitingBytesForEndpoint, ...times } = { ...TIMES, ...testing };
    const prefix = `${options.prefix}data/`;
    const http = new HttpClient(options);
    const shared = { store, prefix, secrets: engine, http };
    const accounts = await Accounts.open({
      ...{ ...shared, connectors, publicUrl, logger },
      hooks: {
        changed: (name) => delivery.#accountChanged(name),
        health: (name) => feed.caughtUp().then(() => queues.get(`send/${name}`).health),
        ingest: (account, received) => delivery.#inbox.ingest(account, received),
      },
    });
    const endpoints = await Endpoints.open({
      ...shared,
      hooks: {
        changed: (name) => void delivery.#logged("cleanup of an endpoint", () => delivery.webhooks.changed(name)),
        health: (name) => delivery.#endpointHealth(name),
      },
    });
    const feed = await engine.openFeed();
    const backlog = new Backlog(store, `${prefix}tasks/`, feed);
    const queues = new Queues(backlog, times, logger);
    const directory = new Directory(engine, store, `${prefix}aliases/`);
    const parts = { engine, store, prefix, feed, backlog, queues, accounts, directory, http, logger, times };
    const delivery: Delivery = new Delivery(parts, endpoints, waitingBytesForEndpoint);
    await delivery.#start();
    return delivery;
  }

  /** Validates the messages and records them as `accepted`. They are sent afterwards. */
  send(requests: readonly unknown[], options: SendOptions = {}): Promise<Appended> {
    return accept(this.#context, requests, options);
  }

  typing(request: unknown): Promise<void> {
    return showTyping(this.#context, request);
  }

  /**
   * Resolves when the events of a channel's request are durable.
   *
   * @param authorize - checks the caller's token, for a connector without signatures
   */
  receive(account: string, hook: Omit<Hook, "json">, authorize: () => Promise<void>): Promise<void> {
    return this.#inbox.receive(account, hook, authorize);
  }

  /** Returns the body for the request with which a channel tests a hook. */
  challenge(name: string, query: URLSearchParams): string {
    const account = this.accounts.require(name);
    const body = account.connector.challenge?.(query, account);
    if (body !== undefined) return body;
    const message = `The account "${name}" does not accept this challenge. Enter its verifyToken at the channel`;
    throw new ConcordError("CONCORD_PERMISSION_DENIED", message);
  }

  /** Lists an account's failed messages of the last week, newest first. */
  async failed(name: string, options: PageOptions = {}): Promise<Page<Message>> {
    return listFailed(this.#context, this.accounts.require(name).name, options);
  }

  /** Lets running calls finish, so that their results are recorded, and saves the queues. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #start(): Promise<void> {
    const { feed, backlog, queues, times } = this.#context;
    // Saved tasks are older than those that are only in the journal, so they go first.
    for await (const task of backlog.load()) queues.get(task.queue).add(task);
    feed.start((item) => {
      this.#sender.consume(item);
      this.#downloads.consume(item);
      this.webhooks.consume(item);
      noteFailure(this.#context, item);
    });
    this.#background = Promise.all([
      this.#repeat(times.checkpointMs, async () => {
        this.problem = await this.#logged("checkpoint of the queues", async () => {
          this.#sender.sweep();
          await backlog.checkpoint();
          await this.webhooks.sweep();
        });
      }),
      this.#repeat(PRUNE_MS, async () => {
        for (const { name } of this.accounts.all()) await this.#prune(name);
        for (const { name } of this.endpoints.all())
          await this.#logged("cleanup of failed events", () => this.webhooks.prune(name));
      }),
    ]);
    this.accounts.start();
  }

  async #close(): Promise<void> {
    const { feed, backlog, queues, http, times } = this.#context;
    this.#stopping.abort();
    const timer = setTimeout(() => this.#aborting.abort(), times.graceMs);
    await Promise.all([this.accounts.close(), queues.stop(), this.#background]);
    clearTimeout(timer);
    this.#aborting.abort();
    await this.#logged("last checkpoint of the queues", async () => {
      await feed.caughtUp().finally(() => feed.stop());
      await backlog.checkpoint();
    });
    await http.close();
  }

  #accountChanged(name: string): void {
    for (const kind of ["send", "download"]) this.#context.queues.find(`${kind}/${name}`)?.reset();
    if (this.accounts.find(name) === undefined) void this.#prune(name);
  }

  async #endpointHealth(name: string): Promise<EndpointHealth> {
    await this.#context.feed.caughtUp();
    const failed = await this.webhooks.countFailed(name);
    const { state, ...health } = this.#context.queues.get(`webhook/${name}`).health;
    return { state: state === "active" ? state : "paused", ...health, failed };
  }

  #prune(name: string): Promise<unknown> {
    return this.#logged("cleanup of failed messages", () => pruneFailed(this.#context, name));
  }

  async #repeat(pauseMs: number, job: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await job();
      await sleep(pauseMs, undefined, { signal }).catch(ignore);
    }
  }

  /** Returns the cause if the job failed. */
  async #logged(name: string, job: () => Promise<void>): Promise<string | undefined> {
    try {
      await job();
      return undefined;
    } catch (error) {
      const detail = (error as Error).message;
      this.#context.logger.error(`The ${name} failed`, { detail });
      return detail;
    }
  }
}
