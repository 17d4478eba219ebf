import type { Watch, WatchBatch } from "../runtime/node-api.ts";

/** The protocol-specific side of a watch delivery. */
export interface WatchWriter {
  /** Whether the client can accept more now. After returning false, the writer must call `resume` once it can. */
  hasSpace(): boolean;
  /** @param partial - more changes of the last revision follow */
  changes(batches: readonly WatchBatch[], partial: boolean): void;
  /** Pre-encodes a batch that will be written together with the rest of its revision. */
  prepare?(batch: WatchBatch): void;
  /**
   * Reports that everything up to the revision was written. It is called in response to `requestProgress`.
   *
   * @param unread - changes that a `where` could not evaluate. These are reported without a request.
   */
  progress(revision: number, unread?: number): void;
  /** The watch has ended, by itself or because the member is stopping. */
  ended(end: NonNullable<Watch["end"]>): void;
  /** Reading the changes failed. No further calls follow. */
  failed(error: unknown): void;
}

export interface WatchDeliveryOptions {
  /** First revision to deliver; 0 starts at the next change. */
  readonly startRevision: number;
  /** Whether the client accepts a revision split across several messages. */
  readonly inParts: boolean;
  /** Newest revision of this member's store. */
  readonly revision: () => number;
}

/**
 * Delivers one watch to one client, for every API. Changes are taken only when the client can accept them, and are
 * written immediately. The watch's delivered revision therefore never overstates progress.
 */
export class WatchDelivery {
  readonly #watch: Watch;
  readonly #writer: WatchWriter;
  readonly #options: WatchDeliveryOptions;
  /** Batches of an incomplete revision that must be written as one message. */
  #parts: WatchBatch[] = [];
  #isRequested = false;
  #isHeard = true;
  #over = false;

  /** @param open - starts the watch */
  constructor(open: (onWake: () => void) => Watch, writer: WatchWriter, options: WatchDeliveryOptions) {
    this.#writer = writer;
    this.#options = options;
    this.#watch = open(() => this.resume());
  }

  /** Revision of the store when the watch began. */
  get startedAt(): number {
    return this.#watch.startedAt;
  }

  /** Revision up to which everything was written. */
  get writtenRevision(): number {
    return this.#watch.deliveredRevision;
  }

  /** Whether everything in the store has been written. A watch with a future start is not synced until then. */
  get isSynced(): boolean {
    const revision = this.#options.revision();
    return this.writtenRevision >= revision && this.#options.startRevision <= revision + 1;
  }

  /** Writes the next batch, if there is one and the client can accept it. */
  resume(): void {
    if (this.#over) return;
    try {
      const batch = this.#writer.hasSpace() ? this.#watch.take() : undefined;
      if (batch !== undefined) this.#write(batch);
    } catch (error) {
      this.cancel();
      this.#writer.failed(error);
      return;
    }
    const { end } = this.#watch;
    if (end !== undefined) {
      this.#over = true;
      this.#writer.ended(end);
    } else if (this.#isRequested) this.requestProgress();
  }

  /** Reports progress to the writer as soon as the watch is synced. */
  requestProgress(): void {
    this.#isRequested = !this.isSynced;
    if (this.#isRequested) this.#watch.callWhenSeen();
    else this.#writer.progress(this.writtenRevision);
  }

  /** Returns whether no changes were written since the last call. It is called periodically. */
  wasSilent(): boolean {
    const wasSilent = !this.#isHeard;
    this.#isHeard = false;
    return wasSilent;
  }

  /** Ends the watch without notifying the writer. */
  cancel(): void {
    this.#over = true;
    this.#parts = [];
    this.#watch.cancel();
  }

  #write(batch: WatchBatch): void {
    if (!this.#options.inParts && (batch.partial || this.#parts.length > 0)) {
      this.#parts.push(batch);
      this.#writer.prepare?.(batch);
      if (batch.partial) return;
    }
    const batches = this.#parts.length > 0 ? this.#parts : [batch];
    this.#parts = [];
    this.#isHeard = true;
    this.#writer.changes(batches, batch.partial);
    if (batch.unread !== undefined) this.#writer.progress(batch.revision, batch.unread);
  }
}
