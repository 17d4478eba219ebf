import { setTimeout } from "node:timers/promises";
import type { NodeApi } from "../../runtime/node-api.ts";

const SPACING_MS = 10;

/**
 * Quorum rounds for requests that are about to be denied. Anyone can trigger them, so they are shared and throttled.
 */
export class Confirmations {
  readonly #node: NodeApi;
  /** The next round. One that has already begun may miss a change made just before the request arrived. */
  #next: Promise<void> | undefined;
  #lastBeganAt = -Infinity;
  /** The last waiting write of each token. */
  readonly #waiting = new Map<string, Promise<void>>();

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /** Resolves when this member has applied every change that was acknowledged before the call. */
  async confirm(): Promise<void> {
    return (this.#next ??= this.#round());
  }

  /**
   * Keeps the writes of a token in order when only some of them need a round.
   *
   * @returns undefined if the write can be proposed now
   */
  inOrder(token: string, needsRound: boolean): Promise<void> | undefined {
    const earlier = this.#waiting.get(token);
    if (earlier === undefined && !needsRound) return undefined;
    const turn = Promise.allSettled([needsRound ? this.confirm() : undefined, earlier]).then(([round]) => {
      if (this.#waiting.get(token) === turn) this.#waiting.delete(token);
      if (round.status === "rejected") throw round.reason;
    });
    this.#waiting.set(token, turn);
    return turn;
  }

  async #round(): Promise<void> {
    await setTimeout(Math.max(0, this.#lastBeganAt + SPACING_MS - performance.now()));
    this.#next = undefined;
    this.#lastBeganAt = performance.now();
    await this.#node.barrier();
  }
}
