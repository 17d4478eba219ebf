/**
 * The bytes of the live rows below a node of the tree. They change in place in any epoch, because an overwrite that had to
 * copy the nodes above it would cost several kilobytes. So an old root has no sums to rely on. The committed one has: what
 * was there before the writer at work is kept beside them.
 */
export class ByteSum {
  /** With the changes of the writer at work. */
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
