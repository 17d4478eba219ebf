import { invariant } from "./assert.ts";
import { Budget } from "./budget.ts";
import type { ChangeEvent, KeyRange, KeyValue } from "./commands.ts";
import { plainLength } from "./compressed-value.ts";
import { isOpenEnd, isSingleKey } from "./key-range.ts";
import type { Pin } from "./tables/pins.ts";
import { findKey } from "./tables/tree-node.ts";
import type { Store } from "./store.ts";

/** Changes of whole revisions, or a part of one that is too large to be read at once. */
export interface Changes {
  readonly events: readonly ChangeEvent[];
  /** The rows before the events, when they were asked for; undefined where there was none, or where it is compacted. */
  readonly previousRows: readonly (KeyValue | undefined)[];
  /** Position to continue at. */
  readonly next: number;
  /** All changes up to this revision lie before `next`; of this one only a part, when the slice is `partial`. */
  readonly revision: number;
  readonly partial: boolean;
}

export interface ChangeSlice {
  readonly previous: boolean;
  /** Changes to look at, and bytes of rows to return. Whatever is reached first ends the slice. */
  readonly units: number;
  readonly bytes: number;
  /** Values are cut to this, unless they are compressed. The filter sees them whole. */
  readonly valueBytesMax?: number | undefined;
  /**
   * Sees each event with the row before it, and spends what its work costs. Its reader must hold the changes up to the
   * compacted revision, or those rows may be gone.
   */
  readonly filter?: { inspect(event: ChangeEvent, before: KeyValue | undefined, budget: Budget): void } | undefined;
}

/**
 * The committed changes, in their order. Each has a position, which counts from the machine's first change and stays the
 * same for as long as the change can be read.
 */
export class ChangeHistory {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Position of the oldest change that can still be read. Compaction moves it when memory is given back, and no pin holds it. */
  get start(): number {
    return this.#store.changes.start;
  }

  /** Position of the next change. */
  get end(): number {
    return this.#store.changes.committed;
  }

  /** Position of the first change at or after a revision, which must not be compacted. */
  positionOf(revision: number): number {
    invariant(revision >= this.#store.compactRevision, "Changes were asked for that are compacted");
    return Math.min(this.#store.changes.firstAt(revision), this.end);
  }

  revisionAt(position: number): number {
    return this.#store.versions.modRevision(this.#store.changes.at(position));
  }

  /** Place of a change among those of its revision, from 0 on. */
  placeAt(position: number): number {
    return this.#store.versions.sub(this.#store.changes.at(position));
  }

  keyAt(position: number): Uint8Array {
    return this.#store.keys.read(this.#store.versions.key(this.#store.changes.at(position)));
  }

  /**
   * Whether a revision changed or created the key, as far as the versions that are left show it. A key may have many
   * versions and a revision many changes, but seldom both, so the two are searched side by side. False also when the
   * budget ends first.
   */
  hasChanged(key: Uint8Array, revision: number, budget: Budget): boolean {
    const { committed, keys, versions, changes } = this.#store;
    const slot = findKey(committed.root, keys, key);
    let position = changes.firstAt(revision);
    for (let at = slot === 0 ? 0 : keys.head(slot); at !== 0; at = versions.previous(at), position += 1) {
      if (versions.modRevision(at) === revision || versions.createRevision(at) === revision) return true;
      const isOfRevision = position < this.end && this.revisionAt(position) === revision;
      if (isOfRevision && versions.key(changes.at(position)) === slot) return true;
      if (versions.modRevision(at) < revision || budget.spend()) return false;
    }
    return false;
  }

  /** Keeps the changes from a position on, whatever is compacted meanwhile. */
  hold(position: number): Pin {
    return this.#store.pin(this.revisionAt(position) - 1);
  }

  /** The next changes that touch a range. */
  read(range: KeyRange, from: number, { previous, units, bytes, filter, valueBytesMax }: ChangeSlice): Changes {
    const store = this.#store;
    const { changes, versions } = store;
    const { end } = this;
    invariant(from >= changes.start, "Changes were asked for that are gone");
    const events: ChangeEvent[] = [];
    const previousRows: (KeyValue | undefined)[] = [];
    const budget = new Budget();
    budget.fill(units);
    let [revision, begun, whole, read] = [0, from, 0, 0];
    for (let position = from; position < end; position += 1) {
      const version = changes.at(position);
      const modRevision = versions.modRevision(version);
      const isFull = (position > from && budget.spend()) || read >= bytes;
      if (modRevision !== revision) {
        if (isFull) return { events, previousRows, next: position, revision: modRevision - 1, partial: false };
        [revision, begun, whole] = [modRevision, position, events.length];
      } else if (isFull) {
        if (whole === 0) return { events, previousRows, next: position, revision, partial: true };
        // Whole revisions come first. The part of this one is read again.
        const cut = { events: events.slice(0, whole), previousRows: previousRows.slice(0, whole) };
        return { ...cut, next: begun, revision: revision - 1, partial: false };
      }
      if (!touches(store, range, versions.key(version))) continue;
      const event = eventOf(store, version, valueBytesMax);
      events.push(event);
      read += bytesOf(event.row, valueBytesMax);
      // Whether or not the sweep has taken the row before a compacted change, all members leave it out.
      const isShown = previous && modRevision > store.compactRevision;
      const row = isShown || filter !== undefined ? rowBefore(store, version, valueBytesMax) : undefined;
      filter?.inspect(
        wholeEvent(store, event, version),
        row && wholeRow(store, row, versions.previous(version)),
        budget,
      );
      if (previous) previousRows.push(isShown ? row : undefined);
      if (row !== undefined) read += bytesOf(row, valueBytesMax);
    }
    return { events, previousRows, next: end, revision: store.revision, partial: false };
  }
}

function touches({ keys }: Store, range: KeyRange, slot: number): boolean {
  const order = keys.compare(slot, range.key);
  if (isSingleKey(range)) return order === 0;
  return order >= 0 && (isOpenEnd(range.rangeEnd) || keys.compare(slot, range.rangeEnd) < 0);
}

/** A small slice of compressed values may be a large one of plain ones, and the reverse once they are cut. */
function bytesOf({ key, value, compressed }: KeyValue, valueBytesMax = Infinity): number {
  return key.length + Math.max(value.length, compressed ? Math.min(plainLength(value), valueBytesMax) : 0);
}

function wholeRow(store: Store, row: KeyValue, version: number): KeyValue {
  return row.valueBytes === undefined ? row : store.rowInPlace(version);
}

function wholeEvent(store: Store, event: ChangeEvent, version: number): ChangeEvent {
  const row = wholeRow(store, event.row, version);
  return row === event.row ? event : { ...event, row };
}

function eventOf(store: Store, version: number, valueBytesMax: number | undefined): ChangeEvent {
  const { versions } = store;
  const type = versions.isTombstone(version) ? "delete" : "put";
  return { type, row: store.row(version, false, valueBytesMax), sub: versions.sub(version) };
}

/** Compaction keeps what each key was at its revision, so the row before is there for every later change. */
function rowBefore(store: Store, version: number, valueBytesMax: number | undefined): KeyValue | undefined {
  const before = store.versions.previous(version);
  return before === 0 || store.versions.isTombstone(before) ? undefined : store.row(before, false, valueBytesMax);
}
