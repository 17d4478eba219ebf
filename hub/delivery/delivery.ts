import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError, isStoreFull } from "../../common/errors.ts";
import type { Logger } from "../../common/observability/log.ts";
import { gathered } from "../cluster/hubs.ts";
import { within } from "../../common/timers.ts";
import type { Connector, Hook } from "../connectors/connector.ts";
import {
  type Appended,
  type Engine,
  type AnyFeedItem,
  isAboutMessage,
  type Message,
  type Page,
} from "../history/internal.ts";
import { ignore } from "../../common/concurrency.ts";
import { Outbox } from "./send/outbox.ts";
import type { SendOptions } from "./send/submission.ts";
import { copyUploads } from "./send/uploads.ts";
import { Accounts } from "./accounts/accounts.ts";
import { Names } from "./accounts/names.ts";
import { Agents } from "./agents.ts";
import { Campaigns } from "./campaigns/campaigns.ts";
import { Forecasts } from "./campaigns/forecasts.ts";
import { CampaignStates } from "./registry/campaign-states.ts";
import type { Changed, Task } from "./queue/backlog.ts";
import { Backlogs } from "./queue/backlogs.ts";
import { type Context, type Pointer, rowFor } from "./context.ts";
import { Diagnoses } from "./accounts/diagnosis.ts";
import { AddressResolver } from "./accounts/address-resolver.ts";
import { Downloads } from "./receive/downloads.ts";
import { Profiles } from "./receive/profiles.ts";
import { Refusals } from "./refusals.ts";
import { OTHER_HUBS_MS, type Times, timesWith } from "./times.ts";
import { type EndpointHealth, Endpoints } from "./webhooks/endpoints.ts";
import { listFailed, noteFailure, pruneFailed } from "./send/failed-messages.ts";
import { HttpClient } from "./http/http-client.ts";
import type { ProxyOptions } from "./http/proxy.ts";
import { Inbox } from "./receive/inbox.ts";
import { Paces } from "./queue/pace.ts";
import type { Health } from "./queue/queue.ts";
import { Queues } from "./queue/queues.ts";
import { Capacity, type Space } from "./queue/capacity.ts";
import type { Scope } from "./registry/registry.ts";
import { DELIVERY_LIMITS, type FailedOptions } from "./schema.ts";
import type { Cancels } from "./send/cancels.ts";
import type { Changes } from "./send/changes.ts";
import { Sender } from "./send/sender.ts";
import { SharedHistories } from "./erasure/shared-histories.ts";
import { RestoreScan } from "./restore/restore-scan.ts";
import { DeliveryEraser } from "./erasure/delivery-eraser.ts";
import { Turns } from "./turns/turns.ts";
import { Webhooks } from "./webhooks/webhooks.ts";

const PRUNE_MS = 3_600_000;
const SCAN_RETRY_CHECKPOINTS = 30;

export interface DeliveryOptions extends ProxyOptions {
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
  /** Measures the store. Without it, only the memory and the fixed limits bound the queues. */
  readonly space?: (() => Promise<Space>) | undefined;
  /** @internal Lets tests shorten times and lower a limit. */
  readonly testing?: Partial<Times & { readonly waitingBytesForEndpoint: number }> | undefined;
}

/** Connects a history to channels and to the endpoints of applications. */
export class Delivery {
  readonly accounts: Accounts;
  readonly endpoints: Endpoints;
  readonly webhooks: Webhooks;
  readonly turns: Turns;
  readonly agents: Agents;
  readonly names: Names;
  readonly diagnoses: Diagnoses;
  readonly changes: Changes;
  readonly cancels: Cancels;
  readonly campaigns: Campaigns;
  readonly forecasts: Forecasts;
  readonly refusals: Refusals;
  /** The reason why the queues cannot be saved, if the last attempt failed. */
  problem: string | undefined;
  readonly #context: Context;
  readonly #paces: Paces;
  readonly #outbox: Outbox;
  readonly #sender: Sender;
  readonly #inbox: Inbox;
  readonly #downloads: Downloads;
  readonly #profiles: Profiles;
  readonly #shared: SharedHistories;
  readonly #restoreScan: RestoreScan;
  readonly #eraser: DeliveryEraser;
  readonly #endpointQueues: (name: string) => Promise<Health>[];
  readonly #keepers = new DisposableStack();
  readonly #stopping = new AbortController();
  readonly #aborting = new AbortController();
  /** Resolves when the events of removed endpoints are gone. A new endpoint waits for that, so it inherits none. */
  #endpointCleanup: Promise<unknown> = Promise.resolve();
  #background: Promise<unknown> | undefined;
  #closed: Promise<void> | undefined;

  private constructor(parts: Omit<Context, "signal">, endpoints: Endpoints, waitingBytesForEndpoint: number) {
    setMaxListeners(0, this.#aborting.signal);
    const context = (this.#context = { ...parts, signal: this.#aborting.signal });
    this.accounts = context.accounts;
    this.refusals = context.refusals;
    this.endpoints = endpoints;
    this.webhooks = new Webhooks(context, endpoints, () => this.turns, waitingBytesForEndpoint);
    this.turns = new Turns(context, endpoints, this.webhooks, (account, to, pseudonym) =>
      this.#sender.hints.keepTyping(account, to, () => this.#outbox.showTyping({ account, to }, pseudonym)),
    );
    context.engine.directory.onTakeover = (personId, lease) => this.turns.takeOver(personId, lease);
    this.agents = new Agents(context);
    this.#paces = new Paces(context.engine.hubs);
    this.#outbox = new Outbox(context);
    this.forecasts = new Forecasts(context, this.#outbox);
    this.#sender = new Sender(context, this.#paces, (pseudonym) => this.#restoreScan.before(pseudonym));
    this.changes = this.#sender.changes;
    this.cancels = this.#sender.cancels;
    this.campaigns = new Campaigns(context, (id) => this.#sender.campaignChanged(id));
    this.#inbox = new Inbox(context, this.#sender);
    this.#downloads = new Downloads(context);
    this.#profiles = new Profiles(context);
    this.diagnoses = new Diagnoses(context);
    this.names = new Names(context.engine, context.accounts, context.resolver);
    const shared = (this.#shared = new SharedHistories(context));
    const { ledger } = this.campaigns;
    const restoreScan = (this.#restoreScan = new RestoreScan(
      context,
      async (item, isFromBeforeRestore) => {
        if (isFromBeforeRestore && item.change.type === "accepted")
          await this.campaigns.pauseForStranded(item.change.message);
        this.#found(item);
      },
      (person) => ledger.findDeleted(person),
      this.#stopping.signal,
    ));
    this.#eraser = new DeliveryEraser(context, {
      restoreScan,
      shared,
      forgetCounted: (...args) => ledger.forget(...args),
      deferredIn: (task) => this.#inbox.deferredIn(task),
      replaceSetAside: (...args) => this.#inbox.setAside.replace(...args),
    });
    this.#endpointQueues = context.engine.hubs.atEach("endpointHealth", (name) => this.#ownHealth(name));
  }

  static async open(options: DeliveryOptions): Promise<Delivery> {
    const { engine, store, connectors, publicUrl, logger, testing } = options;
    const { waitingBytesForEndpoint = DELIVERY_LIMITS.waitingBytesForEndpoint, ...given } = testing ?? {};
    const times = timesWith(given);
    const prefix = `${options.prefix}data/`;
    const refusals = new Refusals(engine, times, store, prefix);
    const http = new HttpClient(options);
    const { hubs } = engine;
    const shared = { store, prefix, secrets: engine, hubs, http };
    const accounts = await Accounts.open({
      ...shared,
      connectors,
      publicUrl,
      logger,
      hooks: {
        changed: (name) => delivery.#accountChanged(name),
        health: (name) => delivery.#accountHealth(name),
        ingest: (account, received) => refusals.watchPoll(account.name, delivery.#inbox.ingest(account, received)),
      },
    });
    const endpoints = await Endpoints.open({
      ...shared,
      hooks: {
        adding: () => delivery.#context.checkpointAll().catch(ignore),
        changed: (name) => delivery.#endpointChanged(name),
        health: (name, scope) => delivery.#endpointHealth(name, scope),
      },
    });
    const campaigns = new CampaignStates(shared, engine);
    await Promise.all([campaigns.refresh(), refusals.load()]);
    const backlogs = new Backlogs({
      engine,
      store,
      prefix,
      logger,
      graceMs: times.graceMs,
      checkpointMs: times.checkpointMs,
      hooks: {
        refresh: () => delivery.#refresh(),
        loaded: (task) => void queues.get(task.queue).add(task),
        consume: (item) => delivery.#consume(item),
        save: (backlog) => delivery.campaigns.ledger.save(backlog),
        evict(number, finished) {
          const matches = ({ pseudonym }: Task): boolean => hubs.partitionOf(pseudonym) === number;
          const evicted = queues.evict(matches, finished);
          delivery.turns.withdraw(matches);
          return evicted;
        },
      },
    });
    const queues: Queues = new Queues(backlogs, times, logger);
    const resolver = new AddressResolver(engine, store, `${prefix}aliases/`);
    const checkpointEach = hubs.atEach("checkpoint", async () => {
      await Promise.all([backlogs.caughtUp(), delivery.#endpointCleanup]);
      await backlogs.checkpoint();
    });
    const parts = {
      engine,
      store,
      prefix,
      backlogs,
      queues,
      capacity: new Capacity(queues, engine, options.space),
      refusals,
      accounts,
      campaigns,
      resolver,
      http,
      logger,
      times,
      findRow: engine.runner.defineRead("findRow", async (person, pointer: Pointer) => {
        const row = await rowFor(person, pointer);
        // A row from a file decodes its fields in getters, which the response to another hub would lack.
        return row && { status: row.status, json: row.json };
      }),
      checkpointAll: () => gathered(checkpointEach(undefined), OTHER_HUBS_MS),
    };
    const delivery: Delivery = new Delivery(parts, endpoints, waitingBytesForEndpoint);
    await delivery.#start().catch(async (error: unknown) => {
      await delivery.close();
      throw error;
    });
    return delivery;
  }

  /** Validates the messages and records them as `accepted`. They are sent afterwards. */
  send(requests: readonly unknown[], options: SendOptions = {}): Promise<Appended> {
    return this.#outbox.accept(requests, options);
  }

  copyUploads(requests: readonly unknown[], mayUse: (person: string) => boolean): Promise<void> {
    return copyUploads(this.#context, requests, mayUse);
  }

  typing(request: unknown): Promise<void> {
    return this.#outbox.showTyping(request);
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
  async failed(name: string, options: FailedOptions = {}): Promise<Page<Message>> {
    return listFailed(this.#context, this.accounts.require(name).name, options);
  }

  /** Lets running calls finish, so that their results are recorded, and saves the queues. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #start(): Promise<void> {
    const { engine, backlogs, resolver, capacity, times } = this.#context;
    const { hubs } = engine;
    await backlogs.regroup();
    const aliases = { take: () => resolver.aliases.forget(), release: () => Promise.resolve() };
    for (const keeper of [aliases, backlogs]) this.#keepers.use(hubs.ownership.keep(keeper));
    // The hub must start with a full store, so that people can be read and erased. The backlogs keep trying.
    await backlogs.opened().catch((error: unknown) => {
      if (!isStoreFull(error)) throw error;
    });
    engine.attach(this.#eraser);
    this.#keepers.defer(() => engine.attach(undefined));
    const isOwn = ({ name }: { readonly name: string }): boolean => hubs.owns(hubs.partitionOfName(name));
    this.#background = Promise.all([
      this.#repeat(times.checkpointMs, async () => {
        this.problem = await this.#logged("checkpoint of the queues", async () => {
          await Promise.all([backlogs.checkpoint(), this.#refresh()]);
        });
      }),
      this.#repeat(times.checkpointMs, () => this.refusals.update()),
      this.#repeat(times.checkpointMs, async () => {
        await this.#logged("expiry of turns", () => this.turns.sweep());
        await this.#logged("release of removed agents' customers", () => this.agents.releaseRemoved());
      }),
      // These jobs free space, so they must also run while checkpoints fail.
      this.#repeat(times.checkpointMs, async () => {
        await this.#logged("expiry of messages", () => this.#sender.sweep());
        await this.#logged("measurement of the store", () => within(OTHER_HUBS_MS, capacity.update()));
        await this.#logged("limit of waiting events", () => this.webhooks.sweep());
      }),
      this.#repeat(times.checkpointMs, async () => {
        const problem = await this.#logged("search for stranded messages", () => this.#restoreScan.run());
        await this.#logged("review of restored campaigns", () => this.campaigns.reviewHeld());
        // Each attempt reads all histories again.
        if (problem !== undefined) await this.#pause(SCAN_RETRY_CHECKPOINTS * times.checkpointMs);
        if (this.#eraser.hasExpiredAliases) await this.#sweepAliases();
      }),
      this.#repeat(SCAN_RETRY_CHECKPOINTS * times.checkpointMs, async () => {
        await this.#logged("search of repaired histories", () => this.#restoreScan.readRepaired());
      }),
      this.#repeat(PRUNE_MS, async () => {
        await this.#sweepAliases();
        for (const { name } of this.accounts.all().filter(isOwn)) await this.#prune(name);
        for (const { name } of this.endpoints.all().filter(isOwn))
          await this.#logged("cleanup of failed events", () => this.webhooks.prune(name));
        await this.#logged("cleanup of campaigns", () => this.campaigns.prune(this.#stopping.signal));
      }),
    ]);
    // A restore can bring back erased people's messages in group chats. If this fails, the background job retries it.
    await within(OTHER_HUBS_MS, engine.finishErasures().catch(ignore));
    this.#keepers.use(this.accounts.start());
  }

  async #close(): Promise<void> {
    const { backlogs, queues, http, times } = this.#context;
    this.#stopping.abort();
    this.turns.stop();
    this.#keepers.dispose();
    const timer = setTimeout(() => this.#aborting.abort(), times.graceMs);
    await Promise.all([this.accounts.upkeep.close(), queues.stop(), this.#profiles.stop(), this.#background]);
    clearTimeout(timer);
    this.#aborting.abort();
    await this.#logged("last checkpoint of the queues", () => backlogs.close());
    http.close();
  }

  #consume(item: AnyFeedItem): void {
    if (isAboutMessage(item)) this.#found(item);
    this.webhooks.consume(item);
    if (!isAboutMessage(item)) return;
    noteFailure(this.#context, item);
    this.#profiles.consume(item);
  }

  /**
   * Creates the tasks that a message's state requires. Unlike emitting an event, this is safe to repeat at any time.
   */
  #found(item: Changed): void {
    this.#sender.consume(item);
    this.#downloads.consume(item);
    this.#shared.consume(item);
    this.campaigns.ledger.consume(item);
  }

  #sweepAliases(): Promise<unknown> {
    this.#eraser.hasExpiredAliases = false;
    return this.#logged("cleanup of aliases", () => this.#context.resolver.aliases.sweep(this.#stopping.signal));
  }

  async #refresh(): Promise<void> {
    const { engine, campaigns } = this.#context;
    if (engine.hubs.isShared)
      await Promise.all([this.accounts.refresh(), this.endpoints.refresh(), campaigns.refresh()]);
  }

  #accountChanged(name: string): void {
    this.#paces.forget(name);
    this.#profiles.accountChanged(name);
    for (const kind of ["send", "download"]) this.#context.queues.find(`${kind}/${name}`)?.reset();
    if (this.accounts.find(name) !== undefined) return;
    this.#sender.accountRemoved(name);
    void this.#prune(name);
  }

  #endpointChanged(name: string): void {
    const cleanup = this.#logged("cleanup of an endpoint", () => this.webhooks.changed(name));
    this.#endpointCleanup = this.#endpointCleanup.then(() => cleanup);
  }

  async #health(queue: string): Promise<Health> {
    await this.#context.backlogs.caughtUp();
    return this.#context.queues.get(queue).health;
  }

  async #accountHealth(name: string): Promise<Health> {
    const [health, problem] = [await this.#health(`send/${name}`), this.#inbox.setAside.problemOf(name)];
    return problem === undefined || health.state !== "active" ? health : { ...health, state: "attention", problem };
  }

  async #ownHealth(endpoint: string): Promise<Health> {
    const [health, problem] = [await this.#health(`webhook/${endpoint}`), this.turns.problemOf(endpoint)];
    return { ...health, ...(problem !== undefined && { problem }) };
  }

  async #endpointHealth(name: string, scope: Scope | undefined): Promise<EndpointHealth> {
    const { hubs } = this.#context.engine;
    const isAll = scope !== "this hub";
    const all = isAll ? await gathered(this.#endpointQueues(name), OTHER_HUBS_MS) : [await this.#ownHealth(name)];
    const problem = all.find((each) => each.problem !== undefined)?.problem;
    return {
      state: all.every(({ state }) => state === "active") ? "active" : "paused",
      waiting: all.reduce((sum, { waiting }) => sum + waiting, 0),
      ...(problem !== undefined && { problem }),
      // Only one hub reports the failed events, so that the sum over all hubs is correct.
      failed: isAll || hubs.owns(hubs.partitionOfName(name)) ? await this.webhooks.countFailed(name) : 0,
    };
  }

  #prune(name: string): Promise<unknown> {
    return this.#logged("cleanup of failed messages", () => pruneFailed(this.#context, name));
  }

  async #repeat(pauseMs: number, job: () => Promise<void>): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      await job();
      await this.#pause(pauseMs);
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#stopping.signal }).catch(ignore);
  }

  /** Runs a job. If it fails, this logs the error and returns its message. */
  async #logged(name: string, job: () => Promise<void>): Promise<string | undefined> {
    try {
      await job();
      return undefined;
    } catch (error) {
      const detail = (error as Error).message;
      this.#context.logger.error(`The ${name} failed`, { event: "delivery.job_failed", job: name, detail });
      return detail;
    }
  }
}
