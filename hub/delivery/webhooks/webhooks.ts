import { isoTime } from "../../../common/text/iso-time.ts";
import { InFlight } from "../../../node/contract/in-flight.ts";
import { type AtOwner, gathered } from "../../cluster/hubs.ts";
import type { Claim } from "../../cluster/ownership.ts";
import type { Retry } from "../../connectors/connector.ts";
import { signedHeaders } from "../../connectors/signature.ts";
import {
  type Change,
  changeIn,
  checked,
  deletedMessage,
  type FeedItem,
  type MessageEvent,
  type Page,
  type PageOptions,
  personTurn,
} from "../../history/internal.ts";
import { mapInParallel } from "../../../common/concurrency.ts";
import { decodeTask, encodeTask, type Task, taskFor, tasksBetween, waitedMsOf } from "../queue/backlog.ts";
import { type Context, newestFirst, OTHER_HUBS_MS, pointerTo, retryAfter } from "../context.ts";
import { type Endpoint, type Endpoints, GONE } from "./endpoints.ts";
import { pageOfRows } from "../send/failed-messages.ts";
import { type Attempt, DONE, type Outcome, SKIPPED } from "../queue/queue.ts";
import { bytesOf } from "../queue/capacity.ts";
import { type FailedEvent, RetryRequest, type RetryReport } from "../schema.ts";
import { DELIVERIES } from "../telemetry.ts";

export const PARALLEL_CALLS = 256;
export const KEEP_FAILED_MS = 30 * 86_400_000;

/** Holds the whole queue until it is reset, which happens when the endpoint changes. */
const SUSPENDED: Retry = { result: "retry", cause: "account", code: "410", afterMs: Infinity, detail: GONE };

/** A failed event that is kept for a manual retry. */
type FailedTask = Task & { readonly problem?: string };

/** Sends every event to the endpoints that subscribe to it, in each person's order. */
export class Webhooks {
  readonly #context: Context;
  readonly #endpoints: Endpoints;
  readonly #waitingBytesMax: number;
  /** The endpoints that get no more events, until the store has recorded that they are disabled. */
  readonly #givenUp = new Set<string>();
  /** The changes of new tasks, which save decrypting their payloads. Each sweep forgets those that have not run. */
  readonly #fresh = new InFlight<Task, Change>();
  readonly #requeue: AtOwner<readonly string[], void>;
  readonly #resume: (name: string) => Promise<void>[];

  constructor(context: Context, endpoints: Endpoints, waitingBytesMax: number) {
    this.#context = context;
    this.#endpoints = endpoints;
    this.#waitingBytesMax = waitingBytesMax;
    const { hubs } = context.engine;
    this.#requeue = hubs.atOwner("requeue", (keys) => this.#requeueHere(keys), { isRepeatable: true });
    this.#resume = hubs.atEach("resume", (name: string) => {
      context.queues.get(`webhook/${name}`).reset();
      return Promise.resolve();
    });
    const run = (name: string, task: Task, attempt: Attempt): Promise<Outcome> => this.#run(name, task, attempt);
    context.queues.register("webhook", { parallel: PARALLEL_CALLS, run });
  }

  consume(item: FeedItem): void {
    const { type } = item.change;
    let payload: Uint8Array | undefined;
    for (const { name, types, isDisabled } of this.#endpoints.all()) {
      if (isDisabled || this.#givenUp.has(name) || types?.includes(`message.${type}`) === false) continue;
      // The record is a view of its whole journal entry, which a waiting task must not keep in memory.
      payload ??= Buffer.from(item.encrypted);
      const task = { ...taskFor(`webhook/${name}`, item), payload, bytes: payload.length };
      this.#fresh.set(task, item.change);
      this.#context.queues.add(task);
    }
  }

  /** Disables the endpoints whose events would fill the store or the memory. */
  async sweep(): Promise<void> {
    const { engine, queues, capacity, logger } = this.#context;
    this.#fresh.clear();
    const bytesMax = engine.hubs.shareOf(this.#waitingBytesMax);
    const overflowing = capacity.overflowing();
    for (const { name } of this.#endpoints.all()) {
      const { size, bytes } = queues.get(`webhook/${name}`);
      if (!this.#isActive(name) || (bytes <= bytesMax && name !== overflowing)) continue;
      const fields = { event: "endpoint.disabled", endpoint: name, events: size, bytes };
      logger.error("An endpoint was disabled, because too many events were waiting", fields);
      this.#givenUp.add(name);
    }
    // A full store takes no write until the events have been removed, so that comes first.
    for (const name of queues.names("webhook")) await this.#discard(name);
    for (const name of [...this.#givenUp]) await this.#endpoints.disable(name);
  }

  #isActive(name: string): boolean {
    return this.#endpoints.find(name)?.isDisabled === false && !this.#givenUp.has(name);
  }

  /** Removes the waiting events of an endpoint that is disabled or removed. */
  async #discard(name: string): Promise<void> {
    if (this.#isActive(name)) return;
    const { queues } = this.#context;
    for (const tasks of queues.get(`webhook/${name}`).takeExpired(Infinity)) {
      for (const task of tasks) queues.finish(task);
      await personTurn(`webhook/${name}`);
      if (this.#isActive(name)) return;
    }
  }

  /** Reacts to an endpoint that was saved, disabled or removed. */
  async changed(name: string): Promise<void> {
    const { queues, store } = this.#context;
    const endpoint = this.#endpoints.find(name);
    this.#givenUp.delete(name);
    await this.#discard(name);
    queues.get(`webhook/${name}`).reset();
    if (endpoint === undefined) await store.delete({ prefix: this.#failedPrefix(name) });
  }

  countFailed(name: string): Promise<number> {
    return this.#context.store.count({ prefix: this.#failedPrefix(name) });
  }

  /** Lists the failed events, newest first. */
  async failed(name: string, options: PageOptions = {}): Promise<Page<FailedEvent>> {
    this.#endpoints.require(name);
    const page = await pageOfRows(this.#context, this.#failedPrefix(name), options);
    const events = await mapInParallel(page.items.map(decodeTask), async (task: FailedTask) => {
      const event = await this.#eventOf(task);
      if (event === undefined) return this.#context.store.delete(this.#failedKey(name, task)).then(() => []);
      // The list must not show content that has been deleted since.
      const data = (await this.#isDeleted(task)) ? deletedMessage(event.data, event.data.changed) : event.data;
      return [{ id: idOf(task), ...event, data, problem: task.problem ?? "" }];
    });
    return { ...page, items: events.flat() };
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
    await mapInParallel([...Map.groupBy(rows, ({ partition }) => partition)], ([partition, group]) =>
      this.#requeue(
        partition,
        group.map(({ key }) => key),
      ),
    );
    await this.#endpoints.resume(name);
    await gathered(this.#resume(name), OTHER_HUBS_MS);
    return { retried: rows.length };
  }

  /** @param keys - the keys of one partition's events */
  async #requeueHere(keys: readonly string[]): Promise<void> {
    const { store, queues, backlogs } = this.#context;
    const rows = await mapInParallel(keys, (key) => store.read(key));
    const tasks = rows.flatMap((row) => (row === undefined ? [] : decodeTask(row.text())));
    for (const task of tasks.sort((a, b) => a.order - b.order)) queues.add(task);
    if (tasks[0] !== undefined) await backlogs.of(tasks[0].pseudonym).checkpoint();
    await mapInParallel(keys, (key) => store.delete(key));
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
    return (await this.#context.findRow(task.pseudonym, pointerTo(task))) === undefined;
  }

  async #run(name: string, task: Task, { failingAloneMs }: Attempt): Promise<Outcome> {
    const { backlogs, store, times } = this.#context;
    const backlog = backlogs.of(task.pseudonym);
    const payload = task.payload ?? (await backlog.payloadOf(task));
    const event = await this.#eventOf(task, payload);
    const endpoint = this.#endpoints.find(name);
    if (event === undefined || endpoint?.isDisabled !== false || backlog.isDropped(task)) return SKIPPED;
    if (endpoint.isGone === true) return SUSPENDED;
    // A retried event comes after later ones, so it must not bring back a message that has been deleted since.
    if ("problem" in task && event.type !== "message.deleted" && (await this.#isDeleted(task))) return SKIPPED;
    const [startedMs, waitedMs] = [performance.now(), waitedMsOf(task)];
    const failure = await this.#call(endpoint, idOf(task), event, backlog.claim);
    const isGone = failure?.code === SUSPENDED.code;
    const isSetAside = failure !== undefined && !isGone && failingAloneMs >= times.setAsideMs;
    DELIVERIES.publish({
      step: "webhook",
      target: name,
      reason: failure && (failure.code === undefined ? "no_response" : "status"),
      code: failure?.code,
      traceparent: event.data.traceparent,
      durationMs: performance.now() - startedMs,
      waitedMs,
      result: failure === undefined ? "ok" : isSetAside ? "failed" : "retry",
    });
    if (failure === undefined) return DONE;
    if (isGone) {
      await this.#endpoints.suspend(endpoint);
      if (this.#endpoints.find(name)?.isGone === true) return SUSPENDED;
    }
    if (!isSetAside || backlog.isDropped(task)) return failure;
    const failed: FailedTask = { ...task, problem: failure.detail };
    await store.put(this.#failedKey(name, task), encodeTask(failed, payload));
    return SKIPPED;
  }

  async #call({ url, secret }: Endpoint, id: string, event: MessageEvent, claim: Claim): Promise<Retry | undefined> {
    const { http, signal, times } = this.#context;
    const body = JSON.stringify(event);
    const { traceparent } = event.data;
    const headers = signedHeaders(secret, id, body);
    if (traceparent) headers["traceparent"] = traceparent;
    try {
      const response = await http.open(
        { method: "POST", url, headers, body, timeoutMs: times.webhookMs },
        { signal, claim },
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
  async #eventOf(task: Task, payload = task.payload): Promise<MessageEvent | undefined> {
    const key = await this.#context.engine.keyOf(task.pseudonym);
    const fresh = this.#fresh.get(task);
    this.#fresh.delete(task);
    const change = key?.id === task.personId && payload !== undefined ? (fresh ?? changeIn(key, payload)) : undefined;
    if (change === undefined) return undefined;
    return { type: `message.${change.type}`, timestamp: isoTime(change.timeMs), data: change.message };
  }

  #failedPrefix(name: string): string {
    return `${this.#context.prefix}failed-events/${name}/`;
  }
}

/** Returns an event's `webhook-id`, which is the same for every attempt and every endpoint. */
const idOf = ({ personId, order }: Task): string => `evt_${personId}_${order}`;
