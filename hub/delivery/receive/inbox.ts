import type { KeyObject } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import { invariant } from "../../../common/assert.ts";
import { gathered } from "../../cluster/hubs.ts";
import type { ChannelEvent, Hook, Notice, Received } from "../../connectors/connector.ts";
import { decrypt, encrypt, type ForPerson } from "../../history/internal.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { CHANNEL_CALLER } from "../../load/free-space.ts";
import { personSlice, sizeOf } from "../../load/time-slices.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { isAddress, noticesOf, personAt, reportIn } from "../accounts/address-resolver.ts";
import { type Task, waitedMsOf } from "../queue/backlog.ts";
import type { Context } from "../context.ts";
import { OTHER_HUBS_MS } from "../times.ts";
import { Conversation } from "./conversation.ts";
import { LazyHook } from "./lazy-hook.ts";
import { type Outcome, SKIPPED } from "../queue/outcome.ts";
import { parseReference, type Reference } from "../reference.ts";
import { pauseCampaignOf } from "../send/auto-pause.ts";
import type { Call, Sender } from "../send/sender.ts";
import { anonymous, SAME_DIGITS } from "../anonymous.ts";
import { SetAside } from "./set-aside.ts";
import { DELIVERIES } from "../telemetry.ts";
import { isErasedRepeat } from "./repeats.ts";
import { erasedAmong, isUnplaced, PLACEHOLDER_WAIT_MS, placeholderAliasOf } from "./sync.ts";

/** A large hook is applied in slices of this many events, so that other requests run in between. */
const SLICE_EVENTS = 128;
const PARALLEL_EARLY_EVENTS = 512;
/** A deferred event must fit into a row of the store. Receipts and echoes are far smaller. */
const EARLY_EVENT_CHARACTERS = 128 * 1024;

/** An event, and the history that it belongs to. */
interface Routed {
  readonly event: ChannelEvent;
  readonly person: string;
  readonly reference: Reference | undefined;
}

/**
 * Describes the running sends that an event may have to wait for. `unknown` assumes that another hub has one, so that
 * the other hubs are queried only for the few events where it matters.
 */
type Sends = "ignored" | "here" | "elsewhere" | "unknown";

/** The events for one person. */
interface Batch {
  readonly account: string;
  readonly name: string;
  readonly routed: readonly Routed[];
  readonly sends: Sends;
}

interface Question {
  readonly account: string;
  readonly pseudonym: string;
  readonly events: readonly ChannelEvent[];
}

/**
 * Makes the events of channels durable. A receipt or an echo can arrive before the response to its send, when the hub
 * does not know the channel's id yet. Unless it has a reference to its message, such an event is deferred until the
 * running sends are recorded. Delaying the hook's response instead would make each side wait for the other.
 */
export class Inbox {
  readonly setAside: SetAside;
  readonly #context: Context;
  readonly #sender: Sender;
  readonly #key: KeyObject;
  /** Returns how many of the events were handled. The rest depends on the sends of other hubs. */
  readonly #applyAtOwner: ForPerson<Batch, number>;
  /** Routing an event needs its person's key or alias, which only their owner has in memory. */
  readonly #routeAtOwner: ForPerson<{ readonly account: string; readonly event: ChannelEvent }, void>;
  readonly #nameOf: ForPerson<undefined, string | undefined>;
  readonly #hasSends: (question: Question) => Promise<boolean>[];
  readonly #awaitSends: (question: Question) => Promise<void>[];
  #lastOrder = 0;

  constructor(context: Context, sender: Sender) {
    this.#context = context;
    this.#sender = sender;
    this.setAside = new SetAside(context, (...args) => this.#deferred(...args));
    this.#key = context.engine.secret("early-events");
    const { runner, hubs } = context.engine;
    const sendsFor = ({ account, pseudonym, events }: Question): Call[] =>
      events.flatMap((event) => this.#sendsBefore(account, pseudonym, event));
    const routing = { isRepeatable: true };
    this.#applyAtOwner = runner.define("receive", (pseudonym, batch) => this.#applyTo(pseudonym, batch), routing);
    this.#routeAtOwner = runner.define(
      "routeEvent",
      async (_, { account, event }) => this.#apply(context.accounts.require(account), [event], "unknown"),
      routing,
    );
    this.#nameOf = runner.define("nameOf", async (pseudonym) => (await context.engine.keyOf(pseudonym))?.name, routing);
    this.#hasSends = hubs.atEach("hasSends", (question) => Promise.resolve(sendsFor(question).length > 0));
    this.#awaitSends = hubs.atEach("awaitSends", async (question) => {
      await Promise.allSettled(sendsFor(question).map(({ recorded }) => recorded));
    });
    context.queues.register("early", { parallel: PARALLEL_EARLY_EVENTS, run: (name, task) => this.#retry(name, task) });
  }

  /** @param authorize - checks the caller's token, for a connector without signatures */
  async receive(
    name: string,
    request: Omit<Hook, "json">,
    authorize: () => Promise<void>,
    traceparent?: string,
  ): Promise<void> {
    const account = this.#context.accounts.require(name);
    const { connector } = account;
    const hook = new LazyHook(request);
    if (connector.verify === undefined) await authorize();
    else if (!connector.verify(hook, account))
      throw new ConcordError(
        "CONCORD_TOKEN_INVALID",
        `The signature is missing or wrong. Check that the account "${name}" has the channel's current secret`,
      );
    for (let next: Received["more"] = () => connector.receive(hook, account); next !== undefined;) {
      await personSlice(account.name, sizeOf(request.body.length));
      const part = translated(next, hook);
      const traced = (event: ChannelEvent) => (event.kind === "message" ? { ...event, traceparent } : event);
      await this.#distribute(account, hook, traceparent ? { ...part, events: part.events.map(traced) } : part);
      next = part.more;
    }
  }

  async #distribute(account: ActiveAccount, hook: Hook, { events, requests }: Received): Promise<void> {
    const owners = new Map<string | undefined, ActiveAccount | undefined>([[undefined, account]]);
    for (const { accountId } of events)
      if (!owners.has(accountId)) owners.set(accountId, this.#ownerOf(account, accountId, hook));
    if ([...owners.values()].every((owner) => owner === account)) {
      await this.ingest(account, { events, requests });
      return;
    }
    const byOwner = Map.groupBy(events, ({ accountId }) => owners.get(accountId));
    const unowned = (byOwner.get(undefined) ?? []).map((event) => forAccount(event, UNKNOWN_ACCOUNT));
    await Promise.all([
      this.ingest(account, { events: [...(byOwner.get(account) ?? []), ...unowned], requests }),
      ...[...byOwner].flatMap(([owner, owned]) =>
        owner === undefined || owner === account ? [] : this.ingest(owner, { events: owned }),
      ),
    ]);
  }

  /** Resolves when the events are durable. */
  async ingest(account: ActiveAccount, { events, requests = [] }: Received): Promise<void> {
    const { engine, http, signal } = this.#context;
    const startedMs = performance.now();
    const [event, another] = events;
    const isSingle = another === undefined && event !== undefined && event.synced !== true;
    if (engine.hubs.isShared && isSingle && isAddress(account, event.address)) {
      const likely = referenceIn(event)?.pseudonym ?? engine.pseudonymOf(personAt(account, event.address));
      await this.#routeAtOwner(likely, { account: account.name, event });
    } else await this.#apply(account, events, engine.hubs.isShared ? "unknown" : "here");
    for (const request of requests) http.request(request, { account, signal }).catch(ignore);
    const report = { step: "receive", target: account.name, result: "ok" } as const;
    const durationMs = performance.now() - startedMs;
    for (const { kind } of events) {
      if (kind !== "receipt") DELIVERIES.publish({ ...report, durationMs });
      if (another !== undefined) await personSlice(account.name);
    }
  }

  /**
   * Finds the account that an event is for. One callback URL serves all accounts of an app. An account gets only events
   * that its own secret has signed.
   */
  #ownerOf(account: ActiveAccount, id: string | undefined, hook: Hook): ActiveAccount | undefined {
    const { connector } = account;
    if ((connector.idOf?.(account.settings) ?? id) === id) return account;
    const isOwner = (other: ActiveAccount): boolean =>
      other.connector === connector &&
      connector.idOf?.(other.settings) === id &&
      connector.verify?.(hook, other) === true;
    return this.#context.accounts.all().find(isOwner);
  }

  async #apply(account: ActiveAccount, events: readonly ChannelEvent[], sends: Sends): Promise<void> {
    // Most hooks have one event, which needs no grouping.
    if (events.length === 1 && events[0] !== undefined) {
      const routed = await this.#route(account, events[0]);
      await this.#applyFor(account, routed.person, [routed], sends);
      return;
    }
    for (let at = 0; at < events.length;) {
      if (at > 0) await personSlice(account.name);
      const slice = events.slice(at, at + SLICE_EVENTS);
      const count = independentIn(slice);
      const routed = await Promise.all(slice.slice(0, count).map((event) => this.#route(account, event)));
      const byPerson = [...Map.groupBy(routed, ({ person }) => person)];
      const applied = byPerson.map(async ([person, group], index) => {
        // The people's writes share their transactions, but must not all start in one step.
        if (index > 0) await personSlice(account.name, "gathered");
        await this.#applyFor(account, person, group, sends);
      });
      await Promise.all(applied);
      at += count;
    }
  }

  async #route(account: ActiveAccount, given: ChannelEvent): Promise<Routed> {
    const { engine, resolver } = this.#context;
    if (isUnplaced(given)) {
      const alias = personAt(account, placeholderAliasOf(given) ?? "");
      return { event: given, person: (await resolver.mainOf(alias)) ?? alias, reference: undefined };
    }
    if (!isAddress(account, given.address)) {
      const event = given.kind === "notice" ? { ...given, address: undefined } : forAccount(given);
      return { event, person: noticesOf(account.name), reference: undefined };
    }
    const event = { ...given, aliases: given.aliases?.filter((alias) => isAddress(account, alias)) };
    const reference = referenceIn(event);
    const name = reference && (await this.#nameOf(reference.pseudonym, undefined));
    // A channel's operator can forge a reference, which must not lead into another tenant.
    const isOwn = name !== undefined && engine.tenants.of(name) === engine.tenants.of(account.name);
    if (isOwn) return { event, person: name, reference };
    return { event, person: await resolver.ownerOf(account, reportIn(account, event)), reference };
  }

  async #applyFor(account: ActiveAccount, name: string, routed: readonly Routed[], sends: Sends): Promise<void> {
    const pseudonym = this.#context.engine.pseudonymOf(name);
    const handled = await this.#applyAtOwner(pseudonym, { account: account.name, name, routed, sends });
    if (handled >= routed.length) return;
    const events = routed.slice(handled).map(({ event }) => event);
    const responses = await gathered(this.#hasSends({ account: account.name, pseudonym, events }), OTHER_HUBS_MS);
    // The events are routed again, because a send that has just finished may have revealed an alias.
    await this.#apply(account, events, responses.includes(true) ? "elsewhere" : "here");
  }

  async #applyTo(pseudonym: string, { name, routed, sends, ...batch }: Batch): Promise<number> {
    const { engine, resolver, accounts, queues, backlogs } = this.#context;
    const account = accounts.require(batch.account);
    const early: ChannelEvent[] = [];
    const synced = routed.map(({ event }) => event).filter((event) => event.synced === true);
    let handled = 0;
    let isErased: (event: ChannelEvent) => boolean = () => false;
    const written = engine.runner.write(pseudonym, async (person) => {
      person.admit(CHANNEL_CALLER + account.name);
      const first = person.key === undefined ? routed[0]?.event : undefined;
      const periods = first && (await resolver.firstPeriodsOf(account, name, reportIn(account, first)));
      const conversation = new Conversation(this.#context.campaigns, person, name, account, periods);
      const isOld = synced.length > 0 ? await erasedAmong(engine, account, name, synced) : undefined;
      const erased = routed.filter(
        ({ event }) => isOld?.(event) === true || isErasedRepeat(engine, account, person, event),
      );
      if (erased.length > 0) isErased = (event) => erased.some((each) => each.event === event);
      this.setAside.checkNoneWaits(account.name, person);
      for (const { event, reference } of routed) {
        // One receipt can cover thousands of messages.
        if (handled > 0) await personSlice(pseudonym);
        const mayWait = sends !== "ignored" && reference === undefined && event.synced !== true;
        const isHere = mayWait && this.#sendsBefore(account.name, pseudonym, event).length > 0;
        const isElsewhere = mayWait && sends !== "here" && mayConcernOthers(event) && isDeferrable(event);
        if (!isErased(event) && !(await conversation.apply(event, reference, isHere || isElsewhere))) {
          if (!isHere && sends === "unknown") break;
          early.push(event);
        }
        handled += 1;
      }
      return { receipts: conversation.receipts, lane: person.key?.id ?? "" };
    });
    const { receipts, lane } = await written.catch(async (error: unknown) => {
      const rest = routed.slice(handled).flatMap(({ event }) => (isErased(event) ? [] : event));
      await this.setAside.add(account, pseudonym, rest, error);
      handled = routed.length;
      return { receipts: [], lane: "" };
    });
    for (const { event } of routed.slice(0, handled)) {
      if ((event.kind === "notice" || event.kind === "receipt") && event.problem !== undefined)
        accounts.upkeep.note(account.name, anonymous(event.problem, event));
      if (!isAddress(account, event.address) || early.includes(event) || isErased(event)) continue;
      await resolver.learn(account, name, reportIn(account, event));
      if (event.kind === "message" && event.synced !== true) await resolver.learnFromGroup(account, event);
    }
    const placed = routed.slice(0, handled).filter(({ event }) => !isUnplaced(event) && !isErased(event));
    const aliases = placed.flatMap(({ event }) => placeholderAliasOf(event) ?? []);
    if (aliases.length > 0) await mapInParallel(aliases, (alias) => resolver.point(personAt(account, alias), name));
    for (const { message, channelId } of receipts) {
      if (channelId !== undefined) queues.get(`send/${account.name}`).release(lane, channelId);
      const { status, error, traceparent } = message;
      if (error?.pausedCampaign === true)
        await pauseCampaignOf(
          this.#context,
          message,
          anonymous(problemIn(routed) ?? error.detail ?? error.reason, message),
        );
      const result = status === "failed" ? "failed" : "ok";
      const { reason, code } = error ?? {};
      DELIVERIES.publish({ step: "receipt", target: account.name, durationMs: 0, traceparent, result, reason, code });
    }
    for (const event of early) queues.add(this.#deferred(account.name, pseudonym, event));
    if (early.length > 0) await backlogs.of(pseudonym).checkpoint();
    return handled;
  }

  /** Returns the running sends that the event may be about. */
  #sendsBefore(account: string, pseudonym: string, event: ChannelEvent): Call[] {
    if (event.kind === "notice" || event.kind === "moved" || event.synced === true) return [];
    const matches = (call: Call): boolean =>
      event.kind === "message"
        ? call.pseudonym !== pseudonym && call.address.slice(-SAME_DIGITS) === event.address.slice(-SAME_DIGITS)
        : call.pseudonym === pseudonym || mayConcernOthers(event);
    const calls = this.#sender.running(account).filter(matches);
    return calls.length > 0 && !isDeferrable(event) ? [] : calls;
  }

  /**
   * Creates the task that applies an event after the running send. The hook itself must not wait, because the channel
   * may wait for our 200 before it responds to the send.
   */
  #deferred(account: string, pseudonym: string, event: ChannelEvent): Task {
    const payload = encrypt(this.#key, "event", JSON.stringify(event));
    const createdMs = Date.now();
    const queue = `early/${account}`;
    // A saved event can come from a clock that was ahead.
    const saved = this.#context.queues.get(queue).tasksOf(pseudonym).at(-1)?.order ?? 0;
    const order = (this.#lastOrder = Math.max(this.#lastOrder + 1, saved + 1, 1000 * createdMs));
    const task = { queue, lane: pseudonym, order, pseudonym, personId: "", position: 0 };
    return { ...task, createdMs, payload, bytes: payload.length };
  }

  /** Decrypts a deferred event. Returns undefined if its task has finished. */
  async deferredIn(task: Task): Promise<ChannelEvent | undefined> {
    const payload = await this.#context.backlogs.of(task.pseudonym).payloadOf(task);
    if (payload === undefined) return undefined;
    const json = decrypt(this.#key, "event", payload);
    invariant(json !== undefined, "The hub must be able to decrypt an event that it has deferred");
    return JSON.parse(json) as ChannelEvent;
  }

  async #retry(name: string, task: Task): Promise<Outcome> {
    const backlog = this.#context.backlogs.of(task.pseudonym);
    const event = await this.deferredIn(task);
    if (event === undefined) return SKIPPED;
    await Promise.allSettled(this.#awaitSends({ account: name, pseudonym: task.pseudonym, events: [event] }));
    const account = this.#context.accounts.find(name);
    // The event must not bring back a person who was erased while it waited.
    if (account === undefined || backlog.isDropped(task)) return SKIPPED;
    if (task.isSetAside === true) return this.setAside.retry(account, task, event);
    const alias = personAt(account, placeholderAliasOf(event) ?? "");
    const isLost = isUnplaced(event) && (await this.#context.resolver.mainOf(alias)) === undefined;
    if (isLost && waitedMsOf(task) < PLACEHOLDER_WAIT_MS)
      return { result: "retry", cause: "conversation", detail: NO_PLACEHOLDER };
    // The notice omits the content, because its person is unknown and an erasure could not find it.
    const dropped = noticeOf({ dropped: NO_PLACEHOLDER, number: task.order });
    await this.#apply(account, [isLost ? dropped : event], "ignored");
    return SKIPPED;
  }
}

/**
 * Returns whether an event may be about a running send to another address. Only the response to a send reveals an
 * alias. Until then, a receipt can be for anyone, and a reply can come from a similar number.
 */
const mayConcernOthers = (event: ChannelEvent): boolean =>
  event.kind === "message" || (event.kind === "receipt" && event.upToMs === undefined);

/** Counts the leading events that can be routed in parallel, because none of them changes the owner of a later one. */
function independentIn(events: readonly ChannelEvent[]): number {
  const seen = new Map<string | undefined, string>();
  for (const [at, { kind, address, aliases = [] }] of events.entries()) {
    const all = [address, ...aliases];
    if (all.some((each) => (seen.get(each) ?? all.join()) !== all.join())) return at;
    if (kind === "moved") return at + 1;
    for (const each of all) seen.set(each, all.join());
  }
  return events.length;
}

const referenceIn = (event: ChannelEvent): Reference | undefined =>
  "reference" in event ? parseReference(event.reference) : undefined;

const isDeferrable = (event: ChannelEvent): boolean => JSON.stringify(event).length <= EARLY_EVENT_CHARACTERS;

const UNKNOWN_ACCOUNT =
  "The hook received an event for a number, Page or user that no account has. Check the account's id, or add an account";

const NO_PLACEHOLDER = "The sync of earlier chats has a file, but no chat with its message";

const noticeOf = (native: unknown): Notice => ({ kind: "notice", native });

/** Keeps an event that belongs to no conversation in the account's history, where a deletion must still reach it. */
function forAccount(event: ChannelEvent, problem?: string): ChannelEvent {
  if (event.kind === "delete") return { ...event, address: "", aliases: [] };
  const channelId = event.kind === "message" || event.kind === "echo" ? event.channelId : undefined;
  // A deletion removes one notice, so an edit must not leave a second copy of the content.
  const native = event.kind === "edit" ? { kind: event.kind, channelId: event.channelId } : event;
  return { ...noticeOf(native), problem, channelId };
}

/** Translates an authentic hook into events. If the connector cannot read it, it is kept as a notice. */
function translated(translate: () => Received, hook: Hook): Received {
  try {
    const received = translate();
    // The history cannot encode JSON that is nested thousands of levels deep.
    JSON.stringify(received.events);
    return received;
  } catch {
    const text = Buffer.from(hook.body).toString();
    try {
      return { events: [noticeOf(JSON.parse(JSON.stringify(hook.json ?? text)))] };
    } catch {
      return { events: [noticeOf(text)] };
    }
  }
}

const problemIn = (routed: readonly { readonly event: ChannelEvent }[]): string | undefined =>
  routed.map(({ event }) => (event.kind === "receipt" ? event.problem : undefined)).find(Boolean);
