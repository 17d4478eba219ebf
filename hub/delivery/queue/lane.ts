import type { Limits } from "../../connectors/connector.ts";
import { firstIndex } from "../../history/internal.ts";
import type { Task } from "./backlog.ts";
import type { Rejection } from "./unknown-errors.ts";

/** Empty lists are shared, because a campaign has a lane for each recipient. `Lane.add` replaces this one. */
const NO_TASKS: Task[] = [];

/** Tasks that run one at a time, in order. */
export class Lane {
  normal = NO_TASKS;
  bulk = NO_TASKS;
  running: Task | undefined;
  failures = 0;
  failingSinceMs = 0;
  failedMs = 0;
  retryAtMs = 0;
  rejection: Rejection | undefined;
  /** The queue's call count at the rejection. It is set if a later task may overtake in the next call. */
  overtakesAt: number | undefined;
  /** The tasks that have tried to overtake since the lane last backed off. */
  overtakers: Set<Task> | undefined;
  /** The last call has sent a part of a message, and more parts follow. */
  isBetweenParts = false;
  heldFor: string | undefined;
  heldUntilMs = 0;
  /** The last id that was released during the running task, whose hold may not have begun yet. */
  released: string | undefined;
  /** The times at which the conversation's rate allows the next call, and at which its full burst is available. */
  pacedUntilMs = 0;
  restedAtMs = 0;
  timer: NodeJS.Timeout | undefined;
  line: Line | undefined;
  /** This is set when the lane has left its queue, and is called when its running task ends. */
  evicted: ((finished?: Task) => void) | undefined;
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  get size(): number {
    return this.normal.length + this.bulk.length;
  }

  get first(): Task | undefined {
    return this.normal[0] ?? this.bulk[0];
  }

  /** The earliest task behind the first one that has not tried to overtake it. */
  get overtaker(): Task | undefined {
    const isNext = (task: Task): boolean => task !== this.first && this.overtakers?.has(task) !== true;
    return this.normal.find(isNext) ?? this.bulk.find(isNext);
  }

  has(task: Task): boolean {
    const tasks = task.isBulk === true ? this.bulk : this.normal;
    return tasks[indexOf(tasks, task)] === task;
  }

  /** Returns the new length of the task's list, or 0 if that has a task of the same rank already. */
  add(task: Task): number {
    const kind = task.isBulk === true ? "bulk" : "normal";
    if (taskOf(this[kind], task) !== undefined) return 0;
    // An array that grows reserves space for 16 more items, which most lanes never need.
    if (this[kind].length === 0) this[kind] = [task];
    else this[kind].splice(indexOf(this[kind], task), 0, task);
    return this[kind].length;
  }

  remove(task: Task): void {
    // The backoff belongs to the task that failed, so it must not delay the next one.
    if (task === this.first) this.failures = this.retryAtMs = 0;
    const tasks = task.isBulk === true ? this.bulk : this.normal;
    const at = indexOf(tasks, task);
    if (at === 0) tasks.shift();
    else tasks.splice(at, 1);
  }

  /** Counts a call against the conversation's send rate. */
  pace({ perSecondInConversation, burstInConversation }: Limits, nowMs: number): void {
    const pauseMs = 1000 / perSecondInConversation;
    this.restedAtMs = Math.max(this.restedAtMs, nowMs) + pauseMs;
    this.pacedUntilMs = this.restedAtMs - (burstInConversation - 1) * pauseMs;
  }

  /** Counts a temporary failure, after which the lane waits. */
  fail(nowMs: number, pauseMs: number): void {
    if (this.failures++ === 0) this.failingSinceMs = nowMs;
    this.failedMs = nowMs;
    this.retryAtMs = nowMs + pauseMs;
    this.rejection = undefined;
  }

  /** Forgets all failures and pauses. */
  reset(): void {
    this.failures = this.retryAtMs = this.pacedUntilMs = this.restedAtMs = 0;
    this.rejection = this.overtakers = undefined;
  }
}

/** A first-in, first-out list of lanes that are ready to run. To remove a lane, change its `line`. */
export class Line {
  #in: Lane[] = [];
  #out: Lane[] = [];

  push(lane: Lane, isFirst = false): void {
    if (lane.line !== this) (isFirst ? this.#out : this.#in).push(lane);
    lane.line = this;
  }

  /** The count may include lanes that have left. */
  get length(): number {
    return this.#in.length + this.#out.length;
  }

  get first(): Lane | undefined {
    for (;;) {
      if (this.#out.length === 0 && this.#in.length > 0) [this.#out, this.#in] = [this.#in.reverse(), []];
      const lane = this.#out.at(-1);
      if (lane === undefined || lane.line === this) return lane;
      this.#out.pop();
    }
  }

  /** Returns a lane that has joined recently, or else the first. */
  get recent(): Lane | undefined {
    while (this.#in.length > 0 && this.#in.at(-1)?.line !== this) this.#in.pop();
    return this.#in.at(-1) ?? this.first;
  }

  /** Removes the lane that `first` or `recent` has returned. */
  take(lane: Lane): void {
    (this.#out.at(-1) === lane ? this.#out : this.#in).pop();
    lane.line = undefined;
  }
}

type Rank = Pick<Task, "order" | "tie">;

const compare = (a: Rank, b: Rank): number => a.order - b.order || (a.tie ?? 0) - (b.tie ?? 0);

/** Returns the index at which a task of this rank is, or belongs. */
const indexOf = (tasks: readonly Task[], rank: Rank): number =>
  firstIndex(tasks.length, (at) => compare(tasks[at] ?? rank, rank) >= 0);

export function taskOf(tasks: readonly Task[], rank: Rank): Task | undefined {
  const task = tasks[indexOf(tasks, rank)];
  return task !== undefined && compare(task, rank) === 0 ? task : undefined;
}
