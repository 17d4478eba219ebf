import { encodeChanges } from "../../contract/wire/responses.ts";
import type { WireWriter } from "../../contract/wire/fields.ts";
import type { WatchEnd } from "../../contract/wire/types.ts";
import type { Watch, WatchBatch } from "../../runtime/node-api.ts";
import { WatchDelivery, type WatchDeliveryOptions } from "../watch-delivery.ts";
import { wireChange } from "../wire-change.ts";
import type { Outbox } from "./outbox.ts";

export interface SessionWatchOptions extends WatchDeliveryOptions {
  readonly id: number;
  /** `reason` is undefined if the watch ended with its session. */
  readonly onEnded: (reason: WatchEnd | undefined) => void;
  /** Called instead of `onEnded` if the watch fails. */
  readonly onFailed: (error: unknown) => void;
}

/**
 * One watch of a session. It takes changes only when the client can accept them, so a slow client costs only a position
 * in the history, from which it catches up.
 */
export class SessionWatch {
  readonly #delivery: WatchDelivery;
  readonly #outbox: Outbox;
  readonly #options: SessionWatchOptions;
  readonly #resume = (): void => this.#delivery.resume();
  #ended = false;

  constructor(open: (onWake: () => void) => Watch, outbox: Outbox, options: SessionWatchOptions) {
    const { id } = options;
    this.#outbox = outbox;
    this.#options = options;
    this.#delivery = new WatchDelivery(
      open,
      {
        hasSpace: () => outbox.hasSpace(this.#resume),
        changes: (batches, fragment) => {
          const revision = batches.at(-1)?.revision ?? 0;
          outbox.pushChanges({ id, revision, fragment }, batches.map(encodedOnce));
        },
        prepare: encodedOnce,
        progress: (revision, unread) =>
          outbox.push({ type: "progress", id, revision, ...(unread !== undefined && { unread }) }),
        ended: ({ reason, compactRevision }) =>
          this.#end(reason, reason === "compacted" ? compactRevision : this.#nextRevision),
        failed: (error) => {
          this.#ended = true;
          options.onFailed(error);
        },
      },
      options,
    );
    outbox.push({ type: "watching", id, revision: this.#delivery.startedAt });
  }

  /** Ends the watch at the client's request. */
  cancel(): void {
    this.#end("cancelled", this.#nextRevision);
  }

  /** Ends the watch silently, because its session has closed. */
  abandon(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#delivery.cancel();
    this.#options.onEnded(undefined);
  }

  /** Reports progress as soon as the watch is synced. */
  progress(): void {
    this.#delivery.requestProgress();
  }

  /** Called periodically to report progress on an idle watch. */
  tick(): void {
    if (this.#delivery.wasSilent() && this.#delivery.isSynced) this.#delivery.requestProgress();
  }

  /** The revision from which a new watch resumes without a gap. A partly sent revision is repeated in full. */
  get #nextRevision(): number {
    return Math.max(this.#options.startRevision, this.#delivery.writtenRevision + 1);
  }

  #end(reason: WatchEnd, nextRevision: number): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#delivery.cancel();
    this.#outbox.stopWaiting(this.#resume);
    this.#outbox.push({ type: "ended", id: this.#options.id, reason, nextRevision });
    this.#options.onEnded(reason);
  }
}

const encoded = new WeakMap<WatchBatch, WireWriter>();

/** Cached, because many watches get the same changes. */
function encodedOnce(batch: WatchBatch): WireWriter {
  return encoded.getOrInsertComputed(batch, ({ events }) => encodeChanges(events.map(wireChange)));
}
