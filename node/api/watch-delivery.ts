import type { Watch, WatchBatch } from "../runtime/node-api.ts";

/** How a door writes a watch to its client. */
export interface WatchWriter {
  /** Whether the client takes more now. When it does again, `resume` is to be called. */
  hasRoom(): boolean;
  /** @param partial - more changes of the last revision follow */
  changes(batches: readonly WatchBatch[], partial: boolean): void;
  /** These changes will come with others of the same revision: what takes long about them can be done now. */
  prepare?(batch: WatchBatch): void;
  /**
   * Everything up to the revision was written. Comes once for each time it was asked for.
   *
   * @param unread - changes that a `where` could not evaluate. These are reported without a request.
   */
  progress(revision: number, unread?: number): void;
  /** The watch is over, by itself or because the member stops. */
  ended(end: NonNullable<Watch["end"]>): void;
  /** The changes cannot be read. Nothing more comes. */
  failed(error: unknown): void;
}

export interface WatchDeliveryOptions {
  /** First revision wanted; 0 = from the next change on. */
  readonly startRevision: number;
  /** The client takes the changes of one revision in several messages. */
  readonly inParts: boolean;
  /** Newest revision of this member's store. */
  readonly revision: () => number;
}

/**
 * Writes one watch to one client, for every door. Changes are taken only when the client has room, and written at once. So what
 * the watch calls delivered is what was written, and progress can be told at any time without a promise too much.
 */
export class WatchDelivery {
  readonly #watch: Watch;
  readonly #writer: WatchWriter;
  readonly #options: WatchDeliveryOptions;
  /** Of a revision that has to be written at once, and is not here as a whole. */
  #parts: WatchBatch[] = [];
  #isAsked = false;
  #isHeard = true;
  #over = false;

  /** @param open - begins the watch */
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

  /** Nothing that is in the store now is still to be written. A watch that begins in the future is not there before it. */
  get isSynced(): boolean {
    const revision = this.#options.revision();
    return this.writtenRevision >= revision && this.#options.startRevision <= revision + 1;
  }

  /** Writes what there is. */
  resume(): void {
    if (this.#over) return;
    try {
      const batch = this.#writer.hasRoom() ? this.#watch.take() : undefined;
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
    } else if (this.#isAsked) this.askProgress();
  }

  /** Has the writer told how far the watch has come, as soon as that is everything. */
  askProgress(): void {
    this.#isAsked = !this.isSynced;
    if (this.#isAsked) this.#watch.callWhenSeen();
    else this.#writer.progress(this.writtenRevision);
  }

  /** From time to time. @returns whether the client heard nothing since the last time. */
  wasSilent(): boolean {
    const wasSilent = !this.#isHeard;
    this.#isHeard = false;
    return wasSilent;
  }

  /** Ends the watch without a word. */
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
