import type { Bytes } from "../../contract/operations.ts";
import { DigestIndex, hashOf } from "./digest-index.ts";
import { SlotOrder } from "./slot-order.ts";
import { type NumberedWrite, WriteLists } from "./write-lists.ts";
import { KEY_DIGEST_BYTES } from "./write-records.ts";

/** How far the number of a write may be ahead of the lowest one that is not acknowledged. */
export const SESSION_WINDOW = 1024;
/** Sessions that share a page of the checkpoint. */
export const PAGE_SESSIONS = 64;
/** Maximum number of expired sessions dropped per write. A write adds at most one, so cleanup keeps up. */
const FORGOTTEN_PER_WRITE = 2;
/** Accounted size of a session: its fields, its LRU and index entries, and its share of the page's tables. */
const SESSION_BYTES = KEY_DIGEST_BYTES + 8 + 4 + 8 + 8 + 8 + 8 + 44;

/** A page of sessions. Copied on write once frozen. */
export interface SessionPage {
  /** Epoch of its last change. */
  readonly stamp: number;
  readonly ids: Uint8Array;
  readonly acknowledgedBelow: Float64Array;
  readonly expiries: Uint32Array;
  /** Logical time of each session's last use, for LRU order; 0 marks a free slot. */
  readonly turns: Float64Array;
  readonly writes: WriteLists;
}

/** The complete state of a session. */
export interface SessionInPage extends WriteSession {
  readonly turn: number;
  /** Sorted by sequence number. */
  readonly writes: readonly NumberedWrite[];
}

/** A point-in-time snapshot of the sessions. */
export interface FrozenSessions {
  /** Includes the changes up to this epoch. */
  readonly epoch: number;
  readonly pages: readonly (SessionPage | undefined)[];
}

/** A client that numbers its writes. */
export interface WriteSession {
  /** Digest of the session id that the client chose. */
  readonly id: Bytes;
  /** The client has acknowledged all writes with lower numbers. */
  readonly acknowledgedBelow: number;
  /** Cluster time until which it is remembered, s. */
  readonly expiresAtSeconds: number;
}

/**
 * Outcomes of the writes in client sessions (`adr/0010`). Only unacknowledged outcomes are kept, so memory grows with
 * the number of clients rather than writes. A session expires after being idle for its time to live, never earlier.
 */
export class WriteSessions {
  /** Slot 0 is none. */
  readonly #pages: (SessionPage | undefined)[] = [];
  readonly #free: number[] = [];
  readonly #order = new SlotOrder();
  #nextSlot = 1;
  #nextTurn = 1;
  #epoch = 1;
  #count = 0;
  #writeBytes = 0;
  readonly #index = new DigestIndex({
    hasDigest: (slot, id) => {
      const { ids } = this.#page(slot);
      const offset = positionOf(slot) * KEY_DIGEST_BYTES;
      for (let i = 0; i < KEY_DIGEST_BYTES; i += 1) if (ids[offset + i] !== id[i]) return false;
      return true;
    },
    hashAt: (slot) => hashOf(this.#page(slot).ids, positionOf(slot) * KEY_DIGEST_BYTES),
  });

  /** Sessions in memory, some of them expired. */
  get count(): number {
    return this.#count;
  }

  /** Accounted size. It depends only on the sessions' number and content, so it is the same on all members. */
  get bytes(): number {
    return this.#count * SESSION_BYTES + this.#writeBytes;
  }

  /** Drops a few expired sessions, least recently used first. */
  expire(nowSeconds: number): void {
    for (let left = FORGOTTEN_PER_WRITE; left > 0; left -= 1) {
      const slot = this.#order.first;
      if (slot === 0 || !this.#isExpired(slot, nowSeconds)) return;
      this.#forget(slot);
    }
  }

  /** Resumes a session and drops the writes it acknowledges. Returns its slot, or 0 if it is unknown or expired. */
  resume({ id, acknowledgedBelow, expiresAtSeconds }: WriteSession, nowSeconds: number): number {
    const slot = this.#index.find(id);
    if (slot < 0) return 0;
    if (this.#isExpired(slot, nowSeconds)) {
      this.#forget(slot);
      return 0;
    }
    const page = this.#writable(slot);
    const position = positionOf(slot);
    page.acknowledgedBelow[position] = Math.max(page.acknowledgedBelow[position] as number, acknowledgedBelow);
    page.expiries[position] = Math.max(page.expiries[position] as number, expiresAtSeconds);
    page.turns[position] = this.#nextTurn;
    this.#nextTurn += 1;
    this.#order.remove(slot);
    this.#order.append(slot);
    this.#drop(page, position, page.acknowledgedBelow[position]);
    return slot;
  }

  /** Starts a new session and returns its slot. */
  begin(session: WriteSession): number {
    const slot = this.#free.pop() ?? this.#nextSlot++;
    this.#place(slot, session, this.#nextTurn, this.#writable(slot));
    this.#nextTurn += 1;
    this.#order.append(slot);
    return slot;
  }

  isAcknowledged(slot: number, sequence: number): boolean {
    return sequence < (this.#page(slot).acknowledgedBelow[positionOf(slot)] as number);
  }

  find(slot: number, sequence: number): NumberedWrite | undefined {
    return this.#page(slot).writes.find(positionOf(slot), sequence);
  }

  /** Whether a write of the session was applied or acknowledged. Unlike `resume`, it changes nothing. */
  knows(id: Bytes, sequence: number, nowSeconds: number): boolean {
    const slot = this.#index.find(id);
    if (slot < 0 || this.#isExpired(slot, nowSeconds)) return false;
    return this.isAcknowledged(slot, sequence) || this.find(slot, sequence) !== undefined;
  }

  /** The session must not contain this sequence number yet. */
  add(slot: number, write: NumberedWrite): void {
    this.#add(this.#writable(slot), positionOf(slot), write);
  }

  /** Takes a snapshot in time proportional to the number of pages. */
  freeze(): FrozenSessions {
    const frozen = { epoch: this.#epoch, pages: this.#pages.slice() };
    this.#epoch += 1;
    return frozen;
  }

  has(id: Bytes): boolean {
    return this.#index.find(id) >= 0;
  }

  /** Loads a session from a checkpoint. Call `loaded` after the last one. */
  load(slot: number, session: SessionInPage): void {
    const page = (this.#pages[pageOf(slot)] ??= newPage(0));
    this.#place(slot, session, session.turn, page);
    for (const write of session.writes) this.#add(page, positionOf(slot), write);
  }

  loaded(): void {
    const taken: { readonly slot: number; readonly turn: number }[] = [];
    this.#nextSlot = Math.max(1, this.#pages.length * PAGE_SESSIONS);
    for (let slot = this.#nextSlot - 1; slot > 0; slot -= 1) {
      const turn = this.#pages[pageOf(slot)]?.turns[positionOf(slot)] ?? 0;
      if (turn === 0) this.#free.push(slot);
      else taken.push({ slot, turn });
    }
    taken.sort((left, right) => left.turn - right.turn);
    for (const { slot } of taken) this.#order.append(slot);
    this.#nextTurn = (taken.at(-1)?.turn ?? 0) + 1;
  }

  /** Yields all sessions, least recently used first. */
  *all(): Generator<SessionInPage> {
    for (let slot = this.#order.first; slot !== 0; slot = this.#order.next(slot))
      yield sessionIn(this.#page(slot), positionOf(slot));
  }

  #place(slot: number, session: WriteSession, turn: number, page: SessionPage): void {
    const position = positionOf(slot);
    page.ids.set(session.id, position * KEY_DIGEST_BYTES);
    page.acknowledgedBelow[position] = session.acknowledgedBelow;
    page.expiries[position] = session.expiresAtSeconds;
    page.turns[position] = turn;
    this.#index.add(session.id, slot);
    this.#count += 1;
  }

  #forget(slot: number): void {
    const page = this.#writable(slot);
    const position = positionOf(slot);
    this.#index.remove(page.ids.subarray(position * KEY_DIGEST_BYTES, (position + 1) * KEY_DIGEST_BYTES), slot);
    this.#drop(page, position, Infinity);
    page.turns[position] = 0;
    this.#order.remove(slot);
    this.#free.push(slot);
    this.#count -= 1;
  }

  #add({ writes }: SessionPage, position: number, write: NumberedWrite): void {
    this.#writeBytes -= writes.bytes;
    writes.add(position, write);
    this.#writeBytes += writes.bytes;
  }

  #drop({ writes }: SessionPage, position: number, end: number): void {
    this.#writeBytes -= writes.bytes;
    writes.drop(position, end);
    this.#writeBytes += writes.bytes;
  }

  #isExpired(slot: number, nowSeconds: number): boolean {
    return (this.#page(slot).expiries[positionOf(slot)] as number) <= nowSeconds;
  }

  #page(slot: number): SessionPage {
    return this.#pages[pageOf(slot)] as SessionPage;
  }

  #writable(slot: number): SessionPage {
    const known = this.#pages[pageOf(slot)];
    // A page stamped with the current epoch has not been frozen and can be modified in place.
    if (known?.stamp === this.#epoch) return known;
    const page = newPage(this.#epoch, known);
    this.#pages[pageOf(slot)] = page;
    return page;
  }
}

/** Returns the session at `place`, which must be occupied. Its byte fields are views into the page. */
export function sessionIn(page: SessionPage, position: number): SessionInPage {
  return {
    id: page.ids.subarray(position * KEY_DIGEST_BYTES, (position + 1) * KEY_DIGEST_BYTES),
    acknowledgedBelow: page.acknowledgedBelow[position] as number,
    expiresAtSeconds: page.expiries[position] as number,
    turn: page.turns[position] as number,
    writes: page.writes.all(position),
  };
}

function pageOf(slot: number): number {
  return Math.floor(slot / PAGE_SESSIONS);
}

function positionOf(slot: number): number {
  return slot % PAGE_SESSIONS;
}

function newPage(stamp: number, from?: SessionPage): SessionPage {
  return {
    stamp,
    ids: from?.ids.slice() ?? new Uint8Array(PAGE_SESSIONS * KEY_DIGEST_BYTES),
    acknowledgedBelow: from?.acknowledgedBelow.slice() ?? new Float64Array(PAGE_SESSIONS),
    expiries: from?.expiries.slice() ?? new Uint32Array(PAGE_SESSIONS),
    turns: from?.turns.slice() ?? new Float64Array(PAGE_SESSIONS),
    writes: new WriteLists(PAGE_SESSIONS, from?.writes),
  };
}
