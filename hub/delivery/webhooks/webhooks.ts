import { InFlight } from "../../../common/in-flight.ts";
import { type AtOwner, gathered } from "../../cluster/hubs.ts";
import type { Claim } from "../../cluster/ownership.ts";
import type { Retry } from "../../connectors/connector.ts";
import { signedHeaders } from "../../connectors/signature.ts";
import {
  type AnyFeedItem,
  changeIn,
  checked,
  decrypt,
  deletedMessage,
  encrypt,
  type FeedItem,
  handoverEvent,
  handoverType,
  isLive,
  messageEvent,
  messageType,
  type Page,
} from "../../history/internal.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import { personSlice } from "../../load/time-slices.ts";
import {
  decodeTask,
  encodeTask,
  isHandover,
  numberOf,
  type Task,
  taskFor,
  tasksBetween,
  waitedMsOf,
} from "../queue/backlog.ts";
import { type Context, newestFirst, pointerTo } from "../context.ts";
import { retryAfter } from "../http/retry-after.ts";
import { OTHER_HUBS_MS } from "../times.ts";
import { type Endpoint, type Endpoints, GONE } from "./endpoints.ts";
import { fold, runGap } from "./gaps.ts";
import { pageOfFailures } from "../send/failed-messages.ts";
import { type Attempt, DONE, type Outcome, SKIPPED } from "../queue/outcome.ts";
import type { Queue } from "../queue/queue.ts";
import { bytesOf } from "../queue/capacity.ts";
import { type EndpointEvent, type FailedEvent, type FailedOptions, RetryRequest, type RetryReport } from "../schema.ts";
import { DELIVERIES } from "../telemetry.ts";

export const PARALLEL_CALLS = 256;
/**
 * After a restore, events wait at most this long for erasures to be reapplied, so a failing erasure blocks no endpoint.
 */
const REPLAY_WAIT_MS = 300_000;
/** The turns of a pulled endpoint that one hub offers or has leased at a time. */
export const PARALLEL_TURNS = 10_000;
export const KEEP_FAILED_MS = 30 * 86_400_000;

const DETAIL_PURPOSE = "failure";
const GONE_AFTER_PEOPLE = 5;

/** Holds the whole queue until it is reset, which happens when the endpoint changes. */
const SUSPENDED: Retry = { result: "retry", cause: "account", code: "410", afterMs: Infinity, detail: GONE };

/** The additional fields of a failed event that is kept for a manual retry. */
interface Failed {
  readonly problem?: string;
  /** A worker's description of its failure. It may quote content, so it is stored encrypted with the person's key. */
  readonly detail?: string | undefined;
  /** The messages of the turn, if there is a detail. */
  readonly positions?: readonly number[] | undefined;
  /** The first change of the turn that the event belongs to. */
  readonly turn?: number;
  /** Removes the mark of a turn that must not run again, which a manual retry overrides. */
  readonly final?: undefined;
}
type FailedTask = Task & Failed;

/** The last step for the events of endpoints that are pulled. */
export interface PulledStep {
  /** Sees each change that an endpoint subscribes to, and returns the place of its task if it gets one. */
  placeOf(endpoint: Endpoint, item: FeedItem): Pick<Task, "lane" | "topic"> | undefined;
  run(name: string, task: Task): Promise<Outcome>;
  dropped(name: string, task: Task): void;
  /** Ends the `run` of matching tasks, and leaves them in their queues. */
  withdraw(matches: (task: Task) => boolean, name?: string): void;
  /** An endpoint was saved, disabled or removed. */
  changed(name: string): void;
}

/** Sends every event to the endpoints that subscribe to it, in each person's order. */
export class Webhooks {
  readonly #context: Context;
  readonly #openedMs = performance.now();
  readonly #endpoints: Endpoints;
  readonly #pulled: () => PulledStep;
  readonly #waitingBytesMax: number;
  /** The endpoints that are being disabled. They get no more events, even before the store has recorded that. */
  readonly #givenUp = new Set<string>();
  /** The people for whom each endpoint has returned 410 since its last other response. */
  readonly #gone = new Map<string, Set<string>>();
  /** Caches the changes of new tasks, to avoid decrypting their payloads. Each sweep clears the cache. */
  readonly #fresh = new InFlight<Task, AnyFeedItem["change"]>();
  /** Requeues failed events at their owner, and returns how many stay failed. */
  readonly #requeue: AtOwner<readonly string[], number>;
  readonly #resume: (name: string) => Promise<void>[];

  constructor(context: Context, endpoints: Endpoints, pulled: () => PulledStep, waitingBytesMax: number) {
    this.#pulled = pulled;
    this.#context = context;
    this.#endpoints = endpoints;
    this.#waitingBytesMax = waitingBytesMax;
    const { hubs } = context.engine;
    this.#requeue = hubs.atOwner("requeue", (keys) => this.#requeueHere(keys), { isRepeatable: true });
    this.#resume = hubs.atEach("resume", (name: string) => {
      this.#gone.delete(name);
      context.queues.get(`webhook/${name}`).reset();
      return Promise.resolve();
    });
    const run = (name: string, task: Task, attempt: Attempt): Promise<Outcome> =>
      task.event === "gap" && endpoints.find(name)?.pull !== true
        ? runGap(context, task, (next) => this.#run(name, next, attempt))
        : this.#run(name, task, attempt);
    context.queues.register("webhook", {
      parallel: (name) => (endpoints.find(name)?.pull === true ? PARALLEL_TURNS : PARALLEL_CALLS),
      run,
      dropped: (name, task) => pulled().dropped(name, task),
    });
  }

  consume(item: AnyFeedItem): void {
    const { change } = item;
    let payload: Uint8Array | undefined;
    for (const endpoint of this.#endpoints.serving(item.name)) {
      const { name, types, conversations, pull = false, isDisabled } = endpoint;
      if (isDisabled || this.#givenUp.has(name)) continue;
      let place: ReturnType<PulledStep["placeOf"]>;
      if ("message" in change) {
        if (types?.includes(messageType(change)) === false) continue;
        if (conversations?.includes(change.message.conversation) === false) continue;
        if (pull && (place = this.#pulled().placeOf(endpoint, item as FeedItem)) === undefined) continue;
      } else if (types?.includes(handoverType(change)) !== true) continue;
      // The record is a view of its whole journal entry, which a waiting task must not keep in memory.
      payload ??= Buffer.from(item.encrypted);
      const event = pull || !("message" in change) ? undefined : isLive(change.message) ? change.type : "deleted";
      const task = { ...taskFor(`webhook/${name}`, item), ...place, event, payload, bytes: payload.length };
      if (!pull) this.#fresh.set(task, change);
      this.#context.queues.add(task);
    }
  }

  /** Folds the events that would fill the store or the memory, and disables an endpoint if even that is not enough. */
  async sweep(): Promise<void> {
    const { engine, queues, capacity, logger } = this.#context;
    this.#fresh.clear();
    const bytesMax = engine.hubs.shareOf(this.#waitingBytesMax);
    for (const { name } of this.#endpoints.all()) {
      const queue = queues.get(`webhook/${name}`);
      const isTooLong = (foldableBytes = 0): boolean =>
        this.#isActive(name) && (queue.bytes - foldableBytes > bytesMax || name === capacity.overflowing());
      if (!isTooLong()) continue;
      if (!isTooLong(await fold(this.#context, queue))) continue;
      const { size, bytes } = queue;
      const fields = { event: "endpoint.disabled", endpoint: name, events: size, bytes };
      logger.error("An endpoint was disabled, because too many events were waiting", fields);
      this.#givenUp.add(name);
    }
    // A full store takes no write until the events have been removed, so that comes first.
    for (const name of queues.names("webhook")) await this.#discard(name);
    for (const name of [...this.#givenUp]) await this.#endpoints.disable(name);
  }

  /** Returns whether a queue has half of the events at which its endpoint would be disabled. */
  isHalfFull(queue: Queue): boolean {
    const { engine, capacity } = this.#context;
    return 2 * queue.bytes > engine.hubs.shareOf(this.#waitingBytesMax) || capacity.isHalfFull(queue);
  }

  #isActive(name: string): boolean {
    return this.#endpoints.find(name)?.isDisabled === false && !this.#givenUp.has(name);
  }

  /** Removes the events of an endpoint that is disabled or removed, including those that are being sent. */
  async #discard(name: string): Promise<void> {
    if (this.#isActive(name)) return;
    const { queues, backlogs } = this.#context;
    const queue = queues.get(`webhook/${name}`);
    const drop = (task: Task): void => backlogs.find(task.pseudonym)?.drop(task);
    this.#pulled().withdraw(() => true, name);
    for (const tasks of queue.takeExpired(Infinity)) {
      for (const task of tasks) drop(task);
      await personSlice(`webhook/${name}`);
      if (this.#isActive(name)) return;
    }
    // Only running tasks are left. If they failed, a new endpoint of the same name would inherit them.
    for (const task of [...queue.lanes].flatMap((lane) => queue.tasksOf(lane))) if (queue.drop(task)) drop(task);
  }

  /** Reacts to an endpoint that was saved, disabled or removed. */
  async changed(name: string): Promise<void> {
    const { queues, store } = this.#context;
    const endpoint = this.#endpoints.find(name);
    this.#givenUp.delete(name);
    this.#gone.delete(name);
    this.#pulled().changed(name);
    await this.#discard(name);
    queues.get(`webhook/${name}`).reset();
    if (endpoint === undefined) await store.delete({ prefix: this.#failedPrefix(name) });
  }

  countFailed(name: string): Promise<number> {
    return this.#context.store.count({ prefix: this.#failedPrefix(name) });
  }

  /**
   * Lists the failed events, newest first.
   *
   * @param mayRead - returns whether the caller may see what a worker has reported about a person's turn
   */
  async failed(
    name: string,
    options: FailedOptions = {},
    mayRead?: (person: string) => boolean,
  ): Promise<Page<FailedEvent<EndpointEvent>>> {
    this.#endpoints.require(name);
    return pageOfFailures(this.#context, this.#failedPrefix(name), options, async (task: FailedTask) => {
      const event = await this.eventOf(task);
      if (event === undefined) return this.#context.store.delete(this.#failedKey(name, task)).then(() => []);
      // The list must not show content that has been deleted since.
      const isDeleted = await this.#isDeleted(task);
      if (isDeleted && "id" in event.data) event.data = deletedMessage(event.data, event.data.changed);
      const detail = !isDeleted && mayRead?.(event.data.person) === true ? await this.#detailOf(task) : undefined;
      const problem = [task.problem ?? "", ...(detail === undefined ? [] : [detail])].join(": ");
      return [{ id: idOf(task), ...event, problem }];
    });
  }

  /** Stores events for a manual retry. Their tasks must be finished afterwards. */
  async setAside(name: string, tasks: readonly Task[], { detail, ...failed }: Failed): Promise<void> {
    const { backlogs, store, engine } = this.#context;
    for (const task of tasks) {
      const backlog = backlogs.of(task.pseudonym);
      const payload = await backlog.payloadOf(task);
      const key = await engine.keyOf(task.pseudonym);
      if (payload === undefined || key?.id !== task.personId || backlog.isDropped(task)) continue;
      const encrypted = detail && task === tasks.at(-1) ? encrypt(key.cipher, DETAIL_PURPOSE, detail) : undefined;
      const positions = encrypted && tasks.map(({ position }) => position);
      const row: FailedTask = { ...task, ...failed, detail: encrypted?.toString("base64"), positions };
      await store.put(this.#failedKey(name, task), encodeTask(row, payload));
    }
  }

  /** Returns undefined if a message that the detail may quote has been deleted. */
  async #detailOf(task: FailedTask): Promise<string | undefined> {
    const { pseudonym, detail = "", positions = [] } = task;
    const key = detail === "" ? undefined : await this.#context.engine.keyOf(pseudonym);
    for (const position of positions) if (await this.#isDeleted({ ...task, position })) return undefined;
    return key && decrypt(key.cipher, DETAIL_PURPOSE, Buffer.from(detail, "base64"));
  }

  /** Returns failed events to the queue, and ends the backoff of the others and the pause after a 410. */
  async retry(name: string, given: unknown): Promise<RetryReport> {
    this.#endpoints.require(name);
    const { ids } = checked("request", RetryRequest, given);
    const requested = ids && new Set(ids);
    const rows: { readonly key: string; readonly partition: number }[] = [];
    for await (const { key, task } of this.#failedRows(name))
      if (requested?.has(idOf(task)) !== false)
        rows.push({ key, partition: this.#context.engine.hubs.partitionOf(task.pseudonym) });
    const counts = await mapInParallel(
      [...Map.groupBy(rows, ({ partition }) => partition)],
      async ([partition, group]) => {
        const keys = group.map(({ key }) => key);
        return keys.length - (await this.#requeue(partition, keys));
      },
    );
    await this.#endpoints.resume(name);
    await gathered(this.#resume(name), OTHER_HUBS_MS);
    const retried = counts.reduce((sum, count) => sum + count, 0);
    return { retried, ...(retried < rows.length && { held: rows.length - retried }) };
  }

  /** Requeues the failed events of one partition, and returns how many of them stay in the failed list. */
  async #requeueHere(keys: readonly string[]): Promise<number> {
    const { store, queues, backlogs } = this.#context;
    const kept = new Set<string>();
    const tasks: Task[] = [];
    await mapInParallel(keys, async (key) => {
      const row = await store.read(key);
      const task = row && decodeTask(row.text());
      if (task !== undefined && (await this.#isHeld(task))) kept.add(key);
      else if (task !== undefined) tasks.push(task);
    });
    for (const task of tasks.sort((a, b) => a.order - b.order)) queues.add(task);
    if (tasks[0] !== undefined) await backlogs.of(tasks[0].pseudonym).checkpoint();
    await mapInParallel(
      keys.filter((key) => !kept.has(key)),
      (key) => store.delete(key),
    );
    return kept.size;
  }

  /** Returns whether a task is a turn that no bot would get, because a human handles its person. */
  async #isHeld({ queue, pseudonym }: Task): Promise<boolean> {
    const { pull, types } = this.#endpoints.find(queue.slice("webhook/".length)) ?? {};
    if (pull !== true || types !== undefined) return false;
    return (await this.#context.engine.keyOf(pseudonym))?.profile.handledBy === "human";
  }

  /** Removes the failed events that are too old or too many, and those of people who have been erased. */
  async prune(name: string): Promise<void> {
    const { store, engine, capacity, logger } = this.#context;
    const prefix = this.#failedPrefix(name);
    if ((await this.countFailed(name)) === 0) return;
    let from = prefix + newestFirst(Date.now() - KEEP_FAILED_MS);
    let freeBytes = (await capacity.bytesForFailed()) / this.#endpoints.all().length;
    for await (const { key, task } of tasksBetween(store, prefix, from))
      if ((await engine.keyOf(task.pseudonym))?.id !== task.personId) await store.delete(key);
      else if ((freeBytes -= bytesOf({ size: 1, bytes: task.bytes })) < 0) {
        from = key;
        break;
      }
    const { deleted } = await store.delete({ from, to: `${prefix}~` });
    const fields = { event: "endpoint.failed_events_removed", endpoint: name, events: deleted };
    if (deleted > 0) logger.warn("The oldest failed events of an endpoint were removed without a retry", fields);
  }

  #failedRows(name: string): AsyncIterable<{ readonly key: string; readonly task: Task }> {
    return tasksBetween(this.#context.store, this.#failedPrefix(name));
  }

  #failedKey(name: string, task: Task): string {
    return `${this.#failedPrefix(name)}${newestFirst(task.createdMs)}-${idOf(task)}`;
  }

  async #isDeleted(task: Task): Promise<boolean> {
    return !isHandover(task) && (await this.#context.findRow(task.pseudonym, pointerTo(task))) === undefined;
  }

  async #run(name: string, task: Task, { failures, failingAloneMs }: Attempt): Promise<Outcome> {
    const { backlogs, times, engine } = this.#context;
    // A restored event can contain an erased group member's text until that erasure has been reapplied.
    const mayBeErased = task.order <= engine.restoredAt && engine.erasures.repeatedFloor !== engine.restoredAt;
    if (mayBeErased && performance.now() - this.#openedMs < REPLAY_WAIT_MS)
      return { result: "skipped", more: true, hold: { id: "replay", ms: times.retryMs } };
    if (this.#endpoints.find(name)?.pull === true)
      return this.#isActive(name) ? this.#pulled().run(name, task) : SKIPPED;
    const backlog = backlogs.of(task.pseudonym);
    const event = await this.eventOf(task);
    const endpoint = this.#endpoints.find(name);
    if (event === undefined || endpoint?.isDisabled !== false || backlog.isDropped(task)) return SKIPPED;
    if (endpoint.pull === true) return { result: "skipped", more: true };
    if (endpoint.isGone === true) return SUSPENDED;
    // A retried event comes after later ones, so it must not bring back a message that has been deleted since.
    if ("problem" in task && event.type !== "message.deleted" && (await this.#isDeleted(task))) return SKIPPED;
    const startedMs = performance.now();
    const waitedMs = waitedMsOf(task);
    const failure = await this.#call(endpoint, idOf(task), event, backlog.claim);
    const isGone = this.#isGone(endpoint, task, failure, failures > 0);
    // An endpoint that calls the hub fails while the hub refuses writes.
    const failingMs = Math.min(failingAloneMs, this.#context.refusals.msSince("writes"));
    const isSetAside = failure !== undefined && !isGone && failingMs >= times.setAsideMs;
    DELIVERIES.publish({
      step: "webhook",
      target: name,
      reason: failure && (failure.code === undefined ? "no_response" : "status"),
      code: failure?.code,
      traceparent: traceOf(event),
      durationMs: performance.now() - startedMs,
      waitedMs,
      result: failure === undefined ? "ok" : isSetAside ? "failed" : "retry",
    });
    if (failure === undefined) return DONE;
    if (backlog.isDropped(task)) return SKIPPED;
    if (isGone) {
      await this.#endpoints.suspend(endpoint);
      if (this.#endpoints.find(name)?.isGone === true) return SUSPENDED;
    }
    if (!isSetAside) return failure;
    await this.setAside(name, [task], { problem: failure.detail });
    return SKIPPED;
  }

  /**
   * Counts a response, and returns whether the whole endpoint is gone. An application may return 410 for individual
   * people whom it has removed. Their retries do not count, because they alone would reach the threshold while nobody
   * else writes.
   */
  #isGone(endpoint: Endpoint, { personId }: Task, failure: Retry | undefined, isRetry: boolean): boolean {
    const { name, goneAfterPeople = GONE_AFTER_PEOPLE } = endpoint;
    if (failure?.code !== SUSPENDED.code) {
      this.#gone.delete(name);
      return false;
    }
    const people = this.#gone.get(name) ?? new Set<string>();
    if (!isRetry || goneAfterPeople === 1) this.#gone.set(name, people.add(personId));
    return people.size >= goneAfterPeople;
  }

  async #call(
    { name, url, secret, timeoutSeconds }: Endpoint,
    id: string,
    event: EndpointEvent,
    claim: Claim,
  ): Promise<Retry | undefined> {
    const { http, signal, times } = this.#context;
    const body = JSON.stringify(event);
    const traceparent = traceOf(event);
    const headers = signedHeaders(secret, id, body);
    if (traceparent) headers["traceparent"] = traceparent;
    const timeoutMs = timeoutSeconds === undefined ? times.webhookMs : 1000 * timeoutSeconds;
    try {
      const response = await http.open(
        { method: "POST", url, headers, body, timeoutMs },
        { signal, claim, onBehalfOf: name },
      );
      response.discard();
      const { status } = response;
      if (status >= 200 && status < 300) return undefined;
      const afterMs = Math.min(1000 * Number(response.headers["retry-after"]), times.retryMaxMs) || undefined;
      const detail = `The endpoint returned the status ${status}, expected 2xx. Check its URL and its logs`;
      return { result: "retry", cause: "channel", code: String(status), afterMs, detail };
    } catch (error) {
      return retryAfter(error);
    }
  }

  /** Decrypts the event of a task. Returns undefined if the person was erased. */
  async eventOf(task: Task): Promise<EndpointEvent | undefined> {
    const payload = task.payload ?? (await this.#context.backlogs.of(task.pseudonym).payloadOf(task));
    const key = await this.#context.engine.keyOf(task.pseudonym);
    const fresh = this.#fresh.get(task);
    this.#fresh.delete(task);
    const change = key?.id === task.personId && payload !== undefined ? (fresh ?? changeIn(key, payload)) : undefined;
    if (key === undefined || change === undefined) return undefined;
    return "message" in change ? messageEvent(change) : handoverEvent(change, key.name);
  }

  #failedPrefix(name: string): string {
    return `${this.#context.prefix}failed-events/${name}/`;
  }
}

/** Returns an event's `webhook-id`, which is the same for every attempt and every endpoint. */
const idOf = (task: Task): string => `evt_${task.personId}_${numberOf(task)}`;

const traceOf = ({ data }: EndpointEvent): string | undefined => ("id" in data ? data.traceparent : undefined);
