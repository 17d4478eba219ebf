import { ConcordError } from "../../../common/errors.ts";

/** When memory runs out, an upload that began this long ago and is still incomplete is dropped for a newer one. */
const SLOW_MS = 2_000;
/** Measuring the memory of the process takes a system call, so a result is used for this long. */
const MEASURE_MS = 20;

/** The bytes of one request that a member has received. */
export interface Upload {
  bytes: number;
  /** Fails the request, which then releases the upload. */
  readonly abort: (error: ConcordError) => void;
}

/**
 * Counts the bytes of requests from their arrival until they are handled. These cannot wait for memory: HTTP/2 streams
 * share a flow-control window, so paused uploads would block the one that is allowed to finish.
 */
export class Uploads {
  readonly #capacityNow: () => number;
  #capacity = 0;
  #measuredAt = -Infinity;
  /** Start time of each incomplete upload, oldest first. */
  readonly #incomplete = new Map<Upload, number>();
  #used = 0;

  constructor(capacityNow: () => number) {
    this.#capacityNow = capacityNow;
  }

  get used(): number {
    return this.#used;
  }

  /** Aborts this upload or slow ones if there is not enough memory. One upload alone always fits. */
  add(upload: Upload, bytes: number): void {
    const now = performance.now();
    if (now - this.#measuredAt >= MEASURE_MS) [this.#capacity, this.#measuredAt] = [this.#capacityNow(), now];
    if (!this.#incomplete.has(upload)) this.#incomplete.set(upload, now);
    upload.bytes += bytes;
    this.#used += bytes;
    for (const [other, beganAt] of this.#incomplete) {
      if (this.#used <= this.#capacity || now - beganAt < SLOW_MS) break;
      if (other !== upload) this.#abort(other);
    }
    if (this.#used > this.#capacity && this.#used > upload.bytes) this.#abort(upload);
  }

  /** Counts memory that an accepted request already holds, which leaves less for new uploads. */
  keep(upload: Upload, bytes: number): void {
    upload.bytes += bytes;
    this.#used += bytes;
  }

  /** The request has arrived. It can no longer be aborted, because it may have begun to change data. */
  complete(upload: Upload): void {
    this.#incomplete.delete(upload);
  }

  release(upload: Upload): void {
    this.complete(upload);
    this.#used -= upload.bytes;
    upload.bytes = 0;
  }

  #abort(upload: Upload): void {
    this.release(upload);
    const message = `The member already holds ${this.#capacity} bytes of unfinished requests; retry with fewer large requests at a time`;
    upload.abort(new ConcordError("CONCORD_TOO_MANY_REQUESTS", message));
  }
}
