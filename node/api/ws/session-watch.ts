import { encodeChanges } from "../../contract/wire/answers.ts";
import type { WireWriter } from "../../contract/wire/fields.ts";
import type { WatchEnd } from "../../contract/wire/types.ts";
import type { Watch, WatchBatch } from "../../runtime/node-api.ts";
import { WatchDelivery, type WatchDeliveryOptions } from "../watch-delivery.ts";
import { wireChange } from "../wire-change.ts";
import type { Outbox } from "./outbox.ts";

export interface SessionWatchOptions extends WatchDeliveryOptions {
  readonly id: number;
  /** Undefined: with its session. */
  readonly onEnded: (reason: WatchEnd | undefined) => void;
  /** The watch is over; `onEnded` is not called. */
  readonly onFailed: (error: unknown) => void;
}

/**
 * One watch of a session. It takes no changes that the client has no room for, so a slow client holds a position in the
 * history and no changes; when it stays slow the watch ends, with the revision to continue from.
 */
export class SessionWatch {
  readonly #delivery: WatchDelivery;
  readonly #outbox: Outbox;
  readonly #options: SessionWatchOptions;
  #waitsForRoom = false;
  #ended = false;

  constructor(open: (onWake: () => void) => Watch, outbox: Outbox, options: SessionWatchOptions) {
    const { id } = options;
    this.#outbox = outbox;
    this.#options = options;
    this.#delivery = new WatchDelivery(
      open,
      {
        hasRoom: () => this.#hasRoom(),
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

  /** The client wants no more. */
  cancel(): void {
    this.#end("cancelled", this.#nextRevision);
  }

  /** The session is over: nobody is there to be told. */
  abandon(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#delivery.cancel();
    this.#options.onEnded(undefined);
  }

  /** Says how far the watch has come, at once or as soon as that is certain. */
  progress(): void {
    this.#delivery.askProgress();
  }

  /** From time to time: a client that heard nothing is told how far the watch has come. */
  tick(): void {
    if (this.#delivery.wasSilent() && this.#delivery.isSynced) this.#delivery.askProgress();
  }

  /** Where a new watch continues without a gap. A revision of which only a part went out comes whole again. */
  get #nextRevision(): number {
    return Math.max(this.#options.startRevision, this.#delivery.writtenRevision + 1);
  }

  #hasRoom(): boolean {
    const room = this.#outbox.room();
    if (room === true) return true;
    if (this.#waitsForRoom) return false;
    this.#waitsForRoom = true;
    void room.then((isThere) => {
      this.#waitsForRoom = false;
      if (isThere) this.#delivery.resume();
      // A watch that has nothing to say holds nobody up.
      else if (!this.#delivery.isSynced) this.#end("slow", this.#nextRevision);
    });
    return false;
  }

  #end(reason: WatchEnd, nextRevision: number): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#delivery.cancel();
    this.#outbox.push({ type: "ended", id: this.#options.id, reason, nextRevision });
    this.#options.onEnded(reason);
  }
}

const encoded = new WeakMap<WatchBatch, WireWriter>();

/** Many watches get the same changes. */
function encodedOnce(batch: WatchBatch): WireWriter {
  const known = encoded.get(batch);
  if (known !== undefined) return known;
  const changes = encodeChanges(batch.events.map(wireChange));
  encoded.set(batch, changes);
  return changes;
}
