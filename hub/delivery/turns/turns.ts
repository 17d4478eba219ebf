import { isDeepStrictEqual } from "node:util";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, isTemporary } from "../../../common/errors.ts";
import type { AtOwner } from "../../cluster/hubs.ts";
import { within } from "../../../common/timers.ts";
import {
  type Answerers,
  checked,
  checkedBatch,
  checkedFields,
  type FeedItem,
  isUnreadable,
  type Message,
  withoutContent,
  withRole,
} from "../../history/internal.ts";
import type { Context } from "../context.ts";
import type { Task } from "../queue/backlog.ts";
import { type Outcome, SKIPPED } from "../queue/queue.ts";
import type { SendOptions } from "../send/submission.ts";
import { storableText } from "../storable.ts";
import { DELIVERIES } from "../telemetry.ts";
import { OTHER_HUBS_MS } from "../times.ts";
import { NEXT_DEFAULTS, TURN_BATCH, TURN_LIMITS, TURN_RULES } from "../turn-limits.ts";
import * as schema from "../turn-schema.ts";
import type { Endpoint, Endpoints } from "../webhooks/endpoints.ts";
import type { PulledStep, Webhooks } from "../webhooks/webhooks.ts";
import { handOver } from "./fallback.ts";
import { askedAt, startsTurn } from "./grouping.ts";
import { isAbout, laneFor, lanesOf, topicOf } from "../queue/turn-lanes.ts";
import { type Lease, lostLease, partitionIn, type Terms } from "./lease.ts";
import { type LeaseHooks, Leases } from "./leases.ts";
import type { Offer } from "./offers.ts";
import { alternating, contextOf, type Selected, selectMessages, withLinked } from "./model-context.ts";
import { noteRejection } from "./rejected-pictures.ts";
import { storeReply } from "./replies.ts";
import { FALLBACK_SLOT, spanIn } from "./reply-ids.ts";
import { type HubUrl, Waiters } from "./waiters.ts";

/** How long a hub keeps a readiness request open while it has no turn ready. */
const READY_MS = 1000;
/** A request waits at least this long, so that the other hubs can respond. */
const LEAST_SHARED_WAIT_MS = 200;
/** If a hub takes longer to hand over its turns, the worker asks again, and their leases expire. */
const TAKE_MS = 10_000;
/** A worker has one wait at a time, so its newer turns are watched only after this. */
const WAIT_MS = 1000;
const DEFAULT_CONTEXT = 50;
/** Workers that disagree about the rules replace them at most once in this many times `retryMs`. */
const RULES_PAUSES = 10;
/** Failure reasons of a reply that cause no handover, because a human could not help. */
const NOT_FOR_HUMANS = ["cancelled", "unreachable", "account_removed"];

type Named<Request> = Request & { readonly name: string };
type Owed = Pick<Task, "pseudonym" | "personId" | "position">;
type Batch = Named<schema.LeasesRequest & { readonly action: "extend" | "confirm" }>;

/** Lets workers at any hub take the events of pulled endpoints, and answer them (ADR 35). */
export class Turns implements PulledStep, Answerers {
  readonly #context: Context;
  readonly #endpoints: Endpoints;
  readonly #webhooks: Webhooks;
  readonly #showTyping: LeaseHooks["showTyping"];
  readonly #leases = new Map<string, Leases>();
  readonly #waiters = new Map<string, { readonly waiters: Waiters; quietMs: number }>();
  readonly #whenReady: (hub: HubUrl, request: Named<Pick<Terms, "quietMs">>) => Promise<boolean>;
  readonly #take: (hub: HubUrl, request: Named<Terms>) => Promise<schema.LeasedTurn[]>;
  readonly #settle: AtOwner<Batch, string[]>;
  readonly #fail: AtOwner<Named<schema.FailRequest>, void>;
  readonly #wait: AtOwner<Named<{ leases: readonly string[] }>, string[]>;
  readonly #pass: AtOwner<Named<schema.HandOverRequest>, void>;
  readonly #reply: AtOwner<Named<{ request: schema.ReplyRequest; options: ReplyOptions }>, Message>;
  readonly #select: AtOwner<Named<schema.ContextRequest>, Selected[]>;
  /** Notes that a damaged history has failed the running attempt, which is not the worker's fault. */
  readonly #excuse: AtOwner<Named<{ lease: string }>, void>;
  /** When this hub has last saved the rules of each endpoint. */
  readonly #savedMs = new WeakMap<Leases, number>();
  /**
   * Handovers outside a turn that the hub could not store yet, by person. Until then, these people are listed as
   * waiting.
   */
  readonly #owed = new Map<string, Owed>();
  #isStopped = false;

  constructor(context: Context, endpoints: Endpoints, webhooks: Webhooks, showTyping: LeaseHooks["showTyping"]) {
    this.#context = context;
    this.#endpoints = endpoints;
    this.#webhooks = webhooks;
    this.#showTyping = showTyping;
    const { hubs, runner } = context.engine;
    const routing = { isRepeatable: true };
    this.#whenReady = hubs.atHub("turnsReady", async ({ name, quietMs }) => {
      const { offers } = this.#of(this.#require(name).name);
      offers.noteRequest(quietMs);
      return offers.whenReady(READY_MS);
    });
    this.#take = hubs.atHub("takeTurns", async ({ name, ...terms }) => this.#of(this.#require(name).name).take(terms));
    this.#settle = hubs.atOwner("settleTurns", (batch) => this.#settleHere(batch), routing);
    this.#fail = hubs.atOwner("failTurn", (request) => this.#failHere(request), routing);
    const wait = async ({ name, leases }: Named<{ leases: readonly string[] }>): Promise<string[]> => {
      const find = (id: string): Lease | undefined => this.#leases.get(name)?.find(id);
      await within(WAIT_MS, Promise.race(leases.map(async (id) => find(id)?.ended.promise)));
      return leases.filter((id) => find(id) === undefined);
    };
    this.#wait = hubs.atOwner("waitForTurn", wait, routing);
    this.#pass = hubs.atOwner("handOverTurn", (request) => this.#passHere(request), routing);
    this.#reply = hubs.atOwner("reply", (job) => this.#replyHere(job.name, job.request, job.options), routing);
    const select = async ({
      name,
      lease: id,
      limit = DEFAULT_CONTEXT,
    }: Named<schema.ContextRequest>): Promise<Selected[]> => {
      const lease = this.#lease(name, id);
      return runner.read(lease.offer.task.pseudonym, (person) => selectMessages(context, person, lease, limit));
    };
    this.#select = hubs.atOwner("turnContext", select, routing);
    const excuse = ({ name, lease }: Named<{ lease: string }>): Promise<void> => {
      this.#lease(name, lease).isRefused = true;
      return Promise.resolve();
    };
    this.#excuse = hubs.atOwner("excuseTurn", excuse, routing);
  }

  /** Waits for turns, and leases them. */
  async next(name: string, given: unknown, signal?: AbortSignal): Promise<schema.TurnPage> {
    const terms = { ...NEXT_DEFAULTS, ...checked("request", schema.NextRequest, given) };
    this.#saveRules(this.#require(name), terms);
    const leastMs = this.#context.engine.hubs.isShared ? LEAST_SHARED_WAIT_MS : 0;
    const deadlineMs = performance.now() + Math.max(terms.waitMs, leastMs);
    for (;;) {
      const waiters = this.#waitersOf(this.#require(name).name, terms.quietMs);
      const found = await waiters.next(Math.max(0, deadlineMs - performance.now()), signal);
      if (found === undefined) return { items: [] };
      const taking = this.#take(found.hub, { name, ...terms });
      const items = (found.hub === undefined ? await taking : await within(TAKE_MS, taking).catch(ignore)) ?? [];
      if (signal?.aborted === true) await Promise.allSettled(items.map(({ lease }) => this.fail(name, { lease })));
      else if (items.length > 0) return { items };
    }
  }

  /** Extends or confirms leases. Those of a hub that does not respond are left to expire. */
  async settle(name: string, action: Batch["action"], given: unknown): Promise<schema.LeasesReport> {
    const { leases: all, final } = checked("request", schema.LeasesRequest, given);
    const { hubs } = this.#context.engine;
    const groups = [...Map.groupBy(all, partitionIn)].map(async ([partition, leases]) => {
      if (!(partition < hubs.ownership.partitions)) return leases;
      const settling = this.#settle(partition, { name, action, leases, ...(final === true && { final }) });
      return hubs.owns(partition) ? settling : ((await within(OTHER_HUBS_MS, settling).catch(ignore)) ?? []);
    });
    return { lost: (await Promise.all(groups)).flat() };
  }

  async fail(name: string, given: unknown): Promise<void> {
    const request = checked("request", schema.FailRequest, given);
    await this.#fail(this.#partitionOf(request.lease), { name, ...request });
  }

  /** Waits for one of the leases to end, so that their worker can abort a model that is sending nothing. */
  async wait(name: string, given: unknown): Promise<schema.LeasesReport> {
    const { leases: all } = checked("request", schema.LeasesRequest, given);
    const { hubs } = this.#context.engine;
    hubs.require("leaseWaits");
    const groups = [...Map.groupBy(all, partitionIn)].map(async ([partition, leases]) =>
      partition < hubs.ownership.partitions ? this.#wait(partition, { name, leases }) : leases,
    );
    return { lost: groups.length === 0 ? [] : await Promise.race(groups) };
  }

  /** Hands the person of a turn to a human. The turn can still reply. */
  async handOver(name: string, given: unknown): Promise<void> {
    const { lease } = checked("request", schema.HandOverRequest, given);
    this.#context.engine.hubs.require("turnHandovers");
    await this.#pass(this.#partitionOf(lease), { name, lease });
  }

  /** Returns how long a human's reply keeps every bot silent. It is 0 unless the workers of all of them ask for that. */
  get silenceMs(): number {
    const bots = this.#endpoints.all().filter(({ pull, types }) => pull === true && types === undefined);
    return bots.length === 0 ? 0 : Math.min(...bots.map(({ rules }) => rules?.silenceMs ?? 0));
  }

  async reply(name: string, given: unknown, options: ReplyOptions = {}): Promise<Message> {
    const check = (_: string, copy: unknown) => checkedFields("reply", schema.ReplyRequest, copy);
    const [request] = checkedBatch([given], check) as [schema.ReplyRequest];
    if (request.delta !== undefined && request.content !== undefined) this.#context.engine.hubs.require("steps");
    return this.#reply(this.#partitionOf(request.lease), { name, request, options });
  }

  /** @param mayRead - tells which linked histories the worker may read. A lease grants only its own conversation */
  async context(name: string, given: unknown, mayRead?: (person: string) => boolean): Promise<schema.TurnContext> {
    const {
      linked,
      pictures = true,
      documents,
      alternate,
      lease,
      limit = DEFAULT_CONTEXT,
    } = checked("request", schema.ContextRequest, given);
    const partition = this.#partitionOf(lease);
    const selected = await this.#select(partition, { name, lease, limit })
      .then((own) => (linked === true ? withLinked(this.#context, own, limit, mayRead) : own))
      .catch(async (error: unknown) => {
        // A hub of 0.3.0 rejects the call, and counts the attempt.
        if (isUnreadable(error)) await this.#excuse(partition, { name, lease }).catch(ignore);
        throw error;
      });
    const context = await contextOf(this.#context, selected, pictures, documents);
    return alternate === true ? alternating(context) : context;
  }

  placeOf({ name, types, rules }: Endpoint, item: FeedItem): Pick<Task, "lane" | "topic"> | undefined {
    const { personId, change } = item;
    if (types !== undefined) return { lane: personId };
    const { message } = change;
    const [leases, isAdded] = [this.#leases.get(name), message.changed === message.position];
    const isNew = message.changed === askedAt(message) && startsTurn(message, change);
    const topic = topicOf(message.conversation);
    const lane = laneFor(this.#context.queues.get(`webhook/${name}`), personId, topic, rules?.parallel);
    leases?.offers.noteChange(lane, isNew);
    if (isAdded) leases?.noteMessage(lane, message);
    if (isNew && (message.account !== undefined || this.#admitsVisitor(name, lane))) return { lane, topic };
    if (rules?.handOver === true && (isNew || (change.type === "failed" && isLostReply(message))))
      void this.#handOver({ pseudonym: item.pseudonym, personId, position: askedAt(message) });
    return undefined;
  }

  /** Offers the turns again. The history then shows that they were stopped, also to a hub that takes over. */
  stopAnswers(personId: string, conversation: string, upTo: number): void {
    for (const [leases, offer] of this.#takenOffers(personId))
      if (offer.task.order <= upTo && isAbout(offer.task, conversation)) leases.withdraw(offer);
  }

  noteInterruption(personId: string, id: string): void {
    for (const [leases, offer] of this.#takenOffers(personId)) leases.noteInterruption(offer, id);
  }

  *#takenOffers(personId: string): Generator<[Leases, Offer]> {
    for (const leases of this.#leases.values())
      for (const offer of lanesOf(personId).flatMap((lane) => leases.offers.all.get(lane) ?? []))
        if (offer.isTaken) yield [leases, offer];
  }

  hasEndpointFor(conversation: string): boolean {
    return this.#endpoints.all().some(({ conversations }) => conversations?.includes(conversation) ?? true);
  }

  /** Repeats the handovers that have failed, and applies the saved rules to the turns of bots that are not running. */
  async sweep(): Promise<void> {
    for (const owed of [...this.#owed.values()]) await this.#handOver(owed);
    for (const [name, leases] of this.#leases) {
      const { rules } = this.#endpoints.find(name) ?? {};
      if (rules !== undefined) await leases.expire({ ...NEXT_DEFAULTS, limit: TURN_BATCH, ...rules });
    }
  }

  run(name: string, task: Task): Promise<Outcome> {
    if (this.#context.backlogs.of(task.pseudonym).isDropped(task)) return Promise.resolve(SKIPPED);
    return this.#isStopped ? Promise.resolve(STOPPED) : this.#of(name).run(task);
  }

  withdraw(matches: (task: Task) => boolean, name?: string): void {
    for (const [each, leases] of this.#leases)
      if ((name ?? each) === each)
        for (const offer of [...leases.offers.all.values()]) if (matches(offer.task)) leases.withdraw(offer);
  }

  dropped(name: string, task: Task): void {
    const leases = this.#leases.get(name);
    const offer = leases?.offers.all.get(task.lane);
    if (offer?.task === task) leases?.withdraw(offer);
  }

  changed(name: string): void {
    const endpoint = this.#endpoints.find(name);
    if (endpoint?.pull === true && !endpoint.isDisabled) return;
    this.withdraw(() => true, name);
    this.#waiters.get(name)?.waiters.release();
    for (const map of [this.#leases, this.#waiters]) map.delete(name);
  }

  /** See `Leases.takeOver`. The caller holds the person's lock. */
  takeOver(personId: string, lease: string | undefined): void {
    for (const leases of this.#leases.values()) for (const lane of lanesOf(personId)) leases.takeOver(lane, lease);
  }

  problemOf(name: string): string | undefined {
    return this.#leases.get(name)?.problem;
  }

  /** Ends the waits of workers and all leases, because the hub shuts down. The turns stay in their queues. */
  stop(): void {
    this.#isStopped = true;
    for (const { waiters } of this.#waiters.values()) waiters.release();
    this.withdraw(() => true);
  }

  async #handOver(owed: Owed): Promise<void> {
    this.#owed.delete(owed.personId);
    await handOver(this.#context, owed, owed.position, "failed").catch((error: unknown) => {
      if (isTemporary(error) && this.#context.backlogs.find(owed.pseudonym)) this.#owed.set(owed.personId, owed);
    });
  }

  /** Saves a worker's rules with its endpoint, for the times when no worker runs. The next request repeats a failed save. */
  #saveRules({ name, rules: saved }: Endpoint, terms: Terms): void {
    const given = TURN_RULES.filter((rule) => terms[rule] !== undefined);
    for (const rule of given) this.#context.engine.hubs.require(rule);
    const rules = given.length === 0 ? undefined : Object.fromEntries(given.map((rule) => [rule, terms[rule]]));
    const [leases, nowMs] = [this.#of(name), performance.now()];
    const isDue = nowMs - (this.#savedMs.get(leases) ?? -Infinity) >= RULES_PAUSES * this.#context.times.retryMs;
    if (!isDue || isDeepStrictEqual(rules, saved)) return;
    this.#savedMs.set(leases, nowMs);
    this.#endpoints.saveRules(name, rules).catch(ignore);
  }

  /**
   * Returns whether to queue a web chat message. Anyone can write there, so a flood must not get the endpoint disabled.
   */
  #admitsVisitor(name: string, lane: string): boolean {
    const queue = this.#context.queues.get(`webhook/${name}`);
    const hasRoom =
      queue.sizeOf(lane) < TURN_LIMITS.visitorMessages &&
      queue.tasksOf(lane).reduce((sum, { bytes }) => sum + bytes, 0) < TURN_LIMITS.visitorBytes &&
      !this.#webhooks.isHalfFull(queue);
    if (!hasRoom)
      DELIVERIES.publish({ step: "webhook", target: name, result: "failed", reason: "flood", durationMs: 0 });
    return hasRoom;
  }

  async #settleHere({ name, action, leases: ids, final }: Batch): Promise<string[]> {
    const leases = this.#leases.get(name);
    if (leases === undefined) return ids;
    const marks: Promise<void>[] = [];
    const lost = ids.filter((id) => {
      const lease = leases.find(id);
      if (lease === undefined) return true;
      if (action === "confirm") leases.confirm(lease);
      else lease.extend();
      if (action === "extend" && final === true) marks.push(leases.markFinal(lease));
      return false;
    });
    await Promise.all(marks);
    return lost;
  }

  #failHere({ name, lease: id, problem, final }: Named<schema.FailRequest>): Promise<void> {
    const leases = this.#leases.get(name);
    const lease = leases?.find(id);
    if (lease !== undefined && problem !== undefined) noteRejection(lease, problem);
    const fault = { problem: FAILED, detail: problem && storableText(problem), isFinal: final };
    if (lease !== undefined) leases?.fail(lease, problem === undefined && final !== true ? undefined : fault);
    return Promise.resolve();
  }

  async #passHere({ name, lease }: Named<schema.HandOverRequest>): Promise<void> {
    const { pseudonym } = this.#lease(name, lease).offer.task;
    await this.#context.engine.directory.update(pseudonym, { handledBy: "human", reason: "requested", lease });
  }

  async #replyHere(name: string, request: schema.ReplyRequest, options: ReplyOptions): Promise<Message> {
    const context = this.#context;
    const lease = this.#lease(name, request.lease);
    const { account } = lease.source;
    if (request.native !== undefined && account !== undefined && options.nativeAccounts?.includes(account) === false)
      throw new ConcordError(
        "CONCORD_PERMISSION_DENIED",
        `native can change the recipient, so it needs the permission to write the account "${account}". Grant that`,
      );
    const { traceparent, caller } = options;
    lease.isRefused = false;
    const message = await context.engine.runner
      .write(lease.offer.task.pseudonym, (person) =>
        storeReply(context, person, lease, request, { traceparent, caller }),
      )
      .catch((error: unknown) => {
        lease.isRefused = isTemporary(error) || isUnreadable(error);
        throw error;
      });
    if (message.stopped === true) {
      this.#leases.get(name)?.stopTurn(lease);
      throw lostLease();
    }
    if (message.status !== "open") lease.replies = Math.max(lease.replies, (request.index ?? 0) + 1);
    // Returning the text with each delta would make a stream quadratic.
    return request.delta !== undefined && request.status !== "complete" ? withoutContent(message) : withRole(message);
  }

  #partitionOf(lease: string): number {
    const partition = partitionIn(lease);
    if (partition < this.#context.engine.hubs.ownership.partitions) return partition;
    throw lostLease();
  }

  #lease(name: string, id: string): Lease {
    const lease = this.#leases.get(name)?.find(id);
    if (lease === undefined) throw lostLease();
    return lease;
  }

  #require(name: string): Endpoint {
    if (this.#isStopped) throw new ConcordError("CONCORD_STOPPED", "The hub is shutting down. Retry later");
    const endpoint = this.#endpoints.require(name);
    if (endpoint.pull === true && !endpoint.isDisabled) return endpoint;
    const cause = endpoint.isDisabled
      ? "was disabled, because too many events were waiting"
      : "sends its events to a URL";
    throw new ConcordError("CONCORD_CONDITION_FAILED", `The endpoint "${name}" ${cause}. Save it with {"pull": true}`);
  }

  #of(name: string): Leases {
    let leases = this.#leases.get(name);
    if (leases !== undefined) return leases;
    leases = new Leases(this.#context, name, {
      hasTurns: () => this.#endpoints.find(name)?.types === undefined,
      eventOf: (task) => this.#webhooks.eventOf(task),
      setAside: (tasks, turn, fault) => this.#webhooks.setAside(name, tasks, { turn, final: undefined, ...fault }),
      showTyping: this.#showTyping,
    });
    this.#leases.set(name, leases);
    return leases;
  }

  #waitersOf(name: string, quietMs: number): Waiters {
    const { hubs } = this.#context.engine;
    const entry = this.#waiters.get(name) ?? {
      quietMs,
      waiters: new Waiters(
        () => [undefined, ...hubs.otherUrls()],
        (hub): Promise<boolean> => this.#whenReady(hub, { name, quietMs: entry.quietMs }),
      ),
    };
    entry.quietMs = quietMs;
    this.#waiters.set(name, entry);
    this.#of(name).offers.noteRequest(quietMs);
    return entry.waiters;
  }
}

export interface ReplyOptions extends Pick<SendOptions, "traceparent" | "caller"> {
  /** The accounts on which the caller may use `native`. The default is all. */
  readonly nativeAccounts?: readonly string[] | undefined;
}

const isLostReply = ({ id, error }: Message): boolean =>
  (spanIn(id)?.slot ?? FALLBACK_SLOT) !== FALLBACK_SLOT && !NOT_FOR_HUMANS.includes(error?.reason ?? "");

const FAILED = "A worker has failed a turn";
/** Holds the whole queue, whose tasks are saved for the next owner. */
const STOPPED: Outcome = { result: "retry", cause: "account", afterMs: Infinity, detail: "The hub is shutting down" };
