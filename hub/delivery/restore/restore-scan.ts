import { op } from "../../../node/client/store/operations.ts";
import { Mutex } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import { isMoved, writeAsOwner } from "../../cluster/ownership.ts";
import { commitPatch, isUnreadable, messageOf, type Person, type Row, rowAt } from "../../history/internal.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { Context } from "../context.ts";
import type { Backlog, Changed } from "../queue/backlog.ts";
import { readableBlocks } from "./rows.ts";

type Found = (item: Changed, isFromBeforeRestore: boolean) => Promise<void>;

const unreadPrefix = ({ prefix }: Context): string => `${prefix}unsurveyed/`;

/** Returns the pseudonyms of the histories that the scan could not read completely. */
export async function unscanned(context: Context): Promise<string[]> {
  const prefix = unreadPrefix(context);
  return (await context.store.list({ prefix })).map(({ key }) => key.slice(prefix.length));
}

/**
 * Reads every history once after a restore, and once for the data of 0.2.0. The files can then contain messages
 * that the store does not track: waiting ones without a task, open ones, and those of unlisted group chats.
 *
 * Each partition has a row that records the last restore for which it was read. A history that cannot be read gets its
 * own row, and is read again until it has been repaired.
 */
export class RestoreScan {
  readonly #context: Context;
  readonly #found: Found;
  readonly #restored: (person: Person) => Promise<void>;
  readonly #stopping: AbortSignal;
  readonly #running = new Mutex();
  /** The restore for which a partition is known to have been read. */
  readonly #done = new WeakMap<Backlog, number>();
  /** The people who were read early, because they had a message to send. */
  readonly #early = new WeakMap<Backlog, Set<string>>();

  /**
   * @param found - gets each message as if it had just reached its present state
   * @param restored - gets each person whose messages have been read after a restore
   */
  constructor(context: Context, found: Found, restored: (person: Person) => Promise<void>, stopping: AbortSignal) {
    this.#restored = restored;
    this.#context = context;
    this.#found = found;
    this.#stopping = stopping;
  }

  /** Reads the partitions of this hub that need it. */
  run(): Promise<void> {
    return this.#running.run(() => this.#run());
  }

  /** Retries this hub's histories that could not be read before. */
  async readRepaired(): Promise<void> {
    const { store, backlogs } = this.#context;
    for (const pseudonym of await unscanned(this.#context)) {
      const backlog = this.#stopping.aborted ? undefined : backlogs.find(pseudonym);
      if (backlog === undefined || !(await this.#read(pseudonym).catch(() => false))) continue;
      await backlog.checkpoint();
      await writeAsOwner(store, backlog.claim, [op.delete(unreadPrefix(this.#context) + pseudonym)]);
    }
  }

  /** Resolves when a partition has been read. */
  async require(backlog: Backlog): Promise<void> {
    if (!this.#isDone(backlog)) await this.run();
    if (this.#isDone(backlog)) return;
    const message =
      "The search of the histories was interrupted, because the hub stops or a partition moves. Try again";
    throw new ConcordError("CONCORD_UNHEALTHY", message);
  }

  /**
   * Scans one person early after a restore, so that no message overtakes a stranded one. Returns whether it read
   * them.
   */
  async before(pseudonym: string): Promise<boolean> {
    const backlog = this.#context.backlogs.of(pseudonym);
    if (this.#isDone(backlog) || this.#early.get(backlog)?.has(pseudonym) === true) return false;
    if (await this.#isRecorded(backlog)) return false;
    await this.#read(pseudonym);
    this.#early.getOrInsertComputed(backlog, () => new Set()).add(pseudonym);
    return true;
  }

  #isDone(backlog: Backlog): boolean {
    return this.#done.get(backlog) === this.#context.engine.restoredAt;
  }

  async #isRecorded(backlog: Backlog): Promise<boolean> {
    const row = await this.#context.store.read(this.#keyOf(backlog));
    if (row !== undefined) this.#done.set(backlog, Number(row.text()));
    return this.#isDone(backlog);
  }

  #keyOf({ claim }: Backlog): string {
    return `${this.#context.prefix}surveyed/${this.#context.engine.hubs.ownership.partitions}/${claim.number}`;
  }

  async #run(): Promise<void> {
    const { engine, backlogs, store } = this.#context;
    const { restoredAt } = engine;
    const due = new Set<Backlog | undefined>();
    for (const backlog of backlogs.all())
      if (!this.#isDone(backlog) && !(await this.#isRecorded(backlog))) due.add(backlog);
    if (due.size === 0) return;
    try {
      await engine.forEachPseudonym(async (pseudonym) => {
        this.#stopping.throwIfAborted();
        const backlog = backlogs.find(pseudonym);
        if (!due.has(backlog)) return;
        try {
          if (!(await this.#read(pseudonym))) await store.put(unreadPrefix(this.#context) + pseudonym, "");
        } catch (error) {
          if (!isMoved(error)) throw error;
          due.delete(backlog);
        }
      });
      for (const backlog of backlogs.all().filter((each) => due.has(each))) {
        await backlog.checkpoint();
        await writeAsOwner(store, backlog.claim, [op.put(this.#keyOf(backlog), String(restoredAt))]);
        this.#done.set(backlog, restoredAt);
        this.#early.delete(backlog);
      }
    } catch (error) {
      if (!this.#stopping.aborted && !isMoved(error)) throw error;
    }
  }

  /** Returns false if a part of the history cannot be read. */
  async #read(pseudonym: string): Promise<boolean> {
    let isComplete = true;
    const skipped = (): void => void (isComplete = false);
    await this.#readIntact(pseudonym, skipped).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      skipped();
    });
    return isComplete;
  }

  async #readIntact(pseudonym: string, skipped: () => void): Promise<void> {
    const { engine } = this.#context;
    // A person is read before their first send, which must not precede a repeated cancellation or opt-out.
    if (engine.restoredAt !== 0) await engine.withdrawalReplay.run();
    // Without a restore, only the histories of channels matter.
    if (engine.restoredAt === 0 && ((await engine.keyOf(pseudonym))?.channel ?? "") === "") return;
    await engine.runner.use(pseudonym, async (person) => {
      const personId = person.key?.id ?? "";
      for await (const rows of readableBlocks(person, skipped))
        for (const row of rows) {
          if (row.status === "open" && !person.tail.open.has(row.position)) await this.#interrupt(person, row);
          // A deleted message has an account only while it waits to be deleted on its channel.
          else if (person.key?.id === personId && row.json.includes('"account":'))
            await this.#found({ pseudonym, personId, change: changeFor(row) }, row.changed <= engine.restoredAt);
          await personSlice("survey");
        }
      if (engine.restoredAt !== 0) await this.#restored(person);
    });
  }

  /** Interrupts an open message that the restored journal does not list as open. */
  #interrupt({ pseudonym }: Person, { position }: Row): Promise<void> {
    return this.#context.engine.runner.write(pseudonym, async (person) => {
      const row = await rowAt(person, position);
      if (row?.status === "open" && !person.tail.open.has(position))
        commitPatch(person, row, { status: "interrupted" });
    });
  }
}

function changeFor(row: Row): Changed["change"] {
  const message = messageOf(row);
  // A send task is ordered by the change that accepted the message, which is its position.
  if (row.status === "accepted")
    return { type: "accepted", message: { ...message, changed: row.position }, timeMs: Date.parse(message.time) };
  return { type: "updated", message, timeMs: Date.now() };
}
