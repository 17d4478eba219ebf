import { setTimeout } from "node:timers/promises";
import type { NodeApi } from "../../runtime/node-api.ts";

const SPACING_MS = 10;

/** Quorum rounds for requests that are about to be refused. Strangers can cause them, so they are shared and spaced. */
export class Confirmations {
  readonly #node: NodeApi;
  /** A round that has not begun. One that has may not see what was changed just before the request came. */
  #next: Promise<void> | undefined;
  #lastBeganAt = -Infinity;

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /** Resolves when this member has applied every change that was acknowledged before the call. */
  async confirm(): Promise<void> {
    return (this.#next ??= this.#round());
  }

  async #round(): Promise<void> {
    await setTimeout(Math.max(0, this.#lastBeganAt + SPACING_MS - performance.now()));
    this.#next = undefined;
    this.#lastBeganAt = performance.now();
    await this.#node.barrier();
  }
}
