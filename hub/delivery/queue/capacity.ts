import type { Engine } from "../../history/internal.ts";
import { fitted } from "../../load/memory.ts";
import type { Queue } from "./queue.ts";
import type { Queues } from "./queues.ts";
import type { Shelf } from "./shelves.ts";

/** The size of the store. */
export interface Space {
  /** 0 if it has none. */
  readonly quotaBytes: number;
  /** Old revisions do not count, because compaction frees them. */
  readonly usedBytes: number;
}

/** The size of a task in the store without its payload, and in memory with its lane. */
const ROW_BYTES = 500;
const TASK_MEMORY_BYTES = 700;
const PARKED_BYTES = 300;
/** The queues' share of the space that other data leaves free. The rest is for the journal and for old revisions. */
const QUEUES_PART = 0.6;
/** The queues may always use this part of the store, and this many bytes, so that a short backlog is never given up. */
const LEAST_PART = 0.05;
const LEAST_BYTES = 1024 * 1024;
/** The log and the checkpoints of a store need this many times its data on the disk. */
const DISK_FACTOR = 3;

/**
 * Divides the store and the memory among the queues. Sizes are fractions of the space that all queues of this hub have
 * together.
 */
export class Capacity {
  readonly #queues: Queues;
  readonly #engine: Engine;
  readonly #measure: (() => Promise<Space>) | undefined;
  #allowedBytes = Infinity;
  /** The fraction of the queue space that sends and downloads used at the last update. */
  #messages = 0;
  #parked = new Map<string, number>();
  /** The number of parked messages for which the store still had space at the last update. */
  #freeForParked = Infinity;
  #isMeasured = false;

  constructor(queues: Queues, engine: Engine, measure: (() => Promise<Space>) | undefined) {
    this.#queues = queues;
    this.#engine = engine;
    this.#measure = measure;
  }

  /** Measures the store, unless the queues and the shelves are too short to matter. */
  async update(): Promise<void> {
    const ownBytes = this.#queues.all().reduce((sum, queue) => sum + bytesOf(queue), 0);
    this.#parked = this.#queues.countParked();
    const parkedBytes = PARKED_BYTES * [...this.#parked.values()].reduce((sum, count) => sum + count, 0);
    const isShort = Math.max(ownBytes, parkedBytes) < LEAST_BYTES / 4;
    if (isShort) this.#allowedBytes = this.#freeForParked = Infinity;
    else if (this.#measure !== undefined) {
      const { claims, partitions } = this.#engine.hubs.ownership;
      // The other hubs are assumed to have queues like this one.
      const allBytes = (ownBytes * partitions) / Math.max(1, claims.size);
      const space = await this.#measure();
      const capacity = this.#capacityOf(space);
      const free = capacity - Math.max(0, space.usedBytes - allBytes);
      const allowed = Math.max(QUEUES_PART * free, LEAST_PART * capacity);
      this.#allowedBytes = Math.max(LEAST_BYTES, this.#engine.hubs.shareOf(allowed));
      // The queues count parked messages as other data and the reverse, so each leaves space for the other.
      const freeOfParked = this.#engine.hubs.shareOf(capacity - space.usedBytes) + parkedBytes;
      this.#freeForParked = (QUEUES_PART * freeOfParked - parkedBytes) / PARKED_BYTES;
    }
    this.#isMeasured = !isShort;
    this.#messages = this.#totalOf("send") + this.#totalOf("download");
  }

  /** Counts a newly parked message until the next `update` recounts them all. */
  noteParked(account: string): void {
    this.#parked.set(account, this.parkedFor(account) + 1);
    this.#freeForParked -= 1;
  }

  parkedFor(account: string): number {
    return this.#parked.get(account) ?? 0;
  }

  /** Returns whether an account can park another message. Like a queue, it may use as much space as is still free. */
  mayPark(account: string): boolean {
    return this.parkedFor(account) < Math.max(LEAST_BYTES / 2 / PARKED_BYTES, this.#freeForParked);
  }

  /**
   * Returns whether a queue can take a parked message. Campaigns leave room for reminders, and both for replies.
   *
   * @param waitingMax - the limit of the queue at all hubs together
   */
  hasRoom(queue: Queue, { campaign }: Shelf, waitingMax: number): boolean {
    if (!this.#isMeasured && bytesOf(queue) > LEAST_BYTES / 2 - ROW_BYTES) return false;
    // With little memory, more of a campaign waits on its shelves, because its recipients need memory too.
    if (campaign !== undefined && queue.size * TASK_MEMORY_BYTES >= fitted(this.#memoryBytes) / 4) return false;
    const limit = this.#engine.hubs.shareOf(waitingMax);
    return Math.max(queue.size / limit, 2 * this.#sizeOf(queue)) < (campaign === undefined ? 0.75 : 0.5);
  }

  /** Returns how many bytes the failed events of all endpoints may take. */
  async bytesForFailed(): Promise<number> {
    const space = await this.#measure?.();
    return space === undefined ? Infinity : Math.max(LEAST_BYTES, 2 * LEAST_PART * this.#capacityOf(space));
  }

  /**
   * Returns whether an account's send or download queue must not grow. A queue may use as much space as is still free,
   * so the longest queue stops first and leaves space for every other account.
   */
  isFull(queue: Queue): boolean {
    return bytesOf(queue) > LEAST_BYTES / 2 && this.#sizeOf(queue) >= 1 - this.#messages;
  }

  /** Returns whether an endpoint's events use more than half of the space for events. See `overflowing`. */
  isHalfFull(queue: Queue): boolean {
    return this.#sizeOf(queue) > this.#forEvents / 2;
  }

  /** Returns the endpoint with the most waiting events, if the events of all endpoints no longer fit. */
  overflowing(): string | undefined {
    if (this.#totalOf("webhook") <= this.#forEvents) return undefined;
    const sizeOf = (name: string): number => this.#sizeOf(this.#queues.get(`webhook/${name}`));
    return this.#queues.names("webhook").sort((a, b) => sizeOf(b) - sizeOf(a))[0];
  }

  get #memoryBytes(): number {
    return this.#engine.space.memoryBytes / 2;
  }

  get #forEvents(): number {
    return Math.max(1 - this.#messages, 0.25);
  }

  #capacityOf({ quotaBytes, usedBytes }: Space): number {
    const quota = quotaBytes > 0 ? quotaBytes : Infinity;
    const diskBytes = this.#engine.space.diskBytesForQueues;
    // Only an embedded store shares its disk and its memory with the hub.
    return diskBytes === undefined ? quota : Math.min(quota, usedBytes + diskBytes / DISK_FACTOR, this.#memoryBytes);
  }

  #sizeOf(queue: Queue): number {
    return Math.max(bytesOf(queue) / this.#allowedBytes, (queue.size * TASK_MEMORY_BYTES) / this.#memoryBytes);
  }

  #totalOf(kind: string): number {
    return this.#queues.names(kind).reduce((sum, name) => sum + this.#sizeOf(this.#queues.get(`${kind}/${name}`)), 0);
  }
}

/** Estimates the size of tasks in the store, where payloads are encoded in base64. */
export const bytesOf = ({ size, bytes }: Pick<Queue, "size" | "bytes">): number => size * ROW_BYTES + (bytes * 4) / 3;
