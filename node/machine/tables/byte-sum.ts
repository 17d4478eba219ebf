/**
 * Total bytes of the live rows under a tree node. Sums are updated in place in any epoch, because copying the path on
 * every overwrite would cost several kilobytes. They are therefore invalid for old roots. They are valid for the
 * committed root, because the value from before the active writer is kept too.
 */
export class ByteSum {
  /** Includes the active writer's changes. */
  bytes = 0;
  #before = 0;
  #changedAt = 0;

  addBytes(bytes: number, revision: number): void {
    if (this.#changedAt !== revision) {
      this.#before = this.bytes;
      this.#changedAt = revision;
    }
    this.bytes += bytes;
  }

  /** @param revision - the committed one */
  bytesAt(revision: number): number {
    return this.#changedAt > revision ? this.#before : this.bytes;
  }
}
