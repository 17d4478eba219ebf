import { isoTime } from "../../../common/text/iso-time.ts";
import { InFlight } from "../../../common/in-flight.ts";
import { movedError } from "../../cluster/ownership.ts";
import type { Outgoing, Sent } from "../../connectors/connector.ts";
import {
  type Failure,
  type ForPerson,
  type Message,
  messageOf,
  type Person,
  readAhead,
  rowInMemory,
} from "../../history/internal.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { isAddress, isSpelled } from "../accounts/address-resolver.ts";
import { type Context, type Pointer, pointerTo, rowFor } from "../context.ts";
import { type Backlog, type Changed, type Task, taskFor, waitedMsOf } from "../queue/backlog.ts";
import type { Paces } from "../queue/pace.ts";
import { commitProgress, type Progress } from "../progress.ts";
import { type Outcome, SKIPPED } from "../queue/outcome.ts";
import { isParked } from "../queue/shelves.ts";
import { anonymous } from "../anonymous.ts";
import { DELIVERIES } from "../telemetry.ts";
import { pauseCampaignOf, pausesCampaign } from "./auto-pause.ts";
import { callChannel, failureOf, isRefusal, limitsOf, outgoingOf, persistently } from "./calls.ts";
import { Cancels, dueMsOf, isCancellation, reportOf } from "./cancels.ts";
import { Changes, isChange, noteLateId } from "./changes.ts";
import { Hints } from "./hints.ts";
import { isBlocked, isBlockedElsewhere, NUMBER_LOST, readdressed } from "./recipient.ts";
import { isForShelf, Scheduler } from "./scheduler.ts";
import { STREAM_HOLD, Streams } from "./streams.ts";

/** This is enough for 1,000 messages per second to a channel that responds within half a second. */
export const PARALLEL_CALLS = 512;
const PARALLEL_EXPIRIES = 64;

/** A call whose result has not been recorded yet. */
export interface Call {
  readonly pseudonym: string;
  readonly address: string;
  readonly task: Task;
  readonly recorded: Promise<unknown>;
}

/** One run of a task. Its attempt stays recorded only if this run or an earlier one may have reached the channel. */
interface Run {
  readonly backlog: Backlog;
  mayHaveArrived: boolean;
}

type News = Pointer & { readonly progress: Progress };

/** Hands accepted messages to their channels, and records each result before the conversation's next message. */
export class Sender {
  readonly changes: Changes;
  readonly hints: Hints;
  readonly cancels: Cancels;
  readonly scheduler: Scheduler;
  readonly #context: Context;
  readonly #streams: Streams;
  readonly #calls = new Map<string, InFlight<Call, true>>();
  /** The tasks that were queued when their account was removed. A new account of that name must not send them. */
  readonly #orphans = new WeakSet<Task>();
  /** A result reaches the history even if its partition has moved during the call. */
  readonly #progress: ForPerson<News, Message | undefined>;
  readonly #addStranded: (pseudonym: string) => Promise<boolean>;

  /** @param addStranded - after a restore, returns true if it may have added earlier messages to the queue */
  constructor(context: Context, paces: Paces, addStranded: (pseudonym: string) => Promise<boolean>) {
    this.#addStranded = addStranded;
    this.#context = context;
    this.changes = new Changes(context);
    this.cancels = new Cancels(context);
    this.scheduler = new Scheduler(context);
    this.hints = new Hints(context);
    this.#streams = new Streams(context, this.hints);
    this.#progress = context.engine.runner.defineWrite("progress", recordProgress, { isRepeatable: true });
    context.queues.register("send", {
      parallel: PARALLEL_CALLS,
      perSecond: (name) => context.accounts.find(name)?.limits.perSecond ?? Infinity,
      sharedPace: (name) => paces.of(name),
      bulkWaitMs: () => context.refusals.bulkWaitMs,
      run: (name, task, { failure }) => (failure ? this.#giveUp(name, task, failure) : this.#run(name, task)),
    });
    context.queues.register("expire", { parallel: PARALLEL_EXPIRIES, run: (name, task) => this.#expire(name, task) });
  }

  consume(item: Changed): void {
    const { type, message } = item.change;
    const { conversation, position, changed, status, direction, expires, bulk } = message;
    const { queues, backlogs } = this.#context;
    const backlog = backlogs.find(item.pseudonym);
    const queue = `send/${conversation}`;
    const isOpen = status === "open" && direction === "out";
    // An open message's task keeps its place in the lane and sends it. Completion adds a task in case that one has
    // ended.
    if (isForShelf(message)) this.scheduler.consume(backlogs.of(item.pseudonym), item);
    else if (type === "accepted" || isOpen) {
      const order = isOpen ? position : changed;
      const expiresMs = Date.parse(expires ?? "");
      const task = { ...taskFor(queue, item), order, expiresMs, isBulk: bulk, isTracked: true };
      if (backlog?.feed.isReplaying === true) backlog.attempts.add(task);
      queues.add(task);
    } else if (status !== "accepted") queues.find(queue)?.cancel(item.personId, position);
    if (!mayBeSent(message)) backlog?.attempts.clear({ personId: item.personId, position });
    if (status === "interrupted" || (type === "accepted" && changed !== position))
      queues.find(queue)?.release(item.personId, STREAM_HOLD);
    this.changes.consume(item);
  }

  /**
   * Moves expired messages to a queue of their own, because theirs may be paused. They keep their rows. Then releases
   * the parked messages that are due.
   */
  async sweep(): Promise<void> {
    const { queues, refusals } = this.#context;
    for (const name of queues.names("send"))
      for (const tasks of queues.get(`send/${name}`).takeExpired(refusals.bulkClockMs)) {
        for (const task of tasks) if (!queues.get(`expire/${name}`).add(task)) queues.finish(task);
        await personSlice(`send/${name}`);
      }
    await this.scheduler.run();
  }

  /** Applies the new state of a campaign at this hub. Resolves when the campaign's running calls have ended too. */
  async campaignChanged(id: string): Promise<void> {
    const calls = [...this.#calls.values()].flatMap((each) => each.keys());
    const own = calls.filter(({ task }) => isParked(task) && task.shelf.campaign === id);
    await Promise.all([this.scheduler.run(), Promise.allSettled(own.map(({ recorded }) => recorded))]);
  }

  accountRemoved(name: string): void {
    const queue = this.#context.queues.find(`send/${name}`);
    if (queue === undefined) return;
    for (const lane of queue.lanes) for (const task of queue.tasksOf(lane)) this.#orphans.add(task);
  }

  running(account: string): Call[] {
    return this.#calls.get(account)?.keys() ?? [];
  }

  async #run(name: string, task: Task): Promise<Outcome> {
    if (task.isBulk === true) await this.#context.engine.runner.admitBulk(task.pseudonym);
    const wasRestored = this.#context.engine.restoredAt !== 0;
    if (wasRestored && (await this.#addStranded(task.pseudonym))) return { result: "skipped", more: true };
    if (this.scheduler.hasExpired(task)) return this.#expire(name, task);
    if (isChange(task)) return this.changes.run(name, task);
    if (task.isBulk === true && this.#context.queues.holdsBulk(task.pseudonym))
      return { result: "retry", cause: "conversation", detail: "The person's events wait for a repair" };
    const backlog = this.#context.backlogs.of(task.pseudonym);
    const run = { backlog, mayHaveArrived: backlog.attempts.has(task) };
    if (!this.scheduler.keeps(task)) return SKIPPED;
    backlog.attempts.setRunning(task, true);
    try {
      const outcome = await this.#attempt(name, task, run);
      const isFailure = outcome.result === "retry" || outcome.result === "unknown";
      // The failure of a removed account must not pause the queue, which a new account may have by now.
      return isFailure && this.#orphans.has(task) ? { result: "skipped", more: true } : outcome;
    } finally {
      backlog.attempts.setRunning(task, false);
      if (!run.mayHaveArrived) backlog.attempts.clear(task);
    }
  }

  async #attempt(name: string, task: Task, run: Run): Promise<Outcome> {
    const due = await this.#context.engine.runner.read(task.pseudonym, (person) => dueFor(this.#context, person, task));
    if (due === undefined) return SKIPPED;
    const { changedMs, person } = due;
    const account = this.#context.accounts.find(name);
    const isInherited = isParked(task) && Date.parse(due.message.time) < (account?.succeededMs ?? 0);
    if (account === undefined || isInherited || this.#orphans.has(task))
      return this.#giveUp(name, task, { reason: "account_removed" });
    const message = await readdressed(this.#context, account, person.key, due.message);
    if (message === undefined) return this.#giveUp(name, task, NUMBER_LOST);
    if (message.status === "open")
      return this.#streams.show(account, task, message, Math.abs(Date.now() - changedMs), async () => {
        await run.backlog.noteAttempt(task);
        run.mayHaveArrived = true;
      });
    const problem = problemOfStream(account, message);
    if (problem !== undefined) return this.#giveUp(name, task, problem);
    const isKnownOut = await isBlockedElsewhere(this.#context, person, message, account);
    const isOptedOut = (): boolean =>
      message.part === 0 && (isKnownOut || isBlocked(person.key?.profile ?? {}, message));
    if (!isOptedOut()) await run.backlog.noteAttempt(task);
    // Recording the attempt may have needed a write, so these checks follow it.
    if (isOptedOut()) return this.#giveUp(name, task, { reason: "opted_out" }, run);
    if (!this.scheduler.keeps(task) || person.key?.id !== task.personId) return SKIPPED;
    if (task.isBulk === true && this.#context.refusals.bulkWaitMs > 0) return { result: "skipped", more: true };
    if (this.#context.backlogs.of(task.pseudonym) !== run.backlog) throw movedError();
    const calls = this.#calls.getOrInsertComputed(name, () => new InFlight());
    const recorded = this.#send(account, task, message, run);
    const call = { pseudonym: task.pseudonym, address: message.address, task, recorded };
    calls.set(call, true);
    try {
      return await call.recorded;
    } finally {
      calls.delete(call);
    }
  }

  async #send(account: ActiveAccount, task: Task, message: Outgoing, run: Run): Promise<Outcome> {
    const context = this.#context;
    const limits = limitsOf(account, message);
    const startedMs = performance.now();
    const waitedMs = waitedMsOf(task);
    const sent = isoTime(Date.now());
    const wasUncertain = run.mayHaveArrived;
    run.mayHaveArrived = true;
    const response = await callChannel(context, account, task, message, "send");
    run.mayHaveArrived = wasUncertain || !isRefusal(response);
    const durationMs = performance.now() - startedMs;
    const report = {
      step: "send",
      target: account.name,
      traceparent: message.traceparent,
      durationMs,
      waitedMs,
    } as const;
    const concernsAll =
      response.result === "rejected"
        ? response.concernsAll
        : response.result === "retry" && response.cause === "attention";
    const scope = response.result === "rejected" ? "content" : "account";
    if (concernsAll === true && response.result !== "sent" && pausesCampaign(context.campaigns, message, scope)) {
      // The message goes back to its shelf, where it does not expire.
      await pauseCampaignOf(context, message, anonymous(account.redact(response.detail ?? "No description"), message));
      if (response.result === "rejected") return { result: "skipped", more: true };
    }
    if (response.result === "retry") {
      DELIVERIES.publish({ ...report, result: "retry", reason: response.cause, code: response.code });
      return { ...response, detail: anonymous(account.redact(response.detail), message) };
    }
    if (response.result === "rejected" && response.isUnknown === true) {
      DELIVERIES.publish({ ...report, result: "retry", reason: "channel", code: response.code });
      const failure = failureOf(response, account);
      return { result: "unknown", failure, problem: anonymous(problemOfUnknown(failure), message) };
    }
    if (response.result === "rejected") {
      DELIVERIES.publish({ ...report, result: "failed", reason: response.reason, code: response.code });
      const error = reportOf(context, message, failureOf(response, account), wasUncertain);
      await persistently(context, () => this.#record(task, { status: "failed", error }));
      return { result: "done", isRejected: true, limits };
    }
    DELIVERIES.publish({ ...report, result: "ok" });
    this.hints.noteSent(account, message.address);
    const { channelId, more = false, holdMs, held } = response;
    const progress = {
      status: more ? "accepted" : (response.status ?? "sent"),
      part: message.part,
      channelId,
    } as const;
    if ((response.aliases?.length ?? 0) > 0 || response.movedTo !== undefined || isSpelled(account, message.address))
      await persistently(context, () => this.#learn(account, message, response));
    const { status } = (await persistently(context, () => this.#record(task, { ...progress, sent, held }))) ?? {};
    const isHeld = holdMs !== undefined && channelId !== undefined && status === progress.status;
    return { result: "done", more, limits, hold: isHeld ? { id: channelId, ms: holdMs } : undefined };
  }

  /**
   * Records the addresses that the response to a send revealed. This comes before the status is stored, so that a reply
   * to a sent message always finds its history.
   */
  async #learn(account: ActiveAccount, { person, address }: Outgoing, { aliases = [], movedTo }: Sent): Promise<void> {
    const { resolver } = this.#context;
    const valid = aliases.filter((alias) => isAddress(account, alias));
    await resolver.learnFromSend(account, person, address, valid);
    if (isAddress(account, movedTo)) await resolver.learn(account, person, { addresses: [address], to: movedTo });
  }

  #record(task: Task, progress: Progress): Promise<Message | undefined> {
    return this.#progress(task.pseudonym, { ...pointerTo(task), progress });
  }

  async #expire(name: string, task: Task): Promise<Outcome> {
    if (task.isBulk === true) await this.#context.engine.runner.admitBulk(task.pseudonym);
    if (isParked(task)) {
      if (task.shelf.taskAt(task.parked) !== task) return SKIPPED;
      const fate = this.scheduler.fateOf(task);
      if (typeof fate === "string") {
        task.shelf.putBack(task.parked);
        return SKIPPED;
      }
      if (fate.reason !== "expired") return this.#giveUp(name, task, fate);
    }
    const { problem } = this.#context.queues.get(`send/${name}`).health;
    return this.#giveUp(name, task, { reason: "expired", ...(problem !== undefined && { detail: problem }) });
  }

  /** @param run - the current run, if it has recorded an attempt but will not call the channel */
  async #giveUp(name: string, task: Task, error: Failure, run?: Run): Promise<Outcome> {
    if (isChange(task)) return this.changes.giveUp(task, error);
    const isAttempted = run?.mayHaveArrived ?? this.#context.backlogs.of(task.pseudonym).attempts.has(task);
    const failed = await this.#context.engine.runner.write(task.pseudonym, async (person) => {
      const row = await rowFor(person, task);
      if (row?.status !== "accepted") return undefined;
      const reported = reportOf(this.#context, messageOf(row), error, isAttempted);
      return commitProgress(person, row, { status: "failed", error: reported });
    });
    const report = { step: "send", target: name, result: "failed", reason: error.reason, durationMs: 0 } as const;
    // A cancellation or an opt-out is intended, so it must not fill the log or fire an alert.
    if (failed !== undefined && error.reason !== "cancelled" && error.reason !== "opted_out")
      DELIVERIES.publish({ ...report, traceparent: failed.traceparent });
    return SKIPPED;
  }
}

/** Returns whether a message may still be sent. Failed campaign messages can be retried, unless they were cancelled. */
const mayBeSent = ({ status, campaign, error }: Message): boolean =>
  status === "accepted" ||
  status === "open" ||
  status === "interrupted" ||
  (status === "failed" && campaign !== undefined && !isCancellation(error));

async function recordProgress(person: Person, news: News): Promise<Message | undefined> {
  const row = await rowFor(person, news);
  if (row === undefined) await noteLateId(person, news, news.progress.channelId);
  return row && commitProgress(person, row, news.progress);
}

interface Due {
  readonly message: Outgoing;
  /** The time of an open message's last change. */
  readonly changedMs: number;
  readonly person: Person;
}

/**
 * Loads a task's message for its connector, or returns undefined if it no longer has to be sent. This check makes it
 * safe to repeat a task.
 */
async function dueFor({ queues }: Context, person: Person, task: Task): Promise<Due | undefined> {
  if (person.key?.id === task.personId && rowInMemory(person, task.position) === undefined) {
    const readers = queues.names("send").reduce((sum, name) => sum + queues.get(`send/${name}`).laneCount, 0);
    await readAhead(person, task.position, readers);
  }
  const row = await rowFor(person, task);
  if (row?.status !== "accepted" && row?.status !== "open") return undefined;
  const message = await outgoingOf(person, messageOf(row));
  // A retry has postponed the message, which has another task for that time.
  if (isParked(task) && task.parked.dueMs < dueMsOf(message)) return undefined;
  return { message, changedMs: person.tail.open.get(row.position) ?? 0, person };
}

/** Checks the text of a stream, which was unknown when the message was accepted. Every stream has `split`. */
function problemOfStream(account: ActiveAccount, message: Outgoing): Failure | undefined {
  if (message.split === undefined || message.changed === message.position || message.part > 0) return undefined;
  try {
    account.connector.validate?.(message, account);
    return undefined;
  } catch (cause) {
    return failureOf({ reason: "content", detail: cause instanceof Error ? cause.message : String(cause) }, account);
  }
}

const problemOfUnknown = ({ code = "none", detail = "no description" }: Failure): string =>
  `The channel rejects the messages of many conversations with an unknown error (code ${code}: ${detail}). ` +
  "Check the account at the channel. The messages wait, and the first success ends the pause.";
