import { setTimeout as delay } from "node:timers/promises";
import { clientAt, type Listing } from "./etcd-client.ts";
import type { WatchApi, WatchMessage } from "./watch-apis.ts";
import { txnOf, WATCHED_PREFIX, type WatchedEvent, type WatchHistory } from "./watch-history.ts";

const LIST_TIMEOUT_MS = 10_000;
const PAUSE_CUT_MS = 50;
/**
 * A slow reader reads this many messages, and then pauses until it is `SLOW_REVISIONS` behind, so that all buffers
 * between it and the member fill up.
 */
const SLOW_MESSAGES = 100;
const SLOW_REVISIONS = 1_200;
const SLOW_POLL_MS = 20;
const EXAMPLES_MAX = 5;

/** The number of violations of each watch guarantee. All must be zero. */
export interface WatchFaults {
  /** Revisions that never arrived. */
  gaps: number;
  /** Revisions that arrived more than once. */
  duplicates: number;
  /** Revisions that arrived after later ones, or after a progress notification that covered them. */
  reorderings: number;
  /** Txns that were split, incomplete or never written. */
  torn: number;
  /** Lists that were not the state at their revision. */
  wrongLists: number;
}

export interface WatchResult extends WatchFaults {
  readonly events: number;
  readonly revisions: number;
  /** How often the watch resumed after a disconnect. */
  readonly resumed: number;
  /** How often it restarted from a list, and how many revisions it skipped that way. */
  readonly relisted: number;
  readonly skipped: number;
  /** Descriptions of the first few faults. */
  readonly examples: readonly string[];
}

interface Delivered {
  readonly revision: number;
  readonly writer: number;
  readonly sequence: number;
}

/** Watches through one API while the writers run, and resumes from its position after every failure. */
export class Watcher {
  readonly #api: WatchApi;
  readonly #endpoints: readonly string[];
  readonly #newest: (() => number) | undefined;
  readonly #delivered: Delivered[] = [];
  readonly #seen = new Set<number>();
  readonly #lists: { readonly after: number; readonly listing: Listing }[] = [];
  readonly #faults: WatchFaults = { gaps: 0, duplicates: 0, reorderings: 0, torn: 0, wrongLists: 0 };
  readonly #examples: string[] = [];
  readonly #running: Promise<void>;
  #position = 0;
  /** The last revision of the previous message with changes. */
  #lastRevision = 0;
  #events = 0;
  #attempt: number;
  #resumed = 0;
  #hurrying = false;
  #stopping = false;

  /**
   * @param options.attempt - selects the first member to use
   * @param options.newest - returns the latest revision, and makes this a slow reader
   */
  constructor(
    api: WatchApi,
    endpoints: readonly string[],
    options: { readonly attempt: number; readonly newest?: (() => number) | undefined },
  ) {
    this.#api = api;
    this.#endpoints = endpoints;
    this.#newest = options.newest;
    this.#attempt = options.attempt;
    this.#running = this.#run();
  }

  /** The revision up to which the watcher has seen everything. */
  get position(): number {
    return this.#position;
  }

  /** Reads as fast as it can from now on. */
  hurry(): void {
    this.#hurrying = true;
  }

  /** Stops the watcher. It finishes when the members exit or send their next message. */
  stop(): void {
    this.#hurrying = true;
    this.#stopping = true;
  }

  async ended(): Promise<void> {
    await this.#running;
  }

  /** Compares the received events with the history. Call it after the last event. */
  result(history: WatchHistory): WatchResult {
    const faults = { ...this.#faults };
    for (const { revision, writer, sequence } of this.#delivered) {
      if (history.revisionOf(writer, sequence) === revision) continue;
      faults.torn += 1;
      this.#example(`revision ${revision} is not txn ${sequence} of writer ${writer}`);
    }
    let skipped = 0;
    for (const revision of history.revisions()) {
      if (this.#seen.has(revision)) continue;
      if (this.#lists.some(({ after, listing }) => revision > after && revision <= listing.revision)) skipped += 1;
      else {
        faults.gaps += 1;
        this.#example(`revision ${revision} never arrived`);
      }
    }
    faults.wrongLists += this.#lists.filter(({ listing }) => !history.isState(listing)).length;
    return {
      ...faults,
      events: this.#events,
      revisions: this.#delivered.length,
      resumed: this.#resumed,
      relisted: this.#lists.length,
      skipped,
      examples: this.#examples,
    };
  }

  async #run(): Promise<void> {
    while (!this.#stopping) {
      try {
        await this.#watch();
      } catch {
        this.#attempt += 1;
        this.#resumed += 1;
        await delay(PAUSE_CUT_MS);
      }
    }
  }

  async #watch(): Promise<void> {
    let messages = 0;
    this.#lastRevision = 0;
    for await (const message of this.#api.open(this.#position + 1, this.#attempt)) {
      if (this.#stopping) return;
      if (message.type === "compacted") {
        await this.#list();
        return;
      }
      this.#take(message);
      messages += 1;
      if (messages % SLOW_MESSAGES === 0) await this.#fallBehind();
    }
    if (!this.#stopping) throw new Error("The watch ended without an error");
  }

  async #fallBehind(): Promise<void> {
    const newest = this.#newest;
    if (newest === undefined) return;
    while (!this.#hurrying && newest() - this.#position < SLOW_REVISIONS) await delay(SLOW_POLL_MS);
  }

  #take(message: Exclude<WatchMessage, { type: "compacted" }>): void {
    if (message.type === "progress") {
      this.#position = Math.max(this.#position, message.revision);
      return;
    }
    for (const events of byRevision(message.events)) this.#takeRevision(events);
    this.#lastRevision = message.events.at(-1)?.revision ?? this.#lastRevision;
  }

  /** Checks the events of one revision that arrived in one message. */
  #takeRevision(events: readonly WatchedEvent[]): void {
    const revision = events[0]?.revision ?? 0;
    this.#events += events.length;
    if (revision === this.#lastRevision) this.#fault("torn", `revision ${revision} was split`);
    else if (this.#seen.has(revision)) this.#fault("duplicates", `revision ${revision} arrived twice`);
    else if (revision <= this.#position)
      this.#fault("reorderings", `revision ${revision} arrived after ${this.#position}`);
    const txn = txnOf(events);
    if (txn === undefined)
      this.#fault("torn", `revision ${revision} has ${events.length} events that do not form a complete txn`);
    else this.#delivered.push({ revision, ...txn });
    this.#seen.add(revision);
    this.#position = Math.max(this.#position, revision);
  }

  /** The watch's history was compacted, so a list of the current state replaces the missed events. */
  async #list(): Promise<void> {
    using client = clientAt(this.#endpoints, this.#attempt);
    const listing = await client.listing(WATCHED_PREFIX, LIST_TIMEOUT_MS);
    this.#lists.push({ after: this.#position, listing });
    this.#position = Math.max(this.#position, listing.revision);
  }

  #fault(kind: keyof WatchFaults, text: string): void {
    this.#faults[kind] += 1;
    this.#example(text);
  }

  #example(text: string): void {
    if (this.#examples.length < EXAMPLES_MAX) this.#examples.push(text);
  }
}

function* byRevision(events: readonly WatchedEvent[]): Generator<readonly WatchedEvent[]> {
  let from = 0;
  for (let at = 1; at <= events.length; at += 1) {
    if (events[at]?.revision === events[from]?.revision) continue;
    yield events.slice(from, at);
    from = at;
  }
}
