import { ignore } from "../../../common/concurrency.ts";
import {
  type AttemptOutcome,
  commitPatch,
  findRow,
  isDecision,
  type Message,
  type TokenUsage,
  type Person,
  type PersonKey,
  withRole,
} from "../../history/internal.ts";
import type { Context } from "../context.ts";
import { type Task, waitedMsOf } from "../queue/backlog.ts";
import { DONE, type Outcome, SKIPPED } from "../queue/outcome.ts";
import type { Queue } from "../queue/queue.ts";
import type { EndpointEvent } from "../schema.ts";
import { DELIVERIES } from "../telemetry.ts";
import type { LeasedTurn } from "../turn-schema.ts";
import { handOver, isUnanswered, tellPerson } from "./fallback.ts";
import { isInGroup, isLeftToHuman, TURN_BYTES } from "./grouping.ts";
import { Lease, lostLease, type Terms } from "./lease.ts";
import { hasPendingFile, turnOf, withoutPendingFiles } from "./leased-turn.ts";
import { FILES_WAIT_MS, Offer, Offers } from "./offers.ts";
import { decide } from "./parts/approvals.ts";
import { type Fault, mayBeDone, OUTAGE_HOLD, Retries } from "./retries.ts";
import { outageMsOf, type Rules, withDefaults } from "./rules.ts";
import { type Screened, screenedGroup } from "./screening.ts";
import { isHumanReply } from "./silences.ts";
import { commitUsage, recordsUsage } from "./usage.ts";

/** A response takes no further turn once it has this many bytes. */
const RESPONSE_BYTES = 2 * 1024 * 1024;
/** How long the endpoint's `problem` shows a failure, and how long turns may wait for a worker before it shows that. */
const PROBLEM_MS = 60_000;
/** A bot counts as not running if no worker has asked for turns for this many times `retryMs`. */
const ABSENCE_PAUSES = 60;
/** A worker learns of the end of its lease later than the hub, and its model has used tokens until then. */
const LATE_USAGE_MS = 60_000;
const REFUSED: Outcome = { result: "retry", cause: "conversation", detail: "The hub has refused a worker's request" };
const STOPPED_AFTER_TOOL = "The attempt has ended after a tool call, or after a reply that was too large";
const AGAIN: Outcome = { result: "skipped", more: true };

export interface LeaseHooks {
  /** Returns whether the endpoint groups messages into turns. Otherwise it leases single events. */
  hasTurns(): boolean;
  eventOf(task: Task): Promise<EndpointEvent | undefined>;
  /** Stores the tasks of a turn for a manual retry. */
  setAside(tasks: readonly Task[], turn: number, fault: Fault): Promise<void>;
  showTyping(account: string, to: string, pseudonym: string): Promise<void>;
}

/**
 * The last step of a pulled endpoint's queue at this hub. It offers the running task of each person to the workers, and
 * reports the task's outcome when the worker's lease has ended.
 */
export class Leases {
  readonly offers = new Offers();
  readonly #context: Context;
  readonly #name: string;
  readonly #hooks: LeaseHooks;
  readonly #byId = new Map<string, Lease>();
  readonly #ended = new Map<string, Lease>();
  readonly #byOffer = new Map<Offer, Lease>();
  readonly #retries: Retries;
  #lastFailure: { readonly problem: string; readonly task: Task; readonly atMs: number } | undefined;

  constructor(context: Context, name: string, hooks: LeaseHooks) {
    this.#context = context;
    this.#name = name;
    this.#hooks = hooks;
    this.#retries = new Retries(context);
  }

  get problem(): string | undefined {
    const sinceMs = performance.now() - PROBLEM_MS;
    if (this.offers.hasReady && this.offers.askedMs < sinceMs && this.#byId.size === 0)
      return "Turns are waiting, but no worker has asked for one in the last minute. Start the bot";
    return this.#lastFailure !== undefined && this.#lastFailure.atMs > sinceMs ? this.#lastFailure.problem : undefined;
  }

  run(task: Task): Promise<Outcome> {
    const { engine, times } = this.#context;
    const { isExcused, setAside } = this.#retries.of(task) ?? {};
    // Another attempt would call the bot's model, only for the hub to reject its reply again.
    if ((isExcused === true || setAside !== undefined) && engine.space.isRefusingWrites)
      return Promise.resolve({ result: "skipped", more: true, hold: { id: "space", ms: times.retryMs } });
    if (setAside !== undefined) return setAside();
    const hasTurns = this.#hooks.hasTurns();
    const newest = this.#queue.newestOf(task.lane) ?? task;
    const offer = new Offer(task, newest, hasTurns && this.#retries.of(task) === undefined);
    this.offers.add(offer);
    // Messages from the time of a takeover must not wait for a worker, or they would be answered after the hand-back.
    const skipIfTakenOver = (key: PersonKey | undefined): void => {
      if (key !== undefined && isLeftToHuman(key.profile, task) && !offer.isTaken) this.withdraw(offer, SKIPPED);
    };
    if (hasTurns) engine.keyOf(task.pseudonym).then(skipIfTakenOver, ignore);
    return offer.ended.promise;
  }

  /** Leases the turns that are ready, and have waited for at least `waitedMs`. */
  async take(given: Terms, waitedMs = 0): Promise<LeasedTurn[]> {
    const terms = this.#withRules(given);
    let count = 0;
    let expected = 0;
    const offers = this.offers.take(({ task }) => {
      if (count++ === terms.limit || expected >= RESPONSE_BYTES || waitedMsOf(task) < waitedMs) return false;
      expected += Math.min(
        TURN_BYTES,
        this.#queue.tasksOf(task.lane).reduce((sum, { bytes }) => sum + bytes, 0),
      );
      return true;
    });
    const response = { bytes: 0 };
    const turns = await Promise.all(
      offers.map((offer) =>
        this.#lease(offer, terms, response).catch((error: unknown) => {
          this.offers.remove(offer);
          offer.ended.reject(error);
          return undefined;
        }),
      ),
    );
    return turns.filter((turn) => turn !== undefined);
  }

  /** Sets the turns aside that have waited too long for a bot that is not running. */
  async expire(terms: Terms): Promise<void> {
    if (performance.now() - this.offers.askedMs < ABSENCE_PAUSES * this.#context.times.retryMs) return;
    for (const turn of await this.take(terms, outageMsOf(this.#withRules(terms)))) {
      const lease = this.find(turn.lease);
      if (lease !== undefined) this.fail(lease, { problem: "No worker has taken the turn in time", isFinal: true });
    }
  }

  find(id: string): Lease | undefined {
    return this.#byId.get(id);
  }

  /** Records the tokens that an attempt has used so far. */
  async noteTokens(id: string, tokens: TokenUsage): Promise<void> {
    const lease = this.find(id) ?? this.#ended.get(id);
    if (lease === undefined) throw lostLease();
    lease.noteTokens(tokens);
    if (recordsUsage(lease))
      await this.#context.engine.runner.write(lease.offer.task.pseudonym, (person) => commitUsage(person, lease));
  }

  confirm(lease: Lease): void {
    // The other turns of an outage need not wait for the end of their backoff.
    if (this.#retries.isOutage) this.#queue.reset(OUTAGE_HOLD);
    this.#retries.succeeded();
    if (this.#lastFailure?.task === lease.offer.task) this.#lastFailure = undefined;
    this.#report(lease, "ok");
    const { offer, group, terms, source } = lease;
    const needsAnswer = terms.handOver === true && this.#hooks.hasTurns() && !isInGroup(this.#context, source);
    const lacksAnswer = (): Promise<boolean> =>
      this.#context.engine.runner
        .read(offer.task.pseudonym, (person) => isUnanswered(person, lease))
        .catch(() => false);
    this.#end(lease, "done", async () =>
      needsAnswer && (await lacksAnswer())
        ? this.#setAside(lease, { problem: "The handler has ended without a reply" })
        : this.#finish(group.tasks, DONE),
    );
  }

  /** Ends a turn whose answer was stopped. It neither runs again nor hands its person over. */
  stopTurn(lease: Lease): void {
    if (!lease.hasEnded) this.#end(lease, "stopped", () => this.#finish(lease.group.tasks, DONE));
  }

  /** Records that a turn must not run again. If the write fails, the mark still applies while this hub has the turn. */
  async markFinal({ offer: { task }, group: { first, last }, replies }: Lease): Promise<void> {
    if (task.final?.replies === replies) return;
    await this.#context.backlogs.find(task.pseudonym)?.amend(task, { final: { first, last, replies } }).catch(ignore);
  }

  /**
   * Ends a failed attempt. Without a fault, the turn is offered again at once. Faults caused by the hub use no attempt.
   */
  fail(lease: Lease, given?: Fault): void {
    const { offer, terms, replies } = lease;
    const { final } = offer.task;
    if (mayBeDone(given) && final !== undefined && replies > final.replies) {
      this.confirm(lease);
      return;
    }
    const fault = final === undefined ? given : { problem: STOPPED_AFTER_TOOL, ...given, isFinal: true };
    const attempts = this.#retries.of(offer.task);
    if (fault === undefined || attempts === undefined) {
      this.#end(lease, "abandoned", () => AGAIN);
      return;
    }
    const result = this.#retries.failed(lease, attempts, fault);
    if (result === "excused") {
      this.#end(lease, "abandoned", () => REFUSED);
      return;
    }
    this.#lastFailure = { problem: `${fault.problem}. Check the bot's log`, task: offer.task, atMs: performance.now() };
    this.#report(lease, result);
    this.#end(lease, "failed", () =>
      result === "failed" ? this.#setAside(lease, fault) : this.#retries.pauseAfter(attempts, terms, fault),
    );
  }

  /** Ends the running turn of a person whom a human has just answered, so that the bot does not talk over them. */
  noteMessage(lane: string, message: Message): void {
    const offer = this.offers.all.get(lane);
    const lease = offer && this.#byOffer.get(offer);
    if (lease === undefined || (lease.terms.silenceMs ?? 0) === 0) return;
    if (message.position <= lease.group.last || !isHumanReply(message)) return;
    if (message.conversation === lease.source.conversation && !isInGroup(this.#context, lease.source))
      this.#end(lease, "stopped", () => this.#finish(lease.group.tasks, SKIPPED));
  }

  /** Ends the turn of a person whom a human has taken over, unless that turn has asked for the takeover. */
  takeOver(lane: string, by: string | undefined): void {
    if (!this.#hooks.hasTurns()) return;
    // A turn that waits for its retry would hold up the messages that come after the hand-back.
    for (const { order } of this.#queue.tasksOf(lane).reverse()) this.#queue.cancel(lane, order);
    this.#queue.release(lane, OUTAGE_HOLD);
    const offer = this.offers.all.get(lane);
    const lease = offer && this.#byOffer.get(offer);
    if (offer === undefined || (lease !== undefined && lease.id === by)) return;
    if (lease === undefined) this.withdraw(offer, SKIPPED);
    else this.#end(lease, "stopped", () => this.#finish(lease.group.tasks, SKIPPED));
  }

  /** Ends an offer and its lease at once. By default, its task stays in the queue. */
  withdraw(offer: Offer, outcome: Outcome = AGAIN, ending: AttemptOutcome = "abandoned"): void {
    const lease = this.#byOffer.get(offer);
    if (lease !== undefined) this.#end(lease, ending, () => outcome);
    else if (this.offers.has(offer)) {
      this.offers.remove(offer);
      offer.ended.resolve(outcome);
    }
  }

  noteInterruption(offer: Offer, id: string): void {
    const lease = this.#byOffer.get(offer);
    if (lease?.streams.has(id) === true) lease.interrupted.add(id);
  }

  get #queue(): Queue {
    return this.#context.queues.get(`webhook/${this.#name}`);
  }

  #withRules(terms: Terms): Terms & Rules {
    return this.#hooks.hasTurns() ? withDefaults(terms) : terms;
  }

  /** @param response - counts the size of the turns that have been leased for the same response */
  async #lease(offer: Offer, terms: Terms, response: { bytes: number }): Promise<LeasedTurn | undefined> {
    const { task, changes } = offer;
    const hasTurns = this.#hooks.hasTurns();
    const event = hasTurns ? undefined : await this.#hooks.eventOf(task);
    const group: Screened = hasTurns
      ? await this.#context.engine.runner.read(task.pseudonym, (person) =>
          screenedGroup(this.#context, person, this.#name, task, terms, this.#retries.of(task)),
        )
      : {
          first: task.order,
          last: task.order,
          tasks: [task],
          messages: event !== undefined && "id" in event.data ? [event.data] : [],
          bytes: task.bytes,
          hasFailed: task.final !== undefined,
        };
    // A loop by one member does not hand the whole group over. It ends when the bot stops answering.
    if (group.silence === "loop" && !isInGroup(this.#context, group.messages[0] as Message))
      await handOver(this.#context, task, group.last, "loop");
    const decision = hasTurns && group.silence === undefined ? group.messages.find(isDecision) : undefined;
    const decided =
      decision &&
      (await this.#context.engine.runner.write(task.pseudonym, (person) =>
        decide(this.#context, person, this.#name, decision),
      ));
    if (!this.offers.has(offer)) return undefined;
    const isVoid = decision === undefined ? group.messages.length === 0 && event === undefined : decided === undefined;
    if (isVoid || group.silence !== undefined) {
      this.withdraw(offer, this.#finish(group.tasks, SKIPPED));
      return undefined;
    }
    const lacksFiles =
      hasTurns && group.messages.some(hasPendingFile) && performance.now() < offer.firstMs + FILES_WAIT_MS;
    // Edits can have made the messages larger than their tasks.
    if (lacksFiles || response.bytes >= RESPONSE_BYTES) {
      offer.awaitsFiles = lacksFiles && offer.changes === changes;
      this.offers.schedule(offer);
      return undefined;
    }
    response.bytes += group.bytes;
    const attempt = this.#retries.started(task, group).failures + 1;
    const partition = this.#context.engine.hubs.partitionOf(task.pseudonym);
    const lease: Lease = new Lease(
      { endpoint: this.#name, offer, attempt, terms, partition },
      { ...group, decided },
      {
        expired: (problem) => this.fail(lease, { problem }),
        typing: () => void this.#showTyping(lease).catch(ignore),
      },
    );
    this.#byId.set(lease.id, lease);
    this.#byOffer.set(offer, lease);
    if (group.hasFailed === true) {
      this.fail(lease, { problem: "The hub restarted during a turn that must not run again", isFinal: true });
      return undefined;
    }
    if (hasTurns) lease.startTyping();
    return turnOf(lease, hasTurns ? group.messages.map(withoutPendingFiles).map(withRole) : [...group.messages], event);
  }

  /** A conversation without a channel shows typing to its followers, such as the widget. */
  #showTyping({ offer: { task }, source: { account, address = "", conversation } }: Lease): Promise<void> {
    if (account !== undefined) return this.#hooks.showTyping(account, address, task.pseudonym);
    return this.#context.engine.runner.use(task.pseudonym, ({ followers }) => {
      for (const follower of followers) follower.notifyTyping(conversation);
      return Promise.resolve();
    });
  }

  /**
   * Ends a turn that has failed permanently. The fallback text is sent first, because after a crash it tells the next
   * owner to finish the other steps. The handover is last, because the turn is never offered again after it.
   */
  async #setAside(lease: Lease, fault: Fault): Promise<Outcome> {
    const { offer, group, terms, source } = lease;
    const attempts = this.#retries.of(offer.task);
    if (attempts !== undefined) attempts.setAside = () => this.#setAside(lease, fault);
    const isAsked = this.#hooks.hasTurns() && group.isOverheard !== true;
    if (isAsked) await tellPerson(this.#context, lease);
    // In a group, the detail may quote other members, whose erasure would not find it.
    const detail = (source.sender ?? source.address) === source.address ? fault.detail : undefined;
    await this.#hooks.setAside(group.tasks, group.first, { problem: fault.problem, detail });
    if (isAsked && terms.handOver === true) await handOver(this.#context, offer.task, group.last, "failed");
    return this.#finish(group.tasks, SKIPPED);
  }

  /** Finishes the tasks of a turn after its first one, which the queue finishes when it gets the outcome. */
  #finish(tasks: readonly Task[], outcome: Outcome): Outcome {
    for (const { lane, order } of tasks.slice(1)) this.#queue.cancel(lane, order);
    return outcome;
  }

  /** Ends a lease. Its unfinished streams are closed first, so that they cannot close those of the next attempt. */
  #end(lease: Lease, ending: AttemptOutcome, outcomeOf: () => Outcome | Promise<Outcome>): void {
    const { offer, streams } = lease;
    const isRecorded = recordsUsage(lease);
    lease.end(ending);
    if (isRecorded && ending !== "done") {
      this.#ended.set(lease.id, lease);
      setTimeout(() => this.#ended.delete(lease.id), LATE_USAGE_MS).unref();
    }
    this.#byId.delete(lease.id);
    this.#byOffer.delete(offer);
    this.offers.remove(offer);
    const close = async (person: Person): Promise<void> => {
      for (const id of streams) {
        const row = await findRow(person, id);
        if (row?.status === "open") commitPatch(person, row, { status: "interrupted" });
      }
      if (isRecorded) await commitUsage(person, lease);
    };
    // If this write fails, the history interrupts the message when it has been idle for long enough.
    const closed =
      streams.size > 0 || isRecorded ? this.#context.engine.runner.write(offer.task.pseudonym, close) : undefined;
    offer.ended.resolve(Promise.resolve(closed?.catch(ignore)).then(outcomeOf));
  }

  #report({ offer, startedMs }: Lease, result: "ok" | "retry" | "failed"): void {
    const durationMs = performance.now() - startedMs;
    const waitedMs = Math.max(0, waitedMsOf(offer.task) - durationMs);
    const reason = result === "ok" ? undefined : "worker";
    DELIVERIES.publish({ step: "webhook", target: this.#name, result, reason, durationMs, waitedMs });
  }
}
