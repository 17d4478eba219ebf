import type { Failure } from "../../history/internal.ts";
import type { Task } from "./backlog.ts";

/** An unknown error with which the channel has rejected a task. A queue numbers its calls as they start. */
export interface Rejection {
  readonly task: Task;
  readonly failure: Failure;
  /** The first and the latest call for this task that got an unknown error. */
  readonly firstCall: number;
  readonly call: number;
  /** A call that started after `firstCall` has succeeded, so the error does not concern the account. */
  readonly isOwnFault: boolean;
}

const LANES_BEFORE_PAUSE = 10;

/**
 * Decides whether unknown errors concern single messages or the whole account. "In a row" refers to the
 * order in which the calls started, because a channel rejects a message faster than it sends one.
 *
 * If every such error failed its message, a blocked account would drain its queue within seconds. If every one were
 * retried, a bad message would block its conversation until it expires.
 */
export class UnknownErrors {
  /** The latest lanes that were rejected since the last success, with the number of their call. */
  readonly #lanes = new Map<string, number>();
  #lastSuccess = 0;
  #lastCallOfPause = 0;

  get pausesQueue(): boolean {
    return this.#lanes.size === LANES_BEFORE_PAUSE;
  }

  has(lane: string): boolean {
    return this.#lanes.has(lane);
  }

  /** @param earlier - the lane's previous rejection */
  rejected(task: Task, failure: Failure, call: number, earlier: Rejection | undefined): Rejection {
    const firstCall = earlier?.task === task ? earlier.firstCall : call;
    const isOwnFault = this.#lastSuccess > firstCall;
    if (!isOwnFault) {
      this.#lanes.delete(task.lane);
      const [oldest = ""] = this.#lanes.set(task.lane, call).keys();
      if (this.#lanes.size > LANES_BEFORE_PAUSE) this.#lanes.delete(oldest);
      if (this.pausesQueue) this.#lastCallOfPause = Math.max(this.#lastCallOfPause, ...this.#lanes.values());
    }
    return { task, failure, firstCall, call, isOwnFault };
  }

  /** Returns whether the success has ended a pause. */
  succeeded(call: number): boolean {
    const wasPaused = this.pausesQueue;
    this.#lastSuccess = Math.max(this.#lastSuccess, call);
    for (const [lane, rejectedCall] of this.#lanes) if (rejectedCall < call) this.#lanes.delete(lane);
    return wasPaused && this.#lanes.size < LANES_BEFORE_PAUSE;
  }

  /** Returns whether a rejection fails its task. A task that was rejected as part of a pause is retried instead. */
  isFinal({ call, isOwnFault }: Rejection): boolean {
    return isOwnFault || call > this.#lastCallOfPause;
  }

  clear(): void {
    this.#lanes.clear();
  }
}
