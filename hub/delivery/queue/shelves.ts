import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { Task } from "./backlog.ts";
import { paceRows, PAGE_KEYS, pagesBelow, sortable, type Writes } from "./rows.ts";

/** A message that is parked in the store. The key of its row has the first three fields, and the value has the rest. */
export interface Parked extends Pick<Task, "personId" | "position" | "pseudonym" | "isBulk"> {
  readonly dueMs: number;
  readonly expiresMs: number;
  /** The time that the message of a campaign gets again after a pause. */
  readonly ttlMs?: number | undefined;
}

/** The task of a parked message. Its row stays on the shelf until the task finishes, so it needs no task row. */
export interface ParkedTask extends Task {
  readonly shelf: Shelf;
  readonly parked: Parked;
}

export const isParked = (task: Task): task is ParkedTask => "shelf" in task;

type Place = Pick<Parked, "dueMs" | "personId" | "position">;

/** This sorts after every name of a row. */
const END = "~";

/** `join` gives a flat string, which takes less memory as a key than the result of a template. */
const nameOf = ({ dueMs, personId, position }: Place): string =>
  [sortable(dueMs), personId, sortable(position)].join("/");
const boundOf = (untilMs: number): string => (untilMs === Infinity ? END : sortable(untilMs + 1));

/** The parked messages of one account, partition and campaign (or no campaign), ordered by due time. */
export class Shelf {
  /** The number of rows, which lags behind removals until `recount`. */
  count = 0;
  isChanged = true;
  readonly account: string;
  /** The `queue` of its tasks, which share this string. */
  readonly queue: string;
  readonly campaign: string | undefined;
  readonly #store: KeyValueStore;
  readonly #writes: Writes;
  readonly #prefix: string;
  /** The tasks that are in the queues, by the names of their rows. */
  readonly #released = new Map<string, ParkedTask>();
  /** Every row before this name has been released. */
  #from: string;

  constructor(store: KeyValueStore, writes: Writes, prefix: string, path: string, from: string) {
    const [account = "", campaign] = path.split("/");
    this.account = account;
    this.queue = `send/${account}`;
    this.campaign = campaign === "" ? undefined : campaign;
    this.#store = store;
    this.#writes = writes;
    this.#prefix = `${prefix}${path}/`;
    this.#from = from;
  }

  get isEmpty(): boolean {
    return !this.isChanged && this.count + this.#released.size === 0 && this.#from === END;
  }

  get released(): Iterable<ParkedTask> {
    return this.#released.values();
  }

  taskAt(place: Place): ParkedTask | undefined {
    return this.#released.get(nameOf(place));
  }

  /** Returns whether a row that is due by this time may still have to be released. */
  hasDue(untilMs: number): boolean {
    return this.#from < boundOf(untilMs);
  }

  /** Adds a row with the next checkpoint. With a task, it counts as released. */
  put(parked: Parked, task: ParkedTask | undefined): void {
    const { pseudonym, expiresMs, ttlMs, isBulk } = parked;
    this.#write(nameOf(parked), JSON.stringify({ pseudonym, expiresMs, ttlMs, isBulk }));
    this.count += 1;
    if (task === undefined) this.putBack(parked);
    else this.#released.set(nameOf(parked), task);
  }

  /** Lets a later `release` return the row again. */
  putBack(place: Place): void {
    this.#released.delete(nameOf(place));
    this.#rewind(nameOf(place));
  }

  remove(place: Place): void {
    this.#released.delete(nameOf(place));
    this.#write(nameOf(place), undefined);
  }

  /**
   * Turns the rows that are due into tasks, until `start` returns none.
   *
   * @param save - saves the pending rows, and returns false if that has failed
   */
  async release(
    untilMs: number,
    save: () => Promise<boolean>,
    start: (parked: Parked) => ParkedTask | undefined,
  ): Promise<void> {
    let from = this.#from;
    this.#from = END;
    try {
      if (!(await save())) this.#rewind(from);
      while (from < boundOf(untilMs)) {
        await paceRows(Math.min(this.count, PAGE_KEYS));
        const selection = { from: this.#prefix + from, to: this.#prefix + END };
        const { rows } = await this.#store.page(selection, { limit: PAGE_KEYS });
        for (const row of rows) {
          from = row.key.slice(this.#prefix.length);
          if (from >= boundOf(untilMs)) return;
          if (this.#released.has(from) || this.#writes.has(row.key)) continue;
          const [dueMs, personId = "", position] = from.split("/");
          const task = start({ ...(row.json() as Parked), dueMs: Number(dueMs), personId, position: Number(position) });
          if (task === undefined) return;
          this.#released.set(from, task);
        }
        from = rows.length === 0 ? END : `${from}\0`;
      }
    } finally {
      this.#rewind(from);
    }
  }

  /** Updates `count`. This is cheap, because the store counts a range without reading it. */
  async recount(): Promise<void> {
    this.count = await this.#store.count({ prefix: this.#prefix });
  }

  /** Removes the saved rows of an erased person. It reads every key, because no index names a person. */
  async forget(personId: string): Promise<void> {
    for await (const rows of pagesBelow(this.#store, this.#prefix)) {
      for (const { key } of rows) if (key.includes(personId)) this.#write(key.slice(this.#prefix.length), undefined);
      await personSlice(this.#prefix);
    }
  }

  #write(name: string, value: string | undefined): void {
    this.#writes.set(this.#prefix + name, value);
    this.isChanged = true;
  }

  #rewind(name: string): void {
    if (name < this.#from) this.#from = name;
  }
}

/** The shelves of one partition, by `<account>/<campaign>`. Their rows are written by the partition's checkpoints. */
export class Shelves {
  readonly #store: KeyValueStore;
  readonly #writes: Writes;
  readonly #prefix: string;
  readonly #shelves = new Map<string, Shelf>();

  constructor(store: KeyValueStore, writes: Writes, prefix: string) {
    this.#store = store;
    this.#writes = writes;
    this.#prefix = prefix;
  }

  /** Reads only the first key of each shelf. */
  async load(): Promise<void> {
    for (let from = this.#prefix; ;) {
      const { rows } = await this.#store.page({ from, to: this.#prefix + END }, { limit: 1, keysOnly: true });
      if (rows[0] === undefined) return;
      const [account = "", campaign, ...name] = rows[0].key.slice(this.#prefix.length).split("/");
      this.of(account, campaign, name.join("/"));
      from = `${this.#prefix}${account}/${campaign}/${END}`;
    }
  }

  of(account: string, campaign = "", from = END): Shelf {
    const path = `${account}/${campaign}`;
    return this.#shelves.getOrInsertComputed(
      path,
      () => new Shelf(this.#store, this.#writes, this.#prefix, path, from),
    );
  }

  /** Returns the shelves that are in use. */
  all(): Shelf[] {
    for (const [path, shelf] of this.#shelves) if (shelf.isEmpty) this.#shelves.delete(path);
    return [...this.#shelves.values()];
  }
}
