import { InFlight } from "../../../common/in-flight.ts";
import { TIMER_MS_MAX } from "../../../common/timing.ts";
import type { Task } from "./backlog.ts";
import { Lane, Line, taskOf } from "./lane.ts";
import { type Attempt, isFinal, type Outcome } from "./outcome.ts";
import { PACE_SLACK_MS, type SharedPace } from "./pace.ts";
import { type Health, Pauses, type Timing } from "./pauses.ts";

export interface QueueOptions extends Timing {
  readonly parallel: number;
  /** @default no limit */
  readonly perSecond?: () => number;
  /** Shares the send rate with the queues of other hubs. */
  readonly sharedPace?: SharedPace | undefined;
  /** The queue of the same account whose rate limit also stops this one. */
  readonly throttledBy?: Queue | undefined;
  /** Returns how long no bulk task may start. */
  readonly bulkWaitMs?: (() => number) | undefined;
  /** It must not reject. */
  readonly run: (task: Task, attempt: Attempt) => Promise<Outcome>;
  readonly finished: (task: Task) => void;
}

const SLICE_TASKS = 2000;

/**
 * Schedules the tasks of one account or endpoint. Each lane runs in order, and a lane that fails delays no other.
 * After many failures in a row the queue pauses, and single attempts test the other side. In a pause for unknown errors,
 * a task may overtake one that has just been rejected.
 */
export class Queue {
  size = 0;
  bytes = 0;
  readonly #options: QueueOptions;
  readonly #lanes = new InFlight<string, Lane>();
  readonly #lines = { fresh: new Line(), retrying: new Line(), bulk: new Line() };
  readonly #running = new InFlight<Promise<void>, true>();
  readonly #pauses: Pauses;
  #started = 0;
  #nextStartMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #probeAtMs = 0;
  #lastSuccessMs = 0;
  #firstExpiryMs = Infinity;
  #isStopped = false;

  constructor(options: QueueOptions) {
    this.#options = options;
    this.#pauses = new Pauses(options);
  }

  get health(): Health {
    return this.#pauses.healthWith(this.size);
  }

  /** The channel has told the whole account to make no calls for now. */
  get isThrottled(): boolean {
    return this.#pauses.isThrottled;
  }

  sizeOf(lane: string): number {
    return this.#lanes.get(lane)?.size ?? 0;
  }

  get lanes(): Iterable<string> {
    return this.#lanes.keys();
  }

  get laneCount(): number {
    return this.#lanes.size;
  }

  /** Returns the tasks of a lane, including one that is running. */
  tasksOf(name: string): Task[] {
    const lane = this.#lanes.get(name);
    return lane === undefined ? [] : lane.normal.concat(lane.bulk);
  }

  newestOf(lane: string, isBulk = false): Task | undefined {
    return this.#lanes.get(lane)?.[isBulk ? "bulk" : "normal"].at(-1);
  }

  has(task: Task): boolean {
    return this.#lanes.get(task.lane)?.has(task) === true;
  }

  /** Returns false if the queue has the task already. */
  add(task: Task): boolean {
    const lane = this.#lanes.get(task.lane) ?? new Lane(task.lane);
    const length = lane.add(task);
    if (length === 0) return false;
    this.#lanes.set(lane.name, lane);
    this.size += 1;
    this.bytes += task.bytes;
    this.#firstExpiryMs = Math.min(this.#firstExpiryMs, task.expiresMs ?? Infinity);
    // A new task can test whether the pause is over, just as a new lane can.
    const isTest = this.#pauses.unknown.pausesQueue && lane.rejection !== undefined;
    if (isTest) lane.failures = lane.retryAtMs = 0;
    if (length === 1 || isTest) this.#schedule(lane);
    return true;
  }

  /** Finishes a task that is no longer needed, unless it is running. */
  cancel(name: string, order: number): void {
    const lane = this.#lanes.get(name);
    const task = lane && (taskOf(lane.normal, { order }) ?? taskOf(lane.bulk, { order }));
    if (lane === undefined || task === undefined || task === lane.running) return;
    this.#remove(lane, task);
    this.#options.finished(task);
    this.#schedule(lane);
  }

  /** Removes a task at once, without finishing it. If it is running, its outcome is ignored. */
  drop(task: Task): boolean {
    const lane = this.#lanes.get(task.lane);
    if (lane?.has(task) !== true) return false;
    this.#remove(lane, task);
    this.#schedule(lane, false);
    queueMicrotask(() => this.#pump());
    return true;
  }

  /**
   * Removes the waiting tasks that expire by this time, and yields them unfinished. `Infinity` takes all. Other work
   * may run between two slices.
   */
  *takeExpired(nowMs: number): Generator<Task[]> {
    if (nowMs < this.#firstExpiryMs) return;
    this.#firstExpiryMs = Infinity;
    let expired: Task[] = [];
    let searched = 0;
    for (const lane of this.#lanes.values())
      for (const rest = this.tasksOf(lane.name); rest.length > 0;) {
        const slice = rest.splice(-SLICE_TASKS).filter((task) => lane.has(task) && this.#lanes.get(lane.name) === lane);
        const due: Task[] = [];
        for (const task of slice) {
          const { expiresMs = Infinity } = task;
          if (expiresMs <= nowMs && task !== lane.running) due.push(task);
          else this.#firstExpiryMs = Math.min(this.#firstExpiryMs, expiresMs);
        }
        for (const task of due.toReversed()) this.#remove(lane, task);
        if (due.length > 0) this.#schedule(lane, false);
        expired.push(...due);
        if ((searched += slice.length) < SLICE_TASKS) continue;
        yield expired;
        expired = [];
        searched = 0;
      }
    this.#pump();
    yield expired;
  }

  /**
   * Removes the lanes whose tasks match, without finishing them. Resolves when their running tasks have ended.
   *
   * @param finished - gets those of the running tasks that finish
   */
  async evict(matches: (task: Task) => boolean, finished: (task: Task) => void): Promise<void> {
    const running: Promise<Task | undefined>[] = [];
    for (const lane of this.#lanes.values()) {
      const { first } = lane;
      if (first === undefined || !matches(first)) continue;
      this.#lanes.delete(lane.name);
      clearTimeout(lane.timer);
      lane.line = undefined;
      this.size -= lane.size;
      for (const { bytes } of [...lane.normal, ...lane.bulk]) this.bytes -= bytes;
      if (lane.running !== undefined) running.push(new Promise((resolve) => (lane.evicted = resolve)));
    }
    await Promise.all(running.map((ended) => ended.then((task) => task && finished(task))));
  }

  release(name: string, id: string): void {
    const lane = this.#lanes.get(name);
    if (lane?.running !== undefined) lane.released = id;
    if (lane?.heldFor !== id) return;
    lane.heldUntilMs = 0;
    this.#schedule(lane);
  }

  /** Forgets all failures and pauses, and the holds with this id, because their cause has ended. */
  reset(holdId?: string): void {
    this.#nextStartMs = 0;
    this.#pauses.clear();
    this.#options.sharedPace?.cancel();
    for (const lane of this.#lanes.values()) {
      lane.reset();
      if (lane.heldFor === holdId) lane.heldUntilMs = 0;
      this.#schedule(lane, false);
    }
    this.#pump();
  }

  /** Starts no more tasks, and resolves when the running ones have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#options.sharedPace?.cancel();
    clearTimeout(this.#timer);
    for (const { timer } of this.#lanes.values()) clearTimeout(timer);
    await Promise.all(this.#running.keys());
  }

  #remove(lane: Lane, task: Task): void {
    lane.remove(task);
    this.size -= 1;
    this.bytes -= task.bytes;
  }

  /** Puts a lane into its line, or sets its timer. An empty lane is kept for as long as its rate limit applies. */
  #schedule(lane: Lane, mayStart = true): void {
    if (lane.running !== undefined || this.#isStopped) return;
    clearTimeout(lane.timer);
    const dueMs = Math.max(lane.heldUntilMs, lane.retryAtMs, lane.size === 0 ? lane.restedAtMs : lane.pacedUntilMs);
    const waitMs = dueMs - performance.now();
    if (waitMs > 0 || lane.size === 0) lane.line = undefined;
    if (waitMs > 0) lane.timer = setTimeout(() => this.#schedule(lane), Math.min(waitMs, TIMER_MS_MAX));
    else if (lane.size === 0) this.#lanes.delete(lane.name);
    else {
      // Each flush stores a partly sent message again, so a campaign finishes those messages before it starts more.
      if (lane.normal.length === 0) this.#lines.bulk.push(lane, lane.isBetweenParts);
      else this.#lines[lane.failures === 0 ? "fresh" : "retrying"].push(lane);
      if (mayStart) this.#pump();
    }
  }

  #nextLine(): Line | undefined {
    const { fresh, retrying, bulk } = this.#lines;
    // A lane that has not failed yet is the best test of a paused queue. Otherwise both kinds alternate.
    const preferred = this.#pauses.isPaused || this.#started % 2 === 0 ? fresh : retrying;
    if (preferred.first !== undefined) return preferred;
    const other = preferred === fresh ? retrying : fresh;
    if (other.first !== undefined) return other;
    // Bulk messages leave half of the slots free, so that slow calls cannot delay a normal message.
    return this.#running.size < this.#options.parallel / 2 && bulk.first !== undefined ? bulk : undefined;
  }

  #pump(): void {
    clearTimeout(this.#timer);
    while (!this.#isStopped && this.#running.size < this.#options.parallel) {
      const line = this.#nextLine();
      // When paused, test a recent lane, so that a failing campaign's backlog does not delay a new campaign.
      const lane = this.#pauses.unknown.pausesQueue ? line?.recent : line?.first;
      const overtaker =
        this.#pauses.unknown.pausesQueue && lane?.overtakesAt === this.#started ? lane.overtaker : undefined;
      const task = overtaker ?? lane?.first;
      if (line === undefined || lane === undefined || task === undefined) return;
      const nowMs = performance.now();
      const throttledUntilMs = Math.max(
        this.#pauses.throttledUntilMs,
        (this.#options.throttledBy ?? this).#pauses.throttledUntilMs,
      );
      const heldUntilMs = line === this.#lines.bulk ? nowMs + (this.#options.bulkWaitMs?.() ?? 0) : 0;
      const waitMs =
        Math.max(this.#nextStartMs, throttledUntilMs, heldUntilMs, this.#pauses.isPaused ? this.#probeAtMs : 0) - nowMs;
      if (waitMs > 0) return void (this.#timer = setTimeout(() => this.#pump(), Math.min(waitMs, TIMER_MS_MAX)));
      const intervalMs = 1000 / (this.#options.perSecond?.() ?? Infinity);
      if (this.#options.sharedPace?.take(line.length, intervalMs, () => this.#pump()) === false) return;
      line.take(lane);
      this.#nextStartMs = Math.max(this.#nextStartMs, nowMs - PACE_SLACK_MS) + intervalMs;
      this.#probeAtMs = nowMs + this.#options.retryMs;
      const call = (this.#started += 1);
      lane.running = task;
      lane.released = undefined;
      if (overtaker !== undefined) (lane.overtakers ??= new Set()).add(task);
      const running = this.#options.run(task, this.#attemptAt(lane, task, nowMs)).then((outcome) => {
        this.#running.delete(running);
        lane.running = undefined;
        if (lane.evicted === undefined) {
          // Ignore the rejection of an overtaking task. It proves nothing, and the task is tried again in its turn.
          const isVoid = overtaker !== undefined && outcome.result === "unknown";
          if (lane.has(task) && !isVoid) this.#settle(lane, task, outcome, intervalMs, call);
          this.#schedule(lane, false);
        } else lane.evicted(isFinal(outcome) ? task : undefined);
        this.#pump();
      });
      this.#running.set(running, true);
    }
  }

  #attemptAt({ failures, failedMs, failingSinceMs, rejection }: Lane, task: Task, nowMs: number): Attempt {
    const isAlone = failures > 0 && this.#lastSuccessMs > failedMs;
    const failure = rejection?.task === task && this.#pauses.unknown.isFinal(rejection) ? rejection.failure : undefined;
    return { failures, failingAloneMs: isAlone ? nowMs - failingSinceMs : 0, failure };
  }

  #settle(lane: Lane, task: Task, outcome: Outcome, intervalMs: number, call: number): void {
    const nowMs = performance.now();
    lane.isBetweenParts = outcome.result === "done" && outcome.more === true;
    if (outcome.result === "retry") {
      if (this.#pauses.failed(lane, outcome, nowMs))
        this.#options.sharedPace?.delay(0, this.#pauses.throttledUntilMs - nowMs);
      return;
    }
    if (outcome.result === "unknown") {
      if (!this.#pauses.rejected(lane, task, outcome, call, nowMs)) return;
      // The next call follows at once, so that an account that recovers is unlikely to send the two out of order.
      lane.overtakesAt = this.#started;
      this.#probeAtMs = 0;
      return;
    }
    if (outcome.result === "skipped") {
      this.#nextStartMs -= intervalMs;
      this.#options.sharedPace?.refund();
      this.#probeAtMs = 0;
    } else {
      this.#pauses.recovered();
      if (outcome.isRejected !== true) this.#succeeded(call);
      this.#lastSuccessMs = nowMs;
      lane.failures = 0;
      if (lane.rejection?.task === task || task === lane.first) lane.rejection = lane.overtakers = undefined;
      if (outcome.limits !== undefined) {
        const extraMs = Math.max(0, 1000 / outcome.limits.perSecond - intervalMs);
        this.#nextStartMs += extraMs;
        this.#options.sharedPace?.delay(extraMs);
        lane.pace(outcome.limits, nowMs);
      }
    }
    lane.heldFor = outcome.hold?.id;
    lane.heldUntilMs = nowMs + (lane.released === lane.heldFor ? 0 : (outcome.hold?.ms ?? 0));
    if (!isFinal(outcome)) return;
    this.#remove(lane, task);
    this.#options.finished(task);
  }

  /** Records a success. If it ends a pause for unknown errors, the rejected tasks are retried at once. */
  #succeeded(call: number): void {
    if (!this.#pauses.unknown.succeeded(call)) return;
    for (const lane of this.#lanes.values())
      if (lane.rejection !== undefined) {
        lane.retryAtMs = 0;
        this.#schedule(lane, false);
      }
  }
}
