import type { Delta } from "../model/messages.ts";
import type { Person } from "../partition/person.ts";
import { blocksIn, rowAt } from "../partition/reads.ts";
import { isLive, messageOf, type Row } from "../model/row.ts";
import type { HistoryEvent } from "../model/schema.ts";
import { personTurn } from "../model/turns.ts";
import type { Change } from "../partition/tail.ts";

/** A follower that falls further behind than this drops its queue and catches up from the stored messages. */
export const QUEUE_BYTES = 4 * 1024 * 1024;

export interface Notice {
  readonly type: Change["type"];
  readonly row: Row;
  readonly delta?: Delta | undefined;
  readonly timeMs: number;
}

/** One subscription to a person's changes. It delivers them in order, once they are durable, and without a gap. */
export class Follower {
  /** The number after which this follower misses no change. */
  readonly start: number;
  readonly #person: Person;
  readonly #name: string;
  #queue: Notice[] = [];
  #queueBytes = 0;
  #isEnded = false;
  /** Whether `person.erased` is due. The queue then has only changes of the new history. */
  #isErased: boolean;
  /** The changes after `#delivered` up to this number are not in the queue. */
  #behindUntil: number;
  #delivered: number;
  /** The positions that a catch-up left out, because the message has changed again and is in the queue. */
  #unseen: Set<number> | undefined;
  #resume: (() => void) | undefined;

  constructor(person: Person, name: string, after = person.tail.changed) {
    this.#person = person;
    this.#name = name;
    this.#behindUntil = person.tail.changed;
    // The follower has changes that an erasure or a restore has removed since, so it must start again.
    this.#isErased = person.tail.lacks(after);
    this.#delivered = this.#isErased ? 0 : after;
    this.start = after;
    person.followers.add(this);
  }

  notify(notice: Notice): void {
    this.#queue.push(notice);
    this.#queueBytes += notice.row.json.length;
    if (this.#queueBytes > QUEUE_BYTES) this.#dropQueue(notice.row.changed);
    this.wake();
  }

  notifyErased(): void {
    this.#isErased = true;
    this.#dropQueue(0);
    this.wake();
  }

  wake(): void {
    this.#resume?.();
  }

  end(): void {
    this.#isEnded = true;
    this.#person.followers.delete(this);
    this.wake();
  }

  async *events(): AsyncGenerator<HistoryEvent> {
    while (!this.#isEnded) {
      this.#person.partition.checkRunning();
      if (this.#isErased) {
        this.#isErased = false;
        this.#delivered = 0;
        yield erasedEvent(this.#name);
      } else if (this.#delivered < this.#behindUntil) yield* this.#catchUp();
      else if (this.#queue.length > 0) yield* this.#drain();
      else await new Promise<void>((resolve) => (this.#resume = resolve));
    }
  }

  #isInterrupted(): boolean {
    return this.#isEnded || this.#isErased || !this.#person.partition.isRunning;
  }

  #dropQueue(behindUntil: number): void {
    this.#queue = [];
    this.#queueBytes = 0;
    this.#behindUntil = behindUntil;
  }

  async *#drain(): AsyncGenerator<HistoryEvent> {
    const notices = this.#queue;
    this.#dropQueue(this.#behindUntil);
    await this.#person.settled();
    for (const notice of notices) {
      await personTurn(this.#person.pseudonym);
      if (this.#isInterrupted()) return;
      const isUnseen = this.#unseen?.delete(notice.row.position) === true;
      this.#delivered = notice.row.changed;
      yield isUnseen ? fullEvent(notice.row) : eventOf(notice, this.#name);
    }
  }

  /**
   * Yields stored messages in the order of their last change. Files are ordered by position instead, but no message
   * changes before it is added. So once a block is read, all changes up to its last position are known.
   */
  async *#catchUp(): AsyncGenerator<HistoryEvent> {
    const person = this.#person;
    const [after, upTo] = [this.#delivered, this.#behindUntil];
    const unseen = (this.#unseen ??= new Set());
    let later: Pick<Row, "position" | "changed">[] = [];
    let firstLater = Infinity;
    for await (const block of blocksIn(person, { first: 1, last: upTo }, (file) => file.changed <= after)) {
      if (this.#isInterrupted()) return;
      for (const { position, changed } of block.rows) {
        if (changed > upTo) unseen.add(position);
        if (changed <= after || changed > upTo) continue;
        later.push({ position, changed });
        firstLater = Math.min(firstLater, changed);
      }
      if (firstLater > block.last) continue;
      const due = later.filter(({ changed }) => changed <= block.last).sort((a, b) => a.changed - b.changed);
      later = later.filter(({ changed }) => changed > block.last);
      firstLater = later.reduce((first, { changed }) => Math.min(first, changed), Infinity);
      const inBlock = new Map(block.rows.map((row) => [row.position, row]));
      await person.settled();
      for (const { position, changed } of due) {
        await personTurn(person.pseudonym);
        const row = inBlock.get(position) ?? (await rowAt(person, position));
        if (this.#isInterrupted()) return;
        if (row?.changed !== changed) unseen.add(position);
        else {
          unseen.delete(position);
          yield fullEvent(row);
        }
      }
    }
    if (!this.#isInterrupted()) this.#delivered = upTo;
  }
}

export function erasedEvent(person: string): HistoryEvent {
  return { type: "person.erased", timestamp: new Date().toISOString(), data: { person, changed: 0 } };
}

function fullEvent(row: Row): HistoryEvent {
  const type = isLive(row) ? "message.stored" : "message.deleted";
  return { type, timestamp: new Date().toISOString(), data: messageOf(row) };
}

export function eventOf({ type, row, delta, timeMs }: Notice, person: string): HistoryEvent {
  const timestamp = new Date(timeMs).toISOString();
  if (delta === undefined) return { type: `message.${type}`, timestamp, data: messageOf(row) };
  return { type: "message.delta", timestamp, data: { id: row.id, person, changed: row.changed, ...delta } };
}
