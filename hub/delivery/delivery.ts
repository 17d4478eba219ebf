import { setMaxListeners } from "node:events";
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
import { Endpoints } from "./webhooks/endpoints.ts";
import { listFailed, noteFailure, pruneFailed } from "./send/failed-messages.ts";
import { HttpClient } from "./http/http-client.ts";
import type { ProxyOptions } from "./http/proxy.ts";
import { Inbox } from "./receive/inbox.ts";
import { Paces } from "./queue/pace.ts";
import { Jobs } from "./jobs.ts";
import { QueueHealth } from "./queue-health.ts";
import { Queues } from "./queue/queues.ts";
import { Capacity, type Space } from "./queue/capacity.ts";
import { DELIVERY_LIMITS, type FailedOptions } from "./schema.ts";
import type { Cancels } from "./send/cancels.ts";
import type { Changes } from "./send/changes.ts";
import { Sender } from "./send/sender.ts";
import { SharedHistories } from "./erasure/shared-histories.ts";
import { RestoreScan } from "./restore/restore-scan.ts";
import { DeliveryEraser } from "./erasure/delivery-eraser.ts";
import { TenantAdmin } from "./tenant-admin.ts";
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
  /** Only programs on this machine can reach the API. */
  readonly isLocal?: boolean;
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
  readonly tenants: TenantAdmin;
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
  readonly #health: QueueHealth;
  readonly #jobs: Jobs;
  readonly #keepers = new DisposableStack();
  readonly #aborting = new AbortController();
  /** The last parked messages of these accounts may still be only in the journal. */
  readonly #removedAccounts = new Set<string>();
  /** Resolves when the events of removed endpoints are gone. A new endpoint waits for that, so it inherits none. */
  #endpointCleanup: Promise<unknown> = Promise.resolve();
  #closed: Promise<void> | undefined;

  private constructor(parts: Omit<Context, "signal">, endpoints: Endpoints, waitingBytesForEndpoint: number) {
    setMaxListeners(0, this.#aborting.signal);
    const context = (this.#context = { ...parts, signal: this.#aborting.signal });
    this.#jobs = new Jobs(context.logger);
    this.accounts = context.accounts;
    this.refusals = context.refusals;
    this.endpoints = endpoints;
    this.webhooks = new Webhooks(context, endpoints, () => this.turns.dispatcher, waitingBytesForEndpoint);
    this.turns = new Turns(context, endpoints, this.webhooks, (account, to, pseudonym) =>
      this.#sender.hints.keepTyping(account, to, () => this.#outbox.showTyping({ account, to }, pseudonym)),
    );
    context.engine.directory.onTakeover = (personId, lease) => this.turns.dispatcher.takeOver(personId, lease);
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
      this.#jobs.signal,
    ));
    this.#eraser = new DeliveryEraser(context, {
      restoreScan,
      shared,
      forgetCounted: (...args) => ledger.forget(...args),
      deferredIn: (task) => this.#inbox.deferredIn(task),
      replaceSetAside: (...args) => this.#inbox.setAside.replace(...args),
    });
    const { campaigns, agents } = this;
    this.tenants = new TenantAdmin(context, { endpoints, campaigns, agents, channels: () => this.#eraser.channels() });
    this.#health = new QueueHealth(context, {
      accountProblem: (name) => this.#inbox.setAside.problemOf(name),
      endpointProblem: (name) => this.turns.dispatcher.problemOf(name),
      countFailedEvents: (name) => this.webhooks.countFailed(name),
    });
  }

  static async open(options: DeliveryOptions): Promise<Delivery> {
    const { engine, store, connectors, publicUrl, logger, testing } = options;
    const { waitingBytesForEndpoint = DELIVERY_LIMITS.waitingBytesForEndpoint, ...given } = testing ?? {};
    const times = timesWith(given);
    const prefix = `${options.prefix}data/`;
    const refusals = new Refusals(engine, times, store, prefix);
    const { hubs, tenants } = engine;
    const http = new HttpClient(options, options.isLocal === false ? (name) => tenants.of(name) !== "" : undefined);
    const shared = { store, prefix, secrets: engine, hubs, tenants, http };
    const accounts = await Accounts.open({
      ...shared,
      connectors,
      publicUrl,
      logger,
      hooks: {
        changed: (name) => delivery.#accountChanged(name),
        async hasParked(name) {
          if (delivery.#removedAccounts.has(name)) await delivery.#context.checkpointAll().catch(ignore);
          return backlogs.hasParked(name);
        },
        health: (name) => delivery.#health.ofAccount(name),
        ingest: (account, received) => refusals.watchPoll(account.name, delivery.#inbox.ingest(account, received)),
      },
    });
    const endpoints = await Endpoints.open({
      ...shared,
      hooks: {
        adding: () => delivery.#context.checkpointAll().catch(ignore),
        changed: (name) => delivery.#endpointChanged(name),
        health: (name, scope) => delivery.#health.ofEndpoint(name, scope),
      },
    });
    const campaigns = new CampaignStates(shared, engine);
    await Promise.all([campaigns.refresh(), refusals.load()]);
    const backlogs: Backlogs = new Backlogs({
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
          delivery.turns.dispatcher.withdraw(matches);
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
  receive(
    account: string,
    hook: Omit<Hook, "json">,
    authorize: () => Promise<void>,
    traceparent?: string,
  ): Promise<void> {
    return this.#inbox.receive(account, hook, authorize, traceparent);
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
    const { engine, backlogs, resolver } = this.#context;
    await backlogs.regroup();
    const aliases = { take: () => resolver.aliases.forget(), release: () => Promise.resolve() };
    for (const keeper of [aliases, backlogs]) this.#keepers.use(engine.hubs.ownership.keep(keeper));
    // The hub must start with a full store, so that people can be read and erased. The backlogs keep trying.
    await backlogs.opened().catch((error: unknown) => {
      if (!isStoreFull(error)) throw error;
    });
    engine.attach(this.#eraser, this.turns.dispatcher);
    this.#keepers.defer(() => engine.attach(undefined));
    this.#startJobs();
    // A restore can bring back erased people's messages in group chats. If this fails, the background job retries it.
    await within(OTHER_HUBS_MS, engine.finishErasures().catch(ignore));
    this.#keepers.use(this.accounts.start());
  }

  #startJobs(): void {
    const { engine, backlogs, capacity, times } = this.#context;
    const { hubs } = engine;
    const jobs = this.#jobs;
    const isOwn = ({ name }: { readonly name: string }): boolean => hubs.owns(hubs.partitionOfName(name));
    jobs.repeat(times.checkpointMs, async () => {
      this.problem = await jobs.run("checkpoint of the queues", async () => {
        await Promise.all([backlogs.checkpoint(), this.#refresh()]);
      });
    });
    jobs.repeat(times.checkpointMs, () => this.refusals.update());
    jobs.repeat(times.checkpointMs, async () => {
      await jobs.run("expiry of turns", () => this.turns.dispatcher.sweep());
      await jobs.run("release of removed agents' customers", () => this.agents.releaseRemoved());
    });
    // These jobs free space, so they must also run while checkpoints fail.
    jobs.repeat(times.checkpointMs, async () => {
      await jobs.run("expiry of messages", () => this.#sender.sweep());
      await jobs.run("measurement of the store", () => within(OTHER_HUBS_MS, capacity.update()));
      await jobs.run("limit of waiting events", () => this.webhooks.sweep());
    });
    jobs.repeat(times.checkpointMs, async () => {
      const problem = await jobs.run("search for stranded messages", () => this.#restoreScan.run());
      await jobs.run("review of restored campaigns", () => this.campaigns.reviewHeld());
      // Each attempt reads all histories again.
      if (problem !== undefined) await jobs.pause(SCAN_RETRY_CHECKPOINTS * times.checkpointMs);
      if (this.#eraser.hasExpiredAliases) await this.#sweepAliases();
    });
    jobs.repeat(SCAN_RETRY_CHECKPOINTS * times.checkpointMs, async () => {
      await jobs.run("search of repaired histories", () => this.#restoreScan.readRepaired());
    });
    jobs.repeat(times.checkpointMs, async () => {
      await jobs.run("erasure of tenants", () => this.tenants.continueErasures(jobs.signal));
    });
    jobs.repeat(PRUNE_MS, async () => {
      await this.#sweepAliases();
      for (const { name } of this.accounts.all().filter(isOwn)) await this.#prune(name);
      for (const { name } of this.endpoints.all().filter(isOwn))
        await jobs.run("cleanup of failed events", () => this.webhooks.prune(name));
      await jobs.run("cleanup of campaigns", () => this.campaigns.prune(jobs.signal));
    });
  }

  async #close(): Promise<void> {
    const { backlogs, queues, http, times } = this.#context;
    const jobsEnded = this.#jobs.stop();
    this.turns.stop();
    this.#keepers.dispose();
    const timer = setTimeout(() => this.#aborting.abort(), times.graceMs);
    await Promise.all([this.accounts.upkeep.close(), queues.stop(), this.#profiles.stop(), jobsEnded]);
    clearTimeout(timer);
    this.#aborting.abort();
    await this.#jobs.run("last checkpoint of the queues", () => backlogs.close());
    for (const { feed } of backlogs.all()) feed.needsLaterChanges = this.endpoints.all().length > 0;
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
    return this.#jobs.run("cleanup of aliases", () => this.#context.resolver.aliases.sweep(this.#jobs.signal));
  }

  async #refresh(): Promise<void> {
    const { engine, campaigns } = this.#context;
    if (!engine.hubs.isShared) return;
    // The names of a tenant's accounts and endpoints are valid only once the tenant is known.
    await engine.tenants.refresh();
    await Promise.all([this.accounts.refresh(), this.endpoints.refresh(), campaigns.refresh()]);
  }

  #accountChanged(name: string): void {
    this.#paces.forget(name);
    this.#profiles.accountChanged(name);
    for (const kind of ["send", "download"]) this.#context.queues.find(`${kind}/${name}`)?.reset();
    if (this.accounts.find(name) !== undefined) return;
    this.#removedAccounts.add(name);
    this.#sender.accountRemoved(name);
    void this.#prune(name);
  }

  #endpointChanged(name: string): void {
    const cleanup = this.#jobs.run("cleanup of an endpoint", () => this.webhooks.changed(name));
    this.#endpointCleanup = this.#endpointCleanup.then(() => cleanup);
  }

  #prune(name: string): Promise<unknown> {
    return this.#jobs.run("cleanup of failed messages", () => pruneFailed(this.#context, name));
  }
}
