import { setTimeout as sleep } from "node:timers/promises";
import { isoTime } from "../../../common/text/iso-time.ts";
import { InFlight } from "../../../node/contract/in-flight.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Claim } from "../../cluster/ownership.ts";
import type { Outgoing, Rejected, Retry, Sent } from "../../connectors/connector.ts";
import {
  type Failure,
  findRow,
  type ForPerson,
  isLive,
  isNotFound,
  type Message,
  messageOf,
  partsOf,
  type Person,
  personTurn,
  readAhead,
  rowInMemory,
  STORAGE_CODES,
} from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import { isSpelled } from "../accounts/directory.ts";
import { type Changed, type Task, taskFor, waitedMsOf } from "../queue/backlog.ts";
import { type Context, type Pointer, pointerTo, retryAfter, rowFor } from "../context.ts";
import type { Paces } from "../queue/pace.ts";
import { commitProgress, type Progress } from "../progress.ts";
import { type Outcome, SKIPPED } from "../queue/queue.ts";
import { referenceTo } from "../reference.ts";
import { anonymous } from "../anonymous.ts";
import { isAddress, storableText } from "../storable.ts";
import { DELIVERIES } from "../telemetry.ts";

/** This is enough for 1,000 messages per second to a channel that responds within half a second. */
export const PARALLEL_CALLS = 512;
const PARALLEL_EXPIRIES = 64;

/** A call whose result has not been recorded yet. */
export interface Call {
  readonly pseudonym: string;
  readonly address: string;
  readonly recorded: Promise<unknown>;
}

type News = Pointer & { readonly progress: Progress };

/** Hands accepted messages to their channels, and records each result before the conversation's next message. */
export class Sender {
  readonly #context: Context;
  readonly #calls = new Map<string, InFlight<Call, true>>();
  /** A result reaches the history even if its partition has moved during the call. */
  readonly #progress: ForPerson<News, Message | undefined>;
  readonly #addStranded: (pseudonym: string) => Promise<boolean>;

  /** @param addStranded - after a restore, returns true if it may have added earlier messages to the queue */
  constructor(context: Context, paces: Paces, addStranded: (pseudonym: string) => Promise<boolean>) {
    this.#addStranded = addStranded;
    this.#context = context;
    this.#progress = context.engine.runner.defineWrite("progress", recordProgress, { isRepeatable: true });
    context.queues.register("send", {
      parallel: PARALLEL_CALLS,
      perSecond: (name) => context.accounts.find(name)?.limits.perSecond ?? Infinity,
      sharedPace: (name) => paces.of(name),
      run: (name, task, { failure }) => (failure ? this.#giveUp(name, task, failure) : this.#run(name, task)),
    });
    context.queues.register("expire", { parallel: PARALLEL_EXPIRIES, run: (name, task) => this.#expire(name, task) });
  }

  consume(item: Changed): void {
    const { type, message } = item.change;
    const { conversation, position, status, expires, bulk } = message;
    const queue = `send/${conversation}`;
    if (type === "accepted")
      this.#context.queues.add({ ...taskFor(queue, item), expiresMs: Date.parse(expires ?? ""), isBulk: bulk });
    else if (status !== "accepted") this.#context.queues.find(queue)?.cancel(item.personId, position);
  }

  /** Moves expired messages to a queue of their own, because theirs may be paused. They keep their rows. */
  async sweep(): Promise<void> {
    const { queues } = this.#context;
    for (const name of queues.names("send"))
      for (const tasks of queues.get(`send/${name}`).takeExpired(Date.now())) {
        for (const task of tasks) if (!queues.get(`expire/${name}`).add(task)) queues.finish(task);
        await personTurn(`send/${name}`);
      }
  }

  running(account: string): Call[] {
    return this.#calls.get(account)?.keys() ?? [];
  }

  async #run(name: string, task: Task): Promise<Outcome> {
    const wasRestored = this.#context.engine.restoredAt !== 0;
    if (wasRestored && (await this.#addStranded(task.pseudonym))) return { result: "skipped", more: true };
    if ((task.expiresMs ?? Infinity) <= Date.now()) return this.#expire(name, task);
    const message = await this.#context.engine.runner.read(task.pseudonym, (person) =>
      outgoingFor(this.#context, person, task),
    );
    if (message === undefined) return SKIPPED;
    const account = this.#context.accounts.find(name);
    if (account === undefined) return this.#giveUp(name, task, { reason: "account_removed" });
    const calls = this.#calls.get(name) ?? new InFlight();
    const call = { pseudonym: task.pseudonym, address: message.address, recorded: this.#send(account, task, message) };
    calls.set(call, true);
    this.#calls.set(name, calls);
    try {
      return await call.recorded;
    } finally {
      calls.delete(call);
    }
  }

  async #send(account: ActiveAccount, task: Task, message: Outgoing): Promise<Outcome> {
    const special = account.connector.limitsFor?.(message);
    const limits = special === undefined ? account.limits : { ...account.limits, ...special, ...account.overrides };
    const { claim } = this.#context.backlogs.of(task.pseudonym);
    const [startedMs, waitedMs, sent] = [performance.now(), waitedMsOf(task), isoTime(Date.now())];
    const response = await this.#call(account, message, claim);
    const durationMs = performance.now() - startedMs;
    const report = {
      step: "send",
      target: account.name,
      traceparent: message.traceparent,
      durationMs,
      waitedMs,
    } as const;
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
      await this.#persistently(() => this.#record(task, { status: "failed", error: failureOf(response, account) }));
      return { result: "done", isRejected: true, limits };
    }
    DELIVERIES.publish({ ...report, result: "ok" });
    const { channelId, more = false, holdMs } = response;
    const progress = {
      status: more ? "accepted" : (response.status ?? "sent"),
      part: message.part,
      channelId,
    } as const;
    if ((response.aliases?.length ?? 0) > 0 || response.movedTo !== undefined || isSpelled(account, message.address))
      await this.#persistently(() => this.#learn(account, message, response));
    const { status } = (await this.#persistently(() => this.#record(task, { ...progress, sent }))) ?? {};
    const isHeld = holdMs !== undefined && channelId !== undefined && status === progress.status;
    return { result: "done", more, limits, hold: isHeld ? { id: channelId, ms: holdMs } : undefined };
  }

  async #call(account: ActiveAccount, message: Outgoing, claim: Claim): Promise<Sent | Retry | Rejected> {
    const { engine, http, signal } = this.#context;
    try {
      const openFile = (id: string) => engine.download(message.person, id);
      return await http.run(account.connector.send(message, account), { account, openFile, signal, claim });
    } catch (error) {
      if (isNotFound(error))
        return { result: "rejected", reason: "content", detail: "An attachment was deleted before it was sent" };
      if (!ConcordError.is(error)) return retryAfter(error, account);
      // An edit can make a waiting message invalid, which no retry would change.
      if (error.code === "CONCORD_INVALID_ARGUMENT")
        return { result: "rejected", reason: "content", detail: error.message };
      if (STORAGE_CODES.has(error.code)) throw error;
      return retryAfter(error, account);
    }
  }

  /**
   * Records the addresses that the response to a send revealed. This comes before the status is stored, so that a reply
   * to a sent message always finds its history.
   */
  async #learn(account: ActiveAccount, { person, address }: Outgoing, { aliases = [], movedTo }: Sent): Promise<void> {
    const { directory } = this.#context;
    const valid = aliases.filter((alias) => isAddress(account, alias));
    await directory.learn(account, person, address, valid);
    if (isAddress(account, movedTo)) await directory.move(account, person, address, movedTo);
  }

  /**
   * Repeats a write until it succeeds or the hub stops. The channel already has the message, so giving up on recording
   * that would send it a second time.
   */
  async #persistently<Result>(write: () => Promise<Result>): Promise<Result> {
    const { times, signal } = this.#context;
    for (;;) {
      try {
        return await write();
      } catch (error) {
        if (!ConcordError.is(error)) throw error;
        await sleep(times.retryMs, undefined, { signal });
      }
    }
  }

  #record(task: Task, progress: Progress): Promise<Message | undefined> {
    return this.#progress(task.pseudonym, { ...pointerTo(task), progress });
  }

  #expire(name: string, task: Task): Promise<Outcome> {
    const { problem } = this.#context.queues.get(`send/${name}`).health;
    return this.#giveUp(name, task, { reason: "expired", ...(problem !== undefined && { detail: problem }) });
  }

  async #giveUp(name: string, task: Task, error: Failure): Promise<Outcome> {
    const failed = await this.#context.engine.runner.write(task.pseudonym, async (person) => {
      const row = await rowFor(person, task);
      return row?.status === "accepted" ? commitProgress(person, row, { status: "failed", error }) : undefined;
    });
    const report = { step: "send", target: name, result: "failed", reason: error.reason, durationMs: 0 } as const;
    if (failed !== undefined) DELIVERIES.publish({ ...report, traceparent: failed.traceparent });
    return SKIPPED;
  }
}

async function recordProgress(person: Person, news: News): Promise<Message | undefined> {
  const row = await rowFor(person, news);
  return row && commitProgress(person, row, news.progress);
}

/**
 * Loads a task's message for its connector, or returns undefined if it no longer has to be sent. This check makes it
 * safe to repeat a task.
 */
async function outgoingFor({ queues }: Context, person: Person, task: Task): Promise<Outgoing | undefined> {
  if (person.key?.id === task.personId && rowInMemory(person, task.position) === undefined) {
    const readers = queues.names("send").reduce((sum, name) => sum + queues.get(`send/${name}`).laneCount, 0);
    await readAhead(person, task.position, readers);
  }
  const row = await rowFor(person, task);
  if (row?.status !== "accepted") return undefined;
  const message = messageOf(row);
  const reference = referenceTo(person.existingKey, task.pseudonym, task.position);
  const quoted = message.replyTo === undefined ? undefined : await findRow(person, message.replyTo);
  const original = quoted !== undefined && isLive(quoted) ? messageOf(quoted) : undefined;
  const outgoing = Object.assign(message, {
    address: message.address ?? "",
    part: partsOf(message).length,
    original,
    reference,
  });
  if (quoted === undefined || original !== undefined) return outgoing;
  return { ...outgoing, deletedChannelId: messageOf(quoted).channelId };
}

const problemOfUnknown = ({ code = "none", detail = "no description" }: Failure): string =>
  `The channel rejects the messages of many conversations with an unknown error (code ${code}: ${detail}). ` +
  "Check the account at the channel. The messages wait, and the first success ends the pause.";

export function failureOf({ reason, code, detail }: Failure, account: ActiveAccount): Failure {
  return {
    reason,
    ...(code !== undefined && { code: storableText(code) }),
    ...(detail !== undefined && { detail: storableText(account.redact(detail)) }),
  };
}
