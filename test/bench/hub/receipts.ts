import { setTimeout as delay } from "node:timers/promises";
import { receipt, type Status } from "./whatsapp.ts";
import type { Post } from "./wire.ts";

const IN_FLIGHT = 64;
const AFTER_MS = { sent: 100, delivered: 1000, read: 5000 } as const;

/** Of ten people, three read a message at once, and three some minutes later. */
const readingOf = (message: number) => (message % 10 < 3 ? "soon" : message % 10 < 6 ? "later" : "never");

export const lastStatusOf = (message: number): Status => (readingOf(message) === "never" ? "delivered" : "read");

/** Reports what happens to each message, as WhatsApp does: with one webhook for each status. */
export class Receipts {
  /** The number of webhooks that the hub has accepted. */
  accepted = 0;
  readonly #post: (request: Post) => Promise<unknown>;
  #due: (() => Post)[] = [];
  #next = 0;
  #later: (() => Post)[] = [];
  #running = 0;
  #unconfirmed = 0;

  /** @param post - resolves when the hub has accepted the webhook */
  constructor(post: (request: Post) => Promise<unknown>) {
    this.#post = post;
  }

  /** @param request - the body with which the hub sent the message */
  report(message: number, request: string): void {
    const hookOf = (status: Status) => () => receipt(0, message, request, status);
    for (const status of ["sent", "delivered", "read"] as const) {
      if (status === "read" && readingOf(message) !== "soon") continue;
      this.#unconfirmed += 1;
      setTimeout(() => this.#add(hookOf(status)), AFTER_MS[status]);
    }
    if (readingOf(message) === "later") this.#later.push(hookOf("read"));
  }

  /** Sends the receipts of the people who read later, and resolves when the hub has accepted all receipts. */
  async finish(): Promise<void> {
    this.#unconfirmed += this.#later.length;
    for (const hook of this.#later.splice(0)) this.#add(hook);
    while (this.#unconfirmed > 0) await delay(5);
    [this.#due, this.#next] = [[], 0];
  }

  #add(hook: () => Post): void {
    this.#due.push(hook);
    if (this.#running < IN_FLIGHT) void this.#work();
  }

  async #work(): Promise<void> {
    this.#running += 1;
    while (this.#next < this.#due.length) {
      await this.#post(this.#due[this.#next++]!());
      this.#unconfirmed -= 1;
      this.accepted += 1;
    }
    this.#running -= 1;
  }
}
