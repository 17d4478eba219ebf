import { ConcordError } from "../../../common/errors.ts";
import type { ChannelEvent } from "../../connectors/connector.ts";
import { isUnreadable, type Person, type PersonKey } from "../../history/internal.ts";
import type { ActiveAccount } from "../accounts/accounts.ts";
import type { Context } from "../context.ts";
import { type Task, waitedMsOf } from "../queue/backlog.ts";
import { bytesOf } from "../queue/capacity.ts";
import { type Outcome, SKIPPED } from "../queue/outcome.ts";
import type { Queue } from "../queue/queue.ts";
import { parseReference } from "../reference.ts";
import { Conversation } from "./conversation.ts";
import { isErasedRepeat } from "./repeats.ts";

/** An event must fit into a row of the store. */
const EVENT_BYTES = 512 * 1024;
/** The limit for one account at one hub, which is about 40,000 messages. */
const ACCOUNT_BYTES = 64 * 1024 ** 2;
/** The longest pause between two attempts, as a multiple of `retryMs`. */
const LONGEST_PAUSE = 30;
const HOLD = "set aside";
const BEHIND = new ConcordError("CONCORD_STORAGE_DAMAGED", "Earlier events of the person wait for a repair");
/** Stands for the id of a history whose key cannot be decrypted. */
const ANY_HISTORY = "";

const isFor = ({ personId }: Pick<Task, "personId">, key: PersonKey | undefined): key is PersonKey =>
  key !== undefined && (personId === key.id || personId === ANY_HISTORY);

/**
 * Keeps the events of a person whose history cannot be read, so that their poll or hook can be confirmed (ADR 51).
 * They wait in the person's lane of the deferred events, which is encrypted, durable and erased with the person.
 */
export class SetAside {
  readonly #context: Context;
  readonly #taskFor: (account: string, pseudonym: string, event: ChannelEvent) => Task;
  /** The error of the last attempt, for the first task of each lane. */
  readonly #causes = new WeakMap<Task, string>();

  constructor(context: Context, taskFor: (account: string, pseudonym: string, event: ChannelEvent) => Task) {
    this.#context = context;
    this.#taskFor = taskFor;
  }

  /** Throws an error for `add` if earlier events of the person are waiting, so that no new one overtakes them. */
  checkNoneWaits(account: string, { pseudonym, key }: Person): void {
    const newest = this.#queueOf(account).newestOf(pseudonym);
    if (newest?.isSetAside === true && isFor(newest, key)) throw BEHIND;
  }

  /**
   * Resolves when the events are durable.
   *
   * @param cause - rethrown unless it says that the history is unreadable and the events fit into the queue
   */
  async add(account: ActiveAccount, pseudonym: string, given: readonly ChannelEvent[], cause: unknown): Promise<void> {
    const { engine, queues, backlogs, capacity } = this.#context;
    if (!isUnreadable(cause)) throw cause;
    const key = await engine.keyOf(pseudonym).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return { id: ANY_HISTORY };
    });
    if (key === undefined) throw cause;
    const events = given.filter((event) => !isErasedRepeat(engine, account, { pseudonym, key }, event));
    const holdsBulk = !(await this.#applyRefusals(account, pseudonym, key.id, events));
    const fields = { personId: key.id, isSetAside: true, holdsBulk };
    const tasks = events.map((event) => ({ ...this.#taskFor(account.name, pseudonym, event), ...fields }));
    const queue = this.#queueOf(account.name);
    if (tasks.some(({ bytes }) => bytes > EVENT_BYTES)) throw cause;
    if (bytesOf(queue) > ACCOUNT_BYTES || capacity.isHalfFull(queue)) {
      const message = `No more events of "${account.name}" can wait for damaged histories. Repair the files that the log names`;
      throw new ConcordError("CONCORD_STORAGE_DAMAGED", message);
    }
    try {
      for (const task of tasks) queues.add(task);
      await backlogs.of(pseudonym).checkpoint();
    } catch (error) {
      // The channel repeats the events, and each repeat would add them again.
      for (const task of tasks) queues.drop(task);
      throw error;
    }
    queue.release(pseudonym, HOLD);
  }

  /** Applies an event to the history that it was routed to when it arrived, because its address may have moved since. */
  async retry(account: ActiveAccount, task: Task, event: ChannelEvent): Promise<Outcome> {
    const { engine, backlogs, logger, times } = this.#context;
    try {
      await engine.runner.write(task.pseudonym, async (person) => {
        if (!isFor(task, person.key) || backlogs.of(task.pseudonym).isDropped(task)) return;
        const reference = "reference" in event ? parseReference(event.reference) : undefined;
        // An opt-out by request has no time, and may be newer than an opt-in that has waited for days.
        const isRequested = person.key.profile.optedOut === "request";
        const rules = isRequested ? { ...account, optInWords: new Set<string>() } : account;
        const applied = isRequested && event.kind === "notice" ? { ...event, optedOut: undefined } : event;
        await new Conversation(this.#context.campaigns, person, person.key.name, rules).apply(
          applied,
          reference,
          false,
        );
      });
      return SKIPPED;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      const fields = { event: "delivery.events_set_aside", account: account.name, detail: error.message };
      if (this.#causes.get(task) !== error.message) logger.error("The events of a person wait for a repair", fields);
      this.#causes.set(task, error.message);
      const ms = Math.min(times.retryMs + waitedMsOf(task) / 10, LONGEST_PAUSE * times.retryMs);
      return { result: "skipped", more: true, hold: { id: HOLD, ms } };
    }
  }

  /** Gives a waiting task another event, or drops it. The change is durable after the next checkpoint. */
  replace(account: string, task: Task, event: ChannelEvent | undefined): void {
    if (!this.#queueOf(account).has(task)) return;
    this.#context.queues.drop(task);
    if (event === undefined) return;
    const { payload, bytes } = this.#taskFor(account, task.pseudonym, event);
    this.#context.queues.add({ ...task, payload, bytes });
  }

  /** Describes the events of an account that wait at this hub. */
  problemOf(account: string): string | undefined {
    const queue = this.#queueOf(account);
    const causes = [...queue.lanes].flatMap((lane) => this.#causes.get(queue.tasksOf(lane)[0] as Task) ?? []);
    const people = causes.length === 1 ? "1 person" : `${causes.length} people`;
    return causes[0] && `Events from ${people} wait until their history can be read. ${causes[0]}`;
  }

  /** An opt-out needs no file, so it takes effect at once. Returns false if the person cannot even be loaded. */
  async #applyRefusals(
    account: ActiveAccount,
    pseudonym: string,
    personId: string,
    events: readonly ChannelEvent[],
  ): Promise<boolean> {
    try {
      await this.#context.engine.runner.write(pseudonym, async (person) => {
        if (!isFor({ personId }, person.key)) return;
        const conversation = new Conversation(this.#context.campaigns, person, person.key.name, account);
        for (const event of events) await conversation.applyRefusal(event);
      });
      return true;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      return false;
    }
  }

  #queueOf(account: string): Queue {
    return this.#context.queues.get(`early/${account}`);
  }
}
